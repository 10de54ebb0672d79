// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/testing/fake"
)

// startGatedEngine starts the engine of a speaker whose readiness gate is closed.
func startGatedEngine(t *testing.T, network *fake.Network, name model.NodeName, address string) *Engine {
	t.Helper()
	e := New(Config{
		Drivers: Drivers{
			Responder:  &fake.Responder{},
			Gossip:     network.Join(name),
			Interfaces: fake.NewInterfaces(fake.Ethernet("eth0", true, address)),
		},
		Election: election.Config{Self: name, Gated: true, Liveness: liveness.Config{Clock: uint64(name[0]) << 50}},
		Changed:  func() {},
		Alarm:    func() {},
		Logger:   slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { _ = e.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-e.ended
	})
	return e
}

// A node takes a VIP only when its gate is open, even if it is preferred, and keeps it when the gate closes.
func TestReadinessGate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var network fake.Network
		a := startGatedEngine(t, &network, "a", "192.0.2.11/24")
		b := startGatedEngine(t, &network, "b", "192.0.2.12/24")
		vip := netip.MustParseAddr("192.0.2.128")
		groups := []announce.Group{{
			Key:        vip,
			Addresses:  []netip.Addr{vip},
			IDs:        []uint64{1},
			Candidates: []announce.Candidate{{Node: "a", Score: 1}, {Node: "b"}},
		}}
		for e, other := range map[*Engine]model.NodeName{a: "b", b: "a"} {
			e.SetPlan(Plan{Plan: election.Plan{
				Groups:   election.GroupsOf(groups...),
				Nodes:    []model.NodeName{"a", "b"},
				Speakers: map[model.NodeName]netip.AddrPort{other: {}},
			}})
		}
		expect := func(owner *Engine, when string) {
			t.Helper()
			time.Sleep(2 * time.Minute)
			for _, e := range []*Engine{a, b} {
				var state election.State
				e.Query(func(m *election.Machine) { state = m.State(vip) })
				if serves := state == election.Owner || state == election.Offering; serves != (e == owner) {
					t.Fatalf("%s: %s is %v", when, e.cfg.Election.Self, state)
				}
			}
		}
		open := readiness.State{Open: table.Of(map[netip.Addr]bool{vip: true})}
		expect(nil, "both gates are closed")
		b.SetGate(open)
		expect(b, "the gate of b is open")
		a.SetGate(open)
		expect(a, "both are open")
		a.SetGate(readiness.State{})
		expect(a, "a is not ready any more")
	})
}
