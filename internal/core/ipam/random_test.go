// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

var (
	seed     = flag.Uint64("seed", 0, "repeat the random run with this seed")
	clusters = flag.Int("clusters", 50, "number of random clusters")
)

// TestRandom edits random clusters, and checks each plan against the reference implementation and the invariants.
func TestRandom(t *testing.T) {
	t.Parallel()
	first := 1 + seeds.First(t)
	n := *clusters
	if testing.Short() {
		n = 1 + n/25
	}
	if *seed != 0 {
		first = *seed
		n = 1
	}
	// regression seeds
	all := []uint64{1798319757568458200, 1798320051276103750, 1798320120990477366, 1798320121334231541}
	for i := range n {
		all = append(all, first+uint64(i))
	}
	for _, s := range all {
		w := newWorld(s)
		for step := range 12 {
			w.edit()
			snap := w.snapshot()
			for i := range snap.Services { // no Service here requests such IPs, so another controller has written them
				snap.Services[i].Foreign = model.SeveralOfOneFamily(snap.Services[i].Assigned)
			}
			r := ipam.Plan(snap)
			check(t, w, snap, r)
			if t.Failed() {
				t.Fatalf("step %d; repeat with: go test -run TestRandom -seed %d\n%s", step, s, format(r))
			}
			w.assign(r)
		}
	}
}

func check(t *testing.T, w *world, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	checkAgainstReference(t, snap, r)
	checkConverged(t, ipam.Plan, snap, r)
	checkShuffled(t, w, snap, r)
	checkAddresses(t, snap, r)
	checkShared(t, snap, r)
	checkOldestFirst(t, snap, r)
	checkUnrelated(t, w, after(snap, r), r)
}

// outcome is what both implementations must agree on.
type outcome struct {
	Key       string
	Addresses []netip.Addr
	Pools     []string
	Cleared   []netip.Addr
	Code      reason.Code
}

func (s *referenceService) outcome() outcome {
	o := outcome{Key: s.Key.String(), Cleared: s.cleared, Code: s.code}
	unknown := false
	for _, f := range s.families {
		h := s.has[f]
		if !h.addr.IsValid() {
			continue
		}
		o.Addresses = append(o.Addresses, h.addr)
		o.Cleared = slices.DeleteFunc(o.Cleared, func(a netip.Addr) bool { return a == h.addr })
		unknown = unknown || h.pool == ""
		if !slices.Contains(o.Pools, h.pool) {
			o.Pools = append(o.Pools, h.pool)
		}
	}
	if unknown {
		o.Pools = s.AssignedPools
	}
	if s.others {
		o.Addresses = s.Assigned
		o.Pools = s.AssignedPools
	}
	return o
}

func checkAgainstReference(t *testing.T, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	if len(snap.Pools) == 0 {
		return
	}
	want := map[string]outcome{}
	ref := referencePlan(snap)
	checkReservations(t, ref, r)
	for _, s := range ref.svcs {
		want[s.Key.String()] = s.outcome()
	}
	for _, d := range r.Services {
		got := outcome{Key: d.Key.String(), Addresses: d.Addresses, Pools: d.Pools}
		if c := d.Reason.Code; c == reason.ServiceDeleting || (d.Reason.Good() && c != reason.SecondFamilyMissing) {
			got.Code = d.Reason.Code
		}
		for _, c := range d.Cleared {
			got.Cleared = append(got.Cleared, c.Address)
		}
		if diff := cmp.Diff(want[got.Key], got, exact...); diff != "" {
			t.Errorf("%s differs from the reference plan (-want +got):\n%s", d.Key, diff)
		}
	}
}

// checkShuffled checks that the result does not depend on the order of the snapshot's objects.
func checkShuffled(t *testing.T, w *world, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	snap.Pools = slices.Clone(snap.Pools)
	snap.Services = slices.Clone(snap.Services)
	snap.Namespaces = slices.Clone(snap.Namespaces)
	snap.Reservations = slices.Clone(snap.Reservations)
	w.Shuffle(len(snap.Reservations), func(i, j int) {
		snap.Reservations[i], snap.Reservations[j] = snap.Reservations[j], snap.Reservations[i]
	})
	w.Shuffle(len(snap.Pools), func(i, j int) { snap.Pools[i], snap.Pools[j] = snap.Pools[j], snap.Pools[i] })
	w.Shuffle(
		len(snap.Services),
		func(i, j int) { snap.Services[i], snap.Services[j] = snap.Services[j], snap.Services[i] },
	)
	w.Shuffle(len(snap.Namespaces), func(i, j int) {
		snap.Namespaces[i], snap.Namespaces[j] = snap.Namespaces[j], snap.Namespaces[i]
	})
	if diff := cmp.Diff(r, ipam.Plan(snap), exact...); diff != "" {
		t.Errorf("the order of the snapshot matters (-sorted +shuffled):\n%s", diff)
	}
}

// checkAddresses checks that new IPs come from eligible pools, that there is at most one per family, and that the
// counters add up.
func checkAddresses(t *testing.T, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	d := &reference{snap: snap}
	for i, svc := range byKey(snap.Services) {
		dec := r.Services[i]
		if dec.Reason.Code == reason.OtherLoadBalancer {
			if !slices.Equal(svc.Assigned, dec.Addresses) || len(dec.Added)+len(dec.Cleared) > 0 {
				t.Errorf("%s belongs to another load balancer, but changed from %v to %v", svc.Key, svc.Assigned,
					dec.Addresses)
			}
			continue
		}
		checkEligible(t, d, svc, dec)
		checkChanges(t, snap, svc, dec)
		if dec.Reason.Text == "" || len(dec.Reason.Text) > 1010 {
			t.Errorf("%s: reason with a text of %d bytes", svc.Key, len(dec.Reason.Text))
		}
	}
	for _, u := range r.Pools {
		if p := d.pool(u.Name); !p.Frozen && u.IPv4.Total != d.total(p, r) {
			t.Errorf("pool %s has %d addresses, not %d", u.Name, d.total(p, r), u.IPv4.Total)
		}
	}
}

// checkEligible fails if a Service gets an IP from a pool that is not eligible for it.
func checkEligible(t *testing.T, d *reference, svc model.Service, dec ipam.Decision) {
	t.Helper()
	for _, a := range dec.Added {
		p := d.poolOf(a)
		if slices.Contains(svc.Request.Addresses, a) {
			p = d.poolForRequest(a)
		}
		if p == nil || !d.serves(p, &referenceService{Service: &svc}) {
			t.Errorf("%s was given %s, which it may not have", svc.Key, a)
		}
	}
}

// checkChanges fails unless the decision has one IP per family, and lists exactly what is added and cleared.
func checkChanges(t *testing.T, snap model.Snapshot, svc model.Service, dec ipam.Decision) {
	t.Helper()
	var families []model.Family
	had := map[netip.Addr]bool{}
	lost := map[netip.Addr]bool{} // an address may be listed twice
	for _, a := range svc.Assigned {
		had[a] = true
		lost[a] = true
	}
	for _, a := range dec.Addresses {
		families = append(families, model.FamilyOf(a))
		if had[a] == slices.Contains(dec.Added, a) {
			t.Errorf("%s: had %s: %v, Added %v", svc.Key, a, had[a], dec.Added)
		}
		delete(lost, a)
	}
	want := slices.DeleteFunc(
		slices.Clone(svc.Families),
		func(f model.Family) bool { return !slices.Contains(families, f) },
	)
	if len(snap.Pools) > 0 && !slices.Equal(families, want) {
		t.Errorf("%s: families %v have addresses of %v", svc.Key, svc.Families, families)
	}
	if len(lost) != len(dec.Cleared) {
		t.Errorf("%s: lost %v, Cleared %v", svc.Key, lost, dec.Cleared)
	}
}

func byKey(services []model.Service) []model.Service {
	return slices.SortedFunc(slices.Values(services), func(a, b model.Service) int { return a.Key.Compare(b.Key) })
}

// checkShared checks that Services on one IP are allowed to share it. Pods are compared only for a Service that has
// just joined.
func checkShared(t *testing.T, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	if len(snap.Pools) == 0 {
		return // then nothing is touched, not even this
	}
	holders := map[netip.Addr][]model.Service{}
	added := map[model.ServiceKey][]netip.Addr{}
	for i, svc := range byKey(snap.Services) {
		if r.Services[i].Reason.Code == reason.OtherLoadBalancer {
			continue
		}
		added[svc.Key] = r.Services[i].Added
		for _, a := range r.Services[i].Addresses {
			for _, o := range holders[a] {
				common := slices.ContainsFunc(svc.Ports, func(p model.Port) bool { return slices.Contains(o.Ports, p) })
				joined := slices.Contains(added[svc.Key], a) || slices.Contains(added[o.Key], a)
				otherPods := joined && podsForbidSharing(&svc, &o)
				sameKey := svc.SharingKey != "" && svc.SharingKey == o.SharingKey
				if !sameKey || otherPods || common {
					t.Errorf("%s and %s both have %s", o.Key, svc.Key, a)
				}
			}
			holders[a] = append(holders[a], svc)
		}
	}
}

// podsForbidSharing reports whether two Services must not start to share an IP, because their nodes may differ.
func podsForbidSharing(a, b *model.Service) bool {
	samePods := a.Key.Namespace == b.Key.Namespace && a.BackendKey != "" && a.BackendKey == b.BackendKey
	bothConsent := a.DifferentPods && b.DifferentPods
	return (a.Local || b.Local) && !samePods && !equalLocalSelectors(a, b) && !bothConsent
}

// checkOldestFirst checks that no pending Service without a request is passed over for a newer one, except because of a
// quota or reservation.
func checkOldestFirst(t *testing.T, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	if len(snap.Pools) == 0 {
		return
	}
	d := referencePlan(snap)
	services := byKey(snap.Services)
	for i, old := range services {
		ask := old.Request
		waits := !old.Deleting && len(r.Services[i].Addresses) == 0 && len(old.Families) == 1
		requests := ask.Invalid != "" || ask.Pool != "" || len(ask.Addresses) > 0
		if !waits || requests {
			continue
		}
		for j, young := range services {
			older := young.Created.Before(old.Created) || (young.Created.Equal(old.Created) && j < i)
			if !older && young.SharingKey == "" {
				checkNotPassedOver(t, d, old, r.Services[j])
			}
		}
	}
}

// checkNotPassedOver fails if a younger Service gets an IP that the waiting one could have had.
func checkNotPassedOver(t *testing.T, d *reference, old model.Service, young ipam.Decision) {
	t.Helper()
	for _, p := range d.eligiblePools(&referenceService{Service: &old}) {
		for _, a := range young.Added {
			unreserved := slices.Contains(d.addresses(p, old.Families[0]), a) && d.holder(a) == nil
			if unreserved && d.quotaAllows(old.Key.Namespace, p, noneOf(old.Families[0])) {
				t.Errorf("%s waits, and the younger %s was given %s of pool %s", old.Key, young.Key, a, p.Name)
			}
		}
	}
}

// checkUnrelated checks that edits to unrelated objects change no IP. The exception is another load balancer's IP, once
// a new pool matches its Service.
func checkUnrelated(t *testing.T, w *world, snap model.Snapshot, r ipam.Result) {
	t.Helper()
	others := map[model.ServiceKey]bool{}
	for _, d := range r.Services {
		others[d.Key] = d.Reason.Code == reason.OtherLoadBalancer
	}
	snap.Pools = slices.Clone(snap.Pools)
	if len(snap.Pools) > 0 {
		p := &snap.Pools[w.IntN(len(snap.Pools))]
		p.AutoAssign = !p.AutoAssign
		q := &snap.Pools[w.IntN(len(snap.Pools))]
		q.Frozen = true
		snap.Pools = append(snap.Pools,
			model.Pool{Name: "a-first", AutoAssign: true, Ranges: []model.Range{mustRange("203.0.113.0/24")}})
	}
	gone := w.IntN(len(snap.Services) + 1)
	snap.Services = slices.Clone(snap.Services)
	if gone < len(snap.Services) {
		snap.Services = slices.Delete(snap.Services, gone, gone+1)
	}
	for _, d := range ipam.Plan(snap).Services {
		for _, c := range d.Cleared {
			if others[d.Key] {
				continue
			}
			t.Errorf("unrelated edits cost %s its address %s: %s", d.Key, c.Address, c.Why)
		}
	}
}

func mustRange(s string) model.Range {
	r, err := parseRange(s)
	if err != nil {
		panic(err)
	}
	return r
}

// world is a cluster that someone edits at random.
type world struct {
	*rand.Rand
	cluster
}

func newWorld(seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, seed))}
	limit := w.maybe(4, "loadbalancers=0", "loadbalancers=1", "loadbalancers=2")
	must(w.cluster.edit("namespace n0 class=gold" + limit + "\nnamespace n1 class=iron\nnamespace n2"))
	for range 3 {
		w.editPool()
	}
	for range 8 {
		w.editService()
	}
	return w
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (w *world) edit() {
	for range 1 + w.IntN(3) {
		switch n := w.IntN(20); {
		case n < 5:
			w.editPool()
		case n < 6 && len(w.pools) > 0:
			must(w.cluster.edit("delete pool " + w.pools[w.IntN(len(w.pools))].Name))
		case n < 9 && len(w.services) > 0:
			must(w.cluster.edit("delete service " + w.services[w.IntN(len(w.services))].Key.String()))
		case n < 11:
			w.editReservation()
		case n < 12:
			w.editMemory()
		case n < 13:
			w.editOccupied()
		case n < 14:
			w.editListed()
		default:
			w.editService()
		}
	}
}

// maybe returns one of the options one time in n.
func (w *world) maybe(n int, options ...string) string {
	if w.IntN(n) > 0 {
		return ""
	}
	return " " + options[w.IntN(len(options))]
}

// editPool replaces one of five pools. Each uses a different third octet or group, so their ranges never overlap.
func (w *world) editPool() {
	n := w.IntN(5)
	var b strings.Builder
	fmt.Fprintf(&b, "pool p%d", n)
	four := w.IntN(4) > 0
	six := w.IntN(2) > 0
	if four {
		fmt.Fprintf(&b, " 10.0.%d.%d-10.0.%d.%d", n, w.IntN(3), n, 2+w.IntN(4))
		b.WriteString(w.maybe(4, fmt.Sprintf("10.0.%d.8/31", n), fmt.Sprintf("10.0.%d.254/31", n)))
	}
	if six || !four {
		fmt.Fprintf(&b, " 2001:db8:%d::/%d", n, 125+w.IntN(4))
	}
	b.WriteString(w.maybe(5, "autoassign=no"))
	b.WriteString(w.maybe(4, "buggy=avoid"))
	b.WriteString(w.maybe(8, "sharing=namespace"))
	b.WriteString(w.maybe(6, "frozen"))
	b.WriteString(w.maybe(3, "priority=1", "priority=2", "pin"))
	b.WriteString(w.maybe(6, "namespaces=n0", "namespaces=n1,n2", "nswith=class=gold", "nswith=class!=gold"))
	b.WriteString(w.maybe(8, "with=tier=web", "with=tier=db"))
	b.WriteString(w.maybe(5, "quota=*:1:-", "quota=n0,n1:2:1", "quota={class=gold}:1:0 quota=*:2:2", "quota=n0:0:-"))
	must(w.cluster.edit(b.String()))
}

func (w *world) editService() {
	var b strings.Builder
	fmt.Fprintf(&b, "service n%d/s%d", w.IntN(3), w.IntN(6))
	b.WriteString(
		w.maybe(
			2,
			"families=6",
			"families=4,6 policy=prefer",
			"families=6,4 policy=require",
			"families=4,6 policy=require",
		),
	)
	b.WriteString(w.maybe(2, "key=k", "key=k", "key=l"))
	b.WriteString(w.maybe(2, "ports=81", "ports=82", "ports=80,udp/80", "ports=81,83"))
	b.WriteString(w.maybe(3, "local=x", "local=y", "local=", "pods=x"))
	b.WriteString(w.maybe(3, "different-pods"))
	b.WriteString(w.maybe(8, "recorded="))
	b.WriteString(w.maybe(3, "labels=tier=web", "labels=tier=db"))
	b.WriteString(w.maybe(6, "ask="+w.four(), "ask="+w.six(), "ask="+w.six()+","+w.four()))
	b.WriteString(w.maybe(8, "askpool=p0", "askpool=p1", "askpool=p2", "askpool=p9"))
	b.WriteString(w.maybe(20, "headless", "invalid=bad"))
	b.WriteString(w.maybe(12, "deleting"))
	b.WriteString(w.maybe(12, "has="+w.four(), "has="+w.four()+","+w.six(), "has="+w.six()+","+w.six()+","+w.four()))
	b.WriteString(w.maybe(12, "from=", "from=p0", "from=p1,p2", "from=p9"))
	b.WriteString(w.maybe(8, "born=3", "born=5"))
	must(w.cluster.edit(b.String()))
}

func (w *world) four() string { return fmt.Sprintf("10.0.%d.%d", w.IntN(5), w.IntN(9)) }
func (w *world) six() string  { return fmt.Sprintf("2001:db8:%d::%d", w.IntN(5), w.IntN(8)) }
