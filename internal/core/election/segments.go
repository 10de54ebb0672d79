// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/replication"
)

// segmentIndex records which subnets share an L2 segment (section 6.3). Two subnets do if any node has an interface
// with an IP in both. For example, if one node has 10.0.0.1/24 and 192.0.2.1/24 on eth0, a node with only 10.0.0.2/24
// can also answer for the VIP 192.0.2.80. The index maps each pair of subnets to the number of such interfaces.
//
// Subnets of different families are unrelated: a node that has only IPv4 on a segment cannot reply to IPv6 clients.
type segmentIndex map[netip.Prefix]map[netip.Prefix]int

// update adds delta for each pair of subnets on an interface of a record: +1 for a new record, and -1 for an old one.
func (x segmentIndex) update(record *replication.NodeRecord, delta int) {
	for _, nic := range record.Interfaces {
		for _, a := range nic.Addrs {
			for _, b := range nic.Addrs {
				if a != b && hasGlobalSubnet(a) && hasGlobalSubnet(b) && a.Addr().Is4() == b.Addr().Is4() {
					x.updatePair(a.Masked(), b.Masked(), delta)
				}
			}
		}
	}
}

func (x segmentIndex) updatePair(subnet, other netip.Prefix, delta int) {
	if x[subnet] == nil {
		x[subnet] = map[netip.Prefix]int{}
	}
	x[subnet][other] += delta
	if x[subnet][other] == 0 {
		delete(x[subnet], other)
	}
	if len(x[subnet]) == 0 {
		delete(x, subnet)
	}
}

// hasGlobalSubnet reports whether an interface's address is neither link-local nor a host address (/32, /128).
func hasGlobalSubnet(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() && !p.IsSingleIP() }

// onVIPSegment reports whether an interface is known to be on the L2 segment of a VIP: it is on the VIP's subnet, or
// shares another subnet with an interface that is.
func (x segmentIndex) onVIPSegment(nic *replication.NICRecord, vip netip.Addr) bool {
	if nic.OnSubnet(vip) {
		return true
	}
	for _, own := range nic.Addrs {
		for other := range x[own.Masked()] {
			if other.Contains(vip) {
				return true
			}
		}
	}
	return false
}

// filterByVIPSegment filters nics in place, keeping those on the L2 segment of a VIP. If none is known to be on it, it
// keeps all.
func (x segmentIndex) filterByVIPSegment(nics []*replication.NICRecord, vip netip.Addr) []*replication.NICRecord {
	onVIPSegment := func(nic *replication.NICRecord) bool { return x.onVIPSegment(nic, vip) }
	if !slices.ContainsFunc(nics, onVIPSegment) {
		return nics
	}
	return slices.DeleteFunc(nics, func(nic *replication.NICRecord) bool { return !onVIPSegment(nic) })
}
