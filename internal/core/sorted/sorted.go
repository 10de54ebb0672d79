// SPDX-License-Identifier: Apache-2.0

// Package sorted makes sets in the form of sorted slices. Plans use them instead of maps, because they can be compared
// with slices.Equal and are iterated in the same order every time.
package sorted

import (
	"cmp"
	"slices"
)

// Set returns a sorted copy of items without duplicates. It returns nil for nil.
func Set[T cmp.Ordered](items []T) []T { return SetFunc(items, cmp.Compare[T]) }

// SetFunc is like Set, but sorts with compare.
func SetFunc[T comparable](items []T, compare func(a, b T) int) []T {
	set := slices.Clone(items)
	slices.SortFunc(set, compare)
	return slices.Compact(set)
}

// CompareBools orders false before true. cmp.Compare does not accept booleans.
func CompareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
