// SPDX-License-Identifier: Apache-2.0

// Package balance plans moves that spread VIP groups evenly across nodes. A VIP group is a set of IPs that one node
// announces together, such as both IPs of a dual-stack Service. "heraldctl l2 balance" applies the moves.
package balance

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Assignment is a VIP group with its current owner and its possible owners.
type Assignment struct {
	// Key identifies the group.
	Key netip.Addr
	// Owner is empty if the group has none. Such a group is ignored.
	Owner model.NodeName
	// Candidates may own the group now, and have equal preference. The owner need not be among them.
	Candidates []model.NodeName
	// Siblings are the keys of the groups that should not share a node with this one, such as the other IPs of the same
	// Service. A group with siblings is moved only to separate it from them, never to even out the load.
	Siblings []netip.Addr
}

// Move gives the VIP group with that key another owner.
type Move struct {
	Key      netip.Addr
	From, To model.NodeName
}

// Plan returns the moves to apply, in order. It first separates siblings. It then moves the other groups for as long as
// a candidate owns at least two groups fewer than the owner: loads of 3 and 1 become 2 and 2, but 2 and 1 stay. The
// result does not depend on the order of the assignments.
func Plan(assignments []Assignment) []Move {
	p := newPlanner(assignments)
	for _, g := range p.groups {
		p.spread(g)
	}
	for _, g := range p.groups {
		if len(g.siblings) == 0 {
			g.owner.enqueue(g)
		}
	}
	for {
		q, to := p.nextMove()
		if q == nil {
			return p.moves
		}
		g := q.groups[0]
		q.groups = q.groups[1:]
		p.move(g, to)
		to.enqueue(g)
	}
}

// planner holds the groups and nodes as they are after the moves planned so far.
type planner struct {
	groups []*group // those with an owner, sorted by key
	byKey  map[netip.Addr]*group
	nodes  []*node
	byName map[model.NodeName]*node
	moves  []Move
}

type group struct {
	key        netip.Addr
	owner      *node
	candidates *candidateSet
	siblings   []netip.Addr
}

type node struct {
	name model.NodeName
	// rank is the position of the name in alphabetical order.
	rank int
	// load is the number of groups that the node owns.
	load int
	// queues has the groups that may leave the node to even out the load.
	queues []*queue
}

// queue has the groups of one node that have the same candidates, sorted by key. They are interchangeable, so only the
// first one is considered for a move.
type queue struct {
	candidates *candidateSet
	groups     []*group
}

// candidateSet is shared by all groups with the same candidates.
type candidateSet struct {
	nodes []*node
	// leastLoaded caches the result of planner.leastLoaded, as it was after asOf moves.
	leastLoaded *node
	asOf        int
}

func newPlanner(assignments []Assignment) *planner {
	p := &planner{byKey: map[netip.Addr]*group{}, byName: map[model.NodeName]*node{}}
	sets := map[string]*candidateSet{}
	var names []byte
	for _, a := range assignments {
		if a.Owner == "" {
			continue
		}
		names = names[:0]
		for _, name := range a.Candidates {
			names = append(append(names, name...), ' ')
		}
		set := sets[string(names)]
		if set == nil {
			set = p.newCandidateSet(a.Candidates)
			sets[string(names)] = set
		}
		g := &group{key: a.Key, owner: p.node(a.Owner), candidates: set, siblings: a.Siblings}
		g.owner.load++
		p.groups = append(p.groups, g)
		p.byKey[g.key] = g
	}
	slices.SortFunc(p.groups, compareKeys)
	slices.SortFunc(p.nodes, func(a, b *node) int { return cmp.Compare(a.name, b.name) })
	for i, n := range p.nodes {
		n.rank = i
	}
	return p
}

func (p *planner) newCandidateSet(names []model.NodeName) *candidateSet {
	set := &candidateSet{}
	for _, name := range names {
		set.nodes = append(set.nodes, p.node(name))
	}
	return set
}

// node returns the node with that name, and adds it if it is new.
func (p *planner) node(name model.NodeName) *node {
	if p.byName[name] == nil {
		p.byName[name] = &node{name: name}
		p.nodes = append(p.nodes, p.byName[name])
	}
	return p.byName[name]
}

func compareKeys(a, b *group) int { return a.key.Compare(b.key) }

// leastLoadedFirst orders nodes by ascending load, and then by descending name.
func leastLoadedFirst(a, b *node) int {
	if a.load != b.load {
		return a.load - b.load
	}
	return b.rank - a.rank
}

// enqueue adds a group that the node owns to its queues.
func (n *node) enqueue(g *group) {
	if len(g.candidates.nodes) == 0 {
		return
	}
	i := slices.IndexFunc(n.queues, func(q *queue) bool { return q.candidates == g.candidates })
	if i < 0 {
		i = len(n.queues)
		n.queues = append(n.queues, &queue{candidates: g.candidates})
	}
	q := n.queues[i]
	at, _ := slices.BinarySearchFunc(q.groups, g, compareKeys)
	q.groups = slices.Insert(q.groups, at, g)
}

func (p *planner) move(g *group, to *node) {
	p.moves = append(p.moves, Move{Key: g.key, From: g.owner.name, To: to.name})
	g.owner.load--
	to.load++
	g.owner = to
}

// spread moves a group to the least loaded of the candidates with the fewest siblings, if its owner has more of them.
func (p *planner) spread(g *group) {
	siblings := map[*node]int{}
	for _, key := range g.siblings {
		if sibling := p.byKey[key]; sibling != nil {
			siblings[sibling.owner]++
		}
	}
	if siblings[g.owner] == 0 || len(g.candidates.nodes) == 0 {
		return
	}
	best := slices.MinFunc(g.candidates.nodes, func(a, b *node) int {
		return cmp.Or(cmp.Compare(siblings[a], siblings[b]), leastLoadedFirst(a, b))
	})
	if siblings[best] < siblings[g.owner] {
		p.move(g, best)
	}
}

// nextMove returns the best move from the most loaded node that has one: the first group of a queue, and its target.
// The queue is nil if there is no move.
func (p *planner) nextMove() (best *queue, to *node) {
	var from *node
	for _, n := range p.nodes {
		if from != nil && n.load <= from.load {
			continue
		}
		if q, target := p.bestMoveFrom(n); q != nil {
			best, from, to = q, n, target
		}
	}
	return best, to
}

// bestMoveFrom finds the least loaded node that could take a group from a node, and the queue with the first such
// group. The target must own at least two groups fewer, or the move would not improve the balance. The queue is nil if
// there is no target.
func (p *planner) bestMoveFrom(from *node) (best *queue, to *node) {
	for _, q := range from.queues {
		if len(q.groups) == 0 {
			continue
		}
		target := p.leastLoaded(q.candidates)
		switch {
		case from.load-target.load < 2:
		case best == nil, leastLoadedFirst(target, to) < 0:
			best, to = q, target
		case target == to && compareKeys(q.groups[0], best.groups[0]) < 0:
			best = q
		}
	}
	return best, to
}

// leastLoaded returns the least loaded node of a set that is not empty.
func (p *planner) leastLoaded(set *candidateSet) *node {
	if set.leastLoaded == nil || set.asOf != len(p.moves) {
		set.leastLoaded = slices.MinFunc(set.nodes, leastLoadedFirst)
		set.asOf = len(p.moves)
	}
	return set.leastLoaded
}
