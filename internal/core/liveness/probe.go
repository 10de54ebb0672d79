// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
)

const (
	// maxMisses is the number of missed probes at which a path has failed if it needsFastProbes: the peer's heartbeat
	// is overdue, or it reports its end as down. Any other path may miss twice as many.
	maxMisses = 6
	// maxUnverifiedProbes is the number of routine probes after which a path that has never answered is probed only
	// every slowProbeInterval.
	maxUnverifiedProbes = 10
)

// prober schedules the probes on the paths to the monitored peers, and derives their pathState. A path leads from a
// local NIC to a peer's NIC on the same segment, and is verified once it has answered. A NIC is silent if no host
// answers on it any more.
type prober struct {
	*step
	peers *peerSet
	nics  *nicSet
}

// probePeer sends the probes to a peer that are due (docs/development/protocol.md, section 4.3).
func (pr *prober) probePeer(p *peer) {
	for _, path := range p.paths {
		pr.failIfDue(path)
		due := pr.nextProbe(p, path)
		if !pr.now.Before(due) {
			pr.probe(p, path)
			pr.failIfDue(path)
			due = pr.nextProbe(p, path)
		}
		pr.wakeAt(due)
	}
}

// nextProbe returns when the next probe on a path is due.
func (pr *prober) nextProbe(p *peer, path *path) time.Time {
	nic := pr.nics.upInterface(path.nic)
	fast := pr.needsFastProbes(p, path)
	switch {
	case nic == nil:
		return pr.now.Add(routineProbeInterval)
	case path.failed():
		return path.lastProbe.Add(routineProbeInterval)
	case nic.silent && (fast || path.verified()):
		return path.lastProbe.Add(pr.timing.retryProbeInterval())
	case fast && path.unanswered == 0: // the node answers, while its speaker does not
		return path.lastProbe.Add(pr.answeredProbeInterval(p, path))
	case fast && !pr.overdue(p):
		return path.lastProbe.Add(pr.timing.flapProbeInterval())
	case fast:
		return path.lastProbe.Add(pr.timing.fastProbeInterval())
	case nic.silentRounds > maxSilentRounds && path.verified():
		// Heartbeats are back, so a bond has recovered. Only a reply resets silentRounds; without one, the next
		// unanswered round would make the NIC silent at once.
		return path.lastProbe.Add(pr.timing.retryProbeInterval())
	}
	routine := path.lastProbe.Add(pr.idleProbeInterval(path))
	if overdueAt := p.lastHeartbeat.Add(pr.timing.overdueAfter()); overdueAt.Before(routine) {
		return overdueAt
	}
	return routine
}

// answeredProbeInterval returns the time between two probes on a path that needsFastProbes, while they are answered.
func (pr *prober) answeredProbeInterval(p *peer, path *path) time.Duration {
	probedWhileOverdue := path.lastProbe.Sub(p.lastHeartbeat) >= pr.timing.overdueAfter()
	if probedWhileOverdue && !path.linkProbeAnswered {
		return routineProbeInterval // the peer's port carries an ARP reply for each node that monitors it
	}
	return watchProbeInterval
}

// idleProbeInterval returns the time between two probes on a path that does not need fast probes.
func (pr *prober) idleProbeInterval(path *path) time.Duration {
	switch {
	case !path.verified() && path.unanswered > maxUnverifiedProbes:
		return slowProbeInterval
	case path.verified() && path.carriesHeartbeats:
		return slowProbeInterval
	case path.verified() && path.unanswered > 0:
		return pr.timing.retryProbeInterval()
	}
	return routineProbeInterval
}

// probe evaluates the last probe on a path if that is still unanswered, and sends the next one.
func (pr *prober) probe(p *peer, path *path) {
	nic := pr.nics.upInterface(path.nic)
	pr.forgetStoppedSpeaker(nic, p, path)
	pr.nics.noteUnmonitored(nic, p, path)
	// On the path of the heartbeats, an unanswered probe means nothing for as long as they arrive.
	meaningful := pr.needsFastProbes(p, path) || (path.verified() && !path.carriesHeartbeats)
	missesBefore := path.misses
	pr.dateOutage(p, path)
	if path.unanswered > 0 && !path.failed() && meaningful {
		pr.onUnansweredProbe(nic, p, path)
	}
	path.lastProbe = pr.now
	if path.misses < missesBefore { // the path was reset, and starts over with its next probe
		return
	}
	pr.nics.sendProbe(nic, path.linkTarget())
	if pr.needsKernelProbe(p, path, path.misses > missesBefore) {
		path.lastKernelProbe = pr.now
		pr.nics.sendProbe(nic, path.kernelTarget())
	}
	path.linkProbeAnswered = false
	path.unanswered++
}

// onUnansweredProbe counts an unanswered probe as a miss if this end of the path is known to work, and probes the
// reference hosts (third parties such as the gateway; see nicSet.referenceHosts) so that this is known for the next
// one.
func (pr *prober) onUnansweredProbe(nic *nicState, p *peer, path *path) {
	references := pr.nics.referenceHosts(nic, p)
	hasReferences := len(references) > 0
	trustLocalEnd := !hasReferences && pr.blamePeer(nic, p, path)
	if nic.lastReply.After(path.lastProbe) || trustLocalEnd {
		path.misses++
	}
	if path.misses >= pr.missLimit(p, path) && !pr.awaitsPrimaryPath(p, path) {
		path.failsAt = path.silentSince.Add(pr.timing.outage(pathRecoveryTime(nic, path, hasReferences)))
	}
	// If there is no reference host, a round without an answer still leads towards isolation.
	if hasReferences || (!trustLocalEnd && path.verified()) {
		pr.nics.probeReferenceHosts(nic, references, path, interfaceRecoveryTime(nic, path, hasReferences))
	}
}

// dateOutage records when the outage of a path began, in case the probe that is about to be sent gets no reply. That is
// when the first missed heartbeat was due or, if no heartbeat has just been missed, when the first probe is sent.
func (pr *prober) dateOutage(p *peer, path *path) {
	probedBeforeOverdue := !path.lastProbe.IsZero() && path.lastProbe.Sub(p.lastHeartbeat) < pr.timing.overdueAfter()
	switch {
	case pr.overdue(p) && probedBeforeOverdue:
		path.silentSince = p.lastHeartbeat.Add(pr.timing.HeartbeatInterval())
	case path.silentSince.IsZero():
		path.silentSince = pr.now
	}
}

// failIfDue makes a path fail that has missed too many probes, once it has been silent for long enough.
func (pr *prober) failIfDue(path *path) {
	switch {
	case path.failsAt.IsZero() || path.failed():
	case pr.now.Before(path.failsAt):
		pr.wakeAt(path.failsAt)
	default:
		path.onTooManyMisses(pr.now)
		pr.ready.Changed = true
	}
}

// blamePeer reports whether a missed probe counts against a peer although there is no reference host. It does if the
// peer reports that it has no carrier, or if it is silent on all paths. So two nodes without a gateway fail over.
func (pr *prober) blamePeer(nic *nicState, p *peer, missed *path) bool {
	if missed.remoteDown && !missed.remoteIsolated {
		return true
	}
	answersElsewhere := slices.ContainsFunc(p.paths, func(other *path) bool {
		answers := other.verified() && other.unanswered < 2 // one probe may be in flight
		return other != missed && answers && pr.nics.upInterface(other.nic) != nil
	})
	// A gateway that has never answered is evidence against this end.
	mayWork := nic.everAnswered() || !nic.Gateway.IsValid()
	return pr.overdue(p) && mayWork && !answersElsewhere
}

// ReceivePacket takes an ARP or NDP packet that has arrived on a local interface.
func (d *Detector) ReceivePacket(packet l2.Packet) {
	i := slices.IndexFunc(d.nics.interfaces, func(nic *nicState) bool { return nic.Index == packet.Interface })
	if i < 0 || !d.nics.interfaces[i].Up {
		return
	}
	nic := d.nics.interfaces[i]
	addr, mac := packet.Claim()
	sender := target{nic: nic.Name, addr: addr, mac: mac}
	switch {
	case packet.IsUnicastReply():
		d.prober.onReply(nic, sender)
	case packet.IsLinkProbe():
		d.nics.answerLinkProbe(nic, &packet)
	case !d.peers.isProbed(sender): // a peer that receives nothing sends far more requests than any client
		nic.onRequest(sender)
	}
}

// onReply takes a reply from any host. It does not matter whether this speaker or its kernel has sent the request.
func (pr *prober) onReply(nic *nicState, sender target) {
	if nic.silent {
		pr.ready.Changed = true
		pr.restartOutages(nic)
	}
	nic.onReply(pr.now, sender)
	for _, p := range pr.peers.active {
		for _, path := range p.paths {
			fromKernel := path.nic == sender.nic && path.addr == sender.addr
			if !fromKernel && sender != path.linkTarget() {
				continue
			}
			if !path.up() {
				pr.ready.Changed = true
			}
			path.onReply(sender)
			nic.onPeerReply()
		}
	}
}

// restartOutages gives the peers a whole dead interval to answer on a local interface that works again.
func (pr *prober) restartOutages(nic *nicState) {
	for _, p := range pr.peers.active {
		for _, path := range p.paths {
			if path.nic == nic.Name {
				path.silentSince = time.Time{}
			}
		}
	}
}
