// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// maxLowPriorityHeartbeats is the number of heartbeats per interval that all low-priority peers which are down share.
const maxLowPriorityHeartbeats = 2

// SpeakerState is the state of another node's speaker (docs/protocol.md, section 4.2).
//
//	         no heartbeat for               no heartbeat for
//	         DefaultDeadInterval            the dead interval
//	Up ----------------------------> Suspect ----------------------> Down
//	 ^                                  |                              |
//	 +----------------------------------+------------------------------+
//	                            a heartbeat
//
// The dead interval is Config.DeadInterval, plus the recovery time of a bond. If that is DefaultDeadInterval, Suspect
// is skipped. A peer that is not monitored is Up while memberlist lists it, and with a bond for one dead interval
// longer.
type SpeakerState uint8

const (
	// Down means that the speaker is not running, or cannot be reached. Unknown speakers are Down.
	Down SpeakerState = iota
	// Suspect means that the speaker's heartbeats have stopped, but not for the whole dead interval. A backup already
	// proxies ARP and NDP for it, which does no harm.
	Suspect
	// Up means that the speaker is running and reachable.
	Up
)

// peer is another node.
type peer struct {
	name  model.NodeName
	state SpeakerState
	// aliveSince is when the speaker left the state Down. It is valid in the other states only.
	aliveSince time.Time
	// member means that memberlist considers the speaker alive.
	member bool

	// monitored means that this node asks for the peer's heartbeats, and probes it.
	monitored bool
	// monitoredSince is when that began. It is valid while monitored is set.
	monitoredSince time.Time
	// lowPriority means that the peer is monitored only to find out whether it has failed together with others.
	lowPriority bool
	// paths are the probe paths to the peer. Only a monitored peer has any.
	paths []*path
	// userSpace has the results of its user space checks.
	userSpace userSpace
	// recoveryTime is added to the peer's dead interval; see heartbeatRecoveryTime.
	recoveryTime time.Duration

	// subscribedUntil is until when the peer gets heartbeats because it has asked for them.
	subscribedUntil time.Time
	// lastClock is the Clock in the peer's last heartbeat, which this node echoes.
	lastClock uint64
	// inSync means that the peer's last heartbeat was fresh and InSync.
	inSync bool
	// lastHeartbeat is when the last valid heartbeat arrived, or when this node began to wait for one.
	lastHeartbeat time.Time
	// provenAliveAt is a time after which the peer sent its last valid heartbeat, on this node's clock.
	provenAliveAt time.Time
}

// alive reports whether the speaker is Up or Suspect.
func (p *peer) alive() bool { return p.state != Down }

// updateSpeakerState makes the transitions of SpeakerState.
func (d *Detector) updateSpeakerState(p *peer) {
	silence := d.now.Sub(p.lastHeartbeat) - heartbeatJitter
	switch {
	case p.member && !p.monitored:
		d.enter(p, Up)
	case silence >= d.deadInterval(p):
		d.enter(p, Down)
	case silence >= DefaultDeadInterval && p.monitored:
		d.enter(p, Suspect)
	default:
		d.enter(p, Up)
	}
}

// enter puts the speaker of a peer into a state, and reports a change in Ready.
func (d *Detector) enter(p *peer, state SpeakerState) {
	if p.state == state {
		return
	}
	if p.state == Down {
		p.aliveSince = d.now
	}
	p.state = state
	d.ready.AnySpeakerChanged = true
	if p.monitored {
		d.ready.Changed = true
	}
}

// SetMember tells whether memberlist considers the speaker of a node alive.
func (d *Detector) SetMember(node model.NodeName, member bool) {
	p := d.peer(node)
	switch {
	case member && !p.member:
		d.members++
	case !member && p.member:
		d.members--
		d.awaitRecovery(p)
	}
	p.member = member
	if p.monitored && !p.alive() {
		d.ready.AnySpeakerChanged = true // its state stays Down, but CorrelatedFailure may change
	}
	d.updateSpeakerState(p)
}

// ReceiveHeartbeat takes an authenticated heartbeat. If that is fresh, it returns a time on this node's clock after
// which it was sent. A heartbeat that is not fresh may be a replay, and does not show that its sender is alive.
func (d *Detector) ReceiveHeartbeat(h Heartbeat) (sentAfter time.Time, fresh bool) {
	p := d.peer(h.Node)
	// The unsigned differences wrap around, so a value from the future or from another run counts as very old.
	firstContact := h.Clock-p.lastClock >= uint64(maxEchoAge)
	echoAge := d.clock() - h.Echo
	p.lastClock = h.Clock
	p.inSync = false
	if h.Monitoring {
		p.subscribedUntil = d.now.Add(subscriptionTime)
		d.activate(p)
	}
	if firstContact { // the peer's heartbeats are not fresh until it has received one from this node
		d.sendHeartbeat(p)
	}
	if echoAge >= uint64(maxEchoAge) {
		return time.Time{}, false
	}
	// Steps are at most an interval apart. Any other value is due to a pause of this process, or to a clock step.
	arrival := d.now.Add(-min(max(h.Queued, 0), HeartbeatInterval))
	wasOverdue := arrival.Sub(p.lastHeartbeat) >= overdueAfter
	for _, path := range p.paths {
		// The heartbeat proves its own path. And the misses on all paths were counted by the rules for a silent peer.
		if wasOverdue || (path.carriesHeartbeats && path.verified()) {
			d.resetPath(path)
		}
	}
	p.inSync = h.InSync
	if arrival.After(p.lastHeartbeat) {
		p.lastHeartbeat = arrival
	}
	p.provenAliveAt = d.now.Add(-time.Duration(echoAge))
	d.updateSpeakerState(p)
	return p.provenAliveAt, true
}

// sendHeartbeats sends the heartbeats of one interval.
func (d *Detector) sendHeartbeats() {
	var rationed []*peer
	for _, p := range d.activePeers {
		if p.lowPriority && !p.alive() && !d.subscribed(p) {
			rationed = append(rationed, p)
		} else {
			d.sendHeartbeat(p)
		}
	}
	for range min(len(rationed), maxLowPriorityHeartbeats) {
		d.rotation = (d.rotation + 1) % len(rationed)
		d.sendHeartbeat(rationed[d.rotation])
	}
}

// sendHeartbeat activates a peer, and sends it a heartbeat if one of the two nodes monitors the other.
func (d *Detector) sendHeartbeat(p *peer) {
	d.activate(p)
	if d.getsHeartbeats(p) {
		h := Heartbeat{Node: p.name, Clock: d.clock(), Echo: p.lastClock, Monitoring: p.monitored}
		h.Routine = p.inSync && !d.overdue(p)
		d.ready.Heartbeats = append(d.ready.Heartbeats, h)
	}
}

// getsHeartbeats reports whether this node sends heartbeats to a peer.
func (d *Detector) getsHeartbeats(p *peer) bool { return p.monitored || d.subscribed(p) }

// subscribed reports whether a peer has recently asked for this node's heartbeats.
func (d *Detector) subscribed(p *peer) bool { return d.now.Before(p.subscribedUntil) }

// overdue reports whether the last heartbeat of a peer is at least overdueAfter old.
func (d *Detector) overdue(p *peer) bool { return !p.lastHeartbeat.After(d.overdueSince) }

// clock returns the current value for Heartbeat.Clock.
func (d *Detector) clock() uint64 { return d.cfg.Clock + uint64(d.now.Sub(d.start)) }

// Speaker returns the state of another node's speaker.
func (d *Detector) Speaker(node model.NodeName) SpeakerState {
	if p := d.peers[node]; p != nil {
		return p.state
	}
	return Down
}

// Alive reports whether the speaker of another node is Up or Suspect.
func (d *Detector) Alive(node model.NodeName) bool { return d.Speaker(node) != Down }

// AliveSince is Alive, and also returns since when the speaker has not been Down.
func (d *Detector) AliveSince(node model.NodeName) (since time.Time, alive bool) {
	if p := d.peers[node]; p != nil && p.alive() {
		return p.aliveSince, true
	}
	return time.Time{}, false
}

// UnheardBy reports whether the heartbeats of a monitored speaker keep arriving, while their echoes show that it has
// stopped receiving those of this node.
func (d *Detector) UnheardBy(node model.NodeName) bool {
	p := d.peers[node]
	if p == nil || !p.monitored || !p.alive() {
		return false
	}
	// The first heartbeat after a partition has an old echo too, but one from before the speaker was alive again.
	return p.provenAliveAt.After(p.aliveSince) && d.now.Sub(p.provenAliveAt) >= DefaultDeadInterval
}

// Late reports whether the heartbeats of a speaker have stopped only a moment ago, while its node answers probes. That
// happens all the time on a busy host, and is not worth reporting.
func (d *Detector) Late(node model.NodeName) bool {
	p := d.peers[node]
	if p == nil || p.state == Up || p.userSpace.hung {
		return false
	}
	recent := d.now.Sub(p.lastHeartbeat) < d.deadInterval(p)+lateTolerance
	return recent && slices.ContainsFunc(p.paths, func(path *path) bool { return path.carriesHeartbeats && path.up() })
}

// HeartbeatsBlocked reports whether no heartbeats arrive at all, although a node other than except answers probes on
// one of the named interfaces. A firewall may then block the speakers' port, and other speakers may own VIPs on that
// segment without this one knowing.
func (d *Detector) HeartbeatsBlocked(nics []string, except model.NodeName) bool {
	answers := func(path *path) bool {
		aboutToFail := path.misses >= maxMisses/2
		return path.verified() && !aboutToFail && slices.Contains(nics, path.nic)
	}
	nodeAnswers := false
	for _, p := range d.activePeers {
		if !d.overdue(p) {
			return false
		}
		if p.name != except && slices.ContainsFunc(p.paths, answers) {
			nodeAnswers = true
		}
	}
	return nodeAnswers
}
