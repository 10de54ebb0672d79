// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/telemetry"
)

func get(t *testing.T, m *telemetry.Metrics, p *telemetry.PlanPage, path string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	r := httptest.NewRequest("GET", path, nil)
	r.RemoteAddr = "127.0.0.1:1"
	telemetry.Pages(m.Registry, p).ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestPlanPageIsLocalOnly(t *testing.T) {
	t.Parallel()
	m := telemetry.NewControllerMetrics(nil)
	p := &telemetry.PlanPage{}
	p.Set(func() telemetry.PlanView { return telemetry.PlanView{Plan: "the plan"} })
	for from, want := range map[string]int{
		"127.0.0.1:1": 200, "[::1]:1": 200, "[::ffff:127.0.0.1]:1": 200,
		"127.0.0.6:1": 403, "192.0.2.1:1": 403, "[fe80::1%eth0]:1": 403, "nonsense": 403,
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest("GET", "/debug/plan", nil)
		r.RemoteAddr = from
		telemetry.Pages(m.Registry, p).ServeHTTP(w, r)
		if w.Code != want || (want != 200 && strings.Contains(w.Body.String(), "the plan")) {
			t.Errorf("from %s: status %d, want %d", from, w.Code, want)
		}
	}
}

func TestDeletedPoolMetricsAreRemoved(t *testing.T) {
	t.Parallel()
	m := telemetry.NewControllerMetrics(nil)
	m.Pools.Set([]ipam.Usage{{Name: "b"}, {Name: "a"}})
	m.Pools.Set(
		[]ipam.Usage{
			{Name: "b", IPv4: ipam.Count{Total: 9, Assigned: 2}, IPv6: ipam.Count{Total: 7, Assigned: 1}, Services: 4},
		},
	)
	_, body := get(t, m, &telemetry.PlanPage{}, "/metrics")
	var got []string
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "metallb_allocator_") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	want := []string{
		`metallb_allocator_addresses_in_use_total{pool="b"} 3`,
		`metallb_allocator_addresses_total{pool="b"} 16`,
		`metallb_allocator_ipv4_addresses_in_use_total{pool="b"} 2`,
		`metallb_allocator_ipv4_addresses_total{pool="b"} 9`,
		`metallb_allocator_ipv6_addresses_in_use_total{pool="b"} 1`,
		`metallb_allocator_ipv6_addresses_total{pool="b"} 7`,
		`metallb_allocator_services_allocated_total{pool="b"} 4`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Herald's pool metrics count reserved IPs, and MetalLB's keep their meaning.
func TestPoolMetricsByFamily(t *testing.T) {
	t.Parallel()
	m := telemetry.NewControllerMetrics(nil)
	m.Pools.Set([]ipam.Usage{
		{Name: "dual", IPv4: ipam.Count{Total: 2, Assigned: 2}, IPv6: ipam.Count{Total: 65536, Reserved: 1}},
		{Name: "held", IPv4: ipam.Count{Total: 4, Assigned: 1, Reserved: 3}},
	})
	_, body := get(t, m, &telemetry.PlanPage{}, "/metrics")
	got := regexp.MustCompile(`(?m)^(herald_pool_|metallb_allocator_addresses_in_use).*`).FindAllString(body, -1)
	want := []string{
		`herald_pool_addresses{family="IPv4",pool="dual"} 2`,
		`herald_pool_addresses{family="IPv4",pool="held"} 4`,
		`herald_pool_addresses{family="IPv6",pool="dual"} 65536`,
		`herald_pool_used_addresses{family="IPv4",pool="dual"} 2`,
		`herald_pool_used_addresses{family="IPv4",pool="held"} 4`,
		`herald_pool_used_addresses{family="IPv6",pool="dual"} 1`,
		`metallb_allocator_addresses_in_use_total{pool="dual"} 2`,
		`metallb_allocator_addresses_in_use_total{pool="held"} 1`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestL2Counters(t *testing.T) {
	t.Parallel()
	owned := []l2.VIPState{
		{IP: netip.MustParseAddr("192.0.2.1"), RequestsReceived: 7, ResponsesSent: 6, GratuitousSent: 5},
		{IP: netip.MustParseAddr("192.0.2.2")},
	}
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{L2: func() []l2.VIPState { return owned }})
	_, body := get(t, m, &telemetry.PlanPage{}, "/metrics")
	for _, want := range []string{
		`metallb_layer2_requests_received{ip="192.0.2.1"} 7`, `metallb_layer2_responses_sent{ip="192.0.2.1"} 6`,
		`metallb_layer2_gratuitous_sent{ip="192.0.2.1"} 5`, `metallb_layer2_responses_sent{ip="192.0.2.2"} 0`,
	} {
		if !strings.Contains(body, want+"\n") {
			t.Errorf("no line %q", want)
		}
	}
	owned = owned[1:]
	if _, body := get(t, m, &telemetry.PlanPage{}, "/metrics"); strings.Contains(body, "192.0.2.1") {
		t.Error("an address that is gone still has a series")
	}
}

func TestReconcileMetrics(t *testing.T) {
	t.Parallel()
	behind := false
	m := telemetry.NewControllerMetrics(func() bool { return behind })
	m.Client.ObserveReconcile(time.Millisecond, errors.New("no"))
	_, body := get(t, m, &telemetry.PlanPage{}, "/metrics")
	for _, want := range []string{
		"metallb_k8s_client_updates_total 1", "metallb_k8s_client_update_errors_total 1",
		"metallb_k8s_client_config_loaded_bool 0", "metallb_k8s_client_config_stale_bool 1",
		"herald_sync_failing_bool 1",
	} {
		if !strings.Contains(body, want+"\n") {
			t.Errorf("no line %q", want)
		}
	}
	m.Client.ObserveReconcile(time.Millisecond, nil)
	_, body = get(t, m, &telemetry.PlanPage{}, "/metrics")
	for _, want := range []string{"metallb_k8s_client_config_loaded_bool 1", "metallb_k8s_client_config_stale_bool 0"} {
		if !strings.Contains(body, want+"\n") {
			t.Errorf("no line %q", want)
		}
	}
	behind = true // without an API server there is no event, and so no reconcile
	_, body = get(t, m, &telemetry.PlanPage{}, "/metrics")
	if !strings.Contains(body, "metallb_k8s_client_config_stale_bool 1\n") {
		t.Error("the configuration is not stale, although the component cannot read the cluster")
	}
}

// MetalLB's alerts fire on a value of 0, which is a fault in a speaker but normal in a standby controller.
func TestConfigLoadedBeforeFirstReconcile(t *testing.T) {
	t.Parallel()
	const name = "metallb_k8s_client_config_loaded_bool"
	_, body := get(t, telemetry.NewControllerMetrics(nil), &telemetry.PlanPage{}, "/metrics")
	if strings.Contains(body, name) {
		t.Errorf("a standby controller exports %s", name)
	}
	_, body = get(t, telemetry.NewSpeakerMetrics(telemetry.Sources{}), &telemetry.PlanPage{}, "/metrics")
	if !strings.Contains(body, name+" 0\n") {
		t.Errorf("a new speaker does not export %s 0", name)
	}
}

func TestRejectedConfigurationIsStale(t *testing.T) {
	t.Parallel()
	m := telemetry.NewControllerMetrics(nil)
	m.Client.Rejected.Store(true)
	m.Client.ObserveReconcile(time.Millisecond, nil)
	_, body := get(t, m, &telemetry.PlanPage{}, "/metrics")
	for _, want := range []string{"metallb_k8s_client_config_stale_bool 1", "herald_sync_failing_bool 0"} {
		if !strings.Contains(body, want+"\n") {
			t.Errorf("no line %q", want)
		}
	}
}

func TestPlanPage(t *testing.T) {
	t.Parallel()
	m := telemetry.NewControllerMetrics(nil)
	p := &telemetry.PlanPage{}
	if code, _ := get(t, m, p, "/debug/plan"); code != 503 {
		t.Errorf("without a plan: status %d, want 503", code)
	}
	snap := &model.Snapshot{
		Peers:    []model.Peer{{Name: "r1", Password: "opensesame", Address: netip.MustParseAddr("192.0.2.1")}},
		Services: []model.Service{{SharingKey: "opensesame", SharingProperties: model.SharingProperties{Digest: "opensesame"}}},
	}
	p.Set(func() telemetry.PlanView { return telemetry.PlanView{Snapshot: snap, Plan: []string{"x"}} })
	code, body := get(t, m, p, "/debug/plan")
	if code != 200 || !json.Valid([]byte(body)) || !strings.Contains(body, `"192.0.2.1"`) {
		t.Errorf("status %d, body %s", code, body)
	}
	if strings.Contains(body, "opensesame") {
		t.Error("the page shows a password or a sharing key")
	}
	if snap.Peers[0].Password != "opensesame" || snap.Services[0].SharingKey != "opensesame" {
		t.Error("the snapshot itself was changed")
	}
}

func TestParseLevel(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{"all": "d i w e", "debug": "d i w e", "info": "i w e", "": "i w e",
		"Warn": "w e", "error": "e", "none": ""} {
		level, err := telemetry.ParseLevel(in)
		if err != nil {
			t.Errorf("ParseLevel(%q): %v", in, err)
		}
		var b bytes.Buffer
		log := telemetry.NewLogger(&b, level)
		log.Debug("d")
		log.Info("i")
		log.Warn("w")
		log.Error("e")
		var got []string
		for line := range strings.Lines(b.String()) {
			var rec struct{ Msg string }
			if err := json.Unmarshal([]byte(line), &rec); err != nil {
				t.Fatalf("not JSON: %q", line)
			}
			got = append(got, rec.Msg)
		}
		if s := strings.Join(got, " "); s != want {
			t.Errorf("level %q lets through %q, want %q", in, s, want)
		}
	}
	if _, err := telemetry.ParseLevel("loud"); err == nil {
		t.Error("ParseLevel(loud) did not fail")
	}
}

func TestUnusedPeerMetric(t *testing.T) {
	t.Parallel()
	sessions := []bgp.SessionState{
		{Peer: "former", Router: "192.0.2.1:179"},
		{Peer: "former/192.0.2.2", Router: "192.0.2.2:179"}, // a default gateway
		{Peer: "tor", Router: "192.0.2.3:179"},
	}
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{BGP: func() []bgp.SessionState { return sessions }})
	m.UnusedPeers.Set([]string{"former"})
	_, body := get(t, m, &telemetry.PlanPage{}, "/metrics")
	got := regexp.MustCompile(`(?m)^herald_bgp_peer_unused_bool.*`).FindAllString(body, -1)
	want := []string{
		`herald_bgp_peer_unused_bool{peer="192.0.2.1:179",vrf=""} 1`,
		`herald_bgp_peer_unused_bool{peer="192.0.2.2:179",vrf=""} 1`,
		`herald_bgp_peer_unused_bool{peer="192.0.2.3:179",vrf=""} 0`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
