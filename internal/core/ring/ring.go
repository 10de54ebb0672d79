// SPDX-License-Identifier: Apache-2.0

// Package ring orders nodes in a circle by the hashes of their names (docs/development/protocol.md, section 2).
//
// All speakers compute the same ring, so they agree without a message on who monitors whom, who the backups of an owner
// are, and who forwards updates to whom. The order is that of hashes because nodes with similar names often share a
// rack, and fail together.
package ring

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Position is a node with its place on the ring.
type Position struct {
	// Hash is the place. It wraps around, so a.Hash - b.Hash is the distance from b forwards to a.
	Hash uint64
	Node model.NodeName
}

// PositionOf returns the position that a node has on every ring: the first 8 bytes of sha256(node + "#").
func PositionOf(node model.NodeName) Position {
	var buf [128]byte
	input := append(buf[:0], node...)
	input = append(input, '#')
	sum := sha256.Sum256(input)
	return Position{Hash: binary.BigEndian.Uint64(sum[:]), Node: node}
}

func compare(a, b Position) int { return cmp.Compare(a.Hash, b.Hash) }

// Ring is a set of nodes, sorted by position. The last one is followed by the first.
type Ring []Position

// New returns the ring of some nodes, which may be given in any order.
func New(nodes ...model.NodeName) Ring {
	r := make(Ring, len(nodes))
	for i, node := range nodes {
		r[i] = PositionOf(node)
	}
	slices.SortFunc(r, compare)
	return r
}

// Index returns the index of p in the ring or, if p is not found, the index at which it would be inserted.
func (r Ring) Index(p Position) (index int, found bool) {
	return slices.BinarySearchFunc(r, p, compare)
}

// At returns the position at an index. Indexes below 0 or beyond the end wrap around. The ring must not be empty.
func (r Ring) At(index int) Position {
	index %= len(r)
	if index < 0 {
		index += len(r)
	}
	return r[index]
}

// Around returns all other nodes, the nearest first: the first one after the node, the first one before it, the second
// one after it, and so on. The node itself need not be in the ring.
func (r Ring) Around(node model.NodeName) iter.Seq[model.NodeName] {
	return func(yield func(model.NodeName) bool) {
		after, found := r.Index(PositionOf(node))
		before := after - 1
		others := len(r)
		if found {
			after++
			others--
		}
		for i := range others {
			index := after + i/2
			if i%2 == 1 {
				index = before - i/2
			}
			if !yield(r.At(index).Node) {
				return
			}
		}
	}
}

// Nearest returns the first count nodes of Around, in a new slice.
func (r Ring) Nearest(node model.NodeName, count int) (nodes []model.NodeName) {
	for other := range r.Around(node) {
		if len(nodes) == count {
			break
		}
		nodes = append(nodes, other)
	}
	return nodes
}
