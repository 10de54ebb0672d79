// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// uncovered stands for the empty set of advertisements.
const uncovered = ""

// selection finds the L2Advertisements that cover an address of a Service, and the
// nodes that they select. Ten thousand Services usually have only a few different
// sets of advertisements, so there is one list of nodes for each set.
type selection struct {
	snapshot *model.Snapshot
	pools    map[string]*model.Pool
	nodes    map[string][]Candidate // by set of advertisements, or by several sets
}

func newSelection(s *model.Snapshot) *selection {
	x := &selection{snapshot: s, pools: map[string]*model.Pool{}, nodes: map[string][]Candidate{}}
	for i := range s.Pools {
		x.pools[s.Pools[i].Name] = &s.Pools[i]
	}
	return x
}

// setsOf returns, for each assigned address of svc, the set that covers it.
func (x *selection) setsOf(svc *model.Service) []string {
	out := make([]string, 0, len(svc.Assigned))
	for _, ip := range svc.Assigned {
		out = append(out, x.setFor(svc, x.poolsOf(ip, svc)))
	}
	return out
}

// setFor returns the set of advertisements that cover the Service and one of the pools.
func (x *selection) setFor(svc *model.Service, pools []string) string {
	var ads []int
	for i := range x.snapshot.L2Advertisements {
		if covers(&x.snapshot.L2Advertisements[i].Scope, svc, pools) {
			ads = append(ads, i)
		}
	}
	if len(ads) == 0 {
		return uncovered
	}
	set := fmt.Sprint(ads)
	if _, known := x.nodes[set]; !known {
		x.nodes[set] = x.selected(ads)
	}
	return set
}

// covers reports whether an advertisement covers the Service and one of the pools. An
// address without a pool is not Herald's: another load balancer has given it.
func covers(ad *model.Scope, svc *model.Service, pools []string) bool {
	return len(pools) > 0 && (ad.AllPools || slices.ContainsFunc(pools, ad.SelectsPool)) && ad.SelectsService(svc.Labels)
}

// selected returns the nodes that at least one of the advertisements selects.
func (x *selection) selected(ads []int) []Candidate {
	var out []Candidate
	for i := range x.snapshot.Nodes {
		node := &x.snapshot.Nodes[i]
		if node.NetworkUnavailable || node.Excluded {
			continue
		}
		if c, ok := x.candidate(ads, node); ok {
			out = append(out, c)
		}
	}
	return out
}

// candidate returns a node as the advertisements of a set see it, with the best
// score and all interfaces. It reports false if none of them selects the node.
func (x *selection) candidate(ads []int, node *model.Node) (Candidate, bool) {
	c := Candidate{Node: node.Name}
	found := false
	for _, a := range ads {
		ad := &x.snapshot.L2Advertisements[a]
		if !ad.SelectsNode(node.Labels) {
			continue
		}
		score := 0
		for _, p := range ad.Preferred {
			if p.Selector.Matches(node.Labels) {
				score += p.Weight
			}
		}
		if !found {
			c.Score, c.Interfaces = score, ad.Interfaces
			found = true
			continue
		}
		c.Score = max(c.Score, score)
		c.Interfaces = union(c.Interfaces, ad.Interfaces)
	}
	return c, found
}

// union merges two sorted lists of interfaces, where nil means all.
func union(a, b []string) []string {
	if a == nil || b == nil {
		return nil
	}
	out := slices.Concat(a, b)
	slices.Sort(out)
	return slices.Compact(out)
}

// candidates returns the nodes that all of the sets select. A group has several
// sets if its addresses come from several pools, or if different advertisements
// select its Services.
func (x *selection) candidates(sets []string) []Candidate {
	slices.Sort(sets)
	sets = slices.Compact(sets)
	key := strings.Join(sets, "")
	list, known := x.nodes[key]
	if !known {
		list = x.nodes[sets[0]]
		for _, s := range sets[1:] {
			list = intersect(list, x.nodes[s])
		}
		x.nodes[key] = list
	}
	return list
}

func intersect(a, b []Candidate) []Candidate {
	var out []Candidate
	for _, ca := range a {
		if cb, ok := find(b, ca.Node); ok {
			out = append(out, Candidate{Node: ca.Node, Score: max(ca.Score, cb.Score), Interfaces: union(ca.Interfaces, cb.Interfaces)})
		}
	}
	return out
}

// poolsOf returns the pool of an address. An address from a pool that is frozen now still
// belongs to that pool, even if another pool contains it. If no pool contains the
// address, it belongs to the pools that the Service names.
func (x *selection) poolsOf(ip netip.Addr, svc *model.Service) []string {
	for _, name := range svc.AssignedPools {
		if p := x.pools[name]; p != nil && p.Contains(ip) {
			return []string{name}
		}
	}
	pools := svc.AssignedPools
	for i := range x.snapshot.Pools {
		switch p := &x.snapshot.Pools[i]; {
		case !p.Contains(ip):
		case !p.Frozen:
			return []string{p.Name}
		case len(pools) == 0:
			pools = []string{p.Name}
		}
	}
	return pools
}
