// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// TestModelDetectsMutations disables one safeguard at a time, to show that each is needed and that the model detects
// its absence. TestNewLeaderWithStaleCaches does the same for the cache sync of a new leader.
func TestModelDetectsMutations(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: this tests the model itself")
	}
	tests := []struct {
		name     string
		mutation mutations
		want     string // substring of the expected failure
	}{
		{"leaders do not share a journal", mutations{privateJournals: true}, "assigned twice"},
		{"a new leader ignores the journal", mutations{ignoreJournal: true}, "assigned twice"},
		{"in-flight writes are not resolved", mutations{skipResolveInFlight: true}, "assigned twice"},
		{"quotas are ignored", mutations{ignoreQuotas: true}, "quota exceeded"},
		{"reservations are ignored", mutations{ignoreReservations: true}, "reservation"},
		{"reservation selectors are ignored", mutations{ignoreReservationSelectors: true}, "reserved for others"},
		{"reservation status is ignored", mutations{ignoreReservationStatus: true}, "reservation"},
		{"deleted Services are forgotten", mutations{forgetDeleted: true}, "back"},
		{"deleted Services are not persisted", mutations{skipPersistDeleted: true}, "back"},
		{"revocations do not wait", mutations{skipGrace: true}, "before the grace period ended"},
		{"revocations are not confirmed", mutations{skipConfirmation: true}, "unconfirmed view"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			const first, histories = 1, 1000
			s, failed := findFailure(tt.mutation, first, histories, coverage{})
			if failed == nil {
				t.Fatalf("no failure in %d histories", histories)
			}
			if !strings.Contains(strings.ToLower(failed.err.Error()), tt.want) {
				t.Errorf("unexpected failure with seed %d: %v\n%s", s, failed.err, failed.minimalTrace(tt.mutation))
			}
			t.Logf("seed %d: %v", s, failed.err)
		})
	}
}

// TestRecreatedServiceRegainsIP deletes a Service, creates another, and recreates the first. It does so before and
// after the retention period expires, with and without a controller restart.
func TestRecreatedServiceRegainsIP(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		for _, late := range []bool{false, true} {
			w := newWorld(mutations{})
			leader := w.replicas[0]
			reconcile := func() {
				for range 2 { // its own writes lead to another reconcile
					leader.catchUp(&w.apiServer)
					leader.planWithoutFaults(w)
					leader.deliverWrites(w, 10)
				}
			}
			w.putPool(ipv4Pool(0, 9))
			w.putService(basicService("blue", "a"))
			w.putService(basicService("blue", "b"))
			reconcile()
			w.services.remove("blue/a")
			w.services.remove("blue/b")
			reconcile()
			if restart {
				w.start(0)
				leader = w.replicas[0]
				leader.leading = true
			}
			w.now = w.now.Add(retention - 1*time.Second)
			if late {
				w.now = w.now.Add(time.Second)
			}
			w.putService(basicService("blue", "c"))
			reconcile()
			w.putService(basicService("blue", "b"))
			reconcile()
			want := map[string][]netip.Addr{"blue/c": {address(model.IPv4, 2)}, "blue/b": {address(model.IPv4, 1)}}
			if late {
				want["blue/c"] = []netip.Addr{address(model.IPv4, 0)}
			}
			w.wantIPs(t, want)
			w.converge(noFaults())
			if w.err != nil {
				t.Fatal(w.err)
			}
			w.wantIPs(t, want)
		}
	}
}

// ipv4Pool returns a pool with one small IPv4 range.
func ipv4Pool(from, to int) *poolIntent {
	return &poolIntent{name: "p0", ranges: []ipRange{{family: model.IPv4, from: from, to: to}}}
}

func basicService(ns, name string) *svcIntent {
	return &svcIntent{
		ns: ns, name: name, loadBalancer: true, selector: "x", policy: model.SingleStack,
		families: []model.Family{model.IPv4}, ports: []model.Port{{Protocol: "TCP", Number: 80}},
	}
}

// noFaults returns a randomizer that never injects a fault.
func noFaults() randomizer { return randomizer{rand.New(constantSource(0x9fffffff9fffffff))} }

// constantSource always returns the same number.
type constantSource uint64

// Uint64 implements rand.Source.
func (f constantSource) Uint64() uint64 { return uint64(f) }

// planWithoutFaults takes over the journal if necessary, and makes a plan.
func (r *replica) planWithoutFaults(w *world) {
	for r.lastView = nil; r.lastView == nil && w.err == nil && !r.deposed; {
		r.plan(w, 100, noFaults())
	}
}

// deliverWrites delivers n requests, including the journal update.
func (r *replica) deliverWrites(w *world, n int) {
	for range n {
		r.write(w, 0, delivered)
	}
}

func (w *world) wantIPs(t *testing.T, byService map[string][]netip.Addr) {
	t.Helper()
	if w.err != nil {
		t.Fatal(w.err)
	}
	for name, want := range byService {
		if got := assigned(w.services.live[name]); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", name, got, want)
		}
	}
}

var onlyIP1 = []netip.Addr{address(model.IPv4, 1)}

// TestLostWriteResponse covers a write whose response is lost and which is not in the cache yet, when the next plan
// assigns the same IP to another Service.
func TestLostWriteResponse(t *testing.T) {
	t.Parallel()
	for _, f := range []delivery{responseLost, delayed, dropped} {
		w := newWorld(mutations{})
		leader := w.replicas[0]
		w.putPool(ipv4Pool(1, 1))
		w.putService(basicService("blue", "a"))
		w.putService(basicService("green", "b"))
		leader.catchUp(&w.apiServer)
		leader.planWithoutFaults(w)
		leader.pending = leader.pending[:1]
		leader.deliverWrites(w, 1) // the journal
		leader.write(w, 0, f)      // blue/a gets .1
		clear(leader.backoff)

		pinned := ipv4Pool(1, 1)
		pinned.allocateTo = &allocationIntent{namespaces: []string{"green"}}
		w.putPool(pinned)
		leader.pools.advance(&w.pools, 10)
		leader.planWithoutFaults(w)
		leader.deliverWrites(w, 100)
		if f == responseLost {
			// The IP stays in flight until the cache shows the write. Only then can blue/a release it.
			w.wantIPs(t, map[string][]netip.Addr{"blue/a": onlyIP1, "green/b": nil})
			leader.catchUp(&w.apiServer)
			clear(leader.backoff)
			leader.planWithoutFaults(w)
			leader.deliverWrites(w, 100)
			w.now = w.now.Add(grace)
			leader.planWithoutFaults(w)
			leader.deliverWrites(w, 100)
		}
		if f == delayed {
			// The delayed write conflicts, because the resource version has changed.
			if len(w.delayedRequests) != 1 {
				t.Fatalf("got %d delayed requests, want 1", len(w.delayedRequests))
			}
			w.deliverDelayed(noFaults())
		}
		w.wantIPs(t, map[string][]netip.Addr{"blue/a": nil, "green/b": nil})
		leader.planWithoutFaults(w)
		leader.deliverWrites(w, 100)
		w.wantIPs(t, map[string][]netip.Addr{"blue/a": nil, "green/b": onlyIP1})
		w.converge(noFaults())
		w.wantIPs(t, map[string][]netip.Addr{"blue/a": nil, "green/b": onlyIP1})
	}
}

// TestTwoLeaders resumes a paused leader that is about to assign an IP which its successor has already assigned.
// Resource versions alone cannot prevent that, because the two writes go to different Services.
//
//	old leader   pool {.1 .2}: blue/a gets .1, green/b gets .2   pauses before or after the journal
//	user         pool {.2}, only for blue
//	new leader   takes the journal over; green/b may get .2, so blue/a has to wait.
//	             green/b gets a reason, and so a new version. blue/a gets .2
//	old leader   wakes up: all its requests conflict
func TestTwoLeaders(t *testing.T) {
	t.Parallel()
	want := map[string][]netip.Addr{"blue/a": {address(model.IPv4, 2)}, "green/b": nil}
	for _, recorded := range []bool{false, true} {
		w := newWorld(mutations{})
		old := w.replicas[0]
		next := w.replicas[1]
		w.putPool(ipv4Pool(1, 2))
		w.putService(basicService("blue", "a"))
		w.putService(basicService("green", "b"))
		old.catchUp(&w.apiServer)
		old.planWithoutFaults(w)
		if recorded {
			old.deliverWrites(w, 1)
		}

		shrunk := ipv4Pool(2, 2)
		shrunk.allocateTo = &allocationIntent{namespaces: []string{"blue"}}
		w.putPool(shrunk)
		w.leader = 1
		next.leading = true
		for range 2 {
			next.planWithoutFaults(w)
			next.deliverWrites(w, 100)
		}
		w.wantIPs(t, want)

		old.deliverWrites(w, 100)
		w.wantIPs(t, want)
		if !old.deposed {
			old.planWithoutFaults(w)
			old.deliverWrites(w, 100)
		}
		w.wantIPs(t, want)
		if !recorded && !old.deposed {
			t.Error("the old leader did not detect that it lost the journal")
		}
		w.converge(noFaults())
		if w.err != nil {
			t.Fatal(w.err)
		}
		w.wantIPs(t, want)
	}
}

// TestNewLeaderWithStaleCaches checks that a new leader must sync its caches. Otherwise it misses its predecessor's
// writes, and assigns an IP twice after a configuration change.
func TestNewLeaderWithStaleCaches(t *testing.T) {
	t.Parallel()
	for _, stale := range []bool{false, true} {
		w := newWorld(mutations{skipCacheSync: stale})
		old := w.replicas[0]
		next := w.replicas[1]
		w.putPool(ipv4Pool(1, 3))
		w.putService(basicService("blue", "a"))
		w.putService(basicService("blue", "b"))
		w.putService(basicService("green", "c"))
		old.catchUp(&w.apiServer)
		next.catchUp(&w.apiServer)
		// Assign .1 to blue/a and .2 to blue/b. For green/c, write only the journal, which then lists no other Service.
		for _, requests := range []int{2, 2, 1} {
			old.planWithoutFaults(w)
			old.pending = old.pending[:1]
			old.deliverWrites(w, requests)
		}
		pinned := ipv4Pool(1, 1)
		pinned.allocateTo = &allocationIntent{namespaces: []string{"green"}}
		w.putPool(pinned)
		next.pools.advance(&w.pools, 10)

		w.leader = 1
		next.leading = true
		next.planWithoutFaults(w)
		next.deliverWrites(w, 100)
		if got := w.err != nil; got != stale {
			t.Errorf("stale caches = %v: got error %v", stale, w.err)
		}
		if stale {
			continue
		}
		w.converge(noFaults())
		w.wantIPs(t, map[string][]netip.Addr{"blue/a": nil, "blue/b": nil, "green/c": onlyIP1})
	}
}
