// SPDX-License-Identifier: Apache-2.0

package election

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// loneNode is a Machine and its responder, in a cluster without other speakers.
type loneNode struct {
	*Machine
	answers    *l2.Machine
	clock      time.Time
	candidates []announce.Candidate
	packets    []l2.Packet // what the responder has sent in the last run
}

func newLoneNode(cfg l2.Config) *loneNode {
	n := &loneNode{
		Machine:    New(Config{Self: "a", Addr: netip.MustParseAddr("10.0.0.1")}),
		answers:    l2.New(cfg),
		clock:      time.Unix(1_800_000_000, 0),
		candidates: []announce.Candidate{{Node: "a"}},
	}
	var nics []LocalNIC
	for i := range byte(3) {
		addr := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, i, 0, 1}), 16)
		nic := replication.NICRecord{Name: fmt.Sprint("eth", i), MAC: l2.MAC{2, i}, Up: true}
		nic.Addrs = []netip.Prefix{addr}
		nics = append(nics, LocalNIC{NICRecord: nic, Index: 1 + int(i)})
	}
	n.Tick(n.clock)
	n.SetInterfaces(nics)
	return n
}

// group returns a group with one new VIP on the subnet of a NIC.
func (n *loneNode) group(nic, host int) *announce.Group {
	vips := []netip.Addr{netip.AddrFrom4([4]byte{10, byte(nic), byte(1 + host>>8), byte(host)})}
	return &announce.Group{Key: vips[0], Addresses: vips, Tentative: vips, IDs: []uint64{1}, Candidates: n.candidates}
}

// run gives the machine a plan, and lets time pass.
func (n *loneNode) run(groups Groups, d time.Duration) {
	n.packets = n.packets[:0]
	n.SetPlan(Plan{Groups: groups, Nodes: []model.NodeName{"a"}})
	for end := n.clock.Add(d); n.clock.Before(end); n.clock = n.clock.Add(50 * time.Millisecond) {
		n.Tick(n.clock)
		if n.NeedsResponderState() {
			n.SetResponderState(n.answers.Status())
		}
		if ready := n.Ready(); ready.Responder != nil {
			n.answers.Set(n.clock, *ready.Responder)
		}
		for next := n.answers.Next(); !next.IsZero() && !next.After(n.clock); next = n.answers.Next() {
			n.packets = n.answers.Tick(n.clock, n.packets)
		}
	}
}

// settle gives the machine many groups, and runs until it has announced them.
func (n *loneNode) settle(t *testing.T, count int) (groups Groups) {
	t.Helper()
	for host := range count {
		g := n.group(1, host)
		g.Tentative = nil
		g.Owner = "a"
		groups = groups.With(g.Key, g)
	}
	n.run(groups, 30*time.Second)
	if got := n.answers.Status().VIPs.Len(); got != count || n.plan.census.probed.Len() > 0 {
		t.Fatalf("%d of %d VIPs are answered, %d probed", got, count, n.plan.census.probed.Len())
	}
	return groups
}

// withoutRefresh has no packets but those that an event causes, and no limit on them.
func withoutRefresh() l2.Config {
	cfg := l2.DefaultConfig()
	cfg.Refresh = 0
	cfg.Rate = 0
	cfg.Repeats = cfg.Repeats[:2]
	return cfg
}

// randomChange adds, replaces or deletes a group. Neighbouring groups compete for a VIP, which thus moves.
func (n *loneNode) randomChange(rng *rand.Rand, groups Groups) Groups {
	g := n.group(rng.IntN(3), 2*rng.IntN(2))
	between := g.Key.Next()
	if g.Key.As4()[3] > 0 {
		between = g.Key.Prev()
	}
	taken := false
	for other := range groups.Values() {
		taken = taken || other.Key != g.Key && other.Has(between)
	}
	switch rng.IntN(6) {
	case 0, 1:
		return groups.With(g.Key, nil)
	case 2:
		g.Candidates = slices.Clone(g.Candidates)
	case 3:
		g.Candidates = nil
	case 4:
		g.Owner = "b"
		g.Candidates = []announce.Candidate{{Node: "a"}, {Node: "b"}}
	}
	if !taken && rng.IntN(2) == 0 {
		g.Addresses = slices.SortedFunc(slices.Values([]netip.Addr{g.Key, between}), netip.Addr.Compare)
		if rng.IntN(3) == 0 {
			g.Addresses = []netip.Addr{between} // no advertisement covers the key
		}
	}
	return groups.With(g.Key, g)
}

// summary is what a Machine maintains one group at a time.
type summary struct {
	Groups        []*announce.Group
	WithDuty      int
	Monitored     []model.NodeName
	Probed        []netip.Addr
	RingUsers     int
	VIPInterfaces []string
}

func (n *loneNode) maintainedSummary() summary {
	s := summary{
		WithDuty:      n.plan.census.withDuty,
		Monitored:     n.plan.census.monitored.nodes(),
		Probed:        slices.Collect(n.plan.census.probed.Keys()),
		VIPInterfaces: n.local.vipInterfaces(n.plan, n.cluster),
	}
	for _, g := range n.plan.groups {
		s.Groups = append(s.Groups, g.Group)
	}
	for _, shared := range n.plan.rings {
		s.RingUsers += shared.groups
	}
	return s
}

func (n *loneNode) fullSummary(groups Groups) summary {
	s := summary{Groups: slices.Collect(groups.Values())}
	for _, g := range n.plan.groups {
		if g.state.hasDuty() {
			s.WithDuty++
		}
		if g.monitor.owner != "" && !slices.Contains(s.Monitored, g.monitor.owner) {
			s.Monitored = append(s.Monitored, g.monitor.owner)
		}
		if slices.ContainsFunc(g.answers, isProbed) {
			s.Probed = append(s.Probed, g.Key)
		}
		s.RingUsers += min(len(g.Candidates), 1)
	}
	for _, nic := range n.local.interfaces {
		hasVIP := func(g *group) bool { return n.local.hasVIPOn(g, nic, n.cluster.segments) }
		if slices.ContainsFunc(n.plan.groups, hasVIP) {
			s.VIPInterfaces = append(s.VIPInterfaces, nic.Name)
		}
	}
	return s
}

func TestDifferencesEqualFullPass(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		n := newLoneNode(l2.DefaultConfig())
		var groups Groups
		for step := range 200 {
			for range 1 + rng.IntN(3) { // the machine skips the versions in between
				groups = n.randomChange(rng, groups)
			}
			n.run(groups, time.Duration(100+rng.IntN(900))*time.Millisecond)
			if err := n.CheckInvariants(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			if got, want := n.maintainedSummary(), n.fullSummary(groups); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: got %+v, want %+v", seed, step, got, want)
			}
		}
	}
}

// A speaker regularly replaces all groups with those of a full plan.
func TestEqualPlanSendsNothing(t *testing.T) {
	t.Parallel()
	n := newLoneNode(withoutRefresh())
	var copies []announce.Group
	candidates := slices.Clone(n.candidates)
	for g := range n.settle(t, 10).Values() {
		clone := *g
		clone.Candidates = candidates
		copies = append(copies, clone)
	}
	claims := n.Claims()
	status := n.answers.Status()
	n.run(GroupsOf(copies...), 5*time.Second)
	if len(n.packets) > 0 || !slices.Equal(claims, n.Claims()) || status.VIPs != n.answers.Status().VIPs {
		t.Errorf("sent %v, and the claims are %v instead of %v", n.packets, n.Claims(), claims)
	}
}

//nolint:paralleltest // it counts the allocations of the process
func TestCostOfNewGroup(t *testing.T) {
	bytesPerGroup := func(count int) uint64 {
		const added = 20
		n := newLoneNode(withoutRefresh())
		groups := n.settle(t, count)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range added {
			g := n.group(1, count+i)
			groups = groups.With(g.Key, g)
			n.run(groups, 2*time.Second)
			if state := n.State(g.Key); state != Owner {
				t.Fatalf("the new group is %v", state)
			}
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / added
	}
	few := bytesPerGroup(100)
	many := bytesPerGroup(10_000)
	t.Logf("a new group allocates %d bytes among 100, and %d among 10,000", few, many)
	if many > 2*few {
		t.Error("the cost grows with the number of groups")
	}
}
