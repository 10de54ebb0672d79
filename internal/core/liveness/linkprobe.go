// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"net/netip"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Switches disable ports that send much ARP, so there are two kinds of probes (docs/development/protocol.md, section
// 4.7):
//
//   - A link probe is a neighbour solicitation for the link-local address of the peer's NIC. The peer's speaker answers
//     it, whatever the node's firewall does, and even if IPv6 is disabled. Usually its kernel answers too.
//   - A kernel probe is an ARP request or a neighbour solicitation for the peer's own IP, which only its kernel
//     answers. It is sent sparingly, when link probes get no reply, because the speaker may just have stopped.

const (
	// confirmingProbes is the number of kernel probes that go with the last link probes before a path fails.
	confirmingProbes = 3
	// maxUnansweredLinkProbes is the number of unanswered link probes that may be mere packet loss.
	maxUnansweredLinkProbes = 2
)

// linkLocalOf returns the link-local address of a NIC or, if it has none, the one that follows from its MAC address.
func linkLocalOf(nic *replication.NICRecord) netip.Addr {
	for _, p := range nic.Addrs {
		if p.Addr().Is6() && p.Addr().IsLinkLocalUnicast() {
			return p.Addr()
		}
	}
	return l2.LinkLocal(nic.MAC)
}

// linkTarget returns the target of the link probes on a path.
func (p *path) linkTarget() target { return target{nic: p.nic, addr: p.linkLocal, mac: p.mac} }

// kernelTarget returns the target of the kernel probes on a path.
func (p *path) kernelTarget() target {
	to := p.target
	if to.mac == (l2.MAC{}) {
		to.mac = p.replyMAC
	}
	return to
}

// answerLinkProbe answers a link probe for a local NIC. The answer takes the same way through this process as its
// heartbeats, so a peer that gets those can expect it.
func (n *nicSet) answerLinkProbe(nic *nicState, probe *l2.Packet) {
	if probe.TargetIP == linkLocalOf(&nic.NICRecord) || probe.TargetIP == l2.LinkLocal(nic.MAC) {
		n.ready.Probes = append(n.ready.Probes, probe.LinkProbeReply())
	}
}

// primaryPath returns the one path on which the kernel of a peer is probed while its speaker is silent, so that the
// number of ARP packets does not depend on the number of VLANs. It is nil if no path is known to be fit for that.
func (pr *prober) primaryPath(p *peer) (primary *path) {
	for _, path := range p.paths {
		nic := pr.nics.upInterface(path.nic)
		switch {
		case nic == nil || nic.silent:
		case path.failed() && !nic.peerAnswered: // probes seem to be filtered there
		case path.carriesHeartbeats:
			return path
		case primary == nil && path.verified() && !path.remoteHasNoIP:
			primary = path
		}
	}
	return primary
}

// needsKernelProbe reports whether a kernel probe must go with the next link probe on a path. missed means that the
// last one has just counted as a miss.
func (pr *prober) needsKernelProbe(p *peer, path *path, missed bool) bool {
	if path.linkProbeAnswered || !pr.mayProbeKernel(p, path) {
		return false
	}
	missesLeft := pr.missLimit(p, path) - path.misses
	aboutToFail := missed && missesLeft > 0 && missesLeft <= confirmingProbes
	return aboutToFail || pr.now.Sub(path.lastKernelProbe) >= routineProbeInterval
}

// mayProbeKernel reports whether unanswered link probes on a path leave a question that only a kernel probe can answer.
// A path is verified once it has answered a probe, and a peer is overdue while its heartbeats are late.
func (pr *prober) mayProbeKernel(p *peer, path *path) bool {
	switch {
	case path.verified() && !path.byLinkProbe: // only the kernel answers
		return true
	case path.unanswered < maxUnansweredLinkProbes:
		return false
	case path.carriesHeartbeats:
		return true
	case !pr.overdue(p): // the speaker runs. Unless it reports a fault, the switch may be filtering IPv6
		return !path.remoteDown
	}
	primary := pr.primaryPath(p)
	return path == primary || (primary == nil && !path.verified())
}

// awaitsPrimaryPath reports whether a path must not fail until the primaryPath does. A stopped speaker leaves link
// probes unanswered too, and only the kernel probes on the primary path distinguish that from a failed node. If the
// primary path has no misses, awaitsPrimaryPath also resets path.
func (pr *prober) awaitsPrimaryPath(p *peer, path *path) bool {
	if !pr.overdue(p) || !path.byLinkProbe || path.remoteDown {
		return false
	}
	primary := pr.primaryPath(p)
	if primary == nil || primary == path || primary.failed() {
		return false
	}
	if primary.misses == 0 {
		path.reset()
	}
	return true
}

// A NIC without any IP gets kernel probes for the IP of its node's speaker, which is on another NIC. The kernel does
// not answer those with arp_ignore=1 (strictARP of kube-proxy), or if the IP is IPv6. So it is possible that nothing
// answers there while the speaker is stopped. That must not isolate the local interface.

// dependsOnSpeaker reports whether only the peer's speaker is known to answer on a path.
func (p *path) dependsOnSpeaker() bool { return p.remoteHasNoIP && p.verified() && p.byLinkProbe }

// forgetStoppedSpeaker makes a path untested if it dependsOnSpeaker, and that has stopped. The other paths then decide
// whether the node has failed. A silent interface keeps its paths: it fell silent while the speakers ran, and must stay
// isolated.
func (pr *prober) forgetStoppedSpeaker(nic *nicState, p *peer, probed *path) {
	stopped := pr.overdue(p) && probed.unanswered >= maxUnansweredLinkProbes
	wasUp := probed.up() && probed.dependsOnSpeaker()
	if !stopped || !wasUp || nic.silent {
		return
	}
	probed.state = pathUntested
	pr.ready.Changed = true
	if !pr.peers.anyPathOn(nic.Name, (*path).up) {
		// This node may have lost all its links instead. As an unverified NIC, it defends no VIP in a conflict.
		nic.forgetReplies()
	}
}

// awaitsSpeakers reports whether the next round of probes to the reference hosts (see nicSet.referenceHosts) must wait,
// because the last one is unanswered and some of these hosts are speakers. If those have stopped, their heartbeats must
// show it before the interface counts as silent.
func (n *nicSet) awaitsSpeakers(nic *nicState) bool {
	interval := max(n.timing.retryProbeInterval(), n.timing.HeartbeatInterval())
	tooSoon := nic.silentRounds > 0 && n.now.Sub(nic.lastRound) < interval
	return tooSoon && n.peers.anyPathOn(nic.Name, (*path).dependsOnSpeaker)
}
