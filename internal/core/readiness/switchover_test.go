// SPDX-License-Identifier: Apache-2.0

package readiness_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/readiness"
)

func TestSwitchover(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_000_000, 0)
	vip := netip.MustParseAddr("2001:db8::1")
	vips := map[netip.Addr]uint16{vip: 30000}
	for answer, want := range map[readiness.PortState]time.Duration{
		readiness.Serving:      ms,
		readiness.NoAnswer:     time.Second,
		readiness.Unresponsive: 10 * time.Second,
		readiness.NotServing:   10 * time.Second,
	} {
		h := readiness.Switchover{Port: func(uint16) readiness.PortState { return readiness.NoAnswer }}
		if keep, _ := h.Step(start, vips); !keep[vip] {
			t.Fatal("the route is withdrawn before the first answer")
		}
		h.Port = func(uint16) readiness.PortState { return answer }
		now := start.Add(ms)
		keep, next := h.Step(now, vips)
		if keep[vip] {
			now = next
			keep, _ = h.Step(now, vips)
		}
		if got := now.Sub(start); keep[vip] || got != want {
			t.Errorf("answer %d: kept is %t after %v, want a withdrawal after %v", answer, keep[vip], got, want)
		}
	}
}
