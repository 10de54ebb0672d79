// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
)

func TestHandoffGate(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("198.51.100.1")
	route := bgp.VIPsOf([]announce.Announcement{{Address: vip}})
	ready := map[netip.Addr]bool{vip: true}
	var gate bgp.HandoffGate
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		name     string
		after    time.Duration
		desired  bgp.VIPs
		ready    map[netip.Addr]bool
		due      int
		next     time.Duration
		starting bool
	}{
		{name: "a new route waits", desired: route, next: bgp.HandoffGateLimit, starting: true},
		{name: "until the node is ready", after: time.Second, desired: route, ready: ready, due: 1},
		{name: "and then stays", desired: route, due: 1},
		{name: "it is withdrawn"},
		{name: "and waits again", desired: route, next: bgp.HandoffGateLimit},
		{name: "and still", after: time.Second, desired: route, next: bgp.HandoffGateLimit - time.Second},
		{name: "but not for ever", after: bgp.HandoffGateLimit - time.Second, desired: route, due: 1},
	} {
		now = now.Add(step.after)
		due, next := gate.Step(step.desired, step.ready, now)
		if due.Len() != step.due || next != step.next || gate.Starting() != step.starting {
			t.Errorf("%s: %d are due, the next one in %v; starting: %v", step.name, due.Len(), next, gate.Starting())
		}
	}
}
