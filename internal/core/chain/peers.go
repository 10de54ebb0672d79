// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

// peerState tells whether another node counts as a member of the chains that it has named.
//
//	         its speaker is alive,                its speaker is down,
//	         and forwarding                       or not forwarding
//	unseen ------------------------> present <--------------------------> absent
//	                                    ^                                   |
//	                                    | the same, for rejoinDelay         | it misses maxMisses probes,
//	                                    |                                   | or its rules expire
//	                                  failed <------------------------------+
type peerState uint8

const (
	// unseen: this speaker has not seen the node's speaker forwarding. Its record may be very old.
	unseen peerState = iota
	present
	// absent: the node has its connections, and its rules outlive its speaker. So it stays a member.
	absent
	failed
)

// peer is another node.
type peer struct {
	position ring.Position
	// addr is the last one that was known, and membership is the last one that was Forwarding.
	addr       netip.AddrPort
	membership Membership
	state      peerState

	// alive is that of the Speaker. forwardingSince is since when it is also forwarding, and zero while it is not.
	alive           bool
	forwardingSince time.Time

	// The rest is valid in the state absent only.
	absentSince time.Time
	misses      int
	probing     bool
	nextProbe   time.Time
}

// inChains reports whether the node counts as a member of the chains that it has named.
func (p *peer) inChains() bool { return p.state == present || p.state == absent }

// SetSpeakers sets all other speakers. A node that is missing among them has left the cluster.
func (t *Tracker) SetSpeakers(now time.Time, speakers []Speaker) {
	before := t.byName
	t.peers = make([]*peer, len(speakers))
	t.byName = make(map[model.NodeName]*peer, len(speakers))
	for i := range speakers {
		s := &speakers[i]
		p := before[s.Node]
		if p == nil {
			p = &peer{position: ring.PositionOf(s.Node)}
		}
		p.observe(now, s)
		t.peers[i] = p
		t.byName[s.Node] = p
	}
	slices.SortFunc(t.peers, func(a, b *peer) int { return cmp.Compare(a.position.Hash, b.position.Hash) })
}

// observe takes what gossip says about the peer.
func (p *peer) observe(now time.Time, s *Speaker) {
	if s.Addr.IsValid() {
		p.addr = s.Addr
	}
	p.alive = s.Alive
	if p.alive {
		p.misses = 0
	}
	forwarding := s.Alive && s.Membership.Forwarding && p.addr.IsValid()
	if !forwarding {
		p.forwardingSince = time.Time{}
		return
	}
	p.membership = s.Membership
	if p.forwardingSince.IsZero() {
		p.forwardingSince = now
	}
}

// ReceiveProbeResult tells whether the kernel of a node has answered a Probe. Each Probe must get a result.
func (t *Tracker) ReceiveProbeResult(node model.NodeName, answered bool) {
	p := t.byName[node]
	if p == nil {
		return
	}
	p.probing = false
	p.misses++
	if answered || p.alive {
		p.misses = 0
	}
}

// updatePeer makes the transitions of peerState.
func (t *Tracker) updatePeer(p *peer) {
	forwarding := !p.forwardingSince.IsZero()
	switch {
	case forwarding && p.state == failed:
		if t.passed(p.forwardingSince.Add(rejoinDelay)) {
			p.state = present
		}
	case forwarding:
		p.state = present
	case p.state == present:
		p.state = absent
		p.absentSince = t.now
	}
	if p.state != absent {
		return
	}
	rulesExpired := t.passed(p.absentSince.Add(t.cfg.Lease - absenceMargin))
	if rulesExpired || p.misses >= maxMisses {
		p.state = failed
	}
}

// probes returns the probes that are due: of the absent nodes whose speakers are down.
func (t *Tracker) probes() (probes []Probe) {
	for _, p := range t.peers {
		needed := p.state == absent && !p.alive && len(p.membership.VIPs) > 0
		if needed && !p.probing && t.passed(p.nextProbe) {
			p.probing = true
			p.nextProbe = t.now.Add(ProbeInterval)
			probes = append(probes, Probe{Node: p.position.Node, Addr: p.addr})
		}
	}
	return probes
}
