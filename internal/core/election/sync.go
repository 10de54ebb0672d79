// SPDX-License-Identifier: Apache-2.0

package election

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// syncState tells whether a speaker can trust its table (section 5.1).
//
//	          a peer has the same digest,                   the process was paused
//	          or a timeout
//	joining --------------------------------> synced ---------------------------------> resyncing
//	                                            ^                                           |
//	                                            +-------------------------------------------+
//	                                              a peer has the same digest, all monitored
//	                                              peers were paused too, or a timeout
type syncState uint8

const (
	// joining: the speaker has just started. All its groups are Inactive.
	joining syncState = iota
	// synced: the speaker acts on its table.
	synced
	// resyncing: the speaker was paused, and its backups may have taken over. Its lease is not renewed, so its
	// responder is silent, and it takes no group.
	resyncing
)

// syncStatus is the syncState with its data.
type syncStatus struct {
	state syncState
	// joinedAt is when the speaker left the state joining.
	joinedAt time.Time
	// resumedAt is when the last pause ended, and pausedPeers are the monitored peers that have reported a pause of
	// their own since then. Both are valid in the state resyncing only.
	resumedAt   time.Time
	pausedPeers nodeSet
	// lease is the result of Machine.Lease.
	lease time.Time
}

// becomeSynced is the transition to synced.
func (m *Machine) becomeSynced() {
	if m.sync.state == joining {
		m.sync.joinedAt = m.now
	}
	m.sync.state = synced
	m.scheduler.requestSweep()
}

// becomeResyncing is the transition to resyncing.
func (m *Machine) becomeResyncing() {
	m.sync.state = resyncing
	m.sync.resumedAt = m.now
	m.sync.pausedPeers = nodeSet{}
	for _, nic := range m.local.interfaces {
		nic.onPause(m.now)
	}
}

// Lease returns until when the responder may answer if no further step happens. So a paused speaker falls silent before
// its backup takes over, even if the responder itself keeps running. Call it after Ready.
func (m *Machine) Lease() time.Time { return m.sync.lease }

func (m *Machine) renewLease() {
	if m.sync.state != resyncing {
		m.sync.lease = m.now.Add(pauseThreshold + m.grace)
	}
}

// detectPause begins to resync if the time since the previous tick was long enough for a backup to take over.
func (m *Machine) detectPause(previousTick time.Time) {
	// The wall clock counts too: the monotonic clock stands still while a virtual machine is suspended.
	monotonicGap := m.now.Sub(previousTick)
	wallClockGap := m.now.Round(0).Sub(previousTick.Round(0))
	paused := max(monotonicGap, wallClockGap) >= pauseThreshold+m.grace
	if paused && m.sync.state != joining && !m.peers.Alone() {
		m.becomeResyncing()
	}
}

// onMatchingDigest takes a heartbeat, sent after the given time, whose digest equals that of this node's table.
func (m *Machine) onMatchingDigest(peer model.NodeName, sentAfter time.Time) {
	if m.table.Record(peer).Stage != replication.StageReady {
		return
	}
	sentAfterPause := m.sync.state == resyncing && !sentAfter.Before(m.sync.resumedAt)
	awaited := m.sync.state == joining || sentAfterPause
	// The table of a peer that was isolated may be just as stale as this one.
	if awaited && !m.peers.ReportsHeartbeatPathDown(peer) {
		m.becomeSynced()
	}
	for _, nic := range m.local.interfaces {
		if nic.isolated && !sentAfter.Before(nic.isolatedAt) {
			nic.isolated = false
		}
	}
}

// onPeerPaused records that a peer was paused too. If all monitored peers were, none of them can have taken over, so
// this node's table is still valid.
func (m *Machine) onPeerPaused(peer model.NodeName, sentAfter time.Time) {
	if m.sync.state != resyncing || sentAfter.Before(m.sync.resumedAt) {
		return
	}
	if !m.peers.Monitors(peer) || m.sync.pausedPeers[peer] {
		return
	}
	m.sync.pausedPeers[peer] = true
	maps.DeleteFunc(m.sync.pausedPeers, func(node model.NodeName, _ bool) bool { return !m.peers.Monitors(node) })
	if len(m.sync.pausedPeers) >= m.peers.MonitoredCount() {
		m.becomeSynced()
	}
}

// expireJoin ends the wait for the table if it has taken too long, or if no speaker has a table.
func (m *Machine) expireJoin() {
	if m.sync.state != joining {
		return
	}
	if m.joinTimedOut() || m.allPeersJoining() {
		m.becomeSynced()
		m.reprobeAll()
	}
}

// joinTimedOut reports whether the speaker has waited long enough for the table. It waits longer while speakers keep
// appearing, because they would get none of the VIPs that it took now. That includes the last one: its record may
// arrive before it counts as alive.
func (m *Machine) joinTimedOut() bool {
	waited := m.now.Sub(m.plan.firstAt)
	if waited < joinTimeout+m.grace {
		return false
	}
	speakersArriving := m.now.Sub(m.coldStart.lastArrival) < joinTimeout
	return !speakersArriving || waited >= maxJoinTime
}

// allPeersJoining reports whether all other speakers are alive, and wait for the table too.
func (m *Machine) allPeersJoining() bool {
	for node := range m.cluster.speakerAddrs {
		if !m.alive(node) || m.table.Record(node).Stage != replication.StageJoining {
			return false
		}
	}
	return true
}

// expireResync ends the wait for the table after a pause, if it has taken too long.
func (m *Machine) expireResync() {
	if m.sync.state == resyncing && m.now.Sub(m.sync.resumedAt) >= resyncTimeout {
		m.becomeSynced()
		m.reprobeAll()
	}
}

// reprobeAll is reprobe for the groups on all interfaces.
func (m *Machine) reprobeAll() {
	m.reprobe(func([]string) bool { return true })
}

// reprobeInterface is reprobe for the groups whose clients are on one interface.
func (m *Machine) reprobeInterface(name string) {
	m.reprobe(func(clientInterfaces []string) bool { return slices.Contains(clientInterfaces, name) })
}

// reprobe is called when a wait for the table has timed out. If a firewall seems to block the speakers' port, another
// speaker may have taken over unnoticed. So this node probes its affected VIPs before it answers again (section 6.9).
func (m *Machine) reprobe(affected func(clientInterfaces []string) bool) {
	for _, g := range m.plan.groups {
		c := m.claim(g)
		if c.Owner != m.cfg.Self {
			continue
		}
		m.locateVIPs(g)
		nics := m.localClientInterfaces(g)
		if affected(nics) && m.peers.HeartbeatsBlocked(nics, "") {
			m.writeClaim(g, c, announcedNone)
		}
	}
}

// coldStart tracks the time after the start of a speaker in which other speakers are still missing (section 5.3).
type coldStart struct {
	// active is true from the start until expireColdStart ends it.
	active bool
	// lastArrival is when the first record of some speaker arrived last.
	lastArrival time.Time
}

// expireColdStart ends the cold start when no speaker is missing any more, or after maxColdStart.
func (m *Machine) expireColdStart() {
	if m.coldStart.active {
		m.coldStart.active = m.cluster.missesSpeaker() && m.now.Sub(m.plan.firstAt) < maxColdStart
	}
}
