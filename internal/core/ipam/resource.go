// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// resource is what a pool allocates to a Service in one IP family: either an IP, or a
// pending DHCP lease whose IP is not known yet. The zero value means nothing.
type resource struct {
	ip    netip.Addr
	lease *newLease
}

// newLease is one of the leases that a DHCP pool may still request from its server.
type newLease struct {
	pool  *pool
	index int   // position in pool.newLeases
	slot  *slot // the Services that wait for the lease; nil while it is free
}

// valid reports whether r is an IP or a pending lease.
func (r resource) valid() bool { return r.ip.IsValid() || r.lease != nil }

// family returns the IP family. Herald leases only IPv4 addresses.
func (r resource) family() model.Family {
	if r.lease != nil {
		return model.IPv4
	}
	return model.FamilyOf(r.ip)
}

// compare orders pending leases by pool and index, and after them IPs in ascending order.
func (r resource) compare(o resource) int {
	if r.lease == nil || o.lease == nil {
		return r.ip.Compare(o.ip) // a pending lease has the zero Addr, which sorts first
	}
	return cmp.Or(strings.Compare(r.lease.pool.Name, o.lease.pool.Name), cmp.Compare(r.lease.index, o.lease.index))
}

// String names the resource in a message.
func (r resource) String() string {
	if r.lease != nil {
		return fmt.Sprintf("a pending lease of pool %q", r.lease.pool.Name)
	}
	return r.ip.String()
}

// addNewLeases extends the capacity of a DHCP pool by the leases that it may still request.
// Each range of such a pool is one leased IP.
func (p *pool) addNewLeases() {
	if p.DHCP == nil {
		return
	}
	p.newLeases = make([]newLease, max(0, p.DHCP.MaxLeases-len(p.Ranges)))
	for i := range p.newLeases {
		p.newLeases[i] = newLease{pool: p, index: i}
	}
	p.space[model.IPv4].total += int64(len(p.newLeases))
}

// freeLease returns the next new lease that no Service waits for, or nil if there is none.
func (p *pool) freeLease(f model.Family) *newLease {
	if f != model.IPv4 || p.pendingLeases == len(p.newLeases) {
		return nil
	}
	return &p.newLeases[p.pendingLeases]
}

// otherFamily returns IPv6 for IPv4, and IPv4 for IPv6.
func otherFamily(f model.Family) model.Family {
	if f == model.IPv4 {
		return model.IPv6
	}
	return model.IPv4
}
