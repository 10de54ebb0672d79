// SPDX-License-Identifier: Apache-2.0

package readiness_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/readiness"
)

const ms = time.Millisecond

func TestGate(t *testing.T) {
	t.Parallel()
	var (
		healthy  = readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHealthy}
		hung     = readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHung}
		down     = readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyDown}
		noProxy  = readiness.Node{HasRules: true}
		rebooted = readiness.Node{}
	)
	type step struct {
		at   time.Duration
		node readiness.Node
		// gone means that the VIP is not in the plan.
		gone bool
		port readiness.PortState
		open bool
		// next is when the gate wants its next step, or 0.
		next time.Duration
	}
	before := step{at: -time.Minute, node: healthy, gone: true}
	for _, tt := range []struct {
		name  string
		port  uint16
		steps []step
	}{
		{"a restart waits for nothing", 30000, []step{{node: noProxy, open: true}}},
		{"a reboot waits for the rules", 0, []step{
			{node: rebooted},
			{at: time.Hour, node: rebooted},
			{at: time.Hour, node: healthy, next: time.Hour + 25*ms},
			{at: time.Hour + 25*ms, node: healthy, open: true},
		}},
		{"a new VIP waits for the delay", 0, []step{
			before, {node: noProxy, next: 25 * ms}, {at: 25 * ms, node: noProxy, open: true},
		}},
		{"a broken kube-proxy ends nothing", 30000, []step{
			{node: healthy, open: true},
			{at: time.Second, node: hung, port: readiness.NotServing, open: true, next: 11 * time.Second},
			{at: time.Hour, node: down, open: true},
		}},
		{"a hung kube-proxy holds a new VIP back", 0, []step{
			before, {node: hung, next: 10 * time.Second}, {at: time.Hour, node: hung},
		}},
		{"a kube-proxy that was removed does not, in the end", 0, []step{
			before,
			{node: down, next: 10 * time.Second},
			{at: 10 * time.Second, node: down, next: 2 * time.Minute},
			{at: 2 * time.Minute, node: down, open: true},
		}},
		{"a local endpoint waits for its port", 30000, []step{
			before,
			{node: healthy, next: 2 * time.Second},
			{at: 20 * ms, node: healthy, port: readiness.NotServing, next: 10 * time.Second},
			{at: 5 * time.Second, node: healthy, port: readiness.Serving, open: true},
		}},
		{"but not for ever", 30000, []step{
			before,
			{node: healthy, port: readiness.NotServing, next: 10 * time.Second},
			{at: 10 * time.Second, node: healthy, port: readiness.NotServing, open: true},
		}},
		{"the port may still mean a replaced endpoint", 30000, []step{
			{node: healthy, open: true},
			{at: time.Second, node: healthy, gone: true},
			{at: 1100 * ms, node: healthy, port: readiness.Serving, next: 3 * time.Second},
			{at: 3025 * ms, node: healthy, port: readiness.Serving, open: true},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			start := time.Unix(1_000_000, 0)
			vip := netip.MustParseAddr("192.0.2.1")
			gate := readiness.Gate{Delay: 25 * ms}
			for i, s := range tt.steps {
				gate.Port = func(uint16) readiness.PortState { return s.port }
				vips := map[netip.Addr]uint16{vip: tt.port}
				if s.gone {
					vips = nil
				}
				state, next := gate.Step(start.Add(s.at), vips, s.node)
				var wantNext time.Time
				if s.next != 0 {
					wantNext = start.Add(s.next)
				}
				if state.Open[vip] != s.open || !next.Equal(wantNext) {
					t.Errorf("step %d: open: %t, next step at %v", i, state.Open[vip], next.Sub(start))
				}
			}
		})
	}
}

// The gate reports only what lasts, and polls only the ports of waiting VIPs.
func TestReports(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_000_000, 0)
	cluster := netip.MustParseAddr("192.0.2.1")
	local := netip.MustParseAddr("192.0.2.2")
	vips := map[netip.Addr]uint16{cluster: 0, local: 30000}
	node := readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHealthy}
	gate := readiness.Gate{Delay: 25 * ms, Port: func(uint16) readiness.PortState { return readiness.NoAnswer }}
	gate.Step(now, nil, node)
	state, _ := gate.Step(now, vips, node)
	if state.Waiting[cluster] || !state.Waiting[local] || !slices.Equal(state.Ports, []uint16{30000}) {
		t.Errorf("new VIPs: %+v", state)
	}
	node.KubeProxy = readiness.KubeProxyDown
	state, _ = gate.Step(now, vips, node)
	if !state.Waiting[cluster] || state.Fault != "" {
		t.Errorf("kube-proxy has just exited: %+v", state)
	}
	state, _ = gate.Step(now.Add(10*time.Second), vips, node)
	if state.Fault != readiness.KubeProxyDown {
		t.Errorf("10 s later: %+v", state)
	}
}
