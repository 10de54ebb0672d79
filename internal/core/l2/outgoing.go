// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"net/netip"
)

// NewRequest returns an ARP request or a neighbour solicitation for ip, to be sent on iface. It is unicast to dst, or
// broadcast (IPv6: multicast) if dst is zero. The receiver learns that source is at the MAC of iface. If source is
// invalid, the request comes from 0.0.0.0, or from the link-local address of that MAC.
func NewRequest(iface Interface, source, ip netip.Addr, dst MAC) Packet {
	p := Packet{Interface: iface.Index, Src: iface.MAC, SenderMAC: iface.MAC, TargetIP: ip}
	if ip.Is4() {
		p.Kind = ARPRequest
		p.Dst = cmp.Or(dst, broadcastMAC())
		p.SenderIP = cmp.Or(source, netip.IPv4Unspecified())
		return p
	}
	p.Kind = Solicitation
	// Only a solicitation to the multicast group gets a reply that contains a MAC, even if the frame is unicast.
	p.DestIP = SolicitedNode(ip)
	p.Dst = cmp.Or(dst, groupMAC(p.DestIP))
	p.SenderIP = cmp.Or(source, LinkLocal(iface.MAC))
	return p
}

// gratuitousARP returns a gratuitous ARP of the given kind. Some hosts accept only the request form, others only the
// reply form. In the reply form the target MAC is that of the sender: Linux recognises it by that.
func (t *target) gratuitousARP(kind Kind) Packet {
	p := Packet{
		Kind:      kind,
		Interface: t.Interface.Index,
		Src:       t.Interface.MAC,
		Dst:       broadcastMAC(),
		SenderMAC: t.Interface.MAC,
		SenderIP:  t.IP,
		TargetIP:  t.IP,
	}
	if kind == ARPReply {
		p.TargetMAC = t.Interface.MAC
	}
	return p
}

// advertisement returns an unsolicited neighbour advertisement to all nodes (RFC 4861 section 7.2.6).
func (t *target) advertisement() Packet {
	allNodes := netip.IPv6LinkLocalAllNodes()
	return Packet{
		Kind:      Advertisement,
		Interface: t.Interface.Index,
		Src:       t.Interface.MAC,
		Dst:       groupMAC(allNodes),
		SenderMAC: t.Interface.MAC,
		SenderIP:  t.IP,
		TargetIP:  t.IP,
		DestIP:    allNodes,
		Override:  true,
	}
}

// conflictCheck returns a request that finds other hosts with a VIP that this node announces. Only this node gets the
// reply, and no neighbour cache changes. For IPv4 it is the probe of RFC 5227. For IPv6 it is an ordinary solicitation
// from a link-local address: the reply to a probe would go to all nodes, and point their caches to the other host.
func (t *target) conflictCheck() Packet { return NewRequest(t.Interface, netip.Addr{}, t.IP, MAC{}) }

// addressProbe returns a probe of duplicate address detection: a request from the unspecified address. For IPv6 the
// reply goes to all nodes. It points them to the host that has the VIP, which does no harm before this node has it.
func (t *target) addressProbe() Packet {
	p := t.conflictCheck()
	if p.Kind == Solicitation {
		p.SenderIP = netip.IPv6Unspecified()
		p.SenderMAC = MAC{}
	}
	return p
}
