// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

var (
	manyNodes     = flag.Int("nodes", defaultNodes, "the nodes of TestScale")
	manyAddresses = flag.Int("addresses", defaultAddresses, "the addresses of TestScale")
)

// storyTime is for how long the messages of each story are counted.
const storyTime = 30 * time.Second

// fleet is a large cluster.
type fleet struct {
	*sim.Cluster
	t       *testing.T
	nodes   []model.NodeName
	sent    map[model.NodeName]int // in this second
	longest time.Duration          // step of a speaker, on the clock of this machine
}

// cost is what the speakers have sent during a story, in datagrams for each node and second.
type cost struct {
	story      string
	mean, most int
}

func newFleet(t *testing.T, nodes, addresses int) *fleet {
	if testing.Short() {
		t.Skip("SKIPPED with -short: one goroutine runs all nodes, so the race detector only makes it slow")
	}
	f := &fleet{Cluster: sim.New(sim.Config{Seed: 1, Nodes: nodes, Large: true, Fingerprint: *fingerprintFile != "", ProxyTimeout: election.DefaultProxyTimeout}), t: t, sent: map[model.NodeName]int{}}
	t.Cleanup(func() { recordFingerprint(fmt.Sprintf("%s with %d nodes", t.Name(), nodes), f.Cluster) })
	f.nodes = f.Nodes()
	f.Sent = func(from model.NodeName, datagrams int) { f.sent[from] += datagrams }
	f.Step = func(step func()) {
		began := time.Now()
		step()
		f.longest = max(f.longest, time.Since(began))
	}
	groups := make([]announce.Group, addresses)
	for i := range groups {
		groups[i] = f.Group(sim.LAN, uint16(256+i))
	}
	f.SetGroups(groups...)
	return f
}

func (f *fleet) start() {
	f.Start(f.nodes...)
	f.Run(4 * time.Second)
}

// tell lets a story begin, and checks that afterwards each address has one owner. Only the addresses of some nodes may move.
func (f *fleet) tell(story string, begin func(), from []model.NodeName) cost {
	f.t.Helper()
	before, c := f.AllAnswering(), cost{story: story}
	f.longest = 0
	begin()
	for range storyTime / time.Second {
		clear(f.sent)
		f.Run(time.Second)
		for _, n := range f.sent {
			c.mean, c.most = c.mean+n, max(c.most, n)
		}
	}
	c.mean /= len(f.nodes) * int(storyTime/time.Second)
	var wrong []netip.Addr
	after := f.AllAnswering()
	for _, g := range f.Groups() {
		was, is := before[g.Key], after[g.Key]
		if len(is) != 1 || len(was) > 0 && was[0] != is[0] && !slices.Contains(from, was[0]) {
			wrong = append(wrong, g.Key)
		}
	}
	if len(wrong) > 0 {
		f.t.Errorf("%d nodes, %s: %d addresses are wrong; %v was at %v, and is at %v", len(f.nodes), story, len(wrong), wrong[0], before[wrong[0]], after[wrong[0]])
	}
	f.t.Logf("%d nodes, %s: %d datagrams for each node and second, %d at most; longest step %v", len(f.nodes), story, c.mean, c.most, f.longest.Round(ms))
	return c
}

// spread waits for the end of a cold start. Until all speakers have heard of each other, an address may move once more.
func (f *fleet) spread() {
	f.t.Helper()
	before := f.AllAnswering()
	for ; f.Spreading(); f.Run(2 * time.Second) {
		if f.Now() > 2*storyTime {
			f.t.Fatalf("%d nodes: the cold start is not over after %v", len(f.nodes), f.Now())
		}
	}
	moved := f.AllAnswering()
	maps.DeleteFunc(moved, func(ip netip.Addr, nodes []model.NodeName) bool { return slices.Equal(nodes, before[ip]) })
	f.t.Logf("%d nodes: the cold start is over within %v; %d addresses have moved after %v", len(f.nodes), f.Now(), len(moved), storyTime)
}

// play tells all stories, one after the other.
func (f *fleet) play() []cost {
	rack, half := f.nodes[:max(1, len(f.nodes)/20)], f.nodes[:len(f.nodes)/2-1]
	ports := func(nodes []model.NodeName, state sim.Port) {
		for _, n := range nodes {
			f.SetPort(n, sim.LAN, state)
		}
	}
	cold := f.tell("cold start", func() {
		for i, batch := range slices.Collect(slices.Chunk(f.nodes, len(f.nodes)/5)) {
			f.After(time.Duration(i)*time.Second, func() { f.Start(batch...) })
		}
	}, nil)
	f.spread()
	return []cost{
		cold,
		f.tell("rollout", func() {
			for i, n := range f.nodes[:5] {
				f.After(time.Duration(i)*5*time.Second, func() { f.Stop(n, false) })
				f.After(time.Duration(i)*5*time.Second+2*time.Second, func() { f.Start(n) })
			}
		}, nil),
		f.tell("a rack is lost", func() { ports(rack, sim.Unplugged); f.After(15*time.Second, func() { ports(rack, sim.Forwarding) }) }, rack),
		f.tell("partition", func() { ports(half, sim.Partitioned); f.After(18*time.Second, func() { ports(half, sim.Forwarding) }) }, half),
	}
}

// TestScale checks that a node of a large cluster sends at most twice as much as one of ten, whatever happens.
func TestScale(t *testing.T) {
	t.Parallel()
	few, many := newFleet(t, 10, *manyAddresses).play(), newFleet(t, *manyNodes, *manyAddresses).play()
	for i, c := range many {
		if c.mean > 2*few[i].mean {
			t.Errorf("%s: %d datagrams for each node and second, and %d with 10 nodes", c.story, c.mean, few[i].mean)
		}
	}
}

// busiest returns the most datagrams that a node sends in a second, on average over some seconds.
func (f *fleet) busiest(seconds int) int {
	clear(f.sent)
	f.Run(time.Duration(seconds) * time.Second)
	return slices.Max(slices.Collect(maps.Values(f.sent))) / seconds
}

// A node that hears no speaker does not send heartbeats to all owners.
func TestNodeAlone(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 30, 100)
	f.start()
	f.SetPort("n1", sim.LAN, sim.Unplugged)
	f.Run(9 * time.Second)
	if n := len(f.Monitored("n1")); n > 4 {
		t.Errorf("a node without a cable watches %d nodes", n)
	}
	f.SetFirewalled("n2", true)
	f.Run(9 * time.Second)
	if n := f.busiest(1); n > 200 {
		t.Errorf("with a node behind a firewall, one sends %d datagrams in a second", n)
	}
}

// The last node takes all addresses, although it watches only some of their owners at a time.
func TestLastOfMany(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 30, 100)
	f.start()
	for _, n := range f.nodes[1:] {
		f.PowerOff(n)
	}
	f.Run(12 * time.Second)
	if n := len(f.AllAnswering()); n != 100 {
		t.Errorf("%d of 100 addresses are answered", n)
	}
}

// In a large cluster, news reach all nodes in two steps, and need no repair.
func TestNewsArePassedOn(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 70, 1)
	f.start()
	f.Run(5 * time.Second)
	g := f.Groups()[0]
	g.Move = model.Move{To: slices.DeleteFunc(f.Nodes(), func(n model.NodeName) bool { return n == g.Owner })[0], At: f.Time()}
	f.SetGroups(g)
	for end := f.Now() + time.Second; f.Believes(g.Move.To, g.Key) != g.Move.To && f.Now() < end; {
		f.Run(ms)
	}
	f.Run(7 * ms)
	if late := slices.DeleteFunc(f.Nodes(), func(n model.NodeName) bool { return f.Believes(n, g.Key) == g.Move.To }); len(late) > 0 {
		t.Errorf("%v do not know the new owner", late)
	}
}

// A group of many addresses is asked to move again and again. The speakers keep to their budget, and agree in the end.
func TestBudget(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 5, 1)
	g := f.Groups()[0]
	for len(g.Addresses) < 500 {
		g.Addresses = append(g.Addresses, g.Addresses[len(g.Addresses)-1].Next())
	}
	f.SetGroups(g)
	f.start()
	for i := range 50 {
		f.After(time.Duration(i)*100*ms, func() {
			g.Move = model.Move{To: f.nodes[i%2], At: f.Time()}
			f.SetGroups(g)
		})
	}
	if n := f.busiest(5); n > 40+200+1500/5 { // heartbeats, rates, reserves
		t.Errorf("a node sends %d datagrams in a second", n)
	}
	f.Run(5 * time.Second)
	if got := f.Answering(g.Key); !slices.Equal(got, only(g.Move.To)) {
		t.Errorf("%v answer, want %s", got, g.Move.To)
	}
}

// After a partition, the two owners of an address need not wait for repairs.
func TestOwnersMeetAgain(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 30, 1000)
	f.start()
	for _, port := range []sim.Port{sim.Partitioned, sim.Forwarding} {
		f.Run(9 * time.Second)
		for _, n := range f.nodes[:14] {
			f.SetPort(n, sim.LAN, port)
		}
	}
	f.Run(500 * ms)
	owners := f.AllAnswering()
	if maps.DeleteFunc(owners, func(_ netip.Addr, nodes []model.NodeName) bool { return len(nodes) == 1 }); len(owners) > 0 {
		t.Errorf("%d addresses have several owners", len(owners))
	}
}

// An owner fails with the eight nodes around it. The next ones do not wait for memberlist.
func TestNeighboursFail(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 30, 30)
	f.start()
	g := f.Groups()[0]
	dead := []model.NodeName{g.Owner}
	for _, n := range f.Monitored(g.Owner) {
		dead = append(dead, f.Monitored(n)...)
	}
	alarms := map[model.NodeName]int{}
	for _, n := range f.nodes {
		if alarms[n] = f.Alarms(n); slices.Contains(dead, n) {
			f.PowerOff(n)
		}
	}
	if f.Run(1200 * ms); !f.Served(g.Key) {
		t.Errorf("%v is not served after the failure of %v", g.Key, dead)
	}
	for n, before := range alarms {
		if f.Alarms(n) > before+1 {
			t.Errorf("%s reports %d times at once", n, f.Alarms(n)-before)
		}
	}
}

// A node whose kube-proxy works again is an heir again.
func TestHeirRecovers(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 12, 1)
	f.start()
	g := f.Groups()[0]
	heirs := f.Monitored(g.Owner)
	for _, sick := range []bool{true, false} {
		for _, n := range heirs {
			f.SetUnhealthy(n, sick)
		}
		f.Run(time.Second)
	}
	f.PowerOff(g.Owner)
	f.Run(failover)
	if got := f.Answering(g.Key); len(got) != 1 || !slices.Contains(heirs, got[0]) {
		t.Errorf("%v answer, want one of %v", got, heirs)
	}
}

// A node whose neighbours fail asks the next ones whether they live. It does not go on watching those that do.
func TestSurvivorsAreLeftAlone(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 30, 0)
	f.start()
	neighbours := f.Monitored("n1")
	f.PowerOff(neighbours[0])
	f.PowerOff(neighbours[1])
	f.Run(time.Second)
	if got := f.Monitored("n1"); !slices.Equal(got, neighbours) {
		t.Errorf("n1 watches %v, want %v", got, neighbours)
	}
}

// The same nine nodes fail in two waves. Those of the second one have answered after the first, and nobody who is left watches them.
func TestSecondWave(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 30, 1)
	f.start()
	g := f.Groups()[0]
	inner := append(f.Monitored(g.Owner), g.Owner)
	var outer []model.NodeName
	for _, n := range inner {
		outer = append(outer, slices.DeleteFunc(f.Monitored(n), func(o model.NodeName) bool { return slices.Contains(inner, o) })...)
	}
	for _, wave := range [][]model.NodeName{outer, inner} {
		f.Run(1200 * ms)
		for _, n := range wave {
			f.PowerOff(n)
		}
	}
	if f.Run(2700 * ms); !f.Served(g.Key) { // memberlist needs 4 s or more
		t.Errorf("%v is not served after the failure of %v, and then of %v", g.Key, outer, inner)
	}
}
