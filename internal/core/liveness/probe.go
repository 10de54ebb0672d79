// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
)

const (
	// maxMisses is the number of missed probes at which a path has failed if it needsFastProbes. Any other path may
	// miss twice as many.
	maxMisses = 6
	// maxUnverifiedProbes is the number of routine probes after which a path that has never answered is probed only
	// every slowProbeInterval.
	maxUnverifiedProbes = 10
)

// probePeer sends the probes to a peer that are due (docs/protocol.md, section 4.3).
func (d *Detector) probePeer(p *peer) {
	for _, path := range p.paths {
		due := d.nextProbe(p, path)
		if !d.now.Before(due) {
			d.probe(p, path)
			due = d.nextProbe(p, path)
		}
		d.wakeAt(due)
	}
}

// needsFastProbes reports whether anything but unanswered probes suggests that a path has failed.
func (d *Detector) needsFastProbes(p *peer, path *path) bool { return d.overdue(p) || path.remoteDown }

// fastProbeInterval is the time between two probes on a path that needsFastProbes. It is chosen so that the last
// probe is missed just when the dead interval ends.
func (d *Detector) fastProbeInterval() time.Duration {
	return (d.cfg.DeadInterval + heartbeatJitter - overdueAfter) / (maxMisses + 1)
}

// retryProbeInterval is the time between two probes on a path that has stopped answering, if there is no hurry.
func (d *Detector) retryProbeInterval() time.Duration {
	return max(d.fastProbeInterval(), HeartbeatInterval)
}

// nextProbe returns when the next probe on a path is due.
func (d *Detector) nextProbe(p *peer, path *path) time.Time {
	nic := d.upInterface(path.nic)
	fast := d.needsFastProbes(p, path)
	switch {
	case nic == nil:
		return d.now.Add(routineProbeInterval)
	case path.failed():
		return path.lastProbe.Add(routineProbeInterval)
	case nic.silent && (fast || path.verified()):
		return path.lastProbe.Add(d.retryProbeInterval())
	case fast && path.unanswered == 0: // the node answers, while its speaker does not
		return path.lastProbe.Add(answeredProbeInterval(p, path))
	case fast:
		return path.lastProbe.Add(d.fastProbeInterval())
	case nic.silentRounds > maxSilentRounds && path.verified():
		// Heartbeats are back, so a bond has recovered. Only a reply resets silentRounds; without one, the next
		// unanswered round would make the NIC silent at once.
		return path.lastProbe.Add(d.retryProbeInterval())
	}
	routine := path.lastProbe.Add(d.idleProbeInterval(path))
	if overdueAt := p.lastHeartbeat.Add(overdueAfter); overdueAt.Before(routine) {
		return overdueAt
	}
	return routine
}

// answeredProbeInterval returns the time between two probes on a path that needsFastProbes, while they are answered.
func answeredProbeInterval(p *peer, path *path) time.Duration {
	probedWhileOverdue := path.lastProbe.Sub(p.lastHeartbeat) >= overdueAfter
	if probedWhileOverdue && !path.linkProbeAnswered {
		return routineProbeInterval // the peer's port carries an ARP reply for each node that monitors it
	}
	return overdueAfter
}

// idleProbeInterval returns the time between two probes on a path that does not need fast probes.
func (d *Detector) idleProbeInterval(path *path) time.Duration {
	switch {
	case !path.verified() && path.unanswered > maxUnverifiedProbes:
		return slowProbeInterval
	case path.verified() && path.carriesHeartbeats:
		return slowProbeInterval
	case path.verified() && path.unanswered > 0:
		return d.retryProbeInterval()
	}
	return routineProbeInterval
}

// probe evaluates the last probe on a path if that is still unanswered, and sends the next one.
func (d *Detector) probe(p *peer, path *path) {
	nic := d.upInterface(path.nic)
	d.forgetStoppedSpeaker(nic, p, path)
	d.noteUnmonitored(nic, p, path)
	// On the path of the heartbeats, an unanswered probe means nothing for as long as they arrive.
	meaningful := d.needsFastProbes(p, path) || (path.verified() && !path.carriesHeartbeats)
	missesBefore := path.misses
	if path.unanswered > 0 && !path.failed() && meaningful {
		d.onUnansweredProbe(nic, p, path)
	}
	path.lastProbe = d.now
	if path.misses < missesBefore { // the path was reset, and starts over with its next probe
		return
	}
	d.sendProbe(nic, path.linkTarget())
	if d.needsKernelProbe(p, path, path.misses > missesBefore) {
		path.lastKernelProbe = d.now
		d.sendProbe(nic, path.kernelTarget())
	}
	path.linkProbeAnswered = false
	path.unanswered++
}

// missLimit returns the number of missed probes at which a path has failed.
func (d *Detector) missLimit(p *peer, path *path) int {
	if d.needsFastProbes(p, path) {
		return maxMisses
	}
	return 2 * maxMisses
}

// onUnansweredProbe counts an unanswered probe as a miss if this end of the path is known to work, and probes the
// reference hosts so that this is known for the next one.
func (d *Detector) onUnansweredProbe(nic *localInterface, p *peer, path *path) {
	references := d.referenceHosts(nic, p)
	hasReferences := len(references) > 0
	trustLocalEnd := !hasReferences && d.blamePeer(nic, p, path)
	if nic.lastReply.After(path.lastProbe) || trustLocalEnd {
		path.misses++
	}
	if path.misses >= d.missLimit(p, path) && !d.awaitsPrimaryPath(p, path) {
		d.failAfter(path, pathRecoveryTime(nic, path, hasReferences))
	}
	// If there is no reference host, a round without an answer still leads towards isolation.
	if hasReferences || (!trustLocalEnd && path.verified()) {
		d.probeReferenceHosts(nic, references, path, interfaceRecoveryTime(nic, path, hasReferences))
	}
}

// failAfter makes a path fail once its misses have been at their limit for the recovery time.
func (d *Detector) failAfter(path *path, recoveryTime time.Duration) {
	if path.limitReachedAt.IsZero() {
		path.limitReachedAt = d.now
	}
	if d.now.Sub(path.limitReachedAt) >= recoveryTime {
		path.onTooManyMisses(d.now)
		d.ready.Changed = true
	}
}

// blamePeer reports whether a missed probe counts against a peer although there is no reference host. It does if the
// peer reports that it has no carrier, or if it is silent on all paths. So two nodes without a gateway fail over.
func (d *Detector) blamePeer(nic *localInterface, p *peer, missed *path) bool {
	if missed.remoteDown && !missed.remoteIsolated {
		return true
	}
	answersElsewhere := slices.ContainsFunc(p.paths, func(other *path) bool {
		answers := other.verified() && other.unanswered < 2 // one probe may be in flight
		return other != missed && answers && d.upInterface(other.nic) != nil
	})
	// A gateway that has never answered is evidence against this end.
	mayWork := nic.everAnswered() || !nic.Gateway.IsValid()
	return d.overdue(p) && mayWork && !answersElsewhere
}

// canProbe reports whether the IP of a host is known, and may be probed. Without a VIP, no verdict is worth an ARP
// request.
func (d *Detector) canProbe(host target) bool {
	return host.addr.Is6() || (host.addr.Is4() && len(d.vipInterfaces) > 0)
}

// sendProbe sends an ARP request or a neighbour solicitation for the IP of a host, if it can.
func (d *Detector) sendProbe(nic *localInterface, to target) {
	if !d.canProbe(to) {
		return
	}
	intoSilence := to.addr.Is4() && nic.silentRounds > 1
	mayPreventIsolation := to == nic.gateway && !nic.silent
	isRationed := intoSilence && !mayPreventIsolation && to != nic.client
	if isRationed && !d.silentARP.Take(d.now, 1) {
		return
	}
	// With a source IP, both kernels learn the other one's MAC address as soon as a partition ends.
	var source netip.Addr
	for _, own := range nic.Assigned {
		if own.Contains(to.addr) && own.Addr() != to.addr {
			source = own.Addr()
			break
		}
	}
	d.ready.Probes = append(d.ready.Probes, l2.NewRequest(nic.L2(), source, to.addr, to.mac))
}

// ReceivePacket takes an ARP or NDP packet that has arrived on a local interface.
func (d *Detector) ReceivePacket(packet l2.Packet) {
	i := slices.IndexFunc(d.interfaces, func(nic *localInterface) bool { return nic.Index == packet.Interface })
	if i < 0 || !d.interfaces[i].Up {
		return
	}
	nic := d.interfaces[i]
	addr, mac := packet.Claim()
	sender := target{nic: nic.Name, addr: addr, mac: mac}
	switch {
	case packet.IsUnicastReply():
		d.onReply(nic, sender)
	case packet.IsLinkProbe():
		d.answerLinkProbe(nic, &packet)
	case !d.isProbed(sender): // a peer that receives nothing sends far more requests than any client
		nic.onRequest(sender)
	}
}

// isProbed reports whether a host is the far end of a probe path.
func (d *Detector) isProbed(host target) bool {
	endsAtHost := func(path *path) bool { return path.nic == host.nic && path.addr == host.addr }
	return slices.ContainsFunc(d.activePeers, func(p *peer) bool { return slices.ContainsFunc(p.paths, endsAtHost) })
}

// onReply takes a reply from any host. It does not matter whether this speaker or its kernel has sent the request.
func (d *Detector) onReply(nic *localInterface, sender target) {
	if nic.silent {
		d.ready.Changed = true
	}
	nic.onReply(d.now, sender)
	for _, p := range d.activePeers {
		for _, path := range p.paths {
			fromKernel := path.nic == sender.nic && path.addr == sender.addr
			if !fromKernel && sender != path.linkTarget() {
				continue
			}
			if !path.up() {
				d.ready.Changed = true
			}
			path.onReply(sender)
			nic.onPeerReply()
		}
	}
}
