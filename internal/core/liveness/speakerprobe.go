// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
)

// A NIC without any IP is probed for the IP of its node's speaker, which is on another NIC. The kernel does not answer
// that with arp_ignore=1 (strictARP of kube-proxy), or if the IP is IPv6. So such a path also gets speaker probes,
// which the peer's speaker answers (docs/protocol.md, section 4.7). A speaker that has stopped answers none, so they
// count against a node only while its heartbeats arrive.

// maxUnansweredWhileOverdue is the number of unanswered speaker probes after which a speaker whose heartbeats are
// overdue is taken to have stopped.
const maxUnansweredWhileOverdue = 2

// dependsOnSpeaker reports whether the last reply on a path came from the peer's speaker, and not from its kernel.
func (p *path) dependsOnSpeaker() bool { return p.verified() && p.replyFromSpeaker }

// needsSpeakerProbe reports whether the next probe on a path needs a speaker probe with it. It does not for as long as
// the peer's kernel answers each probe.
func (p *path) needsSpeakerProbe() bool {
	return p.remoteHasNoIP && !p.kernelAnswers()
}

// kernelAnswers reports whether the peer's kernel has answered the last probe on a path.
func (p *path) kernelAnswers() bool { return p.verified() && !p.replyFromSpeaker && p.unanswered == 0 }

// speakerTarget returns the target of the speaker probes on a path.
func (p *path) speakerTarget() target {
	return target{nic: p.nic, addr: l2.LinkLocal(p.mac), mac: p.mac}
}

// referenceTarget returns what to probe on a path that is up, to use its peer as a reference host.
func (p *path) referenceTarget() target {
	if p.dependsOnSpeaker() {
		return p.speakerTarget()
	}
	return target{nic: p.nic, addr: p.addr, mac: p.replyMAC}
}

// takesSpeakerReply reports whether a reply answers a speaker probe on a path, and the kernel has not answered first.
func (p *path) takesSpeakerReply(sender target) bool {
	return p.needsSpeakerProbe() && sender == p.speakerTarget()
}

// answerSpeakerProbe answers a speaker probe, unless the NIC has an IP: then peers probe its kernel. The answer takes
// the same way through this process as its heartbeats, so a peer that gets those can expect it.
func (d *Detector) answerSpeakerProbe(nic *localInterface, probe *l2.Packet) {
	if len(nic.Addrs) == 0 {
		d.ready.Probes = append(d.ready.Probes, probe.SpeakerReply())
	}
}

// forgetStoppedSpeaker makes a path untested if only the peer's speaker has answered on it, and that has stopped. The
// other paths then decide whether the node has failed. A silent interface keeps its paths: it fell silent while the
// speakers ran, and must stay isolated.
func (d *Detector) forgetStoppedSpeaker(nic *localInterface, p *peer, probed *path) {
	stopped := d.overdue(p) && probed.unanswered >= maxUnansweredWhileOverdue
	wasUp := probed.up() && probed.dependsOnSpeaker()
	if !stopped || !wasUp || nic.silent {
		return
	}
	probed.state = pathUntested
	d.ready.Changed = true
	if !d.anyPathOn(nic.Name, (*path).up) {
		// This node may have lost all its links instead. As an unverified NIC, it defends no VIP in a conflict.
		nic.forgetReplies()
	}
}

// awaitsSpeakers reports whether the next round of probes to the reference hosts must wait, because the last one is
// unanswered and some of these hosts are speakers. If those have stopped, their heartbeats must show it before the
// interface counts as silent.
func (d *Detector) awaitsSpeakers(nic *localInterface) bool {
	tooSoon := nic.silentRounds > 0 && d.now.Sub(nic.lastRound) < d.retryProbeInterval()
	return tooSoon && d.anyPathOn(nic.Name, (*path).dependsOnSpeaker)
}

// anyPathOn reports whether any path on the named local interface matches.
func (d *Detector) anyPathOn(nic string, match func(*path) bool) bool {
	matchesOnNIC := func(path *path) bool { return path.nic == nic && match(path) }
	return slices.ContainsFunc(d.activePeers, func(p *peer) bool { return slices.ContainsFunc(p.paths, matchesOnNIC) })
}
