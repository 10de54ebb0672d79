// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestRandomMultipleIPs is TestRandom for Services that request several IPs, which the reference implementation does
// not know.
func TestRandomMultipleIPs(t *testing.T) {
	t.Parallel()
	withSeveral := 0
	for seed := range uint64(*clusters) {
		w := newWorld(seed)
		for step := range 12 {
			w.edit()
			w.editLists()
			snap := w.snapshot()
			r := ipam.Plan(snap)
			checkShuffled(t, w, snap, r)
			checkShared(t, snap, r)
			checkLists(t, snap, r)
			checkResourceQuotas(t, snap, r)
			if t.Failed() {
				t.Fatalf("seed %d, step %d\n%s", seed, step, format(r))
			}
			if slices.ContainsFunc(r.Services, func(d ipam.Decision) bool { return len(d.Addresses) > 2 }) {
				withSeveral++
			}
			w.assign(r)
		}
	}
	if withSeveral == 0 {
		t.Error("no Service ever had more than two IPs")
	}
}

// editLists gives some Services new lists of IPs, in an annotation or in spec.externalIPs.
func (w *world) editLists() {
	list := func() (ips []netip.Addr) {
		for range w.IntN(8) {
			ip := netip.MustParseAddr([]string{w.four(), w.four(), w.six()}[w.IntN(3)])
			if !slices.Contains(ips, ip) {
				ips = append(ips, ip)
			}
		}
		return ips
	}
	for i := range w.services {
		switch request := &w.services[i].Request; w.IntN(6) {
		case 0:
			request.Addresses = list()
		case 1:
			request.ExternalIPs = list()
		}
	}
}

// checkLists fails unless each decision lists exactly what it adds and clears, adds at most one IP per family that was
// not requested, and a second plan changes no IP.
func checkLists(t *testing.T, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	second := ipam.Plan(after(snap, r))
	for i, svc := range byKey(snap.Services) {
		d := r.Services[i]
		want := slices.Concat(svc.Assigned, d.Added)
		for _, c := range d.Cleared {
			want = slices.DeleteFunc(want, func(ip netip.Addr) bool { return ip == c.Address })
		}
		if !slices.Equal(sortedIPs(want), sortedIPs(d.Addresses)) {
			t.Errorf("%s had %v, and has %v after adding %v and clearing %v",
				svc.Key, svc.Assigned, d.Addresses, d.Added, d.Cleared)
		}
		requested := slices.Concat(svc.Request.Addresses, svc.Request.ExternalIPs)
		isRequested := func(ip netip.Addr) bool { return slices.Contains(requested, ip) }
		if model.SeveralOfOneFamily(slices.DeleteFunc(slices.Clone(d.Added), isRequested)) {
			t.Errorf("%s gets %v, but requests %v", svc.Key, d.Added, requested)
		}
		if again := second.Services[i].Addresses; !slices.Equal(again, d.Addresses) {
			t.Errorf("%s has %v, and after a second plan %v; it requests %+v", svc.Key, d.Addresses, again, svc.Request)
		}
	}
}

// checkResourceQuotas fails if a Service gets more IPs of a family than the ResourceQuota of its namespace allows,
// apart from its first one, and from those that are shared or reserved.
func checkResourceQuotas(t *testing.T, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	holders := map[netip.Addr]int{}
	for _, d := range r.Services {
		for _, ip := range d.Addresses {
			holders[ip]++
		}
	}
	for _, h := range r.Reservations {
		for _, held := range h.Addresses {
			holders[held.Address]++
		}
	}
	for _, d := range r.Services {
		var added [2]int64
		for _, ip := range d.Added {
			if holders[ip] == 1 {
				added[model.FamilyOf(ip)]++
			}
		}
		limit := (&reference{snap: snap}).namespace(d.Key.Namespace).LoadBalancers
		if limit != nil && slices.Max(added[:]) > max(*limit, 1) {
			t.Errorf("%s gets %v, although its ResourceQuota allows %d", d.Key, d.Added, *limit)
		}
	}
}

func sortedIPs(ips []netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(ips), netip.Addr.Compare))
}
