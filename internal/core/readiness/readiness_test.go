// SPDX-License-Identifier: Apache-2.0

package readiness_test

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/readiness"
)

const ms = time.Millisecond

func TestGate(t *testing.T) {
	t.Parallel()
	const (
		rules = readiness.ServiceRules
		delay = readiness.AnnounceDelay
		port  = readiness.HealthCheckNodePort
	)
	var (
		healthy = readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHealthy}
		hung    = readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHung}
		down    = readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyDown}
		noProxy = readiness.Node{HasRules: true}
		noRules = readiness.Node{}
		// Neither a ClusterIP nor kube-proxy's metrics can be reached.
		unproven = readiness.Node{KubeProxy: readiness.KubeProxyHealthy}
		// The metrics show that kube-proxy has not synced.
		starting = readiness.Node{KubeProxy: readiness.KubeProxyHung}
	)
	type step struct {
		at   time.Duration
		node readiness.Node
		// gone means that the VIP is not in the plan.
		gone bool
		// alone means that no other node serves the VIP.
		alone bool
		port  readiness.PortState
		// waits is empty if the gate must be open, unless the VIP is gone.
		waits readiness.Condition
		// next is when the gate wants its next step, or 0.
		next time.Duration
	}
	before := step{at: -time.Minute, node: healthy, gone: true}
	for _, tt := range []struct {
		name   string
		booted bool
		port   uint16
		steps  []step
	}{
		{"a restart waits for nothing", false, 30000, []step{{node: noProxy}}},
		{"nor for proof of the rules, if kube-proxy is healthy", false, 30000, []step{{node: unproven}}},
		{"unless that is known not to have synced", false, 0, []step{{node: starting, waits: rules, next: 2 * time.Second}}},
		{"after a boot, a healthy kube-proxy is not enough", true, 0, []step{
			{node: unproven, waits: rules, next: 2 * time.Second},
			{at: time.Minute + 25*ms, node: unproven},
		}},
		{"a boot waits for the delay, even if the rules are there", true, 0, []step{
			{node: healthy, waits: delay, next: 25 * ms},
			{at: 25 * ms, node: healthy},
		}},
		{"the delay begins when the rules are there", false, 0, []step{
			{node: noRules, waits: rules, next: 2 * time.Second},
			{at: 30 * time.Second, node: noRules, waits: rules, next: time.Minute},
			{at: 40 * time.Second, node: healthy, waits: delay, next: 40*time.Second + 25*ms},
			{at: 40*time.Second + 25*ms, node: healthy},
		}},
		{"the wait for the rules is bounded", true, 0, []step{
			{node: noRules, waits: rules, next: 2 * time.Second},
			{at: time.Minute + 25*ms, node: noRules},
		}},
		{"a broken kube-proxy ends nothing", false, 30000, []step{
			{node: healthy},
			{at: time.Second, node: hung, port: readiness.NotServing, next: 11 * time.Second},
			{at: time.Hour, node: down},
		}},
		{"nor does it delay a new VIP", false, 0, []step{
			before,
			{node: hung, waits: delay, next: 25 * ms},
			{at: 25 * ms, node: hung, next: 10 * time.Second},
		}},
		{"a local endpoint waits for its port", false, 30000, []step{
			before,
			{node: healthy, waits: delay, next: 25 * ms},
			{at: 25 * ms, node: healthy, waits: port, next: 1025 * ms},
			{at: 3 * time.Second, node: healthy, port: readiness.NotServing, waits: port, next: 10025 * ms},
			{at: 5 * time.Second, node: healthy, port: readiness.Serving},
		}},
		{"but not forever", false, 30000, []step{
			before,
			{node: healthy, waits: delay, next: 25 * ms},
			{at: 10025 * ms, node: healthy, port: readiness.NotServing},
		}},
		{"and only briefly if the port does not answer", false, 30000, []step{
			before,
			{node: noProxy, waits: delay, next: 25 * ms},
			{at: 1025 * ms, node: noProxy},
		}},
		{"the port may still mean a replaced endpoint", false, 30000, []step{
			{node: healthy},
			{at: time.Second, node: healthy, gone: true},
			{at: 1100 * ms, node: healthy, port: readiness.Serving, waits: delay, next: 1125 * ms},
			{at: 1125 * ms, node: healthy, port: readiness.Serving, waits: port, next: 3 * time.Second},
			{at: 3 * time.Second, node: healthy, port: readiness.Serving},
		}},
		{"but an outage is not prolonged for that, even if another node recovers first", false, 30000, []step{
			{node: healthy},
			{at: time.Second, node: healthy, gone: true, alone: true},
			{at: 1100 * ms, node: healthy, waits: delay, next: 1125 * ms},
			{at: 1125 * ms, node: healthy, port: readiness.Serving},
		}},
		{"and that wait ends when the other nodes stop serving", false, 30000, []step{
			{node: healthy},
			{at: time.Second, node: healthy, gone: true},
			{at: 1100 * ms, node: healthy, waits: delay, next: 1125 * ms},
			{at: 1200 * ms, node: healthy, alone: true, port: readiness.Serving},
		}},
		{"an unresponsive port delays no longer than a closed one", false, 30000, []step{
			before,
			{node: healthy, waits: delay, next: 25 * ms},
			{at: 1025 * ms, node: healthy, port: readiness.Unresponsive},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			start := time.Unix(1_000_000, 0)
			vip := netip.MustParseAddr("192.0.2.1")
			gate := readiness.Gate{Delay: 25 * ms, Booted: tt.booted}
			for i, s := range tt.steps {
				gate.Port = func(uint16) readiness.PortState { return s.port }
				gate.ServedElsewhere = func(netip.Addr) bool { return !s.alone }
				vips := map[netip.Addr]uint16{vip: tt.port}
				if s.gone {
					vips = nil
				}
				state, next := gate.Step(start.Add(s.at), tableOf(vips), s.node)
				var wantNext time.Time
				if s.next != 0 {
					wantNext = start.Add(s.next)
				}
				wantOpen := s.waits == "" && !s.gone
				if state.Open.Get(vip) != wantOpen || state.Waiting[vip] != s.waits || !next.Equal(wantNext) {
					t.Errorf("step %d: %+v, next step at %v", i, state, next.Sub(start))
				}
			}
		})
	}
}

// The gate reports only what lasts, and polls only the ports of waiting VIPs.
func TestReports(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_000_000, 0)
	vips := map[netip.Addr]uint16{netip.MustParseAddr("192.0.2.1"): 0, netip.MustParseAddr("192.0.2.2"): 30000}
	node := readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyDown}
	gate := readiness.Gate{Booted: true, Port: func(uint16) readiness.PortState { return readiness.NotServing }}
	state, _ := gate.Step(now, tableOf(vips), node)
	if !slices.Equal(state.Ports, []uint16{30000}) || state.Overdue != nil || state.Fault != "" {
		t.Errorf("at first: %+v", state)
	}
	state, _ = gate.Step(now.Add(2*time.Second), tableOf(vips), node)
	if !slices.Equal(state.Overdue, []readiness.Condition{readiness.HealthCheckNodePort}) || state.Fault != "" {
		t.Errorf("after 2 s: %+v", state)
	}
	state, _ = gate.Step(now.Add(10*time.Second), tableOf(vips), node)
	if state.Ports != nil || state.Overdue != nil || state.Fault != readiness.KubeProxyDown {
		t.Errorf("after 10 s: %+v", state)
	}
}

func TestCiliumAfterBoot(t *testing.T) {
	t.Parallel()
	cilium := readiness.Node{HasRules: true, CiliumInterface: true}
	onlyCNI := readiness.Node{HasRules: true, CiliumInterface: true, ProxyMode: "iptables"}
	for name, tt := range map[string]struct {
		node   readiness.Node
		booted bool
		// The other node has been up for uptime when the gate starts, and serves the VIP for servesFor after that.
		uptime, servesFor time.Duration
		wantWait          time.Duration
	}{
		"another node serves":  {cilium, true, time.Hour, time.Hour, time.Minute},
		"that node dies":       {cilium, true, time.Hour, 5 * time.Second, 5 * time.Second},
		"no other node serves": {cilium, true, time.Hour, 0, 0},
		"all nodes boot":       {cilium, true, 10 * time.Second, time.Hour, 0},
		"the speaker restarts": {cilium, false, time.Hour, time.Hour, 0},
		"kube-proxy forwards":  {onlyCNI, true, time.Hour, time.Hour, 0},
	} {
		ip := netip.MustParseAddr("192.0.2.1")
		boot := time.Now()
		now := boot
		gate := readiness.Gate{Booted: tt.booted}
		gate.Covered = func(_ netip.Addr, since time.Time) bool {
			return boot.Add(-tt.uptime).Before(since) && now.Sub(boot) < tt.servesFor
		}
		for range 100 {
			if state, next := gate.Step(now, tableOf(map[netip.Addr]uint16{ip: 0}), tt.node); !state.Open.Get(ip) {
				now = next
			}
		}
		if got := now.Sub(boot); got != tt.wantWait {
			t.Errorf("%s: waited %v, want %v", name, got, tt.wantWait)
		}
	}
}

// TestStepKeepsEarlierState checks that a Step does not modify a State that other goroutines may still be reading.
func TestStepKeepsEarlierState(t *testing.T) {
	t.Parallel()
	oldVIP := netip.MustParseAddr("192.0.2.1")
	newVIP := netip.MustParseAddr("2001:db8::1")
	node := readiness.Node{HasRules: true}
	now := time.Unix(1, 0)
	var gate readiness.Gate
	gate.ServedElsewhere = func(netip.Addr) bool { return false }

	first, _ := gate.Step(now, tableOf(map[netip.Addr]uint16{oldVIP: 0}), node)
	second, _ := gate.Step(now.Add(time.Second), tableOf(map[netip.Addr]uint16{newVIP: 0}), node)

	if diff := cmp.Diff(map[netip.Addr]bool{oldVIP: true}, maps.Collect(first.Open.All())); diff != "" {
		t.Errorf("first state (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[netip.Addr]bool{newVIP: true}, maps.Collect(second.Open.All())); diff != "" {
		t.Errorf("second state (-want +got):\n%s", diff)
	}
}

// tableOf returns the table of some VIPs, each with its health check node port.
func tableOf(ports map[netip.Addr]uint16) (vips readiness.VIPs) {
	for ip, port := range ports {
		vips = vips.With(ip, readiness.VIP{Local: true, HealthPort: port})
	}
	return vips
}
