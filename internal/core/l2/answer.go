// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"time"
)

// Step handles a received packet. It returns the packet to send in response, if any. It may make Next earlier.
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
		return Packet{}, false
	}
	if !t.repliesTo(&in) {
		if in.isAddressProbe() {
			m.handleRivalProbe(now, t, senderMAC)
		}
		return Packet{}, false
	}
	if in.Kind == ARPRequest {
		return m.answerARP(now, t, &in)
	}
	return t.answerSolicitation(&in)
}

// repliesTo reports whether the state of the target allows a reply to a request. A proxy ignores address probes: their
// sender wants to know whether the owner's speaker itself answers.
func (t *target) repliesTo(in *Packet) bool {
	if !t.proxiedMAC().isZero() {
		return !in.isAddressProbe()
	}
	return t.state == announcing
}

// proxiedMAC returns the MAC address of the other node for which the target answers now, or zero.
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
func (m *Machine) answerARP(now time.Time, t *target, in *Packet) (Packet, bool) {
	forThisNode := in.Dst == broadcastMAC() || in.Dst == t.Interface.MAC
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
		Interface: t.Interface.Index,
		Src:       t.Interface.MAC,
		Dst:       in.SenderMAC,
		SenderMAC: cmp.Or(t.proxiedMAC(), t.Interface.MAC),
		SenderIP:  t.IP,
		TargetMAC: in.SenderMAC,
		TargetIP:  in.SenderIP,
	}, true
}

// answerSolicitation follows RFC 4861 section 7.2.4. The sender gets a solicited advertisement. If the sender has no
// address yet (duplicate address detection), all nodes get an unsolicited one.
func (t *target) answerSolicitation(in *Packet) (Packet, bool) {
	if in.Dst != t.Interface.MAC && in.Dst != groupMAC(in.DestIP) {
		return Packet{}, false
	}
	t.requests++
	t.responses++
	out := t.advertisement()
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
