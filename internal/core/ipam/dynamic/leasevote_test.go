// SPDX-License-Identifier: Apache-2.0

package dynamic_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

const leasedIP, otherIP = "192.168.2.50", "192.168.2.99"

func (w *world) leaseEnds(want time.Time) {
	w.Helper()
	w.converge()
	if got := w.Pools[0].DHCP.Leases[0].Until; !got.Equal(want) {
		w.Errorf("the lease ends at %v, want %v", got, want)
	}
}

// The token of n1 is stolen. Whatever else it reports, it neither changes a lease nor creates one.
func TestOneReportChangesNoLease(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(w *world){
		"three nodes":                   func(*world) {},
		"two nodes":                     func(w *world) { w.nodes = w.nodes[:2] },
		"the others have not asked yet": (*world).forgetLeases,
		"it calls the others dead": func(w *world) {
			w.nodes[1].Dead = true
			w.nodes[2].Dead = true
		},
		"it claims a subnet of its own": func(w *world) { w.nodes[0].Subnets = prefixes("198.51.100.0/24") },
		"the others restart": func(w *world) {
			w.Nodes = []model.Node{{Name: "n1"}, {Name: "n2"}}
			w.nodes = w.nodes[:1]
		},
		"the others restart, and it calls them dead": func(w *world) {
			w.Nodes = []model.Node{{Name: "n1"}, {Name: "n2"}}
			w.nodes = append(w.nodes[:1], dynamic.NodeReport{Node: "n2", Dead: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := leased(t)
			ends := w.now.Add(time.Hour)
			w.add("b", model.IPv4)
			prepare(w)
			w.now = w.now.Add(time.Minute)
			w.converge()
			for _, ip := range []string{otherIP, "198.51.100.1"} {
				w.report(0, "a", ip, "")
				w.has("a", leasedIP)
				w.report(0, "a", leasedIP, "")
				w.report(0, "b", ip, "")
				w.has("b", string(reason.LeasePending))
				w.says("b", "a second node must confirm")
			}
			for _, until := range []time.Duration{time.Second, 1e5 * time.Hour} {
				w.report(0, "a", leasedIP, "").Until = w.now.Add(until)
				w.leaseEnds(ends)
			}
			w.happened("")
		})
	}
}

func TestSecondNodeConfirmsAnotherIP(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.report(0, "a", otherIP, "")
	w.has("a", leasedIP)
	if got := w.Pools[0].DHCP.Leases[0].Unconfirmed; got != addr(otherIP) {
		t.Errorf("the other clients are asked to confirm %v", got)
	}
	w.report(1, "a", otherIP, "")
	w.has("a", otherIP)

	// A stolen token and the outdated report of n3 do not take it back.
	w.grow(4)
	w.report(3, "a", leasedIP, "")
	w.has("a", otherIP)
}

func TestNodesGetDifferentIPs(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.add("a", model.IPv4)
	w.converge()
	w.report(0, "a", leasedIP, "")
	w.report(1, "a", "10.0.0.50", "")
	w.has("a", string(reason.LeaseFailed))
	w.says("a", "set spec.dhcp.subnet")
}

func TestOnlySpeakerDecidesAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.nodes = w.nodes[:1]
	w.Nodes = []model.Node{{Name: "n1"}, {Name: "no-speaker"}}
	w.add("a", model.IPv4)
	w.converge()
	w.answer("a", leasedIP, "")
	w.has("a", string(reason.LeasePending))
	_, w.now = w.missing.Await(w.Nodes, w.nodes, w.now)
	w.has("a", leasedIP)
	w.answer("a", otherIP, "")
	w.has("a", otherIP)
}

func TestRestartingSpeakerStillVotesOnThePrefix(t *testing.T) {
	t.Parallel()
	w := newWorld(t, following())
	w.Nodes = []model.Node{{Name: "n1"}, {Name: "n2"}}
	w.add("a", model.IPv6)
	w.see(3, 1, one)
	w.has("a", "2001:db8:1::1:1")
	w.nodes = w.nodes[:1]
	w.see(1, 1, two)
	w.has("a", "2001:db8:1::1:1")
}

func TestOneNodeRenews(t *testing.T) {
	t.Parallel()
	t.Run("the other speakers are down", func(t *testing.T) {
		t.Parallel()
		w := leased(t)
		w.now = w.now.Add(30 * time.Minute)
		ends := w.report(0, "a", leasedIP, "").Until
		w.converge()
		w.now = w.again
		w.leaseEnds(ends)
		if w.decision("a").Reason.Code != reason.AddressAssigned {
			t.Errorf("it says %s", w.decision("a").Reason)
		}
	})
	t.Run("two others get no renewal", func(t *testing.T) {
		t.Parallel()
		w := leased(t)
		w.answer("a", "", "refused")
		w.now = w.now.Add(time.Hour)
		w.report(0, "a", leasedIP, "")
		w.has("a", string(reason.LeaseFailed))
	})
}

func TestOneFailingClientIsNoProblem(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.report(0, "a", "", "no server")
	w.has("a", leasedIP)
	if w.decision("a").Reason.Code != reason.AddressAssigned {
		t.Errorf("it says %s", w.decision("a").Reason)
	}
}

func TestLeaseFromTheFutureIsCorrected(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.now = w.now.Add(1e5 * time.Hour)
	w.answer("a", leasedIP, "")
	w.converge()
	w.now = w.now.Add(-1e5 * time.Hour)
	w.answer("a", leasedIP, "")
	w.leaseEnds(w.now.Add(time.Hour))
	w.happened("")
}

func TestControllerIsAway(t *testing.T) {
	t.Parallel()
	w := leased(t)
	announcesUntil := func(own map[string][]model.Lease, want time.Time) {
		t.Helper()
		s, next := dynamic.WithoutExpiredLeases(&w.Snapshot, own, w.now)
		if announces := len(s.Services[0].Assigned) > 0; announces == want.IsZero() || !next.Equal(want) {
			t.Errorf("a speaker announces %v until %v, want until %v", s.Services[0].Assigned, next, want)
		}
	}
	announcesUntil(nil, w.now.Add(time.Hour))

	w.now = w.now.Add(5 * time.Hour)
	announcesUntil(nil, time.Time{})
	w.answer("a", otherIP, "")
	announcesUntil(w.nodes[0].Leases, time.Time{})
	w.answer("a", leasedIP, "")
	announcesUntil(w.nodes[0].Leases, w.now.Add(time.Hour))

	w.has("a", leasedIP) // it is back
	w.happened("")
}

// After an outage of the API server, the controller may read before the speakers have written. A controller whose clock
// jumps ahead sees the same.
func TestReportsAreOutdated(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.now = w.now.Add(5 * time.Hour)
	w.has("a", leasedIP)
	if !w.again.IsZero() {
		t.Errorf("the next reconcile is at %v", w.again)
	}
	w.answer("a", leasedIP, "")
	w.leaseEnds(w.now.Add(time.Hour))
	w.happened("")

	w.now = w.now.Add(5 * time.Hour)
	w.see(3, 0, "10.0.0.0/24") // no node can renew it
	w.has("a", string(reason.LeaseFailed))
}
