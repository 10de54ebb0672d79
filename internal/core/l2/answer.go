// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"time"
)

// Step handles a received packet. It returns the packet to send in response, if any. It may schedule work for Tick, so
// the caller must check Next afterwards.
func (m *Machine) Step(now time.Time, in Packet) (Packet, bool) {
	claimedIP, senderMAC := in.Claim()
	m.learnRouter(now, &in)
	if t := m.target(claimedIP, in.Interface); t != nil && !m.isProxyReply(&in) {
		m.handleClaim(now, t, senderMAC, &in)
		if request, ok := m.askForRouter(now, t, &in); ok {
			return request, true
		}
	}
	if in.Kind != ARPRequest && in.Kind != Solicitation {
		return Packet{}, false
	}
	t := m.target(in.TargetIP, in.Interface)
	if t == nil {
		return m.answerOnShim(now, &in)
	}
	m.noteSender(now, &in)
	if !t.repliesTo(&in) {
		if in.isAddressProbe() {
			m.handleRivalProbe(now, t, senderMAC)
		}
		return Packet{}, false
	}
	// A node that is cut off from the cluster network leaves its peers' probes unanswered, so they can take its VIPs.
	if m.ignorePeerProbes && in.isAddressProbe() && m.isPeer(senderMAC) {
		return Packet{}, false
	}
	return m.answer(now, t, t.Interface, &in)
}

// answer returns the reply to a request that arrived on nic, which is either the target's interface or one of its
// macvlan shims (see Shim).
func (m *Machine) answer(now time.Time, t *target, nic Interface, in *Packet) (Packet, bool) {
	if in.Kind == ARPRequest {
		return m.answerARP(now, t, nic, in)
	}
	return t.answerSolicitation(nic, in)
}

// repliesTo reports whether the state of the target (a VIP on one interface) allows a reply to a request. A proxy,
// which answers with another node's MAC, ignores address probes (duplicate address detection): their sender wants to
// know whether the owner's speaker itself answers.
func (t *target) repliesTo(in *Packet) bool {
	if !t.proxiedMAC().isZero() {
		return !in.isAddressProbe()
	}
	return t.answersAsOwner()
}

// proxiedMAC returns the MAC address of the other node for which the target answers now, or zero. That node is an owner
// whose speaker is down, or the previous owner while this node still probes the VIP and no third node has claimed it.
func (t *target) proxiedMAC() MAC {
	switch {
	case t.state == proxying:
		return t.ProxyFor
	case t.state == probing && !t.previousOwnerReplaced:
		return t.ProxyWhileProbing
	}
	return MAC{}
}

// answerARP returns the reply to an ARP request (RFC 826), unless the request is gratuitous or for another host,
// or the reply would exceed Config.Limit.
func (m *Machine) answerARP(now time.Time, t *target, nic Interface, in *Packet) (Packet, bool) {
	forThisNode := in.Dst == broadcastMAC() || in.Dst == nic.MAC
	if !forThisNode || in.isGratuitous() {
		return Packet{}, false
	}
	t.requests++
	if !m.admitARPReply(now) {
		return Packet{}, false
	}
	t.responses++
	return Packet{
		Kind:      ARPReply,
		Interface: nic.Index,
		Src:       nic.MAC,
		Dst:       in.SenderMAC,
		SenderMAC: cmp.Or(t.proxiedMAC(), nic.MAC),
		SenderIP:  t.IP,
		TargetMAC: in.SenderMAC,
		TargetIP:  in.SenderIP,
	}, true
}

// answerSolicitation follows RFC 4861 section 7.2.4. The sender gets a solicited advertisement. If the sender has no
// address yet (duplicate address detection), all nodes get an unsolicited one.
func (t *target) answerSolicitation(nic Interface, in *Packet) (Packet, bool) {
	if in.Dst != nic.MAC && in.Dst != groupMAC(in.DestIP) {
		return Packet{}, false
	}
	t.requests++
	t.responses++
	out := t.advertisement()
	out.Interface = nic.Index
	out.Src = nic.MAC
	out.SenderMAC = nic.MAC
	if in.isAddressProbe() {
		return out, true
	}
	if mac := t.proxiedMAC(); !mac.isZero() { // RFC 4861 section 7.2.8
		out.SenderMAC = mac
		out.Override = false
	}
	out.Solicited = true
	out.DestIP = in.SenderIP
	out.Dst = cmp.Or(in.SenderMAC, in.Src)
	return out, true
}
