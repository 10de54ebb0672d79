// SPDX-License-Identifier: Apache-2.0

// Package table has an immutable sorted map. Its versions share what they have in common, so a new version, and the
// difference between two versions, cost about log n for each entry that has changed.
//
// Tables connect the stages of the controller and of the speaker. Each stage keeps the last table that it has
// processed, and handles the difference (docs/development/design.md#planning-only-what-changed):
//
//	for change := range current.Since(s.last) { ... }
//	s.last = current
//
// A stage that skips versions loses nothing, and goroutines share a table without a lock.
package table

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"iter"
	"reflect"
	"slices"
)

// Key is a key of a Map.
type Key[K any] interface {
	comparable
	Compare(K) int
}

// Map is an immutable map that is sorted by key. The zero value is empty. The zero V stands for no entry. V is usually
// a pointer, whose target must not change.
type Map[K Key[K], V comparable] struct {
	root *node[K, V]
	size int
}

// Change is a key whose value differs between two versions of a Map.
type Change[K, V any] struct {
	Key K
	// Before is zero if the entry is new, and After if it was deleted.
	Before, After V
}

// Of returns a Map with the given entries.
func Of[K Key[K], V comparable](entries map[K]V) Map[K, V] {
	var none V
	nodes := make([]*node[K, V], 0, len(entries))
	for key, value := range entries { // sorted below
		if value != none {
			nodes = append(nodes, &node[K, V]{key: key, value: value, priority: priorityOf(key)})
		}
	}
	slices.SortFunc(nodes, func(a, b *node[K, V]) int { return a.key.Compare(b.key) })
	return Map[K, V]{root: link(nodes), size: len(nodes)}
}

// Len returns the number of entries.
func (m Map[K, V]) Len() int { return m.size }

// Get returns the value of a key, or the zero V.
func (m Map[K, V]) Get(key K) (value V) {
	for n := m.root; n != nil; {
		switch order := key.Compare(n.key); {
		case order < 0:
			n = n.left
		case order > 0:
			n = n.right
		default:
			return n.value
		}
	}
	return value
}

// With returns a Map in which key has this value. The zero V deletes the entry. If that changes nothing, the result
// is equal to m in the sense of ==.
func (m Map[K, V]) With(key K, value V) Map[K, V] {
	var none V
	switch before := m.Get(key); {
	case before == value:
		return m
	case value == none:
		return Map[K, V]{root: m.root.remove(key), size: m.size - 1}
	case before == none:
		m.size++
	}
	m.root = m.root.set(key, value, priorityOf(key))
	return m
}

// WithAll is With for several keys.
func (m Map[K, V]) WithAll(entries map[K]V) Map[K, V] {
	if m.size == 0 {
		return Of(entries)
	}
	for key, value := range entries { // the order does not affect the result
		m = m.With(key, value)
	}
	return m
}

// Like returns a Map with the entries of other. It keeps the values of m that are equal to theirs, so its difference
// from m has only real changes.
func (m Map[K, V]) Like(other Map[K, V], equal func(a, b V) bool) Map[K, V] {
	if m.size == 0 {
		return other
	}
	var none V
	result := m
	for c := range other.Since(m) {
		if c.Before == none || c.After == none || !equal(c.Before, c.After) {
			result = result.With(c.Key, c.After)
		}
	}
	return result
}

// All yields the entries in the order of their keys.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.walk(yield) }
}

// From is All for the entries whose keys are not below the given one.
func (m Map[K, V]) From(key K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.walkFrom(key, yield) }
}

// Keys yields the keys in order.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) { m.root.walk(func(key K, _ V) bool { return yield(key) }) }
}

// Values yields the values in the order of their keys.
func (m Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) { m.root.walk(func(_ K, value V) bool { return yield(value) }) }
}

// Since yields the entries that differ from those of old, in the order of their keys. Values are compared with ==.
func (m Map[K, V]) Since(old Map[K, V]) iter.Seq[Change[K, V]] {
	return func(yield func(Change[K, V]) bool) { diff(old.root, m.root, yield) }
}

// ChangedKeys returns the keys of Since.
func (m Map[K, V]) ChangedKeys(old Map[K, V]) (keys []K) {
	for c := range m.Since(old) {
		keys = append(keys, c.Key)
	}
	return keys
}

// Differing returns the keys whose values are not deeply equal to those in other. It visits all entries.
func (m Map[K, V]) Differing(other Map[K, V]) (keys []K) {
	// One call compares what many values share only once. Equal keys give two trees the same shape.
	if reflect.DeepEqual(m, other) {
		return nil
	}
	for c := range m.Since(other) {
		if !reflect.DeepEqual(c.Before, c.After) {
			keys = append(keys, c.Key)
		}
	}
	return keys
}

// MarshalJSONTo implements json.MarshalerTo. It streams the list of values.
func (m Map[K, V]) MarshalJSONTo(e *jsontext.Encoder) error {
	if err := e.WriteToken(jsontext.BeginArray); err != nil {
		return err
	}
	for value := range m.Values() {
		if err := json.MarshalEncode(e, value); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndArray)
}
