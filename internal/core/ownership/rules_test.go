// SPDX-License-Identifier: Apache-2.0

package ownership_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
)

const one, two = "192.0.2.1", "192.0.2.2"

func pair(nodes ...lb.NodeName) []announce.Group {
	return []announce.Group{group(one, nodes...), group(two, nodes...)}
}

// Rule 1: an owner keeps its addresses when others come, also one that comes first
// in hash order.
func TestOwnerStays(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n3")
	c.expect("at first", "n1", "n1")
	c.join("n2")
	c.run(10 * time.Second)
	c.expect("n2 has come, which is first for "+one, "n1", "n1")
}

// Rule 1: an owner that is no candidate any more has time to hand its group over. If
// it does not know of it, another node takes the group.
func TestOwnerIsNoCandidate(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	c.expect("at first", "n2", "n1")
	c.nodes["n1"].SetGroups(pair("n1"))
	c.work()
	c.run(500 * time.Millisecond)
	c.expect("only n1 knows the new plan", "n2", "n1")
	c.run(200 * time.Millisecond)
	c.expect("n2 has not reacted", "n1", "n1")
	c.run(5 * time.Minute)
	c.expect("n2 still has the old plan", "n1", "n1")
}

// Rule 1: two nodes whose plans contradict each other do not fight for an address.
func TestContradiction(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	c.nodes["n1"].SetGroups(pair("n1"))
	c.nodes["n2"].SetGroups(pair("n2"))
	c.work()
	moves, last := 0, c.owners()[one]
	for range 10 * 60 {
		c.run(100 * time.Millisecond)
		if owner := c.owners()[one]; owner != last {
			moves, last = moves+1, owner
		}
	}
	if moves > 4 {
		t.Errorf("%s moves %d times in a minute", one, moves)
	}
}

// Rule 2: the first node in order takes what a dead one had. It keeps that when the dead one is back.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
	c.expect("at first", "n2", "n1")
	c.kill("n2")
	c.expect("n2 is dead", "n1", "n1")
	if owner, _ := c.nodes["n3"].Owner(addr(one)); owner != "n1" {
		t.Errorf("n3 believes that %q owns %s, want n1", owner, one)
	}
	c.join("n2")
	c.run(time.Second)
	c.expect("n2 is back", "n1", "n1")
}

// Rule 2: old news of a dead node, as others tell it after a partition, does not bring it back. Nobody would answer until it
// is forgotten.
func TestOldNewsOfTheDead(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
	c.kill("n2")
	c.expect("n2 is dead", "n1", "n1")
	claim := c.nodes["n3"].Claims()[0]
	news := claims.Message{Sender: "n3", Claims: []claims.Claim{{Address: claim.Address, Epoch: claim.Epoch + 1, Node: "n2"}}}
	c.receive(c.nodes["n1"], news.Encode())
	c.work()
	c.expect("n3 tells what n2 has claimed", "n1", "n1")
}

// Rule 2: a node that does not claim in its turn is passed over.
func TestPassedOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
	c.nodes["n1"].SetGroups(nil)
	c.kill("n2")
	c.run(1900 * time.Millisecond)
	c.expect("it is the turn of n1, which does not know of the Service", "")
	c.run(200 * time.Millisecond)
	c.expect("n1 has not claimed it for 2 s", "n3")
}

// Rule 3: whoever leaves answers until its successor does.
func TestLeave(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
	c.lost["n1"] = true
	c.nodes["n2"].Leave()
	c.work()
	c.expect("n1 has not heard of it", "n2", "n1")
	for _, a := range c.nodes["n2"].Answers() {
		if !a.Silent {
			t.Errorf("n2 announces %v still: n1's announcement must be the last", a.IP)
		}
	}
	c.lost["n1"] = false
	c.run(50 * time.Millisecond)
	c.expect("n1 answers", "n1", "n1")
	if !c.nodes["n2"].Left() {
		t.Error("n2 has not left")
	}
}

// Rule 3: a successor that does not react is passed over; without any the owner stops
// in the end.
func TestLeaveStuck(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		lost  []lb.NodeName
		after time.Duration
		want  string
	}{
		{"the first successor does not", []lb.NodeName{"n1"}, 200 * time.Millisecond, "n3"},
		{"nobody does", []lb.NodeName{"n1", "n3"}, 700 * time.Millisecond, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
			for _, n := range tt.lost {
				c.lost[n] = true
			}
			c.nodes["n2"].Leave()
			c.work()
			c.run(tt.after)
			c.expect("after a while", tt.want)
			if !c.nodes["n2"].Left() {
				t.Error("n2 has not left")
			}
		})
	}
}

// Rule 3: a request moves an address once, if its target may have it.
func TestMoveRequest(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		to   lb.NodeName
		age  time.Duration
		want string
	}{
		{"new", "n1", time.Second, "n1"},
		{"from a clock that is ahead", "n1", -time.Second, "n1"},
		{"old", "n1", 2 * time.Minute, "n2"},
		{"no candidate", "n3", time.Second, "n2"},
		{"to the owner", "n2", time.Second, "n2"},
		{"to nobody", "n9", time.Second, "n2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, pair("n1", "n2"), "n1", "n2", "n3")
			moved := pair("n1", "n2")
			moved[0].Move = lb.Move{To: tt.to, At: c.now.Add(-tt.age)}
			c.plan(moved...)
			c.run(2 * time.Second)
			c.expect("after the request", tt.want, "n1")
			c.kill("n1")
			c.join("n1")
			c.run(2 * time.Second)
			c.expect("the request was done, or could not be", "n2", "n2")
		})
	}
}

// Rule 4: after a partition the loser stops, and the winner announces again.
func TestLoserTellsWinner(t *testing.T) {
	t.Parallel()
	c := newCluster(t, []announce.Group{group(one, "n1", "n2")}, "n1", "n2")
	c.lost["n1"], c.lost["n2"] = true, true
	c.nodes["n1"].Down("n2")
	c.nodes["n2"].Down("n1")
	c.work()
	c.expect("apart", "n1n2")
	c.lost = map[lb.NodeName]bool{}
	c.announce = nil
	c.nodes["n1"].Up("n2")
	c.nodes["n2"].Up("n1")
	c.run(100 * time.Millisecond)
	c.expect("together", "n1") // it has claimed later
	if want := []string{"n1 " + one}; !slices.Equal(c.announce, want) {
		t.Errorf("announced again: %v, want %v", c.announce, want)
	}
}

// Rule 5: nobody answers before it knows what others have claimed.
func TestSettle(t *testing.T) {
	t.Parallel()
	t.Run("a peer that never comes", func(t *testing.T) {
		t.Parallel()
		m := ownership.New(ownership.Config{Self: "n1"})
		m.Tick(start)
		m.SetInterfaces([]string{"eth0"})
		m.SetGroups(pair("n1", "n2"))
		m.SetPeers([]lb.NodeName{"n2"})
		for at := time.Duration(0); at <= 3*time.Second; at += 100 * time.Millisecond {
			m.Tick(start.Add(at))
			if got := len(m.Ready().Start); (got > 0) != (at == 3*time.Second) {
				t.Errorf("after %v it starts to answer for %d addresses", at, got)
			}
		}
	})
	t.Run("many start, one has settled", func(t *testing.T) {
		t.Parallel()
		m := ownership.New(ownership.Config{Self: "n3"})
		m.Tick(start)
		peers := []lb.NodeName{"n1", "n2", "n4", "n5", "n6", "n7"}
		m.SetPeers(peers)
		for _, p := range peers {
			m.Up(p)
		}
		m.Ready()
		m.Tick(start.Add(time.Second))
		if got, want := m.Ready().Sync, []lb.NodeName{"n4", "n5", "n6"}; !slices.Equal(got, want) {
			t.Errorf("without news it asks %v, not %v", got, want)
		}
		news := claims.Message{Sender: "n2", Records: []claims.Record{{Node: "n2", Version: 1, Ready: true, Settled: true}}}
		if err := m.Receive(news.Encode()); err != nil {
			t.Fatal(err)
		}
		m.Tick(start.Add(2 * time.Second))
		if got, want := m.Ready().Sync, []lb.NodeName{"n2", "n4", "n5"}; !slices.Equal(got, want) {
			t.Errorf("it asks %v, not %v", got, want)
		}
	})
	t.Run("a pause", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, pair("n1", "n2"), "n1", "n2")
		m := c.nodes["n1"]
		m.Tick(c.now.Add(ownership.DefaultFreezeLimit))
		r := m.Ready()
		if diff := cmp.Diff([]netip.Addr{addr(two)}, r.Stop, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" || !slices.Equal(r.Sync, []lb.NodeName{"n2"}) {
			t.Errorf("asks for tables: %v; stops (-want +got):\n%s", r.Sync, diff)
		}
		c.receive(m, c.nodes["n2"].Table())
		c.work()
		c.expect("it has heard that nothing has happened", "n2", "n1")
	})
	t.Run("the cable is back", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, pair("n1", "n2"), "n1", "n2")
		c.nodes["n1"].SetInterfaces(nil)
		c.work()
		c.expect("n1 has no interface", "n2", "n2")
		c.nodes["n1"].SetInterfaces([]string{"eth0"})
		if m := c.nodes["n1"]; m.Settled() {
			t.Error("it claims to know everything")
		}
		c.work()
		c.expect("it is back", "n2", "n2")
	})
}

// Rule 5: a node whose cable is back has the table of one node before it hears the owner. It must not even announce the
// address: the owner would not know that it has to announce it again.
func TestCableBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, []announce.Group{group(one, "n1", "n2", "n3")}, "n1", "n2", "n3")
	c.expect("at first", "n2")
	n3 := c.nodes["n3"]
	n3.SetInterfaces(nil)
	n3.Down("n1")
	n3.Down("n2")
	c.run(time.Second)
	n3.SetInterfaces([]string{"eth0"})
	c.receive(n3, c.nodes["n1"].Table())
	for _, heard := range []lb.NodeName{"", "n1", "n2"} {
		if heard != "" {
			n3.Up(heard)
		}
		if r := n3.Ready(); len(r.Start) > 0 {
			t.Errorf("n3 starts to answer for %v; it has heard %q", r.Start, heard)
		}
	}
	c.run(time.Second)
	c.expect("in the end", "n2")
}

// Rule 5: a node whose cable is back hears that another one dies. The table that it gets then says that this one lives, but is older.
func TestDeathWhileSettling(t *testing.T) {
	t.Parallel()
	c := newCluster(t, []announce.Group{group(one, "n2", "n3")}, "n1", "n2", "n3")
	c.expect("at first", "n2")
	n3, old := c.nodes["n3"], c.nodes["n1"].Table()
	n3.SetInterfaces(nil)
	n3.SetInterfaces([]string{"eth0"})
	c.lost["n3"] = true
	c.kill("n2")
	c.receive(n3, old)
	if r := n3.Ready(); len(r.Start) != 1 {
		t.Errorf("n3 starts to answer for %v, want 192.0.2.1", r.Start)
	}
}

// The owner of a group claims an address that is added to it. So the address stays when the group is divided.
func TestGroupGrows(t *testing.T) {
	t.Parallel()
	both := group(one, "n1", "n2")
	c := newCluster(t, []announce.Group{both}, "n1", "n2")
	both.Addresses = []netip.Addr{addr(one), addr(two)}
	c.plan(both)
	c.expect("the group has two addresses", "n2", "n2")
	c.plan(pair("n1", "n2")...)
	c.expect("the group is divided, and n1 is first for "+two, "n2", "n2")
}

// Rule 4: an owner replies to an older claim, and does not wait for a heartbeat.
func TestOwnerReplies(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	stale := claims.Message{Sender: "n2", Claims: c.nodes["n2"].Claims()}
	c.lost["n2"] = true
	c.nodes["n1"].Down("n2")
	c.work()
	c.expect("n2 has missed the claim of n1", "n1n2", "n1")
	c.lost["n2"] = false
	c.nodes["n1"].Up("n2")
	c.receive(c.nodes["n1"], stale.Encode())
	c.work()
	c.expect("n1 has read the old claim of n2", "n1", "n1")
}

// A lost message is repaired by the next heartbeat.
func TestRepair(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
	c.lost["n3"] = true
	c.kill("n2")
	c.run(50 * time.Millisecond)
	if owner, _ := c.nodes["n3"].Owner(addr(one)); owner == "n1" {
		t.Fatal("the claim was not lost")
	}
	c.lost = map[lb.NodeName]bool{}
	c.run(10 * time.Millisecond)
	for _, n := range c.names() {
		if owner, _ := c.nodes[n].Owner(addr(one)); owner != "n1" {
			t.Errorf("%s believes that %q owns %s, want n1", n, owner, one)
		}
	}
}

// An address goes to the node that is preferred, also later.
func TestPreference(t *testing.T) {
	t.Parallel()
	prefer := func(node lb.NodeName, score int) []announce.Group {
		g := pair("n1", "n2", "n3")
		for i, c := range g[0].Candidates {
			if c.Node == node {
				g[0].Candidates[i].Score = score
			}
		}
		return g
	}
	c := newCluster(t, prefer("n3", 10), "n1", "n2", "n3")
	c.expect("at the start", "n3", "n1")
	c.run(2 * time.Second) // the nodes have just joined
	c.plan(prefer("n1", 10)...)
	c.run(time.Second)
	c.expect("another preference", "n1", "n1")
	c.kill("n1")
	c.run(time.Second)
	c.expect("without n1", "n2", "n2")
	c.join("n1")
	c.run(1500 * time.Millisecond)
	c.expect("n1 may not reach all Pods yet", "n2", "n2")
	c.run(time.Second)
	c.expect("n1 is back; "+two+" prefers nobody", "n1", "n2")

	request := prefer("n1", 10)
	request[0].Move = lb.Move{To: "n3", At: c.now}
	c.plan(request...)
	c.run(5 * time.Second)
	c.expect("a request comes before a preference", "n3", "n2")

	fresh := prefer("n3", -1) // its endpoint has just come, or is about to go
	c.plan(fresh...)
	c.run(5 * time.Second)
	c.expect("a score below zero moves nothing", "n3", "n2")

	c.kill("n1")
	c.join("n1")
	c.lost["n2"] = true
	request[0].Move = lb.Move{To: "n2", At: c.now}
	c.plan(request...)
	c.run(1800 * time.Millisecond)
	c.expect("a hand-over that fails does not shorten the wait for n1", "n3", "n2")
	c.run(time.Second)
	c.expect("the wait is over", "n1", "n2")
}

// What one node took while others were missing is spread when they come. What it has
// held with all nodes there stays.
func TestSpread(t *testing.T) {
	t.Parallel()
	var groups []announce.Group
	for i := range 27 {
		groups = append(groups, group(fmt.Sprintf("192.0.2.%d", i+1), "n1", "n2", "n3"))
	}
	c := newCluster(t, groups, "n1")
	count := func() map[string]int {
		out := map[string]int{}
		for _, owner := range c.owners() {
			out[owner]++
		}
		return out
	}
	c.run(10 * time.Second)
	c.join("n2", "n3")
	c.run(20 * time.Second)
	if diff := cmp.Diff(map[string]int{"n1": 27}, count()); diff != "" {
		t.Errorf("soon after n2 and n3 have come (-want +got):\n%s", diff)
	}
	c.run(40 * time.Second)
	even := map[string]int{"n1": 9, "n2": 9, "n3": 9}
	if diff := cmp.Diff(even, count()); diff != "" {
		t.Errorf("a minute after n2 and n3 have come (-want +got):\n%s", diff)
	}

	c.run(time.Minute)
	before := c.owners()
	c.kill("n2")
	c.kill("n3")
	c.run(5 * time.Minute)
	c.join("n2", "n3")
	c.run(time.Minute)
	if diff := cmp.Diff(even, count()); diff != "" {
		t.Errorf("after n2 and n3 were away (-want +got):\n%s", diff)
	}
	for ip, owner := range c.owners() {
		if before[ip] == "n1" && owner != "n1" {
			t.Errorf("%s has moved from n1, which had it before the others went, to %s", ip, owner)
		}
	}

	all := newCluster(t, groups, "n1", "n2", "n3")
	dealt := all.owners()
	all.run(2 * time.Minute)
	if diff := cmp.Diff(dealt, all.owners()); diff != "" {
		t.Errorf("what was dealt out among all nodes has moved (-before +after):\n%s", diff)
	}

	c.run(time.Minute)
	before = c.owners()
	c.groups = append(c.groups, group("198.51.100.1", "n4"))
	c.plan(c.groups...)
	c.join("n4")
	c.run(2 * time.Minute)
	for ip, owner := range before {
		if now := c.owners()[ip]; now != owner {
			t.Errorf("%s has moved from %s to %s when n4 joined", ip, owner, now)
		}
	}
}

// An address that is new to the cluster is probed until it was announced; then its
// next owners need not.
func TestProbe(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	probes := func(n lb.NodeName, ip string) bool {
		i := slices.IndexFunc(c.nodes[n].Answers(), func(a ownership.Answer) bool { return a.IP == addr(ip) })
		return c.nodes[n].Answers()[i].Probe
	}
	if !probes("n1", two) || !probes("n2", one) {
		t.Error("a new address is not probed")
	}
	c.nodes["n2"].Checked(addr(one))
	c.work()
	c.kill("n2")
	if probes("n1", one) {
		t.Error("n1 probes what n2 has announced")
	}
}

// The owner of a group must be able to answer for all of its addresses.
func TestCovers(t *testing.T) {
	t.Parallel()
	g := group(one, "n1", "n2")
	g.Addresses = append(g.Addresses, addr("2001:db8::1"))
	g.Candidates[0].Interfaces, g.Candidates[1].Interfaces = []string{"eth0"}, []string{"eth0"}
	eth1 := announce.Candidate{Node: "n2", Interfaces: []string{"eth1"}}
	g.Covers = [][]announce.Candidate{g.Candidates, {g.Candidates[0], eth1}}
	c := newCluster(t, []announce.Group{g}, "n1", "n2")
	if got := c.owners(); got[one] != "n1" || got["2001:db8::1"] != "n1" {
		t.Errorf("owners %v, want n1: n2 has no eth1", got)
	}
	c.nodes["n2"].SetInterfaces([]string{"eth0", "eth1"})
	c.kill("n1")
	want := []ownership.Answer{
		{IP: addr(one), Interfaces: []string{"eth0"}, Probe: true}, {IP: addr("2001:db8::1"), Interfaces: []string{"eth1"}, Probe: true},
	}
	if diff := cmp.Diff(want, c.nodes["n2"].Answers(), cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("n2 answers (-want +got):\n%s", diff)
	}
}

// A node that is restarted finds what it had, and others that have another clock do
// not hear its old record any more.
func TestFormerLife(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	delete(c.nodes, "n1")
	c.now = c.now.Add(-time.Hour) // its clock
	c.join("n1")
	c.now = c.now.Add(time.Hour)
	c.run(time.Second)
	c.expect("n1 is restarted, and nobody has noticed", "n2", "n1")
}

func TestReports(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	c.nodes["n2"].SetHardware([]ownership.MAC{{2, 0, 0, 0, 0, 2}, {2, 0, 0, 0, 0, 1}, {2, 0, 0, 0, 0, 1}})
	c.work()
	m := c.nodes["n1"]
	if node, ok := m.NodeOf(ownership.MAC{2, 0, 0, 0, 0, 1}); node != "n2" || !ok {
		t.Errorf("the MAC address belongs to %q, want n2", node)
	}
	if _, ok := m.NodeOf(ownership.MAC{2, 9}); ok {
		t.Error("a stranger's MAC address belongs to a node")
	}
	if diff := cmp.Diff([]ownership.MAC{{2, 0, 0, 0, 0, 1}, {2, 0, 0, 0, 0, 2}}, m.PeerHardware()); diff != "" {
		t.Errorf("MAC addresses of others (-want +got):\n%s", diff)
	}
	m.SetPeers([]lb.NodeName{"n3", "n2", "n1"})
	if diff := cmp.Diff([]lb.NodeName{"n3"}, m.Unreachable()); diff != "" {
		t.Errorf("unreachable (-want +got):\n%s", diff)
	}
}

// Rule 5: a table that its sender wrote before it settled settles nobody, also if it comes late.
func TestOldTable(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2"), "n1", "n2")
	m, other := ownership.New(ownership.Config{Self: "n3"}), ownership.New(ownership.Config{Self: "n4"})
	for _, starts := range []*ownership.Machine{m, other} {
		starts.Tick(c.now)
		starts.SetInterfaces([]string{"eth0"})
		starts.SetGroups(c.groups)
		starts.SetPeers([]lb.NodeName{"n1", "n2", "n3", "n4"})
		starts.Up("n1")
	}
	m.Up("n4")
	early := other.Table()
	c.receive(other, c.nodes["n1"].Table())
	for _, msg := range other.Ready().Send {
		c.receive(m, msg.Data) // n4 has settled
	}
	if c.receive(m, early); m.Settled() {
		t.Error("n3 has settled with a table that n4 wrote before it knew anything")
	}
	if c.receive(m, other.Table()); !m.Settled() {
		t.Error("n3 has not settled with the table of a settled node")
	}
}

// A node that is heard by nobody learns from heartbeats what has changed. It need not ask.
func TestNews(t *testing.T) {
	t.Parallel()
	c := newCluster(t, pair("n1", "n2", "n3"), "n1", "n2", "n3")
	c.lost["n3"] = true
	c.nodes["n1"].SetInterfaces(nil)
	c.work()
	from, to := c.nodes["n2"], c.nodes["n3"]
	if from.Digest() == to.Digest() {
		t.Fatal("n3 knows already what has changed")
	}
	if err := to.Differ("n2", from.Digest(), from.News()); err != nil {
		t.Fatal(err)
	}
	if from.Digest() != to.Digest() {
		t.Errorf("n3 does not know what n2 knows: %v", to.Claims())
	}
	for range 3 {
		c.now = c.now.Add(ownership.TickInterval)
		from.Tick(c.now)
	}
	if news := from.News(); news != nil {
		t.Errorf("after three heartbeats, they still carry %d bytes of news", len(news))
	}
}

// What a node has just said of itself is forgotten once it is gone for good.
func TestNewsOfTheForgotten(t *testing.T) {
	t.Parallel()
	m := ownership.New(ownership.Config{Self: "n1"})
	m.Tick(start)
	m.SetPeers([]lb.NodeName{"n2", "n3"})
	m.Up("n2")
	m.Tick(start.Add(300 * time.Millisecond))
	news := claims.Message{Sender: "n2", Records: []claims.Record{{Node: "n2", Version: 1}}}
	if err := m.Receive(news.Encode()); err != nil {
		t.Fatal(err)
	}
	m.SetPeers([]lb.NodeName{"n3"})
	m.Down("n2")
	if news := m.News(); news != nil {
		t.Errorf("heartbeats carry %q", news)
	}
}

// Rule 4: a killed node is back just when another node takes its address, and gets the old table from a third node.
// Both answer, but only until the next heartbeat (docs/decisions/0011).
func TestBackDuringTakeOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, []announce.Group{group(one, "n1", "n2", "n3")}, "n1", "n2", "n3")
	c.expect("at first", "n2")
	old := c.nodes["n3"].Table()
	c.kill("n2")

	n2 := ownership.New(ownership.Config{Self: "n2"})
	n2.Tick(c.now)
	n2.SetInterfaces([]string{"eth0"})
	n2.SetGroups(c.groups)
	n2.SetPeers(c.names())
	for name, other := range c.nodes {
		n2.Up(name)
		other.Up("n2")
	}
	c.nodes["n2"] = n2
	c.receive(n2, old)
	c.work()
	c.expect("n2 has the old table", "n1n2")

	c.run(10 * time.Millisecond)
	c.expect("after a heartbeat", "n1")
	if want := []string{"n1 " + one}; !slices.Equal(c.announce, want) {
		t.Errorf("announced again: %v, want %v", c.announce, want)
	}
}
