// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"net/netip"
)

// Kind is the type of an ARP or NDP packet.
type Kind uint8

// The kinds of packets.
const (
	ARPRequest Kind = iota + 1
	ARPReply
	Solicitation  // IPv6 neighbour solicitation
	Advertisement // IPv6 neighbour advertisement
)

// Packet is a decoded ARP (RFC 826) or NDP (RFC 4861) packet with its Ethernet addresses.
type Packet struct {
	Kind      Kind
	Interface int // index of the interface that received it or will send it; not on the wire
	Src, Dst  MAC // Ethernet header

	SenderMAC MAC        // ARP: sender hardware address. IPv6: link-layer address option, zero without one
	SenderIP  netip.Addr // ARP: sender protocol address. IPv6: source of the packet
	TargetMAC MAC        // ARP: target hardware address
	TargetIP  netip.Addr // the IP that is requested or advertised
	DestIP    netip.Addr // IPv6: destination of the packet

	Solicited, Override bool // flags of a neighbour advertisement (RFC 4861 section 4.4)
}

// Claim returns the IP that the sender claims as its own, and the MAC that it gives for it. The IP is invalid or
// unspecified if the sender claims none, as in an address probe.
func (p *Packet) Claim() (netip.Addr, MAC) {
	mac := cmp.Or(p.SenderMAC, p.Src)
	if p.Kind == Advertisement {
		return p.TargetIP, mac
	}
	return p.SenderIP, mac
}

// isReply reports whether the packet may be the reply to a request. Every neighbour advertisement may be: the reply to
// duplicate address detection looks like an announcement.
func (p *Packet) isReply() bool {
	if p.Kind == ARPReply {
		return p.Dst != broadcastMAC()
	}
	return p.Kind == Advertisement
}

// IsUnicastReply reports whether the packet replies to a request of the host that it is sent to.
func (p *Packet) IsUnicastReply() bool { return p.isReply() && p.Dst.IsUnicast() }

// isGratuitous reports whether the packet is about the sender's own IP, as an announcement is.
func (p *Packet) isGratuitous() bool { return p.SenderIP == p.TargetIP }

// isAddressProbe reports whether a request comes from the unspecified address, as in duplicate address detection.
func (p *Packet) isAddressProbe() bool { return p.SenderIP.IsUnspecified() }

func broadcastMAC() MAC { return MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff} }
