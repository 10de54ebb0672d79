// SPDX-License-Identifier: Apache-2.0

// Package balance plans moves that spread VIP groups evenly across nodes. A VIP group is a set of IPs that one node
// announces together, such as both IPs of a dual-stack Service. "heraldctl l2 balance" applies the moves.
package balance

import (
	"cmp"
	"maps"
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
	for i := range p.assignments {
		p.spread(&p.assignments[i])
	}
	for {
		a, to := p.nextMove()
		if a == nil {
			return p.moves
		}
		p.move(a, to)
	}
}

// planner holds the assignments as they are after the moves planned so far.
type planner struct {
	assignments []Assignment           // those with an owner, sorted by key
	load        map[model.NodeName]int // the number of groups that each node owns
	moves       []Move
}

func newPlanner(assignments []Assignment) *planner {
	p := &planner{load: map[model.NodeName]int{}}
	for _, a := range assignments {
		if a.Owner != "" {
			p.assignments = append(p.assignments, a)
			p.load[a.Owner]++
		}
	}
	slices.SortFunc(p.assignments, func(a, b Assignment) int { return a.Key.Compare(b.Key) })
	return p
}

func (p *planner) move(a *Assignment, to model.NodeName) {
	p.moves = append(p.moves, Move{Key: a.Key, From: a.Owner, To: to})
	p.load[a.Owner]--
	p.load[to]++
	a.Owner = to
}

// spread moves a group to the least loaded of the candidates with the fewest siblings, if its owner has more of them.
func (p *planner) spread(a *Assignment) {
	if len(a.Siblings) == 0 || len(a.Candidates) == 0 {
		return
	}
	siblings := map[model.NodeName]int{}
	for _, other := range p.assignments {
		if slices.Contains(a.Siblings, other.Key) {
			siblings[other.Owner]++
		}
	}
	best := slices.MinFunc(a.Candidates, func(x, y model.NodeName) int {
		return cmp.Or(cmp.Compare(siblings[x], siblings[y]), p.mostLoadedFirst(y, x))
	})
	if siblings[best] < siblings[a.Owner] {
		p.move(a, best)
	}
}

// nextMove returns the best move from the most loaded node that has one. The assignment is nil if there is none.
func (p *planner) nextMove() (a *Assignment, to model.NodeName) {
	for _, from := range slices.SortedFunc(maps.Keys(p.load), p.mostLoadedFirst) {
		if a, to := p.bestMoveFrom(from); a != nil {
			return a, to
		}
	}
	return nil, ""
}

// mostLoadedFirst orders nodes by descending load, and then by name.
func (p *planner) mostLoadedFirst(a, b model.NodeName) int {
	return cmp.Or(cmp.Compare(p.load[b], p.load[a]), cmp.Compare(a, b))
}

// bestMoveFrom finds the least loaded node that could take a group from a node, and the first such group. The target
// must own at least two groups fewer, or the move would not improve the balance. The assignment is nil if there is no
// target.
func (p *planner) bestMoveFrom(from model.NodeName) (best *Assignment, to model.NodeName) {
	for i := range p.assignments {
		a := &p.assignments[i]
		if a.Owner != from || len(a.Siblings) > 0 {
			continue
		}
		for _, candidate := range a.Candidates {
			if p.load[from]-p.load[candidate] < 2 {
				continue
			}
			if best == nil || p.mostLoadedFirst(candidate, to) > 0 {
				best = a
				to = candidate
			}
		}
	}
	return best, to
}
