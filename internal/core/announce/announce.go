// SPDX-License-Identifier: Apache-2.0

// Package announce decides which nodes may announce which addresses.
//
// It is a planner: a snapshot goes in, a plan comes out. Things that change too
// fast for the API server are not here: which nodes are alive, which interfaces are
// up, and which node owns an address. core/election combines them with the plan.
//
//	model.Snapshot --announce.Plan--> Group: key, addresses, candidates --> core/election
//	                          \--> Verdict(protocol, service), Explain(protocol, service, node)
//
// Announcements with BGP need no owner. This part of the plan is for one node only:
//
//	model.Snapshot --announce.Plan--> Announcement: address, advertisement --> core/bgp
package announce

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Result is a plan.
type Result struct {
	// Self is the node that the plan is for. The part for ARP and NDP is the same
	// for every node, because each must know which nodes can take over.
	Self model.NodeName

	// Groups are the addresses to announce with ARP and NDP, sorted by Key. A group
	// may have no candidate.
	Groups []Group

	// BGP are the routes that Self announces, in the order of the snapshot's
	// Services.
	BGP []Announcement

	snapshot  *model.Snapshot
	services  []serviceView // parallel to snapshot.Services
	byKey     map[model.ServiceKey]int
	selection *selection
	// users lists the Services of each address. The first one decides how the address is
	// announced.
	users map[netip.Addr][]int
}

// Group is a set of addresses with one owner. All addresses of a Service are in one
// group, so that all traffic of the Service arrives at one node.
type Group struct {
	// Key is the address that most Services of the group have; of several, the first
	// one of the oldest Service.
	Key netip.Addr
	// Addresses are the addresses that an L2Advertisement covers, sorted.
	Addresses []netip.Addr
	// Services are the Services that use the addresses, oldest first.
	Services []model.ServiceKey
	// IDs are the IDs of these Services, in the same order.
	IDs []uint64
	// Tentative are the addresses that were never announced for one of the Services.
	Tentative []netip.Addr
	// Owner is the node that the Services name as their owner; empty: they name none. It counts if the speakers know
	// nothing better, as when all of them have restarted.
	Owner model.NodeName
	// Candidates are the nodes that may own the group, sorted by name. Groups may
	// share this slice: do not change it.
	Candidates []Candidate
	// Local is set if only nodes with endpoints are candidates
	// (externalTrafficPolicy Local).
	Local bool
	// Draining are nodes whose endpoints all terminate, but still serve, while other
	// nodes have ready ones. They are no candidates. Sorted by name.
	Draining []Candidate
	// Covers is parallel to Addresses: the nodes that may answer for each address,
	// and on which interfaces. It is nil if that is the same for all addresses. An
	// owner must be able to answer for all of them.
	Covers [][]Candidate
	// Move is the last request to move the group to a certain node; zero: none, or not
	// from all namespaces that have Services in the group.
	Move model.Move
	// ResetConnections means that a Service asks to wake its clients when the owner dies.
	ResetConnections bool `json:",omitempty"`
}

// Candidate is a node that may own a group, according to the API server.
type Candidate struct {
	Node model.NodeName
	// Score is the sum of the weights of the preferredNodeSelectors that match the
	// node. The highest score is preferred.
	Score int
	// Interfaces that may answer, sorted; nil means every usable one.
	Interfaces []string
}

// Candidate finds a node among the group's candidates.
func (g *Group) Candidate(node model.NodeName) (Candidate, bool) { return find(g.Candidates, node) }

// CandidateFor finds a node among those that may answer for the i-th address. Its
// Interfaces are those for this address.
func (g *Group) CandidateFor(i int, node model.NodeName) (Candidate, bool) {
	if g.Covers == nil {
		return g.Candidate(node)
	}
	return find(g.Covers[i], node)
}

func find(sorted []Candidate, node model.NodeName) (Candidate, bool) {
	i, ok := slices.BinarySearchFunc(sorted, node, func(c Candidate, n model.NodeName) int {
		return cmp.Compare(c.Node, n)
	})
	if !ok {
		return Candidate{}, false
	}
	return sorted[i], true
}

// GroupComparer compares the groups of two plans. It compares a list of candidates that many groups share only once.
type GroupComparer struct{ same map[[2]*Candidate]bool }

// Differ reports whether two groups differ in anything that bears on their owner.
func (d *GroupComparer) Differ(a, b *Group) bool {
	return a.Key != b.Key || a.Owner != b.Owner || a.Move != b.Move || a.ResetConnections != b.ResetConnections || !slices.Equal(a.Addresses, b.Addresses) || !slices.Equal(a.IDs, b.IDs) ||
		!slices.Equal(a.Tentative, b.Tentative) || !d.equal(a.Candidates, b.Candidates) || !slices.EqualFunc(a.Covers, b.Covers, d.equal)
}

func (d *GroupComparer) equal(a, b []Candidate) bool {
	if len(a) != len(b) || len(a) == 0 {
		return len(a) == len(b)
	}
	lists := [2]*Candidate{&a[0], &b[0]}
	same, known := d.same[lists]
	if !known {
		if d.same == nil {
			d.same = map[[2]*Candidate]bool{}
		}
		same = slices.EqualFunc(a, b, func(x, y Candidate) bool {
			return x.Node == y.Node && x.Score == y.Score && slices.Equal(x.Interfaces, y.Interfaces)
		})
		d.same[lists] = same
	}
	return same
}

// Has reports whether the group answers for an address.
func (g *Group) Has(ip netip.Addr) bool {
	_, ok := slices.BinarySearchFunc(g.Addresses, ip, netip.Addr.Compare)
	return ok
}

// Group finds the group of a Service. A Service has no group if no advertisement
// covers one of its addresses.
func (r *Result) Group(key model.ServiceKey) (*Group, bool) {
	i, ok := r.byKey[key]
	if !ok || r.services[i].group < 0 {
		return nil, false
	}
	return &r.Groups[r.services[i].group], true
}
