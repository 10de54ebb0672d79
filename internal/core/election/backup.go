// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"
	"time"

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
func (e *elector) actAsBackup(g *group, c replication.Claim) {
	backups, monitors := e.ranker.backupDuty(g, c)
	if !monitors {
		g.becomeObserver()
		return
	}
	g.becomeBackup(e.now, c.Owner, len(backups) == 0)
	f, found := e.findFailover(g, c)
	if !found || e.sync.state == resyncing {
		return
	}
	e.ranker.sortByRank(g, backups, nil)
	index := max(0, slices.Index(backups, e.cfg.Self))
	turn := f.at.Add(e.skewTime(index))
	// Proxy only for a node that may be serving without its speaker. Without probeFirst, the owner has failed or its
	// speaker is running. The speaker of a node that has just won a conflict is running too.
	ownerMayServe := f.probeFirst && g.monitor.status == ownerSpeakerDown && g.conflicts.winner != c.Owner
	if e.now.Before(turn) {
		e.scheduler.schedule(g, turn)
		if index == 0 && ownerMayServe {
			e.responder.proxy(g, c.Owner)
		}
		return
	}
	if g.monitor.proxyOnly {
		return
	}
	if ownerMayServe {
		e.responder.proxy(g, c.Owner) // this goes on while the gate is closed, and while the VIPs are probed
	}
	// If the owner does not serve, take over at the deadline even with a closed gate: its clients have nothing to lose.
	deadline := turn.Add(gateTimeout + e.grace())
	switch {
	case e.gate.admits(g), !ownerMayServe && !e.now.Before(deadline):
		// The handoff rules must precede the first announcement. VIP probes leave enough time for that.
		if f.probeFirst || e.connectionHandoff.prepare(g, c) {
			e.takeOver(g, c, f.cause, f.probeFirst)
		}
	case !ownerMayServe:
		e.scheduler.schedule(g, deadline)
	}
}

// findFailover returns the first reason to take a group from its owner, and reports false if there is none. It updates
// the status in the group's monitor. This is the table of section 6.6: a new reason for a failover is a new case here.
func (e *elector) findFailover(g *group, c replication.Claim) (f failover, found bool) {
	record := e.table.Record(c.Owner)
	speakerRuns := e.peers.Speaker(c.Owner) == liveness.Up && record.Stage == replication.StageReady
	eligible, interfacesUp := e.cluster.eligibility(g, c.Owner)
	failedAt, probesFail := e.peers.FailedSince(c.Owner, e.cluster.localClientInterfaces(g))
	// If the owner's speaker says that its interfaces work, the fault may as well be at this end. And the winner of a
	// conflict was alive a moment ago, whatever the probes from before that say.
	disputed := (speakerRuns && interfacesUp) || g.conflicts.winner == c.Owner

	switch {
	case probesFail && !disputed:
		return e.nodeFailed(g, record, failedAt), true
	case g.invalidClaim.holds:
		return e.invalidClaim(g, c), true
	case !speakerRuns && e.ownerHangs(g, c):
		return e.nodeHung(g), true
	case !speakerRuns:
		return e.speakerDown(g, c), true
	case eligible && !interfacesUp:
		return e.interfaceDown(g, record), true
	}
	g.monitor.setStatus(e.now, ownerRunning)
	return failover{}, false
}

// nodeFailed is the failover from an owner that does not answer probes on the segments of the group.
func (e *elector) nodeFailed(g *group, owner replication.NodeRecord, failedAt time.Time) failover {
	at := failedAt
	// When a partition heals, a claim may arrive before the heartbeats of its owner do.
	if earliest := g.monitor.since.Add(takeoverTimeout); earliest.After(at) {
		at = earliest
	}
	tableMayBeStale := !owner.Known() ||
		e.peers.HeartbeatInterfaceIsolated() ||
		e.peers.HeartbeatsBlocked(e.cluster.localClientInterfaces(g), owner.Node)
	return failover{cause: CauseNodeFailed, at: at, probeFirst: tableMayBeStale}
}

// invalidClaim is the failover from an owner whose claim the plan no longer allows. A speaker with the same plan would
// switch over by itself, so it gets the time for that, unless it is down or was never heard from.
func (e *elector) invalidClaim(g *group, c replication.Claim) failover {
	f := failover{cause: CauseInvalidClaim, at: g.invalidClaim.since}
	if e.cluster.hasStopped(c.Owner) && c.OfferedTo == "" {
		return f
	}
	f.probeFirst = !e.alive(c.Owner)
	if e.alive(c.Owner) && e.cluster.hasRecord(c.Owner) {
		f.at = f.at.Add(e.switchoverTime())
	}
	return f
}

// interfaceDown is the failover from an owner that reports its client interface as down, although no probes
// of this node have failed yet.
func (e *elector) interfaceDown(g *group, owner replication.NodeRecord) failover {
	if g.monitor.status != ownerInterfaceDown {
		// The record may be stale while anti-entropy is behind. The owner then replies with its current one.
		e.replicator.SendRecord(owner.Node, owner)
	}
	g.monitor.setStatus(e.now, ownerInterfaceDown)
	return failover{cause: CauseInterfaceDown, at: g.monitor.statusSince.Add(staleRecordTimeout + e.grace())}
}

// ownerHangs reports whether the user space of a group's owner hangs, and that is a reason to move the group. Without a
// backup, the owner's kernel is still the best that clients can get.
func (e *elector) ownerHangs(g *group, c replication.Claim) bool {
	return !g.NoHealthChecks && !g.monitor.proxyOnly && e.peers.Hung(c.Owner)
}

// nodeHung is the failover from an owner whose kernel answers probes while none of its processes responds. If that is
// only a firewall, the owner's speaker answers the probes for the VIPs, and keeps them.
func (e *elector) nodeHung(g *group) failover {
	g.monitor.setStatus(e.now, ownerSpeakerDown)
	return failover{cause: CauseNodeHung, at: e.peers.HungSince(g.monitor.owner), probeFirst: true}
}

// speakerDown is the failover from an owner whose node answers probes while its speaker does not run. The first backup
// proxies until then. The kernel's replies do not show that the node serves its clients, so the owner gets more time
// than MetalLB would give it only if there is other evidence.
func (e *elector) speakerDown(g *group, c replication.Claim) failover {
	g.monitor.setStatus(e.now, ownerSpeakerDown)
	downSince := g.monitor.statusSince
	timeout := e.cfg.ProxyTimeout
	if e.needsEvidence(g, c) {
		timeout = min(timeout, e.evidenceExpiry(g, c).Sub(downSince))
	}
	if !e.cluster.hasSpeaker(c.Owner) {
		// The time for a new Pod counts from when the old one left the plan, if that was later.
		untilPodLeft := max(0, e.cluster.lastDeparture.Sub(downSince))
		timeout = min(timeout, untilPodLeft+podReplacementTimeout)
	}
	if !c.Announced { // there are no connections to protect
		timeout = min(timeout, unannouncedProxyTimeout)
	}
	if e.peers.Speaker(c.Owner) == liveness.Suspect { // no timeout shortens the dead interval
		timeout = max(timeout, e.peers.SuspectTime(c.Owner))
	}
	at := downSince.Add(timeout)
	// While this node was cut off or paused, it could not have heard from the owner, which may recover later.
	if earliest := e.local.lastDisconnected().Add(resyncTimeout + e.grace()); earliest.After(at) {
		at = earliest
	}
	return failover{cause: CauseSpeakerDown, at: at, probeFirst: true}
}

// needsEvidence reports whether an owner whose speaker is down must keep showing that it serves a group.
func (e *elector) needsEvidence(g *group, c replication.Claim) bool {
	// A speaker that announces a restart shows only that its node worked at that moment. That is enough if no check
	// has ever found the node's kube-proxy healthy, as when its port is closed.
	// A speaker that has stopped before it wrote any claim never served the group, and could not switch it over.
	trustRestart := e.cluster.hasStopped(c.Owner) && e.peers.LastServed(c.Owner).IsZero() && c.Epoch > 0
	// If no host has ever answered on a client interface, this node may be the one that is cut off. A node that only
	// proxies has no such interface, and nobody could take over from it.
	reachesClients := slices.ContainsFunc(e.cluster.localClientInterfaces(g), e.peers.Verified)
	return e.cfg.NeedsEvidence && !trustRestart && reachesClients
}

// evidenceExpiry returns until when the owner of a group is believed to serve its clients although its speaker does
// not run. That is silenceTimeout after its first missed heartbeat, part of which has passed when the silence is
// detected. Each later heartbeat, and each check that finds its kube-proxy healthy, grants the remainder again.
func (e *elector) evidenceExpiry(g *group, c replication.Claim) time.Time {
	// A long dead interval, or a slow bond, delays the verdicts that name a cause. Mere silence must not overtake them.
	verdictTime := takeoverTimeout + max(liveness.UserSpaceTimeout, e.peers.SuspectTime(c.Owner))
	timing := e.peers.Timing()
	detectionTime := timing.SuspectAfter() - timing.HeartbeatInterval()
	timeout := max(silenceTimeout-detectionTime, verdictTime)
	expiry := g.monitor.statusSince.Add(timeout)
	if onlyOnService := c.Epoch == 0; onlyOnService {
		// Only the Service names this owner, as after a cold start. Wait just long enough for one check.
		expiry = e.peers.MonitoredSince(c.Owner).Add(takeoverTimeout)
	}
	for _, evidence := range []time.Time{e.peers.LastHeartbeat(c.Owner), e.peers.LastServed(c.Owner)} {
		if until := evidence.Add(timeout); until.After(expiry) {
			expiry = until
		}
	}
	return expiry
}
