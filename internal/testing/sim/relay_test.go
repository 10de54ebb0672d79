// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

var relaying = sim.Config{DrainTimeout: 20 * time.Second}

// moveKeeping moves an address, and checks that the packets of its clients reach some nodes all the time. When the address returns to a former
// owner, those of older connections may go in a circle for a moment. They are then dropped, and sent again.
func (w *world) moveKeeping(ip netip.Addr, to model.NodeName, keep ...model.NodeName) {
	w.change(ip, func(g *announce.Group) { g.Move = model.Move{To: to, At: w.Time()} })
	var circles time.Duration
	for end := w.Now() + 300*ms; w.Now() < end; w.Run(ms) {
		chain := w.Chain(ip)
		if isCircle(chain) && slices.Contains(keep, to) && circles < 100*ms {
			circles += ms
		} else if slices.ContainsFunc(keep, func(n model.NodeName) bool { return !slices.Contains(chain, n) }) {
			w.fail("at %v, on its way to %s, packets for %v pass %v, want all of %v", w.Now(), to, ip, chain, keep)
		}
	}
	w.wantOwner(ip, to)
}

func isCircle(chain []model.NodeName) bool {
	return len(chain) > 1 && slices.Contains(chain[:len(chain)-1], chain[len(chain)-1])
}

func (w *world) wantChain(ip netip.Addr, want ...model.NodeName) {
	if got := w.Chain(ip); !slices.Equal(got, want) {
		w.fail("at %v, packets for %v pass %v, want %v", w.Now(), ip, got, want)
	}
}

// TestRelay moves addresses forth and back among as many nodes as a claim can name.
func TestRelay(t *testing.T) {
	t.Parallel()
	rule(t, relaying, []int{replication.MaxPreviousOwners + 1, 2}, func(w *world, _ model.NodeName) []model.NodeName {
		for _, ip := range []netip.Addr{w.ip, w.second, w.far} {
			owners := only(w.Owner(ip))
			for _, step := range []int{0, 1, 0, 2, 3, 1, 2, 0, 3} {
				to := w.Nodes()[step%len(w.Nodes())]
				w.moveKeeping(ip, to, owners...)
				owners = slices.Insert(slices.DeleteFunc(owners, func(n model.NodeName) bool { return n == to }), 0, to)
				w.wantChain(ip, owners...)
			}
		}
		w.Run(relaying.DrainTimeout)
		w.wantChain(w.ip, w.Owner(w.ip))
		return only(anyMoves)
	})
}

// An address returns to a former owner, and the client misses the announcement. Its packets still reach all nodes that have connections.
func TestRelayForLateClient(t *testing.T) {
	t.Parallel()
	rule(t, relaying, []int{3}, func(w *world, a model.NodeName) []model.NodeName {
		b := w.other(a)
		c := w.other(a, b)
		w.moveKeeping(w.ip, b, a)
		w.moveKeeping(w.ip, c, b, a)
		w.Drops = func(from, to model.NodeName) bool { return from == b && to == "" }
		w.change(w.ip, func(g *announce.Group) { g.Move = model.Move{To: b, At: w.Time()} })
		w.Run(300 * ms)
		w.wantOwner(w.ip, c)
		w.wantChain(w.ip, b, c, a)
		w.Drops = nil
		return only(anyMoves)
	})
}

func TestRelayOutlivesTrouble(t *testing.T) {
	t.Parallel()
	rule(t, relaying, []int{4}, func(w *world, a model.NodeName) []model.NodeName {
		b := w.other(a)
		c := w.other(a, b)
		w.moveKeeping(w.ip, b, a)
		w.moveKeeping(w.ip, c, b, a)
		for _, n := range only(a, b, c) {
			w.Kill(n)
			w.Run(500 * ms)
			w.Start(n)
			for range 100 {
				w.Run(20 * ms)
				w.wantChain(w.ip, c, b, a)
			}
		}
		w.PowerOff(b)
		w.Run(5 * time.Second)
		w.wantChain(w.ip, c, a)
		w.endpointsOn(w.ip, c, w.other(a, b, c))
		w.Run(100 * ms)
		w.PowerOff(c)
		w.servedWithin(failover, w.ip)
		w.Run(100 * ms)
		w.wantChain(w.ip, w.other(a, b, c), a)
		return only(anyMoves)
	})
}

// A node whose rules hang still takes an address: that is better than none.
func TestRulesHang(t *testing.T) {
	t.Parallel()
	rule(t, relaying, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.RulesHang = true
		w.endpointsOn(w.ip, w.other(owner))
		w.Run(2 * time.Second)
		w.wantOwner(w.ip, w.other(owner))
		return only(owner)
	})
}

// A node that goes keeps its connections until it is switched off.
func TestNodeGoesAndRelays(t *testing.T) {
	t.Parallel()
	rule(t, relaying, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.Stop(owner, true)
		w.servedFor(300*ms, w.ip)
		w.wantChain(w.ip, w.Owner(w.ip), owner)
		return only(anyMoves)
	})
}
