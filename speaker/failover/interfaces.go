// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// interfaceSelector picks and orders the interfaces on which a node can answer ARP and NDP.
type interfaceSelector struct {
	excluded  Exclusions
	named     []string                // the interfaces that an advertisement names
	inUse     []replication.NICRecord // the interfaces that the election currently uses
	speakerIP netip.Addr              // where the other speakers reach this one
}

// usable returns the interfaces that can answer while they are up: those that speak ARP and NDP over Ethernet, and are
// not excluded. A veth without a global IP is assumed to lead to a Pod and is skipped, unless an advertisement names it
// or the election already uses it.
//
// The result is sorted by importance, starting with the interface that has the speaker's IP, because the election keeps
// only a limited number of interfaces.
func (s *interfaceSelector) usable(all []netlink.Device) []election.LocalNIC {
	var out []election.LocalNIC
	ranks := map[string]int{}
	for _, iface := range all {
		if !iface.MAC.IsUnicast() || iface.NoARP || s.excluded.match(iface.Name) {
			continue
		}
		addrsInUse, inUse := s.findInUse(iface.Name)
		addrs := s.orderAddrs(iface.Addrs, addrsInUse)
		hasGlobalIP := slices.ContainsFunc(addrs, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() })
		named := slices.Contains(s.named, iface.Name)
		known := named || inUse
		if iface.Veth && !hasGlobalIP && !known {
			continue
		}
		out = append(out, election.LocalNIC{
			NICRecord: replication.NICRecord{
				Name:         iface.Name,
				MAC:          iface.MAC,
				Up:           iface.Up,
				Addrs:        addrs,
				RecoveryTime: iface.Bond.RecoveryTime(),
				MemberMACs:   iface.MemberMACs,
			},
			Index:        iface.Index,
			Gateway:      iface.Gateway,
			BalancesLoad: iface.Bond.BalancesLoad(),
		})
		hasSpeakerIP := hasGlobalIP && addrs[0].Addr() == s.speakerIP
		ranks[iface.Name] = rank(hasSpeakerIP, named, iface.Gateway.IsValid(), hasGlobalIP, inUse)
	}
	slices.SortStableFunc(out, func(a, b election.LocalNIC) int { return cmp.Compare(ranks[b.Name], ranks[a.Name]) })
	return out
}

// findInUse returns the IPs that the election currently uses on an interface, and whether it uses the interface.
func (s *interfaceSelector) findInUse(name string) (addrs []netip.Prefix, found bool) {
	for _, iface := range s.inUse {
		if iface.Name == name {
			return iface.Addrs, true
		}
	}
	return nil, false
}

// orderAddrs returns one IP for each subnet of an interface, most important first, because the election keeps only a
// limited number of them.
func (s *interfaceSelector) orderAddrs(addrs, inUse []netip.Prefix) (out []netip.Prefix) {
	importance := func(p netip.Prefix) int {
		return rank(p.Addr() == s.speakerIP, p.Addr().IsGlobalUnicast(), !p.IsSingleIP(), slices.Contains(inUse, p))
	}
	sorted := slices.SortedStableFunc(slices.Values(addrs), func(a, b netip.Prefix) int {
		return cmp.Compare(importance(b), importance(a))
	})
	subnets := map[netip.Prefix]bool{}
	for _, p := range sorted {
		if !subnets[p.Masked()] {
			subnets[p.Masked()] = true
			out = append(out, p)
		}
	}
	return out
}

// tappedNICs returns the indexes of the NICs on which to capture clients' TCP SYNs, from which package health reports
// unanswered connection attempts. These are the usable NICs, and the ports of those that are bridges. With
// br_netfilter, DNAT has already replaced the VIP by the time a packet reaches the bridge's own interface.
func tappedNICs(usable []election.LocalNIC, all []netlink.Device) (indexes []int) {
	for _, nic := range usable {
		indexes = append(indexes, nic.Index)
	}
	for _, iface := range all {
		if slices.Contains(indexes[:len(usable)], iface.Bridge) {
			indexes = append(indexes, iface.Index)
		}
	}
	return indexes[:min(len(indexes), replication.MaxInterfaces)]
}

// macsOf returns the MACs to which clients send their packets for this node.
func macsOf(usable []election.LocalNIC) (macs []l2.MAC) {
	for _, nic := range usable[:min(len(usable), replication.MaxInterfaces)] {
		macs = append(macs, nic.MAC)
	}
	return macs
}

// bondsBelow returns the bonds below the usable interfaces, each once, sorted by name.
func bondsBelow(usable []election.LocalNIC, all []netlink.Device) (bonds []bond.Bond) {
	for _, iface := range all {
		used := slices.ContainsFunc(usable, func(nic election.LocalNIC) bool { return nic.Name == iface.Name })
		if used && iface.Bond.Name != "" && !slices.Contains(bonds, iface.Bond) {
			bonds = append(bonds, iface.Bond)
		}
	}
	slices.SortFunc(bonds, func(a, b bond.Bond) int { return cmp.Compare(a.Name, b.Name) })
	return bonds
}

// rank turns criteria into a number for sorting. Each one that is met outweighs all later ones.
func rank(criteria ...bool) (n int) {
	for _, met := range criteria {
		n *= 2
		if met {
			n++
		}
	}
	return n
}
