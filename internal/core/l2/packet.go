// SPDX-License-Identifier: Apache-2.0

package l2

import "net/netip"

// Kind tells the four packets apart that matter here.
type Kind uint8

// The kinds of packets.
const (
	ARPRequest Kind = iota + 1
	ARPReply
	Solicitation  // IPv6 neighbour solicitation
	Advertisement // IPv6 neighbour advertisement
)

// Packet is one ARP or neighbour discovery packet with its Ethernet addresses, in the form decisions are made on.
type Packet struct {
	Kind      Kind
	Interface int // index of the link it came from or goes to; not on the wire
	Src, Dst  MAC // Ethernet header

	SenderMAC MAC        // ARP: sender hardware address. IPv6: link-layer address option, zero without one
	SenderIP  netip.Addr // ARP: sender protocol address. IPv6: source of the packet
	TargetMAC MAC        // ARP: target hardware address
	TargetIP  netip.Addr // the address asked for or advertised
	DestIP    netip.Addr // IPv6: destination of the packet

	Solicited, Override bool // IPv6 advertisements
}

// Claim returns the address that the sender says is its own, and the MAC it gives for it. The address is invalid or
// unspecified if it claims none, as a probe does.
func (p *Packet) Claim() (netip.Addr, MAC) {
	mac := p.SenderMAC
	if mac == (MAC{}) {
		mac = p.Src
	}
	if p.Kind == Advertisement {
		return p.TargetIP, mac
	}
	return p.SenderIP, mac
}

// answers reports whether the packet answers a question, as far as one can tell: the answer to duplicate address
// detection looks like an announcement.
func (p *Packet) answers() bool {
	return p.Kind == ARPReply && p.Dst != broadcastMAC() || p.Kind == Advertisement
}

// IsUnicastReply reports whether the packet answers a request of the station that it is sent to.
func (p *Packet) IsUnicastReply() bool { return p.answers() && p.Dst.IsUnicast() }

// gratuitous reports an ARP packet about the sender's own address, which asks nothing.
func (p *Packet) gratuitous() bool { return p.SenderIP == p.TargetIP }

func broadcastMAC() MAC { return MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff} }
