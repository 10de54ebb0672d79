// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Local holds the addresses of a connection, from which the next hops of its routes are chosen.
type Local struct {
	// Address is the local address of the connection, and Remote that of the router. Both have their zones.
	Address, Remote netip.Addr
	// Interface4 and Interface6 are what NextHop chooses among the addresses of the interface that has Address. Either
	// may be invalid.
	Interface4, Interface6 netip.Addr
	// Floating means that the kernel chose Address, and that it may move to another node (see IsFloating).
	Floating bool
}

// IsFloating reports whether a looks like a floating IP: a /32 or /128 that lies within another subnet of the same
// interface. Such an IP can end up as the source of a connection, because Linux prefers the newest IPv6 address in a
// subnet.
func IsFloating(addresses []netip.Prefix, a netip.Addr) bool {
	return slices.Contains(addresses, netip.PrefixFrom(a, a.BitLen())) &&
		slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return !p.IsSingleIP() && p.Contains(a) })
}

// NextHop chooses, among the addresses of an interface, the one of family f that the node is most likely to keep. The
// result is invalid if none is eligible. addresses are sorted by age, the oldest first. node is the address in the Node
// object, and may be invalid.
func NextHop(addresses []netip.Prefix, f model.Family, node netip.Addr) netip.Addr {
	var best netip.Addr
	bestRank := 0
	for _, p := range addresses {
		if rank := nextHopRank(p, f, node); rank > bestRank {
			best = p.Addr()
			bestRank = rank
		}
	}
	return best
}

// nextHopRank ranks an address of an interface for NextHop. Higher is better, and 0 means that it is not eligible. A
// /32 or /128 is the last resort: it may float from node to node, as those of keepalived do.
func nextHopRank(p netip.Prefix, f model.Family, node netip.Addr) int {
	ip := p.Addr()
	switch {
	case model.FamilyOf(ip) != f || !ip.IsGlobalUnicast():
		return 0
	case ip == node:
		return 3
	case !p.IsSingleIP():
		return 2
	case !node.IsValid():
		return 1
	}
	return 0
}

// hops returns, for each family of the session, the next hop of its routes or why they cannot be sent.
func (m *Machine) hops() []familyHop {
	v4, v6 := m.chooseHops()
	v4.negotiated = m.peer.V4
	v6.negotiated = m.peer.V6
	switch {
	case !m.peer.V4:
		v4.problem = "router does not accept IPv4 routes on this session"
	case !v4.nextHop.IsValid():
		v4.problem = "router does not accept IPv4 routes with an IPv6 next hop (RFC 8950), " +
			"and this node has no IPv4 address"
	}
	switch {
	case !m.peer.V6:
		v6.problem = "router does not accept IPv6 routes on this session"
	case !v6.nextHop.IsValid():
		v6.problem = "this node has no IPv6 address to use as the next hop for IPv6 routes"
	}
	var out []familyHop
	if m.cfg.Key.V4 {
		out = append(out, v4)
	}
	if m.cfg.Key.V6 {
		out = append(out, v6)
	}
	return out
}

// chooseHops returns the next hops of both families. The first choice is the local address of the session. For the
// other family, and if that address is floating, it is an address of the interface, or else of the Node.
func (m *Machine) chooseHops() (v4, v6 familyHop) {
	local := m.cfg.Local
	session := local.Address.WithZone("")
	if session.IsLoopback() { // the router is on this host, and other routers need an address of the Node
		session = netip.Addr{}
		local.Interface4 = netip.Addr{}
		local.Interface6 = netip.Addr{}
	}
	if local.Floating {
		session = firstOf([]netip.Addr{local.Interface4, local.Interface6, session}, model.FamilyOf(session))
	}
	candidates4 := []netip.Addr{session, local.Interface4, m.cfg.NextHop4, local.Address}
	candidates6 := []netip.Addr{session, local.Interface6, m.cfg.NextHop6}
	v4 = familyHop{family: model.IPv4, nextHop: firstOf(candidates4, model.IPv4)}
	v6 = familyHop{family: model.IPv6, nextHop: firstOf(candidates6, model.IPv6)}
	if session.Is6() && session.IsLinkLocalUnicast() && local.Interface6.IsValid() {
		// RFC 2545, section 3: a router on the same link gets a global and a link-local next hop.
		v6.nextHop = local.Interface6
		v6.linkLocal = session
	}
	if session.Is6() && m.peer.ExtendedNextHop { // RFC 8950
		v4.nextHop = v6.nextHop
		v4.linkLocal = v6.linkLocal
	}
	return v4, v6
}
