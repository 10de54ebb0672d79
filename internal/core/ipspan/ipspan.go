// SPDX-License-Identifier: Apache-2.0

// Package ipspan covers many IPs with a few ranges, for the packet filters that run in the kernel.
package ipspan

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
)

// Span is an inclusive range of IPs, by their Tail.
type Span struct{ Low, High uint32 }

// Tail returns the last 32 bits of an IP, in which neighbours usually differ.
func Tail(ip netip.Addr) uint32 {
	b := ip.As16()
	return binary.BigEndian.Uint32(b[12:])
}

// Cover covers a changing set of IPs with a limited number of spans, which may contain other IPs too. A span never
// shrinks, but disappears with its last IP. So no change has to visit the other IPs.
type Cover struct {
	// Limit is the highest number of spans. It must be positive.
	Limit int

	spans []countedSpan // sorted
}

// countedSpan is a Span with the number of IPs that it was made to cover.
type countedSpan struct {
	Span
	ips int
}

// Add covers an IP. If that takes too many spans, it joins the two that are closest.
func (c *Cover) Add(tail uint32) {
	i, covered := c.find(tail)
	if covered {
		c.spans[i].ips++
		return
	}
	c.spans = slices.Insert(c.spans, i, countedSpan{Span: Span{Low: tail, High: tail}, ips: 1})
	for len(c.spans) > 1 {
		closest := c.narrowestGap()
		if adjacent := c.gapAfter(closest) == 1; !adjacent && len(c.spans) <= c.Limit {
			return
		}
		c.joinWithNext(closest)
	}
}

// Remove undoes one call of Add.
func (c *Cover) Remove(tail uint32) {
	i, _ := c.find(tail)
	c.spans[i].ips--
	if c.spans[i].ips == 0 {
		c.spans = slices.Delete(c.spans, i, i+1)
	}
}

// Update adds an IP, or removes one that was added.
func (c *Cover) Update(ip netip.Addr, member bool) {
	if member {
		c.Add(Tail(ip))
	} else {
		c.Remove(Tail(ip))
	}
}

// Spans returns the spans in ascending order, in a new slice.
func (c *Cover) Spans() (spans []Span) {
	for _, s := range c.spans {
		spans = append(spans, s.Span)
	}
	return spans
}

// find returns the index of the span that covers a tail, or else the index at which such a span belongs.
func (c *Cover) find(tail uint32) (index int, covered bool) {
	byEnd := func(s countedSpan, tail uint32) int { return cmp.Compare(s.High, tail) }
	index, _ = slices.BinarySearchFunc(c.spans, tail, byEnd)
	return index, index < len(c.spans) && c.spans[index].Low <= tail
}

// narrowestGap returns the index of the span that is closest to the next one. The last of several wins.
func (c *Cover) narrowestGap() (index int) {
	for i := range len(c.spans) - 1 {
		if c.gapAfter(i) <= c.gapAfter(index) {
			index = i
		}
	}
	return index
}

func (c *Cover) gapAfter(i int) uint32 { return c.spans[i+1].Low - c.spans[i].High }

func (c *Cover) joinWithNext(i int) {
	c.spans[i].High = c.spans[i+1].High
	c.spans[i].ips += c.spans[i+1].ips
	c.spans = slices.Delete(c.spans, i+1, i+2)
}
