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
	// proxyOnly means that the owner has no backups, and this node is its fallbackProxy. It may proxy for the owner,
	// but never takes over.
	proxyOnly bool
	// since is when this node began to monitor this owner for this group.
	since time.Time

	status ownerStatus
	// statusSince is when the status last changed. It is not used for ownerRunning.
	statusSince time.Time
}

// ownerStatus is the condition of an owner whose node answers probes.
type ownerStatus uint8

const (
	ownerRunning       ownerStatus = iota // its speaker runs, and reports no problem with its interfaces
	ownerInterfaceDown                    // its speaker runs, and reports that its interface for the group is down
	ownerSpeakerDown                      // its speaker is down, suspect, stopped or still joining
)

// setStatus records the owner's status, and the time if the status has changed.
func (o *ownerMonitor) setStatus(now time.Time, status ownerStatus) {
	if o.status != status {
		o.status = status
		o.statusSince = now
	}
}

// failover is a reason for the backups to take a group from its owner.
type failover struct {
	cause Cause
	// at is when the first backup takes over if the reason still holds. The others follow one by one; see skewTime.
	at time.Time
	// probeFirst means that the new owner must probe the VIPs before announcing them, because a speaker that it cannot
	// reach may still be answering for them (section 6.9).
	probeFirst bool
}

// actAsBackup handles a group that another node owns. If this node is one of the backups, it monitors the owner,
// proxies for it (section 6.5), or takes over (section 6.6). To proxy is to answer ARP and NDP with the owner's MAC
// address.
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
	// Proxying directs clients to the owner, so it only helps if the owner's node may be forwarding traffic while its
	// speaker is down. If probeFirst is false, the owner is known to have failed, or must give up the group anyway.
	ownerMayServe := f.probeFirst && g.monitor.status == ownerSpeakerDown && !e.winnerFailsProbes(g, c)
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
	// A backup normally waits until it can forward the group's traffic (the readiness gate). But if the owner is not
	// serving, clients already have an outage, so at the deadline the backup takes over even with a closed gate.
	deadline := turn.Add(gateTimeout + e.grace())
	switch {
	case e.gate.admits(g), !ownerMayServe && !e.now.Before(deadline):
		// The connection handoff rules must be in the kernel before the first announcement. With probeFirst there is no
		// need to wait for them, because they are installed while the VIPs are being probed.
		if f.probeFirst || e.connectionHandoff.prepare(g, c) {
			e.takeOver(g, c, f.cause, f.probeFirst)
		}
	case !ownerMayServe:
		e.scheduler.schedule(g, deadline)
	}
}

// winnerFailsProbes reports whether the owner has just won a conflict, and does not answer probes. That causes no
// failover during the hold-down, but it is no reason to direct clients to the owner either.
func (e *elector) winnerFailsProbes(g *group, c replication.Claim) bool {
	if g.conflicts.winner != c.Owner {
		return false
	}
	_, probesFail := e.peers.FailedSince(c.Owner, e.cluster.localClientInterfaces(g))
	return probesFail
}

// findFailover returns the first reason to take a group from its owner (section 6.6), and reports false if there is
// none. It also updates g.monitor.status. To add a reason for a failover, add a case here.
func (e *elector) findFailover(g *group, c replication.Claim) (f failover, found bool) {
	record := e.table.Record(c.Owner)
	speakerRuns := e.peers.Speaker(c.Owner) == liveness.Up && record.Stage == replication.StageReady
	eligible, interfacesUp := e.cluster.eligibility(g, c.Owner)
	failedAt, probesFail := e.peers.FailedSince(c.Owner, e.cluster.localClientInterfaces(g))
	// Failed probes are ignored in two cases. If the owner's speaker is running and reports working interfaces, the
	// fault is just as likely to be on this node. If the owner has just won a conflict, it was alive a moment ago, and
	// the probes may have failed during a partition that has since healed.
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

// nodeFailed returns the failover for an owner that does not answer liveness probes on the group's segments.
func (e *elector) nodeFailed(g *group, owner replication.NodeRecord, failedAt time.Time) failover {
	at := failedAt
	// Give an owner that this node has only just started to monitor time to respond. When a partition heals, the
	// owner's claim may arrive before its heartbeats do.
	if earliest := g.monitor.since.Add(takeoverTimeout); earliest.After(at) {
		at = earliest
	}
	// If this node is not receiving updates, another backup may already have taken over without its knowledge.
	tableMayBeStale := !owner.Known() ||
		e.peers.HeartbeatInterfaceIsolated() ||
		e.peers.HeartbeatsBlocked(e.cluster.localClientInterfaces(g), owner.Node)
	return failover{cause: CauseNodeFailed, at: at, probeFirst: tableMayBeStale}
}

// invalidClaim returns the failover for an owner whose claim the plan no longer allows, for example because the
// L2Advertisement no longer selects its node. An owner that sees the same change starts a switchover, so the backups
// wait for switchoverTime first. They do not wait if its speaker is down or has never published a record.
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

// interfaceDown returns the failover for an owner that reports its client interface as down, although this node's
// probes of it have not failed.
func (e *elector) interfaceDown(g *group, owner replication.NodeRecord) failover {
	if g.monitor.status != ownerInterfaceDown {
		// This node may have missed the update in which the interface came back up. Send the record to the owner, which
		// replies with a newer one if there is any.
		e.replicator.SendRecord(owner.Node, owner)
	}
	g.monitor.setStatus(e.now, ownerInterfaceDown)
	return failover{cause: CauseInterfaceDown, at: g.monitor.statusSince.Add(staleRecordTimeout + e.grace())}
}

// ownerHangs reports whether a group should fail over because all processes on its owner are unresponsive. It is false
// if the Services have opted out, or if there is no backup: the owner's kernel may still forward traffic, so proxying
// for it is better than not answering at all.
func (e *elector) ownerHangs(g *group, c replication.Claim) bool {
	return !g.NoHealthChecks && !g.monitor.proxyOnly && e.peers.Hung(c.Owner)
}

// nodeHung returns the failover for an owner whose kernel answers probes while none of its processes responds. A
// firewall that rejects the heartbeats and checks looks the same, so the VIPs are probed first. If the owner's speaker
// is in fact running, it answers that probe and keeps the group.
func (e *elector) nodeHung(g *group) failover {
	g.monitor.setStatus(e.now, ownerSpeakerDown)
	return failover{cause: CauseNodeHung, at: e.peers.HungSince(g.monitor.owner), probeFirst: true}
}

// speakerDown returns the failover for an owner whose node answers probes while its speaker is not running. The first
// backup proxies until the failover is due.
//
// The owner keeps the group for up to Config.ProxyTimeout, so that a speaker restart breaks no connections. But a
// kernel also answers probes while the node is booting, or after all its containers have stopped. The owner therefore
// gets more time than MetalLB would give it only if there is other evidence that it serves clients
// (docs/development/design.md#deviations-from-metallb-need-evidence).
func (e *elector) speakerDown(g *group, c replication.Claim) failover {
	g.monitor.setStatus(e.now, ownerSpeakerDown)
	downSince := g.monitor.statusSince
	timeout := e.cfg.ProxyTimeout
	if e.needsEvidence(g, c) {
		timeout = min(timeout, e.evidenceExpiry(g, c).Sub(downSince))
		// After all speakers have restarted, the owner's MAC address is known only on the network of its node's IP. On
		// any other, new clients get no answer, however healthy the node is.
		if !e.cluster.hasRecord(c.Owner) && len(e.responder.proxyAnswers(g, c.Owner)) == 0 {
			timeout = min(timeout, silenceTimeout)
		}
	}
	if !e.cluster.hasSpeaker(c.Owner) {
		// The node has no speaker Pod. Give the DaemonSet podReplacementTimeout to create one, starting when the
		// speaker went down or when a Pod last left the plan, whichever is later.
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
	// The owner's silence means nothing while this node itself is isolated or paused. Afterwards, give the owner time
	// to recover too: when a switch reboots, for example, its ports do not all come back at the same moment.
	if earliest := e.local.lastDisconnected().Add(resyncTimeout + e.grace()); earliest.After(at) {
		at = earliest
	}
	return failover{cause: CauseSpeakerDown, at: at, probeFirst: true}
}

// needsEvidence reports whether an owner whose speaker is down loses a group at evidenceExpiry, instead of keeping it
// for the whole Config.ProxyTimeout.
func (e *elector) needsEvidence(g *group, c replication.Claim) bool {
	// If no check has ever found the owner's kube-proxy healthy, for example because its port is closed, evidence is
	// unobtainable. A graceful shutdown is then accepted instead, so that a rolling update moves no VIPs. This does not
	// apply at epoch 0: that speaker stopped before it wrote a claim, so it never served the group.
	trustRestart := e.cluster.hasStopped(c.Owner) && e.peers.LastServed(c.Owner).IsZero() && c.Epoch > 0
	// An early takeover only helps if this node can reach the clients. If no host has ever answered on its client
	// interfaces, it may be the one that is cut off. A proxyOnly node normally has no client interfaces at all.
	reachesClients := slices.ContainsFunc(e.cluster.localClientInterfaces(g), e.peers.Verified)
	return e.cfg.NeedsEvidence && !trustRestart && reachesClients
}

// evidenceExpiry returns the time at which this node stops assuming that an owner whose speaker is down still serves
// its clients.
//
// Without evidence, that is silenceTimeout after the first missed heartbeat. Two things count as evidence: a check that
// finds the owner's kube-proxy healthy, and a heartbeat, such as one from a new speaker that is still joining. Each
// restarts the timeout, less the time that it takes to detect a silent speaker.
//
// For example, if the speaker is in a crash loop while kube-proxy stays healthy, every check postpones the expiry, and
// the group stays until Config.ProxyTimeout. If kube-proxy stops too, the evidence expires about 3.5 s after the last
// successful check, with the default timers.
func (e *elector) evidenceExpiry(g *group, c replication.Claim) time.Time {
	// With a long dead interval or a slow bond, detecting a failed or hung node takes longer than silenceTimeout. Wait
	// at least that long, or SpeakerDown would move the group during an outage that should be tolerated.
	verdictTime := takeoverTimeout + max(liveness.UserSpaceTimeout, e.peers.SuspectTime(c.Owner))
	timing := e.peers.Timing()
	detectionTime := timing.SuspectAfter() - timing.HeartbeatInterval()
	timeout := max(silenceTimeout-detectionTime, verdictTime)
	expiry := g.monitor.statusSince.Add(timeout)
	if onlyOnService := c.Epoch == 0; onlyOnService {
		// No speaker has written a claim, so the owner comes from the Service's status and may be long gone, as after a
		// restart of the whole cluster. Wait just long enough for one check.
		expiry = e.peers.MonitoredSince(c.Owner).Add(takeoverTimeout)
	}
	for _, evidence := range []time.Time{e.peers.LastHeartbeat(c.Owner), e.peers.LastServed(c.Owner)} {
		if until := evidence.Add(timeout); until.After(expiry) {
			expiry = until
		}
	}
	return expiry
}
