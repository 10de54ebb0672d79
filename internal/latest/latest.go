// SPDX-License-Identifier: Apache-2.0

// Package latest passes the newest value from one goroutine to another. Nobody waits: a value that has not been read yet is
// replaced by the next one.
package latest

// Value holds the newest value until somebody receives it.
type Value[T any] chan T

// New returns an empty Value.
func New[T any]() Value[T] { return make(Value[T], 1) }

// Put replaces the value. It never blocks, and any goroutine may call it.
func (v Value[T]) Put(value T) {
	for {
		select {
		case v <- value:
			return
		case <-v: // outdated
		}
	}
}

// Signal says that something has changed since it was received last.
type Signal chan struct{}

// NewSignal returns a Signal that says nothing yet.
func NewSignal() Signal { return make(Signal, 1) }

// Notify never blocks, and any goroutine may call it.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default: // it says so already
	}
}
