// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
)

// pool is a pool of the snapshot, with its usage in the current plan. Arrays are indexed by family.
type pool struct {
	*model.Pool
	space [2]space

	assigned [2]int64 // number of IPs that Services have from this pool
	services int      // number of Services that have an IP from this pool
	// allowances caches the quota of each namespace that was looked up. A nil entry means no limit.
	allowances [2]map[*namespace]*allowance

	// newLeases are the leases that a DHCP pool may still request. newLeases[:pendingLeases] have been promised to
	// Services, and the rest are free.
	newLeases     []newLease
	pendingLeases int

	occupied []model.Occupied // IPs that are in use outside Herald, and so are not allocated; sorted
	nodeIPs  []model.Occupied // node IPs that are allocatable because the pool lists them individually

	// ads are the advertisements that select the pool, sorted so that those which announce an IP identically are
	// adjacent (see advertisement.class). It is empty if no Service has a sharing key.
	ads []advertisement
}

// empty reports whether the pool has neither an IP nor room for a lease.
func (p *pool) empty() bool { return len(p.Ranges) == 0 && len(p.newLeases) == 0 }

// frozen reports whether the pool allocates no new IPs, while Services keep those that they have. That is the case
// while it is invalid, not ready or being deleted, and while a recreated DHCP pool recovers its leases from the IPs of
// its Services. A nil pool, which stands for one that does not exist, also counts as frozen, but that does not let
// Services keep its IPs.
func (p *pool) frozen() bool { return p == nil || p.Frozen || p.RecoveringLeases }

// admits reports whether the pool's serviceAllocation (Pin) selects svc.
func (p *pool) admits(svc *service) bool {
	return p.Pin == nil || p.Pin.Allows(svc.ns.Namespace, svc.spec.Labels)
}

// admitsNamespace reports whether the pool's serviceAllocation selects the namespace.
func (p *pool) admitsNamespace(ns *namespace) bool {
	return p.Pin == nil || p.Pin.AllowsNamespace(ns.Namespace)
}

// stillAdmits is like admits, but for a Service that already has an IP from the pool. A Service can appear in the cache
// before its Namespace does. The namespace's labels are then unknown, so stillAdmits assumes that they match instead of
// revoking the IP.
func (p *pool) stillAdmits(svc *service) bool {
	if p.admits(svc) {
		return true
	}
	mayMatchNamespace := !svc.ns.known && len(p.Pin.NamespaceSelectors) > 0
	matchesService := len(p.Pin.ServiceSelectors) == 0 || model.MatchesAny(p.Pin.ServiceSelectors, svc.spec.Labels)
	return mayMatchNamespace && matchesService
}

// poolIndex finds pools by name, by IP, and in the order of preference.
type poolIndex struct {
	all    []*pool // sorted by name
	byName map[string]*pool
	ranges []poolRange // of the pools that are not frozen; sorted and disjoint
	// preferred has the pools in the order in which they are tried: those with serviceAllocation
	// by priority, then the unrestricted ones. Names break ties.
	preferred []*pool
}

// poolRange is a range and the pool that it belongs to.
type poolRange struct {
	model.Range
	pool *pool
}

func indexPools(pools []model.Pool, occupied []model.Occupied) *poolIndex {
	x := &poolIndex{byName: make(map[string]*pool, len(pools))}
	for i := range pools {
		p := newPool(&pools[i], occupied)
		x.all = append(x.all, p)
		if p.frozen() {
			continue
		}
		for _, r := range p.Ranges {
			x.ranges = append(x.ranges, poolRange{Range: r, pool: p})
		}
	}
	slices.SortFunc(x.ranges, func(a, b poolRange) int { return a.From.Compare(b.From) })
	slices.SortStableFunc(x.all, func(a, b *pool) int { return strings.Compare(a.Name, b.Name) })
	for _, p := range x.all {
		x.byName[p.Name] = p
	}
	x.preferred = slices.Clone(x.all)
	slices.SortStableFunc(x.preferred, func(a, b *pool) int { return cmp.Compare(a.rank(), b.rank()) })
	return x
}

// newPool computes what a pool can allocate: its ranges without the occupied ones, and its new leases.
func newPool(spec *model.Pool, occupied []model.Occupied) *pool {
	p := &pool{Pool: spec}
	holes := p.noteOccupied(occupied)
	for _, r := range p.Ranges {
		s := &p.space[model.FamilyOf(r.From)]
		s.skipBuggy = p.AvoidBuggyIPs
		for _, rest := range r.Without(holes) {
			s.ranges = append(s.ranges, rest)
			s.total = saturatingAdd(s.total, size(rest, p.AvoidBuggyIPs))
		}
	}
	p.addNewLeases()
	return p
}

// rank orders pools by preference, lowest first. Priority 0 comes after all other
// priorities, and pools without serviceAllocation come last.
func (p *pool) rank() int {
	switch {
	case p.Pin == nil:
		return math.MaxInt
	case p.Pin.Priority == 0:
		return math.MaxInt - 1
	}
	return p.Pin.Priority
}

// poolOf returns the pool whose ranges contain ip, or nil. It ignores frozen pools. The pool may still exclude ip as
// buggy (ending in .0 or .255) or occupied.
func (x *poolIndex) poolOf(ip netip.Addr) *pool {
	byFrom := func(r poolRange, ip netip.Addr) int { return r.From.Compare(ip) }
	i, found := slices.BinarySearchFunc(x.ranges, ip, byFrom)
	if !found {
		i--
	}
	if i >= 0 && x.ranges[i].Contains(ip) {
		return x.ranges[i].pool
	}
	return nil
}

// allocatable reports whether ip lies in a pool that is not frozen and does not exclude it.
func (x *poolIndex) allocatable(ip netip.Addr) bool {
	p := x.poolOf(ip)
	return p != nil && !p.excludes(ip)
}

// frozenPoolOf returns a frozen pool whose ranges contain ip, or nil. A frozen pool's ranges may be incomplete, for
// example if its spec is invalid.
func (x *poolIndex) frozenPoolOf(ip netip.Addr) *pool {
	for _, p := range x.all {
		if p.frozen() && p.Contains(ip) {
			return p
		}
	}
	return nil
}

// names lists the first few pools for a message.
func (x *poolIndex) names() string {
	names := slices.Sorted(maps.Keys(x.byName))
	return cmp.Or(prose.List(names, maxNamed), "none")
}

// namespace is a namespace with its Services and reservations.
type namespace struct {
	model.Namespace
	known bool // the snapshot has the Namespace object, and so its labels

	services   []*service            // oldest first; filled only if the cluster has reservations
	byName     map[string][]*service // index of services; nil until a reservation names a Service
	remembered []model.Remembered    // the IPs that its Services have given up

	reservations int64          // number of reservations that are within reservationLimit, or hold an IP
	selecting    []*reservation // those of them that have selectors, or admit all Services
	reserved     [2]int64       // number of reserved IPs, indexed by family

	resourceQuota [2]*allowance // indexed by family; see trackResourceQuota
}
