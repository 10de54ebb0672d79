// SPDX-License-Identifier: Apache-2.0

package dynamic_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

var addr = netip.MustParseAddr

// world is a controller with its cluster: it writes each plan back.
type world struct {
	*testing.T
	model.Snapshot
	nodes   []dynamic.NodeReport
	missing dynamic.MissingReports
	now     time.Time
	plan    dynamic.Result
	again   time.Time
	// events are the addresses that were added and cleared.
	events []string
}

func newWorld(t *testing.T, pools ...model.Pool) *world {
	t.Helper()
	w := &world{T: t, Snapshot: model.Snapshot{Pools: pools}, now: time.Unix(1e9, 0)}
	w.grow(3)
	return w
}

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func key(name string) model.ServiceKey { return model.ServiceKey{Namespace: "ns", Name: name} }

func (w *world) add(name string, families ...model.Family) *model.Service {
	n := len(w.Services)
	w.Services = append(w.Services, model.Service{
		Key: key(name), Created: w.now.Add(time.Duration(n)), Families: families, FamilyPolicy: model.RequireDualStack,
		Ports: []model.Port{{Protocol: "TCP", Number: uint16(n + 1)}},
	})
	return &w.Services[n]
}

// converge reconciles until nothing changes.
func (w *world) converge() {
	w.Helper()
	state := func() (s string) {
		for _, p := range w.Pools {
			s += fmt.Sprint(p.Ranges, p.Prefix, p.DHCP)
		}
		return s + fmt.Sprint(w.Services)
	}
	for range 8 {
		before := state()
		w.plan = dynamic.Plan(w.Snapshot)
		if state() != before {
			w.Fatal("Plan has changed its snapshot")
		}
		reports, _ := w.missing.Await(w.Nodes, w.nodes, w.now)
		w.Pools, w.again = dynamic.Next(&w.Snapshot, &w.plan, reports, w.now)
		w.write()
		if state() == before {
			return
		}
	}
	w.Fatal("it does not converge")
}

func (w *world) write() {
	for i := range w.Services {
		svc := &w.Services[i]
		d := w.decision(svc.Key.Name)
		svc.Assigned = d.Addresses
		svc.AssignedPools = d.Pools
		svc.Tentative = d.Addresses // no speaker announces them
		for _, a := range d.Added {
			w.events = append(w.events, "+"+a.String())
		}
		for _, c := range d.Cleared {
			w.events = append(w.events, "-"+c.Address.String())
		}
	}
	for i := range w.Pools {
		p := &w.Pools[i]
		if p.Prefix != nil {
			p.Ranges = prefixRanges(p.Prefix)
			p.Frozen = !p.Prefix.Current.IsValid()
		}
		if p.DHCP != nil {
			p.Ranges = leasedRanges(p.DHCP)
		}
		slices.SortFunc(p.Ranges, func(a, b model.Range) int { return a.From.Compare(b.From) })
	}
}

// prefixRanges returns the ranges that a snapshot has for a pool that follows a prefix.
func prefixRanges(source *model.PrefixSource) (out []model.Range) {
	for _, prefix := range []netip.Prefix{source.Current, source.Old} {
		if prefix.IsValid() {
			from := model.InPrefix(prefix, source.Suffixes.From)
			out = append(out, model.Range{From: from, To: model.InPrefix(prefix, source.Suffixes.To)})
		}
	}
	return out
}

// leasedRanges returns the ranges that a snapshot has for a DHCP pool.
func leasedRanges(source *model.DHCPSource) (out []model.Range) {
	for _, l := range source.Leases {
		if l.Address.IsValid() {
			out = append(out, model.Range{From: l.Address, To: l.Address})
		}
	}
	return out
}

func (w *world) decision(name string) ipam.Decision {
	return w.plan.Services[slices.IndexFunc(w.plan.Services, func(d ipam.Decision) bool { return d.Key.Name == name })]
}

// wantAllocation converges, and compares the addresses of a Service, or its reason if it has none.
func (w *world) wantAllocation(name, want string) {
	w.Helper()
	w.converge()
	d := w.decision(name)
	if got := cmp.Or(strings.Trim(fmt.Sprint(d.Addresses), "[]"), string(d.Reason.Code)); got != want {
		w.Fatalf("%s has %s (%s), want %s", name, got, d.Reason, want)
	}
	for _, a := range d.Addresses { // otherwise they would look like those of another controller
		if !slices.Contains(strings.Fields(d.Reason.Text), a.String()) {
			w.Errorf("%q does not name %s", d.Reason.Text, a)
		}
	}
}

func (w *world) wantEvents(want string) {
	w.Helper()
	if got := strings.Join(w.events, " "); got != want {
		w.Errorf("events are %s, want %s", got, want)
	}
	w.events = nil
}

const one, two, three = "2001:db8:1::/64", "2001:db8:2::/64", "2001:db8:3::/64"

func following() model.Pool {
	return model.Pool{Name: "home", AutoAssign: true, Frozen: true, Prefix: &model.PrefixSource{
		Suffixes: model.Range{
			From: addr("::1:1"),
			To:   addr("::1:ff"),
		}, Within: netip.MustParsePrefix("2000::/3"), KeepOld: time.Hour,
	}}
}

// reportSubnets gives the first nodes some subnets, of which the first ones are preferred.
func (w *world) reportSubnets(nodes, preferred int, subnets ...string) {
	for i := range nodes {
		w.nodes[i].Subnets = prefixes(subnets...)
		w.nodes[i].Preferred = prefixes(subnets[:preferred]...)
	}
}

func TestServiceKeepsItsSuffix(t *testing.T) {
	t.Parallel()
	w := newWorld(t, following())
	w.add("suffix", model.IPv6).Request.Addresses = []netip.Addr{addr("::1:7")}
	w.add("whole", model.IPv6).Request.Addresses = []netip.Addr{addr("2001:db8:1::1:1")}
	w.add("any", model.IPv6)
	w.Reservations = []model.Reservation{
		{Key: key("kept"), Addresses: []netip.Addr{addr("::1:2")}, Services: []string{"later"}},
	}
	w.wantAllocation("any", string(reason.NoEligiblePool))
	w.reportSubnets(3, 2, one, "fd00::/64")
	w.wantAllocation("any", "2001:db8:1::1:3")
	w.wantEvents("+2001:db8:1::1:7 +2001:db8:1::1:1 +2001:db8:1::1:3")

	w.reportSubnets(3, 2, two, one) // the router prefers both
	w.wantAllocation("any", "2001:db8:2::1:3 2001:db8:1::1:3")
	w.wantEvents("+2001:db8:2::1:7 +2001:db8:2::1:1 +2001:db8:2::1:3")
	w.add("later", model.IPv6)
	w.wantAllocation("later", "2001:db8:2::1:2")
	if w.again != w.now.Add(time.Hour) {
		t.Errorf("the next reconcile is at %v", w.again)
	}

	w.now = w.again
	w.events = nil
	w.wantAllocation("any", "2001:db8:2::1:3")
	w.wantEvents("-2001:db8:1::1:7 -2001:db8:1::1:1 -2001:db8:1::1:3")
}

func TestPrefixSelection(t *testing.T) {
	t.Parallel()
	const first, both = "2001:db8:1::1:1", "2001:db8:2::1:1 2001:db8:1::1:1"
	for name, c := range map[string]struct {
		change func(w *world)
		want   string
	}{
		"one node has another":  {func(w *world) { w.reportSubnets(1, 1, two) }, first},
		"only one node has any": {func(w *world) { w.reportSubnets(3, 0); w.reportSubnets(1, 1, two) }, first},
		"one calls the others dead": {func(w *world) {
			w.reportSubnets(1, 1, two)
			w.nodes[1].Dead = true
			w.nodes[2].Dead = true
		}, first},
		"no router confirms it":     {func(w *world) { w.reportSubnets(3, 1, one, two) }, first},
		"withdrawn, no replacement": {func(w *world) { w.reportSubnets(3, 0, one) }, first},
		"no speaker reports":        {func(w *world) { w.nodes = nil }, first},
		"not within":                {func(w *world) { w.reportSubnets(3, 1, "fd00::/64", one) }, first},
		"most nodes":                {func(w *world) { w.reportSubnets(2, 1, two, one) }, both},
		"a cluster of one":          {func(w *world) { w.reportSubnets(1, 1, two, one); w.nodes = w.nodes[:1] }, both},
		"the old one is not valid":  {func(w *world) { w.reportSubnets(3, 1, two) }, "2001:db8:2::1:1"},
		"and back": {func(w *world) {
			w.reportSubnets(3, 1, two, one)
			w.converge()
			w.reportSubnets(3, 1, one)
		}, first},
		"twice": {func(w *world) {
			w.reportSubnets(3, 2, two, one)
			w.converge()
			w.reportSubnets(3, 3, three, two, one)
		}, "2001:db8:3::1:1 " + first},
		"twice, the first ends": {func(w *world) {
			w.reportSubnets(3, 2, two, one)
			w.converge()
			w.reportSubnets(3, 2, three, two, one)
		}, "2001:db8:3::1:1 2001:db8:2::1:1"},
		"one of two denies the current prefix": {func(w *world) {
			w.nodes = w.nodes[:2]
			w.Pools[0].Prefix.Unused = prefixes(two)
			w.reportSubnets(2, 2, one, two)
			w.reportSubnets(1, 1, two)
		}, first},
		"both have lost the current prefix": {func(w *world) {
			w.nodes = w.nodes[:2]
			w.Pools[0].Prefix.Unused = prefixes(two)
			w.reportSubnets(2, 1, two, one)
		}, both},
		"the status is lost": {func(w *world) { w.Pools[0] = following() }, first},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, following())
			w.add("a", model.IPv6)
			w.reportSubnets(3, 1, one)
			w.wantAllocation("a", first)
			c.change(w)
			w.wantAllocation("a", c.want)
		})
	}
}

func leasing() model.Pool {
	return model.Pool{Name: "dhcp", AutoAssign: true, DHCP: &model.DHCPSource{MaxLeases: 2}}
}

// report lets one node report a lease for an hour, or a problem with the lease that it has.
func (w *world) report(node int, name, address, problem string) *model.Lease {
	isOfService := func(l model.Lease) bool { return l.Service.Name == name }
	listed := w.Pools[0].DHCP.Leases
	leases := w.nodes[node].Leases["dhcp"]
	if !slices.ContainsFunc(leases, isOfService) {
		leases = append(leases, model.Lease{Service: key(name), MAC: listed[slices.IndexFunc(listed, isOfService)].MAC})
	}
	w.nodes[node].Leases = map[string][]model.Lease{"dhcp": leases}
	l := &leases[slices.IndexFunc(leases, isOfService)]
	l.Problem = problem
	if address != "" {
		l.Address = addr(address)
		l.Since = w.now
		l.Until = w.now.Add(time.Hour)
	}
	return l
}

// answer lets all clients of the pool report the same, and the other nodes nothing.
func (w *world) answer(name, address, problem string) {
	for i := range w.nodes {
		if slices.Contains(w.Pools[0].DHCP.Clients, w.nodes[i].Node) {
			w.report(i, name, address, problem)
		} else {
			w.nodes[i].Leases = nil
		}
	}
}

// forgetLeases removes the leases from all reports.
func (w *world) forgetLeases() {
	for i := range w.nodes {
		w.nodes[i].Leases = nil
	}
}

// grow adds nodes until there are that many.
func (w *world) grow(nodes int) {
	for len(w.nodes) < nodes {
		name := model.NodeName(fmt.Sprint("n", len(w.nodes)+1))
		w.nodes = append(w.nodes, dynamic.NodeReport{Node: name, Subnets: prefixes("192.168.2.0/24")})
	}
}

func (w *world) lists(want string) {
	w.Helper()
	got := fmt.Sprint(w.Pools[0].DHCP.Clients)
	for _, l := range w.Pools[0].DHCP.Leases {
		got += " " + l.Service.Name
	}
	if got != want {
		w.Errorf("the pool lists %q, want %q", got, want)
	}
}

func TestLeaseLifecycle(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.add("a", model.IPv4)
	w.wantAllocation("a", string(reason.LeasePending))
	if use := w.plan.Pools[0]; use.IPv4.Assigned != 0 || use.IPv4.Total != 2 || use.Services != 0 {
		t.Errorf("the pool counts %+v", use)
	}
	w.answer("a", "", "no server")
	w.wantAllocation("a", string(reason.LeaseFailed))
	w.answer("a", "192.168.2.50", "")
	w.wantAllocation("a", "192.168.2.50")
	w.wantEvents("+192.168.2.50")

	w.now = w.now.Add(time.Minute)
	w.answer("a", "192.168.2.51", "")
	w.wantAllocation("a", "192.168.2.51")
	w.wantEvents("+192.168.2.51 -192.168.2.50")
	ends := w.now.Add(time.Hour)
	if w.again != ends.Add(-time.Hour/8) {
		t.Errorf("the next reconcile is at %v", w.again)
	}
	w.answer("a", "", "no server")
	w.wantAllocation("a", "192.168.2.51")
	if w.decision("a").Reason.Code != reason.LeaseNotRenewed ||
		!strings.Contains(w.decision("a").Reason.Text, "is not being renewed: no server") {
		t.Errorf("it says %s", w.decision("a").Reason)
	}

	w.now = ends
	w.wantAllocation("a", string(reason.LeaseFailed))
	w.wantEvents("-192.168.2.51")
	w.Services = nil
	w.converge()
	w.lists("[n1 n2 n3]")
}

func TestLeasesFollowPoolRules(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing(),
		model.Pool{Name: "six", AutoAssign: true, Ranges: []model.Range{{From: addr("fd00::1"), To: addr("fd00::9")}}})
	w.add("a", model.IPv4).SharingKey = "k"
	w.add("mate", model.IPv4).SharingKey = "k"
	w.add("dual", model.IPv6, model.IPv4)
	w.add("more", model.IPv4)
	w.Reservations = []model.Reservation{{Key: key("r"), Pool: "dhcp", IPv4: 1}}
	w.wantAllocation("more", string(reason.PoolsExhausted))
	w.wantAllocation("dual", string(reason.LeasePending))
	w.lists("[n1 n2 n3] a dual")
	w.answer("a", "", "no server")
	w.wantAllocation("mate", string(reason.LeaseFailed))
	w.answer("a", "192.168.2.50", "")
	w.wantAllocation("mate", "192.168.2.50")
	w.answer("dual", "192.168.2.51", "")
	w.wantAllocation("dual", "fd00::1 192.168.2.51")

	w.Services = w.Services[1:]
	w.wantAllocation("mate", "192.168.2.50")
	w.lists("[n1 n2 n3] a dual")
	w.Services = w.Services[1:]
	w.wantAllocation("more", string(reason.LeasePending)) // a lease of its own, with its own name
	w.lists("[n1 n2 n3] dual more")
	w.nodes = nil
	w.wantAllocation("more", string(reason.LeaseFailed))
	w.wantAllocation("dual", "fd00::1 192.168.2.51")
}

// A pending lease has no IP, so no Service can request it and no message can name one.
func TestPendingLease(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.Pools[0].DHCP.MaxLeases = 1
	w.add("a", model.IPv4).SharingKey = "k"
	w.add("joins", model.IPv4).SharingKey = "k"
	w.add("clashes", model.IPv4).SharingKey = "k"
	w.Services[2].Ports = w.Services[0].Ports
	w.add("requests", model.IPv4).Request.Addresses = []netip.Addr{addr("0.0.0.1")}

	want := ipam.PendingLease{Pool: "dhcp", Holder: key("a")}
	for _, name := range []string{"a", "joins"} {
		w.wantAllocation(name, string(reason.LeasePending))
		if got := w.decision(name).PendingLease; got == nil || *got != want {
			t.Errorf("%s waits for %v, want %v", name, got, want)
		}
	}
	w.wantAllocation("clashes", string(reason.SharingRefused))
	w.wantMessage("clashes", `a pending lease of pool "dhcp" belongs to Service ns/a`)
	w.wantAllocation("requests", string(reason.AddressNotInPool))
	w.lists("[n1 n2 n3] a")
}

func TestListedIPIsRenewed(t *testing.T) {
	t.Parallel()
	p := leasing()
	lease := model.Lease{Address: addr("192.168.2.50")}
	s := &model.Snapshot{Nodes: []model.Node{{Name: "n1", Addresses: []netip.Addr{lease.Address}}}}
	if why := dynamic.RefusalReason(s, &p, &lease, lease.Address); why != "" {
		t.Errorf("the renewal is refused: %s", why)
	}
}

func TestRefusalReason(t *testing.T) {
	t.Parallel()
	p := leasing()
	p.DHCP.Subnet = netip.MustParsePrefix("192.168.2.0/24")
	p.DHCP.Leases = []model.Lease{{MAC: "a", Address: addr("192.168.2.50")}, {MAC: "b", Address: addr("192.168.2.51")}}
	s := &model.Snapshot{
		Nodes: []model.Node{{Name: "n1", Addresses: []netip.Addr{addr("192.168.2.11")}}},
		Pools: []model.Pool{
			p,
			{Name: "plain", Ranges: []model.Range{{From: addr("192.168.2.128"), To: addr("192.168.2.140")}}},
		},
	}
	for a, want := range map[string]string{
		"192.168.2.11":  "node n1",
		"192.168.2.130": "plain",
		"192.168.2.51":  "distinguish clients",
		"10.0.0.1":      "spec.dhcp.subnet",
		"192.168.2.50":  "",
		"192.168.2.52":  "",
	} {
		if got := dynamic.RefusalReason(s, &p, &p.DHCP.Leases[0], addr(a)); !strings.Contains(got, want) ||
			(got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", a, got, want)
		}
	}
}

func TestHostname(t *testing.T) {
	t.Parallel()
	namespace := strings.Repeat("n", 62)
	if got := dynamic.Hostname(model.ServiceKey{Name: "web", Namespace: namespace}); got != namespace {
		t.Errorf("got %q", got)
	}
}

// leased returns a world in which Service a has 192.168.2.50, which all three nodes report.
func leased(t *testing.T) *world {
	t.Helper()
	w := newWorld(t, leasing())
	w.add("a", model.IPv4)
	w.converge()
	w.answer("a", "192.168.2.50", "")
	w.wantAllocation("a", "192.168.2.50")
	w.events = nil
	return w
}

func (w *world) wantMessage(name, want string) {
	w.Helper()
	if got := w.decision(name).Reason.Text; !strings.Contains(got, want) {
		w.Errorf("%s says %q, want %q", name, got, want)
	}
}

func TestOccupiedLease(t *testing.T) {
	t.Parallel()
	w := leased(t)
	a := addr("192.168.2.50")
	w.Occupied = []model.Occupied{
		{IP: a, By: "the control plane", Kind: model.ControlPlaneAddress},
	}
	w.wantAllocation("a", string(reason.LeaseFailed))
	w.wantMessage("a", "belongs to the control plane")
	w.Occupied = nil
	w.wantAllocation("a", "192.168.2.50")
	w.wantEvents("-192.168.2.50 +192.168.2.50")
}

func TestInvalidReports(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.Nodes = []model.Node{{Name: "n2", Addresses: []netip.Addr{addr("192.168.2.12")}}}
	w.add("b", model.IPv4)
	w.converge()
	for a, why := range map[string]string{
		"192.168.2.12": "node n2",
		"192.168.2.50": "ns/a already uses it",
		"127.0.0.1":    "not a valid IPv4 host",
		"0.0.0.1":      "not a valid IPv4 host",
		"fd00::1":      "not a valid IPv4 host",
	} {
		w.answer("b", a, "")
		w.wantAllocation("b", string(reason.LeaseFailed))
		w.wantMessage("b", why)
	}
}

func TestSubnetChanges(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.reportSubnets(3, 0, "10.0.0.0/24")
	w.add("b", model.IPv4)
	w.wantAllocation("b", string(reason.LeasePending))
	w.answer("b", "10.0.0.50", "")
	w.wantAllocation("b", "10.0.0.50")
	w.answer("a", "", "no interface")
	w.wantAllocation("a", "192.168.2.50")
	w.lists("[n1 n2 n3] a b")
	w.grow(4)
	w.Pools[0].DHCP.Subnet = prefixes("10.1.0.0/24")[0]
	w.nodes[3].Subnets = prefixes("10.1.0.0/24")
	w.converge()
	if clients := w.Pools[0].DHCP.Clients; !slices.Contains(clients, "n4") {
		t.Errorf("the clients are %v, but only n4 is in the new subnet", clients)
	}
}

func TestWrongSubnet(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.Pools[0].DHCP.Subnet = netip.MustParsePrefix("192.168.3.0/24")
	for range 4 {
		w.now = w.now.Add(30 * time.Minute)
		w.answer("a", "192.168.2.50", "")
		w.wantAllocation("a", "192.168.2.50")
		w.lists("[n1 n2 n3] a")
	}
	w.add("b", model.IPv4)
	w.converge()
	w.answer("b", "192.168.2.51", "")
	w.wantAllocation("b", string(reason.LeaseFailed))
	w.wantMessage("b", "not in spec.dhcp.subnet")
}

// A lease that is not renewed says so before it ends, even if no speaker reports a problem.
func TestOverdueLease(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(w *world){
		"the client is stuck":      func(*world) {},
		"the client says nothing":  (*world).forgetLeases,
		"no node is in its subnet": func(w *world) { w.reportSubnets(3, 0, "10.0.0.0/24") },
		"the clock of the client is slow": func(w *world) {
			w.now = w.now.Add(-2 * time.Hour)
			w.answer("a", "192.168.2.50", "")
			w.now = w.now.Add(2 * time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := leased(t)
			fault(w)
			w.converge()
			w.now = w.again
			w.wantAllocation("a", "192.168.2.50")
			if w.decision("a").Reason.Code != reason.LeaseNotRenewed {
				t.Fatalf("it says %s", w.decision("a").Reason)
			}
			w.reportSubnets(3, 0, "192.168.2.0/24")
			w.converge()
			w.answer("a", "192.168.2.50", "")
			w.wantAllocation("a", "192.168.2.50")
			if w.decision("a").Reason.Code != reason.AddressAssigned {
				t.Errorf("it says %s", w.decision("a").Reason)
			}
			w.wantEvents("")
		})
	}
}

// The pool never takes over a lease that has ended, so only the report shows that the clock of the client is slow.
func TestFirstLeaseWithASlowClock(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.add("a", model.IPv4)
	w.converge()
	w.answer("a", "192.168.2.50", "")
	w.now = w.now.Add(2 * time.Hour)
	w.wantAllocation("a", string(reason.LeaseFailed))
	w.wantMessage("a", "clocks")
}

// A Service whose request is wrong keeps its address and its reason. It is still warned that its lease expires.
func TestLeaseWithInvalidRequest(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.Services[0].Request.Pool = "gone"
	w.answer("a", "", "no server")
	w.wantAllocation("a", "192.168.2.50")
	if w.decision("a").Reason.Code != reason.UnknownPool {
		t.Errorf("it says %s", w.decision("a").Reason)
	}
	w.wantMessage("a", "is not being renewed: no server")
}

func TestClientNodesRotate(t *testing.T) {
	t.Parallel()
	w := newWorld(t, leasing())
	w.grow(5)
	w.add("a", model.IPv4)
	w.converge()
	for _, interim := range []string{string(reason.LeaseFailed), "192.168.2.50"} { // a new lease, and a renewal
		clients := map[model.NodeName]bool{}
		reasons := map[reason.Reason]bool{}
		for range w.nodes {
			w.answer("a", "", "no server")
			w.wantAllocation("a", interim)
			clients[w.Pools[0].DHCP.Clients[0]] = true
			clients[w.Pools[0].DHCP.Clients[2]] = true
			reasons[w.decision("a").Reason] = true
			w.now = w.again
		}
		if len(clients) != len(w.nodes) || len(reasons) != 1 {
			t.Fatalf("the nodes %v have asked, with the reasons %v", clients, reasons)
		}
		w.converge()
		good := fmt.Sprint(w.Pools[0].DHCP.Clients, " a")
		w.answer("a", "192.168.2.50", "")
		w.wantAllocation("a", "192.168.2.50")
		w.now = w.now.Add(time.Minute)
		w.converge()
		w.lists(good)
	}
}

func TestDeadClientIsReplaced(t *testing.T) {
	t.Parallel()
	w := leased(t)
	w.grow(4)
	w.nodes[0].Dead = true
	w.converge()
	w.nodes[0].Dead = false
	w.converge()
	w.lists("[n2 n3 n4] a")
}

func TestLeasesAreLost(t *testing.T) {
	t.Parallel()
	w := leased(t)
	before := w.Pools[0].DHCP.Leases[0]
	w.Pools[0] = leasing()
	w.wantAllocation("a", "192.168.2.50")
	w.wantEvents("")
	if w.Pools[0].DHCP.Leases[0] != before {
		t.Errorf("the pool lists %v", w.Pools[0].DHCP.Leases)
	}

	w.Pools[0] = leasing()
	w.forgetLeases() // and no server confirms the address
	w.wantAllocation("a", "192.168.2.50")
	w.wantEvents("")
	w.now = w.now.Add(5 * time.Minute)
	w.answer("a", "", "no server")
	w.wantAllocation("a", string(reason.LeaseFailed))
}

func TestAddressOfAnUnreadablePool(t *testing.T) {
	t.Parallel()
	w := newWorld(t, following(),
		model.Pool{Name: "static", Ranges: []model.Range{{From: addr("2001:db8:9::1:1"), To: addr("2001:db8:9::1:2")}}})
	w.reportSubnets(3, 1, one)
	w.add("pool", model.IPv6).Request.Pool = "static"
	w.add("address", model.IPv6).Request.Addresses = []netip.Addr{addr("2001:db8:9::1:2")}
	w.converge()
	w.Pools[1].Ranges = nil
	w.Pools[1].Frozen = true
	w.wantAllocation("pool", "2001:db8:9::1:1")
	w.wantAllocation("address", "2001:db8:9::1:2")
}

func TestSuffixOfTheRequestedPool(t *testing.T) {
	t.Parallel()
	w := newWorld(t, following(), following())
	w.Pools[1].Name = "local"
	w.Pools[1].Prefix.Within = netip.MustParsePrefix("fd00::/8")
	w.reportSubnets(3, 2, one, "fd00::/64")
	w.add("a", model.IPv6).Request = model.Request{Pool: "local", Addresses: []netip.Addr{addr("::1:7")}}
	w.wantAllocation("a", "fd00::1:7")
}
