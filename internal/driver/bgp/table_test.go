// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// TestTenThousandRoutes arrive, even when each has other attributes, and are
// withdrawn. It runs alone: it logs times and memory.
func TestTenThousandRoutes(t *testing.T) { //nolint:paralleltest // measures the memory of the process
	const n = 64
	w := newWorld(t, n)
	f := startFRR(t, w.router, numbered(frrPlain, n))
	count := func() string { return f.Show("show bgp ipv4 unicast summary") }
	for _, tt := range []struct { //nolint:paralleltest // one after the other
		name        string
		communities bool
	}{{"alike", false}, {"all different", true}} {
		t.Run(tt.name, func(t *testing.T) {
			s := session(w.router4(n))
			for i := range 10_000 {
				r := bgp.Route{
					Prefix:     netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}), 32),
					Attributes: bgp.Attributes{LocalPref: 100},
				}
				if tt.communities {
					r.Communities = []uint32{uint32(i)}
				}
				s.Routes = s.Routes.With(r.Prefix, &r)
			}
			before := heap()
			d, stop := speakUntil(t)
			begun := time.Now()
			d.Set(desired(s))
			await(t, "10,000 routes at FRR", func() bool {
				return strings.Contains(count(), "RIB entries 19") || strings.Contains(count(), " 10000 ")
			})
			t.Logf("10,000 routes after %v, heap grown by %d kB",
				time.Since(begun).Round(time.Millisecond), (heap()-before)/1024)
			begun = time.Now()
			s.Routes = routesOf(*routeFor(&s, "198.18.0.0/32"))
			d.Set(desired(s))
			await(t, "one route at FRR", func() bool {
				return !strings.Contains(count(), " 10000 ") &&
					strings.Contains(f.Show("show bgp ipv4 unicast"), "Displayed  1 routes")
			})
			t.Logf("withdrawn after %v", time.Since(begun).Round(time.Millisecond))
			stop()
		})
	}
}
