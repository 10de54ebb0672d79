// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// ownerMonitor is what a backup knows about the owner of a group.
type ownerMonitor struct {
	// owner is the monitored node. It is empty if this node does not monitor the owner for this group.
	owner model.NodeName
	// proxyOnly means that this node is no candidate. It proxies for an owner without backups, but never takes over.
	proxyOnly bool
	// since is when this node began to monitor this owner for this group.
	since time.Time

	status ownerStatus
	// statusSince is since when the owner has had this status. It is not set for ownerRunning.
	statusSince time.Time
}

// ownerStatus is the condition of an owner whose node answers probes.
type ownerStatus uint8

const (
	ownerRunning       ownerStatus = iota // its speaker runs, and reports no problem with its interfaces
	ownerInterfaceDown                    // its speaker runs, and reports that its interface for the group is down
	ownerSpeakerDown                      // its speaker is down, suspect, stopped or still joining
)

// setStatus records the owner's status. If that is unchanged, its time stays.
func (o *ownerMonitor) setStatus(now time.Time, status ownerStatus) {
	if o.status != status {
		o.status = status
		o.statusSince = now
	}
}

// failover is a reason for the backups to take a group from its owner.
type failover struct {
	cause Cause
	// at is when the first backup takes over if the reason still holds. The others wait for their skewTime after it.
	at time.Time
	// probeFirst means that a speaker which this node cannot reach may be answering for the group (section 6.9).
	probeFirst bool
}

// actAsBackup handles a group that another node owns. If this node is one of the backups, it monitors the owner,
// proxies for it (section 6.5), or takes over (section 6.6).
func (m *Machine) actAsBackup(g *group, c replication.Claim) {
	backups, monitors := m.backupDuty(g, c)
	if !monitors {
		g.becomeObserver()
		return
	}
	g.becomeBackup(m.now, c.Owner, len(backups) == 0)
	f, found := m.findFailover(g, c)
	if !found || m.sync.state == resyncing {
		return
	}
	m.sortByRank(g, backups)
	index := max(0, slices.Index(backups, m.cfg.Self))
	turn := f.at.Add(m.skewTime(index))
	// Without probeFirst, the owner is known to have failed, or its speaker answers by itself.
	ownerMayServe := f.probeFirst && g.monitor.status == ownerSpeakerDown
	if m.now.Before(turn) {
		m.scheduler.schedule(g, turn)
		if index == 0 && ownerMayServe {
			m.proxy(g, c.Owner)
		}
		return
	}
	if g.monitor.proxyOnly {
		return
	}
	if ownerMayServe {
		m.proxy(g, c.Owner) // this goes on while the gate is closed, and while the VIPs are probed
	}
	if m.checkGate(g) {
		m.takeOver(g, c, f.cause, f.probeFirst)
	}
}

// backupDuty reports whether this node must monitor the owner of a group: because it is one of the backups, which it
// then returns, or because there are none and it is the owner's nearest neighbour.
func (m *Machine) backupDuty(g *group, c replication.Claim) (backups []model.NodeName, monitors bool) {
	// The first two tests only save the search for the backups, which may be long.
	if m.updateScope(g, c) {
		return nil, false
	}
	if !m.canOwn(g, m.cfg.Self) && m.fallbackProxy(g, c.Owner) != m.cfg.Self {
		return nil, false
	}
	backups = m.backups(g, c.Owner)
	if len(backups) == 0 {
		return nil, m.fallbackProxy(g, c.Owner) == m.cfg.Self
	}
	return backups, slices.Contains(backups, m.cfg.Self)
}

// findFailover returns the first reason to take a group from its owner, and reports false if there is none. It updates
// the status in the group's monitor. This is the table of section 6.6: a new reason for a failover is a new case here.
func (m *Machine) findFailover(g *group, c replication.Claim) (f failover, found bool) {
	record := m.table.Record(c.Owner)
	speakerRuns := m.peers.Speaker(c.Owner) == liveness.Up && record.Stage == replication.StageReady
	eligible, interfacesUp := m.eligibility(g, c.Owner)
	failedAt, probesFail := m.peers.FailedSince(c.Owner, m.localClientInterfaces(g))
	// If the owner's speaker says that its interfaces work, the fault may as well be at this end. And the winner of a
	// conflict was alive a moment ago, whatever the probes from before that say.
	disputed := (speakerRuns && interfacesUp) || g.conflicts.winner == c.Owner

	switch {
	case probesFail && !disputed:
		return m.nodeFailed(g, record, failedAt), true
	case g.invalidClaim.holds:
		// An owner with the same plan would hand over by itself, so it gets the time for that.
		at := g.invalidClaim.since.Add(m.handoverTime())
		return failover{cause: CauseInvalidClaim, at: at, probeFirst: !m.alive(c.Owner)}, true
	case !speakerRuns && m.ownerHangs(g, c):
		return m.nodeHung(g), true
	case !speakerRuns:
		return m.speakerDown(g, c), true
	case eligible && !interfacesUp:
		return m.interfaceDown(g, record), true
	}
	g.monitor.setStatus(m.now, ownerRunning)
	return failover{}, false
}

// nodeFailed is the failover from an owner that does not answer probes on the segments of the group.
func (m *Machine) nodeFailed(g *group, owner replication.NodeRecord, failedAt time.Time) failover {
	at := failedAt
	// When a partition heals, a claim may arrive before the heartbeats of its owner do.
	if earliest := g.monitor.since.Add(takeoverTimeout); earliest.After(at) {
		at = earliest
	}
	tableMayBeStale := !owner.Known() ||
		m.peers.HeartbeatInterfaceIsolated() ||
		m.peers.HeartbeatsBlocked(m.localClientInterfaces(g), owner.Node)
	return failover{cause: CauseNodeFailed, at: at, probeFirst: tableMayBeStale}
}

// interfaceDown is the failover from an owner that reports its client interface as down, although no probes
// of this node have failed yet.
func (m *Machine) interfaceDown(g *group, owner replication.NodeRecord) failover {
	if g.monitor.status != ownerInterfaceDown {
		// The record may be stale while anti-entropy is behind. The owner then replies with its current one.
		m.replicator.SendRecord(owner.Node, owner)
	}
	g.monitor.setStatus(m.now, ownerInterfaceDown)
	return failover{cause: CauseInterfaceDown, at: g.monitor.statusSince.Add(m.claimTimeoutWithGrace())}
}

// ownerHangs reports whether the user space of a group's owner hangs, and that is a reason to move the group. Without a
// backup, the owner's kernel is still the best that clients can get.
func (m *Machine) ownerHangs(g *group, c replication.Claim) bool {
	return !g.NoHealthChecks && !g.monitor.proxyOnly && m.peers.Hung(c.Owner)
}

// nodeHung is the failover from an owner whose kernel answers probes while none of its processes responds. If that is
// only a firewall, the owner's speaker answers the probes for the VIPs, and keeps them.
func (m *Machine) nodeHung(g *group) failover {
	g.monitor.setStatus(m.now, ownerSpeakerDown)
	return failover{cause: CauseNodeHung, at: m.peers.HungSince(g.monitor.owner), probeFirst: true}
}

// speakerDown is the failover from an owner whose speaker does not come back. The first backup proxies until then.
func (m *Machine) speakerDown(g *group, c replication.Claim) failover {
	g.monitor.setStatus(m.now, ownerSpeakerDown)
	downSince := g.monitor.statusSince
	timeout := m.cfg.ProxyTimeout
	if !m.cluster.hasSpeaker(c.Owner) {
		// The time for a new Pod counts from when the old one left the plan, if that was later.
		untilPodLeft := max(0, m.cluster.lastDeparture.Sub(downSince))
		timeout = min(timeout, untilPodLeft+podReplacementTimeout)
	}
	if !c.Announced { // there are no connections to protect
		timeout = min(timeout, claimTimeout)
	}
	timeout = max(timeout, m.grace+m.peers.RecoveryTime(c.Owner))
	return failover{cause: CauseSpeakerDown, at: downSince.Add(timeout), probeFirst: true}
}

// proxy answers for the announced VIPs of a group with the MAC addresses of its owner, as far as they are known.
func (m *Machine) proxy(g *group, owner model.NodeName) {
	var answers []l2.VIP
	for i, vip := range g.Addresses {
		if !m.wasAnnounced(g, vip) {
			continue
		}
		for _, nic := range m.local.interfaces {
			if mac, known := m.ownerMAC(g, i, owner, nic); known && nic.usable() {
				answers = append(answers, l2.VIP{IP: vip, Interface: nic.L2(), ProxyFor: mac})
			}
		}
	}
	if len(answers) > 0 {
		g.becomeProxying(answers)
	}
}

// ownerMAC returns the MAC address with which the owner would answer for the i-th VIP of a group, on the segment of a
// local interface. It comes from the owner's record or, if this node has none, from the replies to its probes.
func (m *Machine) ownerMAC(g *group, i int, owner model.NodeName, nic *localInterface) (mac l2.MAC, known bool) {
	theirs := m.allowedInterfaces(g, i, owner)
	if k := slices.IndexFunc(theirs, nic.SameSegment); k >= 0 {
		return theirs[k].MAC, theirs[k].MAC != l2.MAC{}
	}
	if slices.ContainsFunc(m.allowedInterfaces(g, i, m.cfg.Self), nic.SameSegment) {
		mac, _ = m.peers.MAC(owner, nic.Name)
	}
	return mac, mac != l2.MAC{}
}
