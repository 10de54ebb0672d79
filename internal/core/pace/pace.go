// SPDX-License-Identifier: Apache-2.0

// Package pace spreads the work of state machines over time: a TokenBucket limits a rate, and a TimerHeap holds items
// until they are due. Neither reads a clock.
package pace

import (
	"container/heap"
	"time"
)

// Earlier returns the earlier of two deadlines. The zero time means no deadline.
func Earlier(a, b time.Time) time.Time {
	switch {
	case a.IsZero():
		return b
	case b.IsZero():
		return a
	case b.Before(a):
		return b
	}
	return a
}

// Sooner returns the shorter of two delays, where 0 stands for never.
func Sooner(a, b time.Duration) time.Duration {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// TokenBucket is a rate limiter. It starts full.
type TokenBucket struct {
	// Rate is the number of tokens that the bucket gains per second. It must be positive.
	Rate int
	// Size is the number of tokens in a full bucket: the largest burst.
	Size int

	fullAt time.Time // when the bucket is full again if no more tokens are taken
}

// Has reports whether Take would succeed. Even a fraction of a token is enough; use Holds to require whole tokens.
func (b *TokenBucket) Has(now time.Time) bool { return b.fullAt.Sub(now) < b.Time(b.Size) }

// Holds reports whether the bucket has at least that many tokens.
func (b *TokenBucket) Holds(now time.Time, tokens int) bool {
	return b.fullAt.Sub(now) <= b.Time(b.Size-tokens)
}

// Take takes tokens and reports true, unless the bucket is empty. It may take more tokens than there are: the bucket
// then stays empty until it has regained them.
func (b *TokenBucket) Take(now time.Time, tokens int) bool {
	if !b.Has(now) {
		return false
	}
	b.fullAt = now.Add(max(0, b.fullAt.Sub(now)) + b.Time(tokens))
	return true
}

// Time returns how long the bucket needs to gain that many tokens.
func (b *TokenBucket) Time(tokens int) time.Duration {
	return time.Duration(tokens) * time.Second / time.Duration(b.Rate)
}

// TimerHeap is a priority queue of items, ordered by due time. Due times are offsets from an epoch of the caller's
// choice. The zero value is an empty heap.
type TimerHeap[T any] struct {
	entries entries[T]
	added   uint64 // counts the calls of Add
}

// Add adds an item. Items that are due at the same time keep the order in which they were added.
func (h *TimerHeap[T]) Add(due time.Duration, item T) {
	h.added++
	h.entries = append(h.entries, entry[T]{due: due, sequence: h.added, item: item})
	heap.Fix(&h.entries, len(h.entries)-1)
}

// Peek returns the item that is due first, and reports false if the heap is empty.
func (h *TimerHeap[T]) Peek() (due time.Duration, item T, ok bool) {
	if len(h.entries) == 0 {
		return 0, item, false
	}
	return h.entries[0].due, h.entries[0].item, true
}

// Pop removes the item that Peek returns. The heap must not be empty.
func (h *TimerHeap[T]) Pop() { heap.Pop(&h.entries) }

type entry[T any] struct {
	due      time.Duration
	sequence uint64 // breaks ties
	item     T
}

// entries implements heap.Interface. Its Push and Pop pass no values, because that would allocate.
type entries[T any] []entry[T]

func (e *entries[T]) Len() int      { return len(*e) }
func (e *entries[T]) Swap(i, j int) { (*e)[i], (*e)[j] = (*e)[j], (*e)[i] }
func (e *entries[T]) Less(i, j int) bool {
	a := &(*e)[i]
	b := &(*e)[j]
	if a.due != b.due {
		return a.due < b.due
	}
	return a.sequence < b.sequence
}

// Push implements heap.Interface. It is never called: TimerHeap.Add appends the entry itself.
func (*entries[T]) Push(any) { panic("pace: use TimerHeap.Add") }

// Pop implements heap.Interface.
func (e *entries[T]) Pop() any {
	last := len(*e) - 1
	(*e)[last] = entry[T]{} // releases the item for the garbage collector
	*e = (*e)[:last]
	return nil
}
