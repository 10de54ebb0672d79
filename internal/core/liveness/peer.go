// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"cmp"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// peer is another node.
type peer struct {
	name  model.NodeName
	state SpeakerState
	// aliveSince is when the speaker left the state Down. It is valid in the other states only.
	aliveSince time.Time
	// member means that memberlist considers the speaker alive.
	member bool

	// monitored means that this node probes the peer, and asks for its heartbeats unless it is resting.
	monitored bool
	// resting means that no failover depends on this node, so it relies on memberlist instead of asking the monitored
	// peer for heartbeats; see heartbeats.updateResting.
	resting bool
	// monitoredSince is when monitoring began. It is valid while monitored is set.
	monitoredSince time.Time
	// lowPriority means that the peer is monitored only to find out whether it has failed together with others.
	lowPriority bool
	// paths are the probe paths to the peer, each from a local NIC to one of the peer's. Only a monitored peer has any.
	paths []*path
	// userSpace has the results of the HTTP requests that check whether any process on the peer still responds.
	userSpace userSpace
	// recoveryTime is how long a bond may lose the peer's heartbeats; see heartbeatRecoveryTime.
	recoveryTime time.Duration

	// subscribedUntil is until when the peer gets heartbeats because it has asked for them.
	subscribedUntil time.Time
	// timing is that of the peer's last request for heartbeats.
	timing Timing
	// lastClock is the Clock in the peer's last heartbeat, which this node echoes.
	lastClock uint64
	// silent means that the speaker has become Suspect or Down, and that no heartbeat has arrived since, not even a
	// stale one. Speakers with long steps send stale heartbeats, and need each other's keepalives to be Up again.
	silent bool
	// inSync means that the peer's last heartbeat was fresh, and showed that both nodes have the same replicated table.
	// A heartbeat is fresh if it echoes a recent value of this node's clock, so it is not an old replay.
	inSync bool
	// caughtUpAt is when inSync was first set since the speaker was last Down, or zero.
	caughtUpAt time.Time
	// lastHeartbeat is when the last valid heartbeat arrived, or when this node began to wait for one.
	lastHeartbeat time.Time
	// provenAliveAt is the local time that the peer's last fresh heartbeat echoed. The peer must have been alive after
	// that time, however long the heartbeat was delayed.
	provenAliveAt time.Time
}

// alive reports whether the speaker is Up or Suspect.
func (p *peer) alive() bool { return p.state != Down }

// needsHeartbeats reports whether this node asks for the peer's heartbeats.
func (p *peer) needsHeartbeats() bool { return p.monitored && !p.resting }

// peerSet holds the other nodes.
type peerSet struct {
	byName map[model.NodeName]*peer
	// active are the peers that need attention in each step, sorted by name: those that this node monitors, those that
	// monitor it, and those whose heartbeats and memberlist still disagree.
	active []*peer
}

func (s *peerSet) alive(node model.NodeName) bool {
	p := s.byName[node]
	return p != nil && p.alive()
}

func (s *peerSet) monitored(node model.NodeName) bool {
	p := s.byName[node]
	return p != nil && p.monitored
}

// ensure returns the peer of a name, which it creates if there is none.
func (s *peerSet) ensure(name model.NodeName) *peer {
	p := s.byName[name]
	if p == nil {
		p = &peer{name: name}
		s.byName[name] = p
	}
	return p
}

// activate adds a peer to the active peers, unless it is among them.
func (s *peerSet) activate(p *peer) {
	byName := func(a, b *peer) int { return cmp.Compare(a.name, b.name) }
	if i, found := slices.BinarySearchFunc(s.active, p, byName); !found {
		s.active = slices.Insert(s.active, i, p)
	}
}

// anyPathOn reports whether any path on the named local interface matches.
func (s *peerSet) anyPathOn(nic string, match func(*path) bool) bool {
	matchesOnNIC := func(path *path) bool { return path.nic == nic && match(path) }
	return slices.ContainsFunc(s.active, func(p *peer) bool { return slices.ContainsFunc(p.paths, matchesOnNIC) })
}

// isProbed reports whether a host is the far end of a probe path.
func (s *peerSet) isProbed(host target) bool {
	endsAtHost := func(path *path) bool { return path.nic == host.nic && path.addr == host.addr }
	return slices.ContainsFunc(s.active, func(p *peer) bool { return slices.ContainsFunc(p.paths, endsAtHost) })
}
