// SPDX-License-Identifier: Apache-2.0

package dynamic_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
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
				w.wantAllocation("a", leasedIP)
				w.report(0, "a", leasedIP, "")
				w.report(0, "b", ip, "")
				w.wantAllocation("b", string(reason.LeasePending))
				w.wantMessage("b", "a second node to confirm")
			}
			for _, until := range []time.Duration{time.Second, 1e5 * time.Hour} {
				w.report(0, "a", leasedIP, "").Until = w.now.Add(until)
				w.leaseEnds(ends)
			}
			w.wantEvents("")
		})
	}
}

func TestSecondNodeConfirmsAnotherIP(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.report(0, "a", otherIP, "")
	w.wantAllocation("a", leasedIP)
	if got := w.Pools[0].DHCP.Leases[0].Unconfirmed; got != addr(otherIP) {
		t.Errorf("the other clients are asked to confirm %v", got)
	}
	w.report(1, "a", otherIP, "")
	w.wantAllocation("a", otherIP)

	// A stolen token and the outdated report of n3 do not take it back.
	w.grow(4)
	w.report(3, "a", leasedIP, "")
	w.wantAllocation("a", otherIP)
}

func TestNodesGetDifferentIPs(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.add("a", model.IPv4)
	w.converge()
	w.report(0, "a", leasedIP, "")
	w.report(1, "a", "10.0.0.50", "")
	w.wantAllocation("a", string(reason.LeaseFailed))
	w.wantMessage("a", "set spec.dhcp.subnet")
}

func TestOnlySpeakerDecidesAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.nodes = w.nodes[:1]
	w.Nodes = []model.Node{{Name: "n1"}, {Name: "no-speaker"}}
	w.add("a", model.IPv4)
	w.converge()
	w.answer("a", leasedIP, "")
	w.wantAllocation("a", string(reason.LeasePending))
	_, w.now = w.missing.Await(w.Nodes, w.nodes, w.now)
	w.wantAllocation("a", leasedIP)
	w.answer("a", otherIP, "")
	w.wantAllocation("a", otherIP)
}

func TestRestartingSpeakerStillVotesOnThePrefix(t *testing.T) {
	t.Parallel()
	w := newWorld(t, following())
	w.Nodes = []model.Node{{Name: "n1"}, {Name: "n2"}}
	w.add("a", model.IPv6)
	w.reportSubnets(3, 1, one)
	w.wantAllocation("a", "2001:db8:1::1:1")
	w.nodes = w.nodes[:1]
	w.reportSubnets(1, 1, two)
	w.wantAllocation("a", "2001:db8:1::1:1")
}

func TestOneNodeRenews(t *testing.T) {
	t.Parallel()
	t.Run("the other speakers are down", func(t *testing.T) {
		t.Parallel()
		w := leased(t)
		ends := w.now.Add(time.Hour)
		for range 4 {
			w.now = w.now.Add(30 * time.Minute)
			w.report(0, "a", leasedIP, "")
			w.leaseEnds(ends)
			s, _ := withoutExpiredLeases(&w.Snapshot, w.nodes[0].Leases, w.now)
			if len(s.Services[0].Assigned) == 0 {
				t.Fatal("the node does not announce the IP")
			}
		}
		w.wantMessage("a", "only one node reports a renewal")

		w.nodes = w.nodes[:1] // Kubernetes has lost the others
		w.leaseEnds(w.now.Add(time.Hour))
		w.wantEvents("")
	})
	t.Run("two others get no renewal", func(t *testing.T) {
		t.Parallel()
		w := leased(t)
		w.answer("a", "", "refused")
		w.now = w.now.Add(time.Hour)
		w.report(0, "a", leasedIP, "")
		w.wantAllocation("a", string(reason.LeaseFailed))
	})
}

// The token of n1 is stolen. It reports that n1 cannot reach the server, so that one report seems to be enough.
func TestNodeOutsideTheSubnetHasNoVote(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		poolSubnet  netip.Prefix
		claimed, ip string
	}{
		{claimed: "fd00::/64", ip: "8.8.8.8"},
		{poolSubnet: netip.MustParsePrefix("192.168.2.0/24"), claimed: "10.0.0.0/24", ip: otherIP},
	} {
		w := newWorld(t, leasing())
		w.Pools[0].DHCP.Subnet = c.poolSubnet
		w.nodes = w.nodes[:2]
		w.nodes[0].Subnets = prefixes(c.claimed)
		w.add("a", model.IPv4)
		w.converge()
		w.report(0, "a", c.ip, "")
		w.wantAllocation("a", string(reason.LeasePending))
		ends := w.report(1, "a", leasedIP, "").Until
		w.wantAllocation("a", leasedIP)
		w.report(0, "a", leasedIP, "").Until = w.now.Add(1e5 * time.Hour)
		w.leaseEnds(ends)
	}
}

// The token of n1 is stolen, and its report is one of the two that extend a lease.
func TestOneReportSetsNoDetailOfALease(t *testing.T) {
	t.Parallel()
	w := leased(t)
	ends := w.now.Add(time.Hour + time.Second)
	w.now = w.now.Add(30 * time.Minute)
	forged := w.report(0, "a", leasedIP, "")
	forged.Since = time.Unix(0, 0)
	forged.Until = ends
	forged.Server = addr("8.8.8.8")
	w.report(1, "a", leasedIP, "")
	w.leaseEnds(ends)
	if l := w.Pools[0].DHCP.Leases[0]; !l.Since.Equal(w.now) || l.Server == forged.Server {
		t.Errorf("the pool lists %v", l)
	}
	forged.Until = w.now.Add(1e5 * time.Hour)
	w.leaseEnds(w.now.Add(time.Hour))
}

func TestOneReportDoesNotPreventAnEarlierEnd(t *testing.T) {
	t.Parallel()
	w := leased(t)
	ends := w.now.Add(time.Minute)
	w.report(0, "a", leasedIP, "").Until = w.now.Add(1e5 * time.Hour)
	w.report(1, "a", leasedIP, "").Until = ends
	w.report(2, "a", leasedIP, "").Until = ends
	w.leaseEnds(ends)
}

// The API server was down until after the listed end. n2 and n3 have renewed the lease, but not yet reported that.
func TestOneFailureEndsNoLease(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.report(0, "a", "", "no server")
	w.now = w.now.Add(5 * time.Hour)
	w.wantAllocation("a", leasedIP)
	w.report(0, "a", otherIP, "")
	w.wantAllocation("a", leasedIP)

	w.report(1, "a", leasedIP, "no server") // its lease is valid, although its last request has failed
	w.wantAllocation("a", leasedIP)
	w.wantEvents("")
}

// forge replaces the report of n1 with a random one.
func (w *world) forge(random *rand.Rand) {
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	listed := w.Pools[0].DHCP.Leases[0]
	times := []time.Time{
		{}, time.Unix(0, 0), w.now, w.now.Add(time.Second), w.now.Add(1e5 * time.Hour),
		listed.Until.Add(-time.Second), listed.Until.Add(time.Second),
	}
	w.nodes[0].Subnets = prefixes(pick("192.168.2.0/24", "192.168.2.0/24", "0.0.0.0/0", "8.8.8.0/24", "fd00::/64"))
	forged := w.report(0, "a", pick(leasedIP, leasedIP, otherIP, "8.8.8.8"), pick("", "", "forged"))
	forged.Server = addr("8.8.8.8")
	forged.Since = times[random.IntN(len(times))]
	forged.Until = times[random.IntN(len(times))]
	for i := range w.nodes {
		w.nodes[i].Dead = random.IntN(4) == 0
	}
}

// n1 lies at random, and the other nodes report their leases late and in any order. The Service gets the server's IP
// and keeps it, and the pool lists nothing that only n1 reports.
func TestOneNodeForgesReports(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			oneNodeLies(t, seed)
		})
	}
}

func oneNodeLies(t *testing.T, seed uint64) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	w := newWorld(t, leasing())
	w.grow(4)
	w.nodes = w.nodes[:2+seed%3]
	w.add("a", model.IPv4)
	w.converge()
	start := w.now
	var end time.Time // of the last lease that the server has granted
	for range 40 {
		w.now = w.now.Add(time.Duration(random.IntN(20)) * time.Minute)
		if node := random.IntN(len(w.nodes)); node > 0 {
			end = w.report(node, "a", leasedIP, "").Until
		}
		w.forge(random)
		w.converge()
		l := w.Pools[0].DHCP.Leases[0]
		hasWrongTimes := l.Since.Before(start) || l.Since.After(w.now) || l.Until.After(end)
		if l.Address.IsValid() && (hasWrongTimes || l.Server.IsValid()) {
			t.Fatalf("the pool lists %v, but the lease ends at %v", l, end)
		}
	}
	if len(w.nodes) > 2 { // two honest nodes decide
		for node := 1; node < len(w.nodes); node++ {
			end = w.report(node, "a", leasedIP, "").Until
		}
		w.leaseEnds(end)
	}
	if len(w.nodes) > 2 || len(w.events) > 0 {
		w.wantEvents("+" + leasedIP)
	}
}

func TestOneFailingClientIsTolerated(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.report(0, "a", "", "no server")
	w.wantAllocation("a", leasedIP)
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
	w.wantEvents("")
}

func TestControllerIsDown(t *testing.T) {
	t.Parallel()
	w := leased(t)
	announcesUntil := func(own map[string][]model.Lease, want time.Time) {
		t.Helper()
		s, next := withoutExpiredLeases(&w.Snapshot, own, w.now)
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

	w.wantAllocation("a", leasedIP) // it is back
	w.wantEvents("")
}

// After an outage of the API server, the controller may read before the speakers have written. A controller whose clock
// jumps ahead sees the same.
func TestStaleReports(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.now = w.now.Add(5 * time.Hour)
	w.wantAllocation("a", leasedIP)
	if !w.again.IsZero() {
		t.Errorf("the next reconcile is at %v", w.again)
	}
	w.answer("a", leasedIP, "")
	w.leaseEnds(w.now.Add(time.Hour))
	w.wantEvents("")

	w.now = w.now.Add(5 * time.Hour)
	w.reportSubnets(3, 0, "10.0.0.0/24") // no node can renew it
	w.wantAllocation("a", string(reason.LeaseFailed))
}

// withoutExpiredLeases returns a snapshot as a speaker plans it.
func withoutExpiredLeases(s *model.Snapshot, own map[string][]model.Lease, now time.Time) (*model.Snapshot, time.Time) {
	config, services := s.Split()
	services, next := dynamic.WithoutExpiredLeases(config, services, own, now)
	return config.WithServices(services), next
}
