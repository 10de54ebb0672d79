// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// services makes n Services, each in one of 100 namespaces.
func services(n int, edit func(i int, svc *model.Service)) []model.Service {
	out := make([]model.Service, n)
	for i := range out {
		out[i] = model.Service{
			Key:          model.ServiceKey{Namespace: fmt.Sprintf("ns-%02d", i%100), Name: fmt.Sprintf("svc-%05d", i)},
			Created:      time.Unix(int64(i), 0),
			Families:     []model.Family{model.IPv4},
			FamilyPolicy: model.SingleStack,
			Ports:        []model.Port{{Protocol: "TCP", Number: 443}},
		}
		if edit != nil {
			edit(i, &out[i])
		}
	}
	return out
}

func namespaces() []model.Namespace {
	var out []model.Namespace
	for i := range 100 {
		out = append(out, model.Namespace{Name: fmt.Sprintf("ns-%02d", i)})
	}
	return out
}

// pinnedPools makes n pools of 256 addresses, each for one namespace.
func pinnedPools(n int) []model.Pool {
	var out []model.Pool
	for i := range n {
		p, err := parsePool(fmt.Sprintf("pool-%03d", i), []string{
			fmt.Sprintf("10.1.%d.0/24", i), fmt.Sprintf("namespaces=ns-%02d", i%100), fmt.Sprintf("priority=%d", i%7),
		})
		must(err)
		out = append(out, p)
	}
	return out
}

func genericPool(ranges ...string) []model.Pool {
	p, err := parsePool("zz-generic", ranges)
	must(err)
	return []model.Pool{p}
}

func plan(b *testing.B, s model.Snapshot, want int) {
	b.ReportAllocs()
	for b.Loop() {
		got := 0
		for _, d := range ipam.Plan(s).Services {
			got += len(d.Addresses)
		}
		if got != want {
			b.Fatalf("%d addresses, want %d", got, want)
		}
	}
}

const tenThousand = 10_000

// mixed is a cluster with pools for each namespace, which are too small, and a big one for everybody.
func mixed(edit func(i int, svc *model.Service)) model.Snapshot {
	return model.Snapshot{
		Pools:      append(pinnedPools(100), genericPool("10.2.0.0/16", "2001:db8::/64")...),
		Namespaces: namespaces(),
		Services:   services(tenThousand, edit),
	}
}

// BenchmarkPlan10k plans 10,000 new Services.
func BenchmarkPlan10k(b *testing.B) { plan(b, mixed(nil), tenThousand) }

// BenchmarkConverged10k plans 10,000 Services that already have their IPs.
func BenchmarkConverged10k(b *testing.B) {
	snap := mixed(nil)
	plan(b, after(snap, ipam.Plan(snap)), tenThousand)
}

// BenchmarkWorstCase10k plans 10,000 Services that are expensive to allocate.
func BenchmarkWorstCase10k(b *testing.B) {
	const n = tenThousand
	dual := mixed(func(_ int, svc *model.Service) {
		svc.Families = []model.Family{model.IPv4, model.IPv6}
		svc.FamilyPolicy = model.PreferDualStack
	})
	b.Run("dual", func(b *testing.B) { plan(b, dual, 2*n) })

	full := model.Snapshot{
		Pools:      pinnedPools(100),
		Namespaces: namespaces(),
		Services: services(n, func(i int, svc *model.Service) {
			svc.Key.Namespace = "ns-00"
		}),
	}
	b.Run("waiting", func(b *testing.B) { plan(b, full, 256) })

	var many []model.Pool
	for i := range 1000 {
		p, err := parsePool(fmt.Sprintf("p-%04d", i), []string{fmt.Sprintf("10.%d.%d.0/31", i/250, i%250)})
		must(err)
		many = append(many, p)
	}
	b.Run("waiting-1000-pools", func(b *testing.B) {
		plan(b, model.Snapshot{Pools: many, Namespaces: namespaces(), Services: services(n, nil)}, 2000)
	})
	sharers := services(n, func(_ int, svc *model.Service) { svc.SharingKey = "k" })
	b.Run("sharers-same-port", func(b *testing.B) {
		plan(b, model.Snapshot{Pools: genericPool("10.2.0.0/16"), Namespaces: namespaces(), Services: sharers}, n)
	})
	b.Run("sharers-waiting-1000-pools", func(b *testing.B) {
		plan(b, model.Snapshot{Pools: many, Namespaces: namespaces(), Services: sharers}, 2000)
	})
	oneAddress := services(n, func(i int, svc *model.Service) {
		svc.SharingKey = "k"
		svc.Ports = []model.Port{{Protocol: "TCP", Number: uint16(i + 1)}}
	})
	b.Run("sharers-one-address", func(b *testing.B) {
		plan(b, model.Snapshot{Pools: genericPool("10.2.0.0/16"), Namespaces: namespaces(), Services: oneAddress}, n)
	})
}

// BenchmarkReserve10k plans 10,000 Services with quotas on every pool, and
// reservations in every namespace.
func BenchmarkReserve10k(b *testing.B) {
	limited := func(pools []model.Pool, n int64) []model.Pool {
		for i := range pools {
			pools[i].Quotas = []model.Quota{{IPv4: n, IPv6: model.NoLimit}}
		}
		return pools
	}
	reservations := func(n int) (out []model.Reservation) {
		for i := range n {
			out = append(out, model.Reservation{
				Key:  model.ReservationKey{Namespace: fmt.Sprintf("ns-%02d", i%100), Name: fmt.Sprintf("r-%04d", i)},
				Pool: "zz-generic", IPv4: 10, Services: []string{fmt.Sprintf("svc-%05d", i)},
			})
		}
		return out
	}
	var generic []model.Pool
	for i := range 100 {
		p, err := parsePool(fmt.Sprintf("p-%03d", i), []string{fmt.Sprintf("10.3.%d.0/24", i)})
		must(err)
		generic = append(generic, p)
	}
	quotas := model.Snapshot{Pools: limited(generic, 1), Namespaces: namespaces(), Services: services(tenThousand, nil)}
	b.Run("quotas", func(b *testing.B) { plan(b, quotas, tenThousand) })
	waiting := quotas
	waiting.Services = services(tenThousand, func(_ int, svc *model.Service) { svc.Key.Namespace = "ns-00" })
	b.Run("waiting-quotas", func(b *testing.B) { plan(b, waiting, 100) })
	reserved := mixed(nil)
	reserved.Reservations = reservations(1000)
	b.Run("1000-reservations", func(b *testing.B) { plan(b, reserved, tenThousand) })
	remembered := mixed(nil)
	for i := range tenThousand {
		a := netip.AddrFrom4([4]byte{10, 2, byte(i >> 8), byte(i)})
		remembered.Remembered = append(
			remembered.Remembered,
			model.Remembered{
				Key:       model.ServiceKey{Namespace: "gone", Name: fmt.Sprintf("svc-%05d", i)},
				Addresses: []netip.Addr{a},
			},
		)
	}
	b.Run("10000-remembered", func(b *testing.B) { plan(b, remembered, tenThousand) })
	allRemembered := model.Snapshot{
		Pools:      genericPool("10.2.0.0-10.2.39.15"),
		Namespaces: namespaces(),
		Services:   services(tenThousand, nil),
		Remembered: remembered.Remembered,
	}
	b.Run("all-remembered", func(b *testing.B) { plan(b, allRemembered, tenThousand) })
}

// BenchmarkFill65k fills an empty /16.
func BenchmarkFill65k(b *testing.B) {
	plan(b, model.Snapshot{Pools: genericPool("10.2.0.0/16"), Namespaces: namespaces(), Services: services(1<<16, nil)},
		1<<16)
}
