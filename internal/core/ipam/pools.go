// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// pool is a pool of the snapshot with what is known about its use.
type pool struct {
	*model.Pool
	space [2]space

	assigned [2]int64 // addresses given from this pool
	// allowances of namespaces, as far as somebody has asked; nil: no limit.
	allowances [2]map[*namespace]*allowance
	services   int

	occupied []model.Occupied // what is not given out, by From
	listed   []model.Occupied // nodes' own addresses that are given out

	ads []advertisement // sorted by way; only if a Service shares addresses
}

// keepsOnly reports whether nothing new is given from the pool; nil is a frozen pool, unknown
// which.
func (p *pool) keepsOnly() bool { return p == nil || p.Frozen }

// admits reports whether the pool is for a Service with these labels.
func (p *pool) admits(ns *namespace, labels map[string]string) bool {
	return p.Pin == nil || p.Pin.Allows(ns.Namespace, labels)
}

// isFor reports whether the pool is for some Services of the namespace.
func (p *pool) isFor(ns *namespace) bool {
	return p.Pin == nil || p.Pin.AllowsNamespace(ns.Namespace)
}

// keeps is admits for a Service that already has an address of the pool. A
// namespace that the cache does not know yet may have any labels: nothing is
// taken away because of that.
func (p *pool) keeps(ns *namespace, labels map[string]string) bool {
	if p.admits(ns, labels) {
		return true
	}
	return !ns.known && len(p.Pin.NamespaceSelectors) > 0 &&
		(len(p.Pin.ServiceSelectors) == 0 || model.MatchesAny(p.Pin.ServiceSelectors, labels))
}

// poolIndex finds pools by name, by address and in the order of choice.
type poolIndex struct {
	all    []*pool // by name
	byName map[string]*pool
	ranges []poolRange // of the valid pools, sorted; they do not overlap
	// order are the pools in the order of choice: pinned ones by priority, then
	// those for everybody; by name.
	order []*pool
}

type poolRange struct {
	model.Range
	pool *pool
}

func indexPools(pools []model.Pool, occupied []model.Occupied) *poolIndex {
	x := &poolIndex{byName: make(map[string]*pool, len(pools))}
	for i := range pools {
		p := &pool{Pool: &pools[i]}
		holes := p.leaveOut(occupied)
		for _, r := range p.Ranges {
			s := &p.space[model.FamilyOf(r.From)]
			s.skipBuggy = p.AvoidBuggyIPs
			for _, r := range r.Without(holes) {
				s.ranges = append(s.ranges, r)
				s.total = saturatingAdd(s.total, size(r, p.AvoidBuggyIPs))
			}
			if !p.Frozen {
				x.ranges = append(x.ranges, poolRange{r, p})
			}
		}
		x.all = append(x.all, p)
	}
	slices.SortFunc(x.ranges, func(a, b poolRange) int { return a.From.Compare(b.From) })
	slices.SortStableFunc(x.all, func(a, b *pool) int { return strings.Compare(a.Name, b.Name) })
	for _, p := range x.all {
		x.byName[p.Name] = p
	}
	x.order = slices.Clone(x.all)
	slices.SortStableFunc(x.order, func(a, b *pool) int { return cmp.Compare(rank(a), rank(b)) })
	return x
}

// rank is the priority. 0 is the last one, and only pools for everybody come
// after it.
func rank(p *pool) int {
	switch {
	case p.Pin == nil:
		return math.MaxInt
	case p.Pin.Priority == 0:
		return math.MaxInt - 1
	}
	return p.Pin.Priority
}

// poolOf returns the valid pool in whose ranges a lies. It may be one that
// leaves a out as buggy.
func (x *poolIndex) poolOf(a netip.Addr) *pool {
	i, found := slices.BinarySearchFunc(x.ranges, a, func(r poolRange, a netip.Addr) int { return r.From.Compare(a) })
	if !found {
		i--
	}
	if i >= 0 && x.ranges[i].Contains(a) {
		return x.ranges[i].pool
	}
	return nil
}

// frozenAt returns a frozen pool with a in its ranges, as far as they are known.
func (x *poolIndex) frozenAt(a netip.Addr) *pool {
	for _, p := range x.all {
		if p.Frozen && p.Contains(a) {
			return p
		}
	}
	return nil
}

// namespace is a namespace with what is in it.
type namespace struct {
	model.Namespace
	known bool // it is in the snapshot

	work         []*work            // by age; only if there are reservations
	remembered   []model.Remembered // those that are gone, by key
	byName       map[string]*work   // the Services of work; nil until a reservation names a Service
	reservations int64              // how many count or hold something
	selecting    []*reservation     // those of them that have selectors, or are for all Services
	reserved     [2]int64           // addresses that reservations hold
}

// listed names the pools there are, for a message: a few of them.
func (x *poolIndex) listed() string {
	const most = 8
	names := slices.Sorted(maps.Keys(x.byName))
	if more := len(names) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), more)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
