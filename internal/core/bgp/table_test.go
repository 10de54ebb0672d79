// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

// peerTable is a router: it applies the updates that it gets.
type peerTable map[netip.Prefix]string

func (p peerTable) take(messages []bgp.Message) (updates int) {
	for _, msg := range messages {
		u, _ := msg.(bgp.Update)
		for _, prefix := range u.Prefixes {
			if u.NextHop.IsValid() {
				p[prefix] = text(u.Attributes)
			} else {
				delete(p, prefix)
			}
			updates++
		}
	}
	return updates
}

func text(a bgp.Attributes) string {
	return fmt.Sprint(a.LocalPref, a.Communities, a.Large, a.Bandwidth)
}

// TestRandomTables: after each change the router has exactly what is desired,
// and got no redundant update.
func TestRandomTables(t *testing.T) {
	t.Parallel()
	rounds := 200
	if testing.Short() {
		rounds = 10
	}
	first := seeds.First(t)
	for n := range rounds {
		seed := first + uint64(n)
		r := rand.New(rand.NewPCG(seed, 0))
		cfg := config()
		cfg.Key.V6 = true
		cfg.Local.Interface6 = addr("2001:db8::1")
		router := peerTable{}
		m, sent := up(t, cfg, peerOpen())
		router.take(sent)
		before := map[netip.Prefix]string{}
		for range 30 {
			want := randomRoutes(r)
			after := map[netip.Prefix]string{}
			for _, x := range want {
				after[x.Prefix] = text(x.Attributes)
			}
			refreshed := r.IntN(8) == 0
			if refreshed {
				m.Receive(bgp.Refresh{Family: model.IPv4}, begin)
			}
			m.Set(routesOf(want...))
			updates := router.take(m.Ready().Send)
			if diff := cmp.Diff(after, map[netip.Prefix]string(router), compare); diff != "" {
				t.Fatalf("run %d, seed %d: the router has something else (-want +got):\n%s", n, seed, diff)
			}
			if least := changes(before, after); !refreshed && updates != least {
				t.Fatalf("run %d, seed %d: %d updates, %d would do", n, seed, updates, least)
			}
			if m.Prefixes() != len(after) {
				t.Fatalf("run %d, seed %d: %d prefixes, want %d", n, seed, m.Prefixes(), len(after))
			}
			before = after
		}
	}
}

func changes(before, after map[netip.Prefix]string) int {
	n := 0
	for p, a := range after {
		if b, ok := before[p]; !ok || a != b {
			n++
		}
	}
	for p := range before {
		if _, ok := after[p]; !ok {
			n++
		}
	}
	return n
}

func randomRoutes(r *rand.Rand) []bgp.Route {
	routes := map[netip.Prefix]bgp.Route{}
	for range r.IntN(12) {
		p := netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 51, 100, byte(r.IntN(8))}), 31+r.IntN(2)).Masked()
		if r.IntN(3) == 0 {
			p = netip.PrefixFrom(netip.AddrFrom16([16]byte{0x20, 1, 15: byte(r.IntN(4))}), 128)
		}
		x := bgp.Route{Prefix: p, Attributes: bgp.Attributes{LocalPref: uint32(r.IntN(2))}}
		if r.IntN(2) == 0 {
			x.Communities = []uint32{uint32(r.IntN(2))}
		}
		routes[p] = x
	}
	out := slices.Collect(maps.Values(routes))
	slices.SortFunc(out, func(a, b bgp.Route) int {
		if c := a.Prefix.Addr().Compare(b.Prefix.Addr()); c != 0 {
			return c
		}
		return a.Prefix.Bits() - b.Prefix.Bits()
	})
	return out
}

func TestBackoff(t *testing.T) {
	t.Parallel()
	type step struct {
		outcome bgp.Outcome
		took    time.Duration
		want    time.Duration
	}
	const ms = time.Millisecond
	tests := []struct {
		name  string
		steps []step
	}{
		{"never up: longer and longer, up to a limit that rises after a minute", []step{
			{bgp.Unreachable, 0, 500 * ms},
			{bgp.Unreachable, 0, 1000 * ms},
			{bgp.Unreachable, 0, 2000 * ms},
			{bgp.Unreachable, 0, 4000 * ms},
			{bgp.Unreachable, 0, 4000 * ms},
			{bgp.Unreachable, 45 * time.Second, 4000 * ms},
			{bgp.Unreachable, 0, 20000 * ms},
			{bgp.Unreachable, 0, 20000 * ms},
		}},
		{"up before: once a second or more often, for ever", []step{
			{bgp.Lost, time.Hour, 50 * ms},
			{bgp.Unreachable, 0, 850 * ms},
			{bgp.Unreachable, 850 * ms, 50 * ms},
			{bgp.Unreachable, 0, 850 * ms},
		}},
		{"a bad OPEN is not forgiven for a connection", []step{
			{bgp.Refused, 0, 500 * ms},
			{bgp.Refused, 0, 1000 * ms},
			{bgp.Unreachable, 0, 2000 * ms},
			{bgp.Refused, 0, 4000 * ms},
			{bgp.Refused, time.Minute, 4000 * ms},
			{bgp.Refused, 0, 16000 * ms},
		}},
		{"another daemon has the session: twice a second, and earlier failures are forgotten", []step{
			{bgp.Refused, 0, 500 * ms},
			{bgp.Refused, 0, 1000 * ms},
			{bgp.InUse, 0, 500 * ms},
			{bgp.InUse, 0, 500 * ms},
			{bgp.Refused, 0, 500 * ms},
		}},
		{
			"another daemon has the session for more than an hour: longer and longer",
			append(
				slices.Repeat([]step{{bgp.InUse, 0, 500 * ms}}, 7200),
				step{bgp.InUse, 0, 500 * ms},
				step{bgp.InUse, 0, 1000 * ms},
				step{bgp.Lost, time.Minute, 50 * ms},
				step{bgp.InUse, 0, 500 * ms},
				step{bgp.InUse, 0, 500 * ms},
			),
		},
		{"held down: seldom, and earlier failures are forgotten", []step{
			{bgp.Refused, 0, 500 * ms},
			{bgp.HeldDown, 0, 10000 * ms},
			{bgp.Refused, 0, 500 * ms},
		}},
		{"a session that does not last is one more failure", []step{
			{bgp.Lost, time.Second, 500 * ms},
			{bgp.Lost, time.Second, 1000 * ms},
			{bgp.Refused, 0, 2000 * ms},
			{bgp.Lost, time.Minute, 50 * ms},
			{bgp.Lost, time.Second, 500 * ms},
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var b bgp.Backoff
			for i, s := range tt.steps {
				if got := b.Wait(s.outcome, s.took, 0); got != s.want {
					t.Errorf("step %d: wait %v, want %v", i, got, s.want)
				}
			}
		})
	}
	var b bgp.Backoff
	const want = 375 * ms
	if got := b.Wait(bgp.Refused, 0, 1); got != want {
		t.Errorf("with jitter %v, want %v", got, want)
	}
}

// By default, a router that has been repaired after a long time is tried again soon.
func TestDefaultBackoff(t *testing.T) {
	t.Parallel()
	var b bgp.Backoff
	for range 100 {
		if gap := b.Attempt() + b.Wait(bgp.Unreachable, b.Attempt(), 0); gap > 25*time.Second {
			t.Fatalf("%v between two attempts", gap)
		}
	}
}

func TestConnectTime(t *testing.T) {
	t.Parallel()
	const connectTime = 3 * time.Second
	b := bgp.Backoff{Connect: connectTime}
	for i, step := range []struct {
		outcome    bgp.Outcome
		took, want time.Duration
	}{
		{bgp.Unreachable, 0, connectTime},
		{bgp.Lost, time.Hour, 50 * time.Millisecond},
		{bgp.Unreachable, 0, connectTime},
		{bgp.Unreachable, time.Second, connectTime - time.Second},
		{bgp.Refused, 0, 500 * time.Millisecond},
		{bgp.Refused, 0, time.Second},
		{bgp.Refused, 0, 2 * time.Second},
		{bgp.Refused, 0, connectTime},
		{bgp.HeldDown, 0, connectTime},
	} {
		if got := b.Wait(step.outcome, step.took, 0); got != step.want {
			t.Errorf("step %d: wait %v, want %v", i, got, step.want)
		}
	}
}
