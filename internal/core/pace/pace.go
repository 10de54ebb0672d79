// SPDX-License-Identifier: Apache-2.0

// Package pace helps machines to spread work over time: a Bucket bounds how much is done, and an Agenda says what is due.
package pace

import (
	"container/heap"
	"time"
)

// Earlier returns the earlier of two times, of which the zero time is none.
func Earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// TokenBucket is a token bucket. It is full at first.
type TokenBucket struct {
	// Rate is how many tokens it gains in a second, and Size how many it holds.
	Rate, Size int

	full time.Time // when it is full again
}

// Has reports whether a token is left.
func (b *TokenBucket) Has(now time.Time) bool { return b.full.Sub(now) < b.Time(b.Size) }

// Holds reports whether so many tokens are left.
func (b *TokenBucket) Holds(now time.Time, tokens int) bool {
	return b.full.Sub(now) <= b.Time(b.Size-tokens)
}

// Take takes tokens if one is left. It may take more than there are: then it is empty for longer.
func (b *TokenBucket) Take(now time.Time, tokens int) bool {
	if !b.Has(now) {
		return false
	}
	b.full = now.Add(max(0, b.full.Sub(now)) + b.Time(tokens))
	return true
}

// Time returns how long the bucket needs to gain so many tokens.
func (b *TokenBucket) Time(tokens int) time.Duration {
	return time.Duration(tokens) * time.Second / time.Duration(b.Rate)
}

// TimerHeap holds items until they are due. The zero Agenda is empty.
type TimerHeap[T any] struct {
	entries entries[T]
	added   uint64
}

// Add adds an item. Of items that are due at the same time, the first one comes first.
func (a *TimerHeap[T]) Add(due time.Duration, item T) {
	a.added++
	a.entries = append(a.entries, entry[T]{due, a.added, item})
	heap.Fix(&a.entries, len(a.entries)-1)
}

// Peek returns the item that is due first. It reports false if there is none.
func (a *TimerHeap[T]) Peek() (due time.Duration, item T, ok bool) {
	if len(a.entries) == 0 {
		return 0, item, false
	}
	return a.entries[0].due, a.entries[0].item, true
}

// Pop removes the First item.
func (a *TimerHeap[T]) Pop() { heap.Pop(&a.entries) }

type entry[T any] struct {
	due    time.Duration
	number uint64
	item   T
}

// entries implements heap.Interface. Its Push and Pop pass no values, which would have to be allocated.
type entries[T any] []entry[T]

func (e *entries[T]) Len() int      { return len(*e) }
func (e *entries[T]) Swap(i, j int) { (*e)[i], (*e)[j] = (*e)[j], (*e)[i] }
func (e *entries[T]) Less(i, j int) bool {
	a, b := &(*e)[i], &(*e)[j]
	return a.due < b.due || a.due == b.due && a.number < b.number
}

// Push implements heap.Interface.
func (*entries[T]) Push(any) { panic("pace: Add appends") }

// Pop implements heap.Interface.
func (e *entries[T]) Pop() any {
	(*e)[len(*e)-1] = entry[T]{}
	*e = (*e)[:len(*e)-1]
	return nil
}
