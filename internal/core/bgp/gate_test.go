// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestProxyGateHealth: a Service named "local" has port 30000, others have none.
func TestProxyGateHealth(t *testing.T) {
	t.Parallel()
	const (
		unknown    = bgp.HealthUnknown
		notServing = bgp.HealthNotServing
		serving    = bgp.HealthServing
		delay      = 25 * time.Millisecond
	)
	type step struct {
		at      time.Duration
		desired string
		health  bgp.Health
		due     string
		again   time.Duration
	}
	tests := []struct {
		name  string
		steps []step
	}{
		{"the first plan waits for nothing", []step{{0, "local web", unknown, "local web", 0}}},
		{"without a port the delay is all", []step{
			{0, "", unknown, "", 0},
			{time.Second, "web", unknown, "", delay},
			{time.Second + delay, "web", unknown, "web", 0},
		}},
		{"kube-proxy says when", []step{
			{0, "", unknown, "", 0},
			{time.Second, "local web", unknown, "", delay},
			{time.Second + delay, "local web", unknown, "web", bgp.NoAnswerLimit - delay},
			{1900 * time.Millisecond, "local web", notServing, "web", 9100 * time.Millisecond},
			{1950 * time.Millisecond, "local web", serving, "local web", 0},
			{2 * time.Second, "local web", notServing, "local web", 0}, // once is enough
		}},
		{"the delay counts for all", []step{
			{0, "", unknown, "", 0},
			{time.Second, "local", serving, "", delay},
			{time.Second + delay, "local", serving, "local", 0},
		}},
		{"nobody answers", []step{
			{0, "", unknown, "", 0},
			{time.Second, "local", unknown, "", bgp.NoAnswerLimit},
			{time.Second + bgp.NoAnswerLimit, "local", unknown, "local", 0},
		}},
		{"kube-proxy never serves", []step{
			{0, "", unknown, "", 0},
			{time.Second, "local", notServing, "", bgp.NotServingLimit},
			{time.Second + bgp.NotServingLimit, "local", notServing, "local", 0},
		}},
		{"who was away starts anew", []step{
			{0, "local", unknown, "local", 0},
			{time.Second, "", unknown, "", 0},
			{5 * time.Second, "local", notServing, "", bgp.NotServingLimit},
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			start := time.Unix(1_000_000, 0)
			var health bgp.Health
			s := bgp.ProxyGate{Delay: delay, Health: func(uint16) bgp.Health { return health }}
			for _, st := range tt.steps {
				health = st.health
				due, again := s.Step(announcements(st.desired), start.Add(st.at))
				if got := say(due); got != st.due || again != st.again {
					t.Errorf("after %v: due %q, again in %v, want %q and %v", st.at, got, again, st.due, st.again)
				}
				held := strings.Contains(st.desired, "local") && !strings.Contains(st.due, "local")
				if asked := len(s.Ports()) == 1 && s.Ports()[0] == 30000; asked != held {
					t.Errorf("after %v: asked at %v, but held: %v", st.at, s.Ports(), held)
				}
			}
		})
	}
}

// TestProxyGateReplaced: just after a withdrawal, kube-proxy still says that it serves the old endpoints.
func TestProxyGateReplaced(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	start := time.Unix(1_000_000, 0)
	health := bgp.HealthServing
	g := bgp.ProxyGate{Health: func(uint16) bgp.Health { return health }}
	g.Step(announcements("local web"), start.Add(-1000*ms))
	g.Step(nil, start.Add(-900*ms))
	g.Step(announcements("local web"), start.Add(-800*ms)) // these endpoints go before their route is announced
	g.Step(nil, start)
	for _, st := range []struct {
		at     time.Duration
		health bgp.Health
		due    string
		again  time.Duration
		ports  int
	}{
		{300 * ms, bgp.HealthServing, "web", 1700 * ms, 0},
		{2000 * ms, bgp.HealthUnknown, "web", bgp.NoAnswerLimit, 1},
		{2010 * ms, bgp.HealthServing, "local web", 0, 0},
	} {
		health = st.health
		due, again := g.Step(announcements("local web"), start.Add(st.at))
		if got := say(due); got != st.due || again != st.again || len(g.Ports()) != st.ports {
			t.Errorf("due %q, again in %v, ports %v; want %+v", got, again, g.Ports(), st)
		}
	}
}

func announcements(names string) (out []announce.Announcement) {
	for _, name := range strings.Fields(names) {
		a := announce.Announcement{
			Service: model.ServiceKey{Namespace: "ns", Name: name},
			Address: netip.MustParseAddr("192.0.2.1"),
		}
		if name == "local" {
			a.HealthPort = 30000
		}
		out = append(out, a)
	}
	return out
}

func say(as []announce.Announcement) string {
	var names []string
	for _, a := range as {
		names = append(names, a.Service.Name)
	}
	return strings.Join(names, " ")
}

// TestProxyGateWaiting: all nodes hold a new route back for the Delay. They must not all report that, unless it is
// long.
func TestProxyGateWaiting(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration]string{25 * time.Millisecond: "local", 5 * time.Second: "local web"} {
		g := bgp.ProxyGate{Delay: delay, Health: func(uint16) bgp.Health { return bgp.HealthNotServing }}
		start := time.Unix(1, 0)
		g.Step(announcements("old"), start)
		for _, step := range []struct {
			at   time.Duration
			want string
		}{{0, want}, {bgp.NotServingLimit, ""}} {
			g.Step(announcements("web old local"), start.Add(step.at))
			var names []string
			for _, key := range g.Waiting() {
				names = append(names, key.Name)
			}
			if got := strings.Join(names, " "); got != step.want {
				t.Errorf("with a delay of %v, after %v: %q wait, want %q", delay, step.at, got, step.want)
			}
		}
	}
}
