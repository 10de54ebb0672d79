// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// clusterWithReservations is a cluster with n Services and n reservations, all in one namespace
// or each in one of its own.
func clusterWithReservations(n int, oneNamespace bool, edit func(i int, r *model.Reservation)) model.Snapshot {
	s := model.Snapshot{Pools: genericPool("10.2.0.0/16")}
	namespace := func(i int) string {
		if oneNamespace {
			return "ns-0000"
		}
		return fmt.Sprintf("ns-%04d", i)
	}
	for i := range n {
		if i == 0 || !oneNamespace {
			s.Namespaces = append(s.Namespaces, model.Namespace{Name: namespace(i)})
		}
		r := model.Reservation{
			Key:  model.ReservationKey{Namespace: namespace(i), Name: fmt.Sprintf("r-%04d", i)},
			Pool: "zz-generic",
			IPv4: 256,
		}
		edit(i, &r)
		s.Reservations = append(s.Reservations, r)
	}
	s.Services = services(n, func(i int, svc *model.Service) { svc.Key.Namespace = namespace(i) })
	return s
}

// expensiveClusters returns clusters whose reservations are expensive to plan.
func expensiveClusters(n int) map[string]model.Snapshot {
	others := make([]string, 256) // names of no Service
	for i := range others {
		others[i] = fmt.Sprintf("svc-x%04d", i)
	}
	allowed := clusterWithReservations(n, true, func(i int, r *model.Reservation) {
		r.IPv4 = 1
		r.Services = []string{fmt.Sprintf("svc-%05d", i)}
	})
	many := int64(n)
	allowed.Namespaces[0].LoadBalancers = &many
	full := clusterWithReservations(n, true, func(_ int, r *model.Reservation) { r.Services = others })
	full.Pools = genericPool("10.2.0.0/24")
	return map[string]model.Snapshot{
		"greedy":          clusterWithReservations(n, true, func(int, *model.Reservation) {}),
		"greedy-everyone": clusterWithReservations(n, false, func(int, *model.Reservation) {}),
		"for-nobody":      clusterWithReservations(n, true, func(_ int, r *model.Reservation) { r.Services = others }),
		"for-nobody-full": full,
		"one-each":        allowed,
	}
}

// TestCostOfReservations: 1,000 reservations add little to the cost of 1,000 Services,
// whoever made them and whatever they want. A planner that tries each reserved
// address with each Service takes a thousand times as long.
func TestCostOfReservations(t *testing.T) { //nolint:paralleltest // it measures time
	// within plans until one plan is cheap enough, and returns the cost of the cheapest.
	within := func(limit time.Duration, snap model.Snapshot) time.Duration {
		best := time.Hour
		for i := 0; i < 5 && best > limit; i++ {
			begun := cpuTime(t)
			ipam.Plan(snap)
			best = min(best, cpuTime(t)-begun)
		}
		return best
	}
	plain := clusterWithReservations(1000, false, func(int, *model.Reservation) {})
	plain.Reservations = nil
	without := within(0, plain)
	for name, snap := range expensiveClusters(1000) {
		for _, state := range []string{"new", "converged"} {
			took := within(40*without, snap)
			t.Logf("%s, %s: %v, without reservations %v", name, state, took, without)
			if took > 40*without {
				t.Errorf("%s, %s: a plan takes more than 40 times as long as one without reservations", name, state)
			}
			snap = after(snap, ipam.Plan(snap))
		}
	}
}

// TestNamesAndSelectors checks that the lookup by name does not hide a reservation from the Services that it selects.
func TestNamesAndSelectors(t *testing.T) {
	t.Parallel()
	plan := ipam.Plan(clusterWithReservations(1, true, func(_ int, r *model.Reservation) {
		r.IPv4 = 1
		r.Services = []string{"another"}
		r.ServiceSelectors = []model.Selector{{}}
	}))
	if got := plan.Reservations[0].Addresses[0]; got.State != ipam.InUse {
		t.Errorf("the selected Service does not use the reserved address: %+v", got)
	}
}

// cpuTime returns the CPU time used so far. Wall-clock time is meaningless on a busy machine.
func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var use syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
		t.Fatal(err)
	}
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}

// BenchmarkReservations1k plans what TestCostOfReservations does.
func BenchmarkReservations1k(b *testing.B) {
	for name, snap := range expensiveClusters(1000) {
		for _, s := range []struct {
			name string
			snap model.Snapshot
		}{{"new", snap}, {"converged", after(snap, ipam.Plan(snap))}} {
			b.Run(name+"/"+s.name, func(b *testing.B) {
				for b.Loop() {
					ipam.Plan(s.snap)
				}
			})
		}
	}
}
