// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"bytes"
	"slices"
	"time"

	rtnl "github.com/vishvananda/netlink"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/l2"
)

// bondsByIndex returns, by ifindex, the bond that carries the packets of each interface that has one: the bond itself,
// and the VLANs, macvlans and bridges on top of it. A bridge over several bonds gets the one that takes longest to
// recover from the failure of a member.
func bondsByIndex(links []rtnl.Link) map[int]bond.Bond {
	bonds := map[int]bond.Bond{}
	for _, link := range links {
		kernelBond, ok := link.(*rtnl.Bond)
		if !ok {
			continue
		}
		b := toBond(kernelBond, links)
		for _, index := range stackedOn(link, links) {
			if other, found := bonds[index]; !found || b.RecoveryTime() > other.RecoveryTime() {
				bonds[index] = b
			}
		}
	}
	return bonds
}

// toBond converts the settings of a bond, and counts its members among the links.
func toBond(b *rtnl.Bond, links []rtnl.Link) bond.Bond {
	milliseconds := func(n int) time.Duration { return time.Duration(max(0, n)) * time.Millisecond } // -1: not reported
	out := bond.Bond{
		Name:        b.Name,
		Mode:        bond.Mode(b.Mode.String()),
		MIIMon:      milliseconds(b.Miimon),
		DownDelay:   milliseconds(b.DownDelay),
		ARPInterval: milliseconds(b.ArpInterval),
		FastLACP:    b.LacpRate == rtnl.BOND_LACP_RATE_FAST,
	}
	for _, link := range links {
		if link.Attrs().MasterIndex == b.Index {
			out.Members++
		}
	}
	return out
}

// memberMACs returns the MAC addresses of the members of a load-balancing bond that differ from the bond's. They are
// sorted so that the result stays the same when a member fails and the members swap addresses.
func memberMACs(b bond.Bond, links []rtnl.Link) (macs []l2.MAC) {
	if !b.BalancesLoad() {
		return nil
	}
	master := links[slices.IndexFunc(links, func(link rtnl.Link) bool { return link.Attrs().Name == b.Name })].Attrs()
	for _, link := range links {
		mac := link.Attrs().HardwareAddr
		isMember := link.Attrs().MasterIndex == master.Index
		if isMember && len(mac) == len(l2.MAC{}) && !bytes.Equal(mac, master.HardwareAddr) {
			macs = append(macs, l2.MAC(mac))
		}
	}
	slices.SortFunc(macs, func(x, y l2.MAC) int { return bytes.Compare(x[:], y[:]) })
	return macs
}

// stackedOn returns the ifindex of a link, and those of all links that send their packets through it.
func stackedOn(lower rtnl.Link, links []rtnl.Link) []int {
	indexes := []int{lower.Attrs().Index}
	for _, link := range links {
		if isDirectlyOn(link, lower) {
			indexes = append(indexes, stackedOn(link, links)...)
		}
	}
	return indexes
}

// isDirectlyOn reports whether upper is a VLAN or a similar interface on lower, or a bridge with lower as a port.
func isDirectlyOn(upper, lower rtnl.Link) bool {
	switch upper.Type() {
	case "bridge":
		return lower.Attrs().MasterIndex == upper.Attrs().Index
	case "vlan", "macvlan", "ipvlan":
		inSameNamespace := upper.Attrs().NetNsID < 0 // otherwise ParentIndex means a link of another namespace
		return inSameNamespace && upper.Attrs().ParentIndex == lower.Attrs().Index
	}
	return false
}
