// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/core/sim"
)

// patient is the Patience of --failover-after=3s.
const patient = 3*time.Second - members.DefaultSilence

// TestPatience does something to the owner of an address. Only silence takes longer with patience.
func TestPatience(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	pause := func(h *history, n lb.NodeName) { h.Freeze(n); h.Run(2 * time.Second); h.Thaw(n) }
	cut := func(h *history, n lb.NodeName) { h.Partition(n); h.Run(2700 * ms); h.Partition() }
	kill := func(h *history, n lb.NodeName) { h.Kill(n); h.dead[n] = true }
	leave := func(h *history, n lb.NodeName) { h.Leave(n); h.dead[n] = true }
	for _, tt := range []struct {
		name     string
		patience time.Duration
		refusals bool
		do       func(*history, lb.NodeName)
		moves    bool
		dark     sim.Span
	}{
		{"a pause by default", 0, false, pause, true, sim.Span{Min: 200 * ms, Max: listened}},
		{"a pause", patient, false, pause, false, sim.Span{Min: 2 * time.Second, Max: 2 * time.Second}},
		{"a partition", patient, false, cut, false, sim.Span{}},
		{"a power failure", patient, false, kill, true, sim.Span{Min: 2900 * ms, Max: 3500 * ms}},
		{"a killed speaker", patient, true, kill, true, sim.Span{Max: 500 * ms}},
		{"a goodbye", patient, false, leave, true, sim.Span{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			overSeeds(t, min(some(), 28), func(cfg sim.Config) *history {
				cfg.Members, cfg.Detect = true, slowGossip
				cfg.Patience, cfg.Refusals = tt.patience, tt.refusals
				h := newHistory(cfg, 2+int(cfg.Seed%7), 8)
				h.Run(h.span(time.Second))
				n := h.Answering(h.Addresses()[0])[0]
				h.do(tt.name+" of "+string(n), func() { tt.do(h, n) })
				h.Run(5 * time.Second)
				r := h.check(maxOverlap, tt.dark.Max)
				if r.Moves > 0 != tt.moves || r.Dark < tt.dark.Min {
					h.fail("%d addresses moved, and one was dark for %v", r.Moves, r.Dark)
				}
				return h
			})
		})
	}
}

// TestSpreadDelay lets a node come late. It gets its share when the delay is over, and not before.
func TestSpreadDelay(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{5 * time.Second, time.Minute} {
		cfg := sim.DefaultConfig(1)
		cfg.Spread = delay
		h := newHistory(cfg, 1, 6)
		h.Start("j0")
		h.Run(delay)
		if r := h.Report(); r.Moves != 0 {
			t.Errorf("%d addresses moved within %v", r.Moves, delay)
		}
		h.Run(time.Second)
		if r := h.Report(); r.Moves < 3 {
			t.Errorf("%d addresses moved in the second after %v, want half of 6", r.Moves, delay)
		}
	}
}
