// SPDX-License-Identifier: Apache-2.0

// Package balance finds the moves after which all nodes answer for about as many addresses. heraldctl l2 balance makes them.
package balance

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Assignment is a group with its owner and its possible owners.
type Assignment struct {
	Key   netip.Addr
	Owner model.NodeName
	// Candidates may own the group now, and none is preferred to another. The
	// owner need not be among them.
	Candidates []model.NodeName
}

// Move is a group that should get another owner.
type Move struct {
	Key      netip.Addr
	From, To model.NodeName
}

// Plan returns the moves, to be made one after the other, after which no node
// owns two groups more than another that could take one of them. It is a pure
// function: the same holdings give the same moves, in whatever order they come,
// and after all of them there is nothing left to move.
func Plan(holdings []Assignment) []Move {
	b := newBalance(holdings)
	var out []Move
	for {
		i, to := b.next()
		if i < 0 {
			return out
		}
		h := &b.holdings[i]
		out = append(out, Move{Key: h.Key, From: h.Owner, To: to})
		b.count[h.Owner]--
		b.count[to]++
		h.Owner = to
	}
}

type balance struct {
	holdings []Assignment // by key, those with an owner
	nodes    []model.NodeName
	count    map[model.NodeName]int
}

func newBalance(holdings []Assignment) *balance {
	b := &balance{count: map[model.NodeName]int{}}
	for _, h := range holdings {
		if h.Owner == "" {
			continue
		}
		b.holdings = append(b.holdings, h)
		b.count[h.Owner]++
		for _, n := range h.Candidates {
			b.count[n] += 0
		}
	}
	slices.SortFunc(b.holdings, func(x, y Assignment) int { return x.Key.Compare(y.Key) })
	for n := range b.count { // sorted whenever it is used
		b.nodes = append(b.nodes, n)
	}
	return b
}

// next finds a group that can go from a node that owns most to one that owns
// fewest; -1 if there is none.
func (b *balance) next() (holding int, to model.NodeName) {
	b.sort()
	for _, from := range b.nodes {
		if i, to := b.give(from); i >= 0 {
			return i, to
		}
	}
	return -1, ""
}

// sort puts the nodes in order: those that own most first, then by name.
func (b *balance) sort() {
	slices.SortFunc(b.nodes, func(x, y model.NodeName) int {
		return cmp.Or(cmp.Compare(b.count[y], b.count[x]), cmp.Compare(x, y))
	})
}

// give finds the first group that a node can give to the one that owns fewest,
// and at least two less than itself.
func (b *balance) give(from model.NodeName) (holding int, to model.NodeName) {
	holding = -1
	for i := range b.holdings {
		h := &b.holdings[i]
		if h.Owner != from {
			continue
		}
		for _, n := range h.Candidates {
			if b.count[from]-b.count[n] >= 2 && (holding < 0 || b.count[n] < b.count[to] || b.count[n] == b.count[to] && n > to) {
				holding, to = i, n
			}
		}
	}
	return holding, to
}
