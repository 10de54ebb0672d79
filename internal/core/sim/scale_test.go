// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"flag"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/core/sim"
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
	nodes   []lb.NodeName
	sent    map[lb.NodeName]int // in this second
	longest time.Duration       // step of a speaker, on the clock of this machine
}

// cost is what the speakers have sent during a story, in datagrams for each node and second.
type cost struct {
	story      string
	mean, most int
}

func newFleet(t *testing.T, nodes int) *fleet {
	f := &fleet{Cluster: sim.New(sim.Config{Seed: 1, Nodes: nodes, Large: true, StandInLimit: ownership.DefaultStandInLimit}), t: t, sent: map[lb.NodeName]int{}}
	f.nodes = f.Nodes()
	f.Sent = func(from lb.NodeName, datagrams int) { f.sent[from] += datagrams }
	f.Step = func(step func()) {
		began := time.Now()
		step()
		f.longest = max(f.longest, time.Since(began))
	}
	groups := make([]announce.Group, *manyAddresses)
	for i := range groups {
		groups[i] = f.Group(sim.LAN, uint16(256+i))
	}
	f.SetGroups(groups...)
	return f
}

// tell lets a story begin, and checks that afterwards each address has one owner. Only the addresses of some nodes may move.
func (f *fleet) tell(story string, begin func(), from []lb.NodeName) cost {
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

// play tells all stories, one after the other.
func (f *fleet) play() []cost {
	rack, half := f.nodes[:max(1, len(f.nodes)/20)], f.nodes[:len(f.nodes)/2-1]
	ports := func(nodes []lb.NodeName, state sim.Port) {
		for _, n := range nodes {
			f.SetPort(n, sim.LAN, state)
		}
	}
	return []cost{
		f.tell("cold start", func() {
			for i, batch := range slices.Collect(slices.Chunk(f.nodes, len(f.nodes)/5)) {
				f.After(time.Duration(i)*time.Second, func() { f.Start(batch...) })
			}
		}, nil),
		f.tell("rollout", func() {
			for i, n := range f.nodes[:5] {
				f.After(time.Duration(i)*5*time.Second, func() { f.Stop(n, false) })
				f.After(time.Duration(i)*5*time.Second+2*time.Second, func() { f.Start(n) })
			}
		}, nil),
		f.tell("a rack is lost", func() { ports(rack, sim.Unplugged); f.After(15*time.Second, func() { ports(rack, sim.Forwarding) }) }, rack),
		f.tell("partition", func() { ports(half, sim.Apart); f.After(10*time.Second, func() { ports(half, sim.Forwarding) }) }, half),
	}
}

// TestScale checks that a node of a large cluster sends at most twice as much as one of ten, whatever happens.
func TestScale(t *testing.T) {
	t.Parallel()
	few, many := newFleet(t, 10).play(), newFleet(t, *manyNodes).play()
	for i, c := range many {
		if c.mean > 2*few[i].mean {
			t.Errorf("%s: %d datagrams for each node and second, and %d with 10 nodes", c.story, c.mean, few[i].mean)
		}
	}
}
