// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
)

// CandidateNIC is a NIC of this node that Locate may choose for the VIPs.
type CandidateNIC struct {
	Name string
	// MAC is zero if the interface has none.
	MAC l2.MAC
	// Addrs are the IPs on it, with the lengths of their subnets.
	Addrs []netip.Prefix
	// Default means that a default route goes through it.
	Default bool
	// RecoveryTime is how long the interface may lose packets while a bond below it recovers.
	RecoveryTime time.Duration
}

// hasIP reports whether an IP is configured on the interface.
func (i CandidateNIC) hasIP(ip netip.Addr) bool {
	return slices.ContainsFunc(i.Addrs, func(p netip.Prefix) bool { return p.Addr() == ip })
}

// Attachment is the interface on which a node serves the VIPs, with the node's own IPs there.
type Attachment struct {
	Interface string
	// Own lists the node's own IPs that the VIPs are translated to (DNAT), one for each control-plane VIP, IPv4 first.
	Own []netip.Prefix
}

// Addr returns the IP by which the other nodes know this one.
func (a Attachment) Addr() netip.Addr { return a.Own[0].Addr() }

// Intact reports whether the interface still has all of the node's own IPs.
func (a Attachment) Intact(interfaces []CandidateNIC) bool { return len(a.missing(interfaces)) == 0 }

// missing returns those of the node's own IPs that the interface no longer has.
func (a Attachment) missing(interfaces []CandidateNIC) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(a.Own), func(own netip.Prefix) bool {
		return slices.ContainsFunc(interfaces, func(i CandidateNIC) bool {
			return i.Name == a.Interface && slices.Contains(i.Addrs, own)
		})
	})
}

// allNodes returns the broadcast or multicast address that reaches all nodes on the L2 segment.
func (a Attachment) allNodes() netip.Addr {
	if a.Addr().Is6() {
		return netip.IPv6LinkLocalAllNodes().WithZone(a.Interface)
	}
	return broadcast(a.Own[0])
}

// Locate returns the Attachment of a node with the given interfaces. It uses Config.Interface if that is set.
// Otherwise, it picks the first interface in the subnet of the first VIP. With BGP, it picks the interface in the
// subnet of the first router instead, and falls back to one with a default route. The error tells the user what to fix.
func (c *Config) Locate(interfaces []CandidateNIC) (Attachment, error) {
	chosen, err := c.chooseInterface(interfaces)
	if err != nil {
		return Attachment{}, err
	}
	attachment := Attachment{Interface: chosen.Name}
	for _, vip := range c.Sorted() {
		own, ok := c.ownIP(chosen, vip)
		if !ok {
			return Attachment{}, fmt.Errorf("interface %s has no address of its own to translate %s to: "+
				"assign one of the same family", chosen.Name, vip)
		}
		if subnet := own.Masked(); isReserved(vip, subnet) {
			return Attachment{}, fmt.Errorf("%s is the first or last address of the subnet %s, "+
				"which is not a host address: fix --address", vip, subnet)
		}
		attachment.Own = append(attachment.Own, own)
	}
	return attachment, nil
}

// chooseInterface picks the interface as Locate describes.
func (c *Config) chooseInterface(interfaces []CandidateNIC) (CandidateNIC, error) {
	if c.Interface != "" {
		if i := slices.IndexFunc(interfaces, func(i CandidateNIC) bool { return i.Name == c.Interface }); i >= 0 {
			return interfaces[i], nil
		}
		return CandidateNIC{}, fmt.Errorf("this node has no interface %s: fix or omit --interface",
			c.Interface)
	}
	target := c.Sorted()[0]
	if c.usesBGP() {
		target = c.Routers[0]
	}
	for _, candidate := range interfaces {
		if own, ok := c.ownIP(candidate, target); ok && own.Contains(target) {
			return candidate, nil
		}
	}
	if c.usesBGP() {
		if i := slices.IndexFunc(interfaces, func(i CandidateNIC) bool { return i.Default }); i >= 0 {
			return interfaces[i], nil
		}
		return CandidateNIC{}, fmt.Errorf("this node has no default route, and is not in the subnet of the router %s: "+
			"set --interface", target)
	}
	if slices.ContainsFunc(interfaces, func(i CandidateNIC) bool { return i.hasIP(target) }) {
		return CandidateNIC{}, fmt.Errorf("%s is this node's own address: set --address to an unused IP", target)
	}
	return CandidateNIC{}, fmt.Errorf("no interface of this node is in the subnet of %s: fix --address, "+
		"or set --interface or --bgp-router", target)
}

// ownIP returns the best global IP of the node on an interface, in the family of target. A VIP does not count:
// keepalived may have put it there.
func (c *Config) ownIP(iface CandidateNIC, target netip.Addr) (own netip.Prefix, ok bool) {
	var candidates []netip.Prefix
	for _, p := range iface.Addrs {
		ip := p.Addr()
		if ip.IsGlobalUnicast() && ip.Is4() == target.Is4() && !slices.Contains(c.Addresses, ip) {
			candidates = append(candidates, p)
		}
	}
	if len(candidates) == 0 {
		return netip.Prefix{}, false
	}
	best := slices.MinFunc(candidates, func(a, b netip.Prefix) int {
		return cmp.Compare(ownIPRank(a, target), ownIPRank(b, target))
	})
	return best, true
}

// ownIPRank is lowest for the IPs that most likely belong to the node permanently. A /32 or /128 ranks last, because
// that is how floating IPs are usually configured.
func ownIPRank(p netip.Prefix, target netip.Addr) int {
	switch {
	case p.Contains(target):
		return 0
	case !p.IsSingleIP():
		return 1
	default:
		return 2
	}
}

// isReserved reports whether an IP is the network or broadcast address of an IPv4 subnet. A /31 has neither (RFC 3021).
func isReserved(ip netip.Addr, subnet netip.Prefix) bool {
	if !ip.Is4() || subnet.Bits() >= 31 {
		return false
	}
	return ip == subnet.Addr() || ip == broadcast(subnet)
}

// broadcast returns the last address of an IPv4 subnet.
func broadcast(subnet netip.Prefix) netip.Addr {
	b := subnet.Addr().As4()
	for bit := subnet.Bits(); bit < 32; bit++ {
		b[bit/8] |= 0x80 >> (bit % 8)
	}
	return netip.AddrFrom4(b)
}
