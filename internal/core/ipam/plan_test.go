// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestMalformedSnapshot checks that Plan does not panic on malformed input, assigns nothing from it, and still
// converges.
func TestMalformedSnapshot(t *testing.T) {
	t.Parallel()
	four := netip.MustParseAddr("192.0.2.1")
	six := netip.MustParseAddr("2001:db8::1")
	long := strings.Repeat("ä", 100_000)
	base := model.Service{Families: []model.Family{model.IPv4, model.IPv4, 0}}
	odd := []func(*model.Service){
		func(*model.Service) {},
		func(s *model.Service) { s.Families = nil },
		func(s *model.Service) { s.Assigned = []netip.Addr{{}, netip.MustParseAddr("::ffff:192.0.2.1")} },
		func(s *model.Service) {
			s.Assigned = []netip.Addr{netip.MustParseAddr("fe80::1%eth0"), four, six, four}
		},
		func(s *model.Service) { s.Request.Addresses = []netip.Addr{{}} },
		func(s *model.Service) { s.Request.Addresses = []netip.Addr{four, four, six} },
		func(s *model.Service) { s.Request.Pool = long },
		func(s *model.Service) { s.Request.Invalid = long },
		func(s *model.Service) {
			s.SharingKey = long
			s.Assigned = []netip.Addr{four}
		},
		func(s *model.Service) { s.AssignedPools = []string{"", long, "empty"} },
	}
	snap := model.Snapshot{Pools: []model.Pool{
		{Name: "empty", AutoAssign: true},
		{Name: "backwards", AutoAssign: true, Ranges: []model.Range{{From: six, To: six.Prev()}}},
		{Name: "zero", AutoAssign: true, Pin: &model.Pin{Priority: -1}, Ranges: []model.Range{{}}},
		{Name: "", Frozen: true},
	}}
	for i, f := range odd {
		svc := base
		svc.Key.Name = string(rune('a' + i))
		f(&svc)
		snap.Services = append(snap.Services, svc)
	}
	malformedReservations := []model.Reservation{
		{},
		{Pool: "empty", IPv4: -1, IPv6: 1 << 30},
		{
			Pool: long,
			IPv4: 3,
			Held: []model.HeldAddress{{}, {Address: four}, {Address: four}, {Address: six, Last: []string{long}}},
		},
		{
			Addresses: []netip.Addr{{}, four, four, netip.MustParseAddr("fe80::1%eth0")},
			Held:      []model.HeldAddress{{Address: netip.MustParseAddr("::ffff:192.0.2.1")}},
		},
		{Invalid: long, Held: []model.HeldAddress{{}, {Address: six}}},
	}
	for i, res := range malformedReservations {
		res.Key.Name = string(rune('a' + i))
		snap.Reservations = append(snap.Reservations, res)
	}
	snap.Remembered = []model.Remembered{
		{},
		{Addresses: []netip.Addr{{}, four, four, six}},
		{Key: model.ServiceKey{Name: "a"}, Addresses: []netip.Addr{four}},
	}
	snap.Pools[0].Quotas = []model.Quota{{}, {IPv4: -9, IPv6: 1 << 62}}
	r := ipam.Plan(snap)
	checkConverged(t, ipam.Plan, snap, r)
	for _, h := range r.Reservations {
		if n := len(h.Reason.Text); n == 0 || n > 1010 {
			t.Errorf("%s: reason with a text of %d bytes", h.Key, n)
		}
	}
	for _, d := range r.Services {
		if len(d.Added) > 0 {
			t.Errorf("%s was given %v", d.Key, d.Added)
		}
		if n := len(d.Reason.Text); n == 0 || n > 1010 {
			t.Errorf("%s: reason with a text of %d bytes", d.Key, n)
		}
		for _, c := range d.Cleared {
			if len(c.Why) == 0 || len(c.Why) > 1010 {
				t.Errorf("%s: cleared with a text of %d bytes", d.Key, len(c.Why))
			}
		}
	}
}

// TestInputUnchanged checks that Plan does not modify the snapshot, which other readers share.
func TestInputUnchanged(t *testing.T) {
	t.Parallel()
	build := func() model.Snapshot {
		var c cluster
		must(c.edit(`
pool web 192.0.2.20/30 192.0.2.0/30 2001:db8::/64
pool bad frozen
pool gold 192.0.2.8/30 priority=1 with=tier=gold
service shop/z key=k families=6,4 policy=prefer
service shop/b has=192.0.2.2,192.0.9.9 from=bad,bad
service shop/a labels=tier=gold born=1 has=2001:db8::7 from=web
`))
		s := c.snapshot()
		s.Services[0], s.Services[2] = s.Services[2], s.Services[0]
		s.Pools[0], s.Pools[2] = s.Pools[2], s.Pools[0]
		return s
	}
	got := build()
	r := ipam.Plan(got)
	for _, d := range r.Services { // results may be changed by their owner
		clear(d.Addresses)
		clear(d.Pools)
	}
	if diff := cmp.Diff(build(), got, exact...); diff != "" {
		t.Errorf("Plan changed its snapshot (-before +after):\n%s", diff)
	}
}

func TestAnnotationDoesNotKeepNodeIP(t *testing.T) {
	t.Parallel()
	var c cluster
	must(c.edit("pool unrelated frozen\nservice shop/forged has=192.0.2.1 from=unrelated ports=10250"))
	snap := c.snapshot()
	svc := &snap.Services[0]
	svc.Records = []model.IPRecord{{IP: svc.Assigned[0], Host: "node1"}}
	if kept := ipam.Plan(snap).Services[0].Addresses; len(kept) > 0 {
		t.Errorf("the Service keeps %v", kept)
	}
}
