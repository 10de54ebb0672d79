// SPDX-License-Identifier: Apache-2.0

// Package latest passes the newest value from one goroutine to another. The sender never blocks: a value that has not
// been received yet is replaced by the next one.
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

// Signal is a coalescing notification: it is readable if Notify was called since the last receive.
type Signal chan struct{}

// NewSignal returns a Signal without a pending notification.
func NewSignal() Signal { return make(Signal, 1) }

// Notify makes the Signal readable. It never blocks, and any goroutine may call it.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default: // a notification is already pending
	}
}
