// SPDX-License-Identifier: Apache-2.0

package netlink

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/l2"
)

// Device is a network interface of this node.
type Device struct {
	Name string
	// Index is the kernel's ifindex.
	Index int
	// MAC is zero if the interface has no Ethernet address.
	MAC l2.MAC
	// Up means that the interface is administratively up and has carrier.
	Up bool
	// Addrs are the interface's IP addresses with their prefix lengths, sorted.
	Addrs []netip.Prefix
	// Deprecated are those of Addrs whose preferred lifetime is over (RFC 4862 section 5.5.4).
	Deprecated []netip.Prefix
	// Gateway is the next hop of a default route through the interface, preferably of IPv4. It is the zero Addr if
	// there is no such route.
	Gateway netip.Addr
	// DefaultRoute says, for each model.Family, whether the default route in use leaves by the interface. Unlike
	// Gateway, it covers each path of an ECMP route, and a route without a next hop of its own family.
	DefaultRoute [2]bool
	// NoARP means that the interface takes no part in ARP and NDP: it is a port of a bridge or a bond, or has the
	// flag IFF_NOARP.
	NoARP bool
	// Bridge is the index of the bridge that the interface is a port of, or 0.
	Bridge int
	// MacvlanOf is the index of the interface on which this one is a macvlan, or 0.
	MacvlanOf int
	// Veth means that the interface is one end of a veth pair, as those of Pods are.
	Veth bool
	// Bond is the bond that carries the interface's packets: the interface itself, or one below it. It is zero if there
	// is none.
	Bond bond.Bond
	// MemberMACs are the additional source MAC addresses that the bond uses in balance-tlb and balance-alb mode.
	MemberMACs []l2.MAC
}

func equalInterfaces(a, b Device) bool {
	sameDevice := a.Name == b.Name && a.Index == b.Index && a.MAC == b.MAC
	sameFlags := a.Up == b.Up && a.NoARP == b.NoARP && a.Veth == b.Veth
	sameAddrs := slices.Equal(a.Addrs, b.Addrs) && slices.Equal(a.Deprecated, b.Deprecated)
	sameIPConfig := sameAddrs && a.Gateway == b.Gateway && a.DefaultRoute == b.DefaultRoute
	sameMaster := a.Bridge == b.Bridge && a.Bond == b.Bond && a.MacvlanOf == b.MacvlanOf
	sameLink := sameFlags && sameMaster && slices.Equal(a.MemberMACs, b.MemberMACs)
	return sameDevice && sameLink && sameIPConfig
}
