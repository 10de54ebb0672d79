// SPDX-License-Identifier: Apache-2.0

package table

import "hash/maphash"

// node is a node of a treap: a search tree by key, and a heap by priority. The priority is a hash of the key, so the
// shape of a tree depends only on its keys. That is what lets diff walk two trees side by side. A nil node is the empty
// tree, and a node never changes once a Map has it.
type node[K Key[K], V comparable] struct {
	key         K
	value       V
	priority    uint64
	left, right *node[K, V]
}

// seed keeps tenants from choosing names that unbalance a tree. It affects no result.
var seed = maphash.MakeSeed() //nolint:gochecknoglobals // all trees must agree on the priority of a key

func priorityOf[K comparable](key K) uint64 { return maphash.Comparable(seed, key) }

// link makes a tree of new nodes that are sorted by key.
func link[K Key[K], V comparable](nodes []*node[K, V]) *node[K, V] {
	var spine []*node[K, V] // the path from the root to the last node so far
	for _, n := range nodes {
		for len(spine) > 0 && spine[len(spine)-1].priority < n.priority {
			n.left = spine[len(spine)-1]
			spine = spine[:len(spine)-1]
		}
		if len(spine) > 0 {
			spine[len(spine)-1].right = n
		}
		spine = append(spine, n)
	}
	if len(spine) == 0 {
		return nil
	}
	return spine[0]
}

// withChildren returns a node with the entry of n.
func (n *node[K, V]) withChildren(left, right *node[K, V]) *node[K, V] {
	if left == n.left && right == n.right {
		return n
	}
	return &node[K, V]{key: n.key, value: n.value, priority: n.priority, left: left, right: right}
}

// set returns the tree with an entry added or replaced.
func (n *node[K, V]) set(key K, value V, priority uint64) *node[K, V] {
	switch {
	case n == nil || priority > n.priority: // the key is not in this tree
		left, right := n.split(key)
		return &node[K, V]{key: key, value: value, priority: priority, left: left, right: right}
	case key == n.key:
		return &node[K, V]{key: key, value: value, priority: priority, left: n.left, right: n.right}
	case key.Compare(n.key) < 0:
		return n.withChildren(n.left.set(key, value, priority), n.right)
	}
	return n.withChildren(n.left, n.right.set(key, value, priority))
}

// remove returns the tree without a key that it has.
func (n *node[K, V]) remove(key K) *node[K, V] {
	switch order := key.Compare(n.key); {
	case order < 0:
		return n.withChildren(n.left.remove(key), n.right)
	case order > 0:
		return n.withChildren(n.left, n.right.remove(key))
	}
	return join(n.left, n.right)
}

// split returns the entries below and above a key that the tree does not have.
func (n *node[K, V]) split(key K) (below, above *node[K, V]) {
	switch {
	case n == nil:
		return nil, nil
	case n.key.Compare(key) < 0:
		below, above = n.right.split(key)
		return n.withChildren(n.left, below), above
	}
	below, above = n.left.split(key)
	return below, n.withChildren(above, n.right)
}

// join is the inverse of split.
func join[K Key[K], V comparable](below, above *node[K, V]) *node[K, V] {
	switch {
	case below == nil:
		return above
	case above == nil:
		return below
	case below.priority > above.priority:
		return below.withChildren(below.left, join(below.right, above))
	}
	return above.withChildren(join(below, above.left), above.right)
}

// walk yields the entries in order. Like diff, it returns false if yield has.
func (n *node[K, V]) walk(yield func(K, V) bool) bool {
	return n == nil || (n.left.walk(yield) && yield(n.key, n.value) && n.right.walk(yield))
}

// walkFrom is walk for the entries whose keys are not below the given one.
func (n *node[K, V]) walkFrom(key K, yield func(K, V) bool) bool {
	switch {
	case n == nil:
		return true
	case n.key.Compare(key) < 0:
		return n.right.walkFrom(key, yield)
	}
	return n.left.walkFrom(key, yield) && yield(n.key, n.value) && n.right.walk(yield)
}

// diff yields the changes from tree a to tree b, and skips the subtrees that they share.
func diff[K Key[K], V comparable](a, b *node[K, V], yield func(Change[K, V]) bool) bool {
	switch {
	case a == b:
		return true
	case a != nil && b != nil && a.key == b.key:
		return diff(a.left, b.left, yield) &&
			(a.value == b.value || yield(Change[K, V]{Key: a.key, Before: a.value, After: b.value})) &&
			diff(a.right, b.right, yield)
	case b == nil || (a != nil && a.priority > b.priority): // b lacks a.key, which would be its root
		below, above := b.split(a.key)
		return diff(a.left, below, yield) &&
			yield(Change[K, V]{Key: a.key, Before: a.value}) &&
			diff(a.right, above, yield)
	}
	below, above := a.split(b.key)
	return diff(below, b.left, yield) &&
		yield(Change[K, V]{Key: b.key, After: b.value}) &&
		diff(above, b.right, yield)
}
