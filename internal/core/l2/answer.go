// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"time"
)

// Step takes a received packet. It returns the answer to send, if there is one. It may make Next earlier.
func (m *Machine) Step(now time.Time, in Packet) (Packet, bool) {
	ip, mac := in.Claim()
	if t := m.targets[targetKey{ip, in.Interface}]; t != nil {
		m.checkClaim(now, t, mac, &in)
	}
	if in.Kind != ARPRequest && in.Kind != Solicitation {
		return Packet{}, false
	}
	t := m.targets[targetKey{in.TargetIP, in.Interface}]
	if t == nil {
		return Packet{}, false
	}
	switch probe := in.SenderIP.IsUnspecified(); {
	case t.stage == announcing, t.stage == standing && !probe: // a probe asks whether a speaker answers by itself
	case probe:
		m.otherProbe(now, t, mac)
		fallthrough
	default:
		return Packet{}, false
	}
	if in.Kind == ARPRequest {
		return t.answerARP(&in)
	}
	return t.answerSolicitation(&in)
}

func (t *target) answerARP(in *Packet) (Packet, bool) {
	if in.Dst != broadcastMAC() && in.Dst != t.Interface.MAC || in.gratuitous() {
		return Packet{}, false
	}
	t.requests++
	t.responses++
	return Packet{
		Kind: ARPReply, Interface: t.Interface.Index,
		Src: t.Interface.MAC, Dst: in.SenderMAC,
		SenderMAC: cmp.Or(t.ProxyFor, t.Interface.MAC), SenderIP: t.IP,
		TargetMAC: in.SenderMAC, TargetIP: in.SenderIP,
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
	if in.SenderIP.IsUnspecified() {
		return out, true
	}
	if t.ProxyFor != (MAC{}) { // RFC 4861 section 7.2.8
		out.SenderMAC, out.Override = t.ProxyFor, false
	}
	out.Solicited = true
	out.DestIP = in.SenderIP
	out.Dst = in.SenderMAC
	if out.Dst == (MAC{}) {
		out.Dst = in.Src
	}
	return out, true
}
