// SPDX-License-Identifier: Apache-2.0

package election

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// largeCluster is one Machine in a cluster of 1,000 nodes with 10,000 VIPs. The other nodes are stubs that only answer
// heartbeats and probes, because simulating them with testing/sim needs 18 GB of memory.
type largeCluster struct {
	*Machine
	plan     Plan
	records  []replication.NodeRecord // of the other nodes
	speakers map[model.NodeName]bool  // the nodes whose speakers send heartbeats
	kernels  map[netip.Addr]l2.MAC    // the hosts that answer probes

	clock    time.Time
	longest  time.Duration // the longest step, in real time
	answered int           // the number of VIPs
}

func newLargeCluster() *largeCluster {
	gateway := netip.MustParseAddr("10.0.255.254")
	c := &largeCluster{
		speakers: map[model.NodeName]bool{},
		kernels:  map[netip.Addr]l2.MAC{gateway: {6}},
		clock:    time.Unix(1_800_000_000, 0),
	}
	c.plan.Speakers = map[model.NodeName]netip.AddrPort{}
	var candidates []announce.Candidate
	ip := netip.MustParseAddr("10.0.0.0")
	for i := range 1000 {
		node := model.NodeName(fmt.Sprintf("n%03d", i))
		ip = ip.Next()
		eth0 := replication.NICRecord{
			Name:  "eth0",
			MAC:   l2.MAC{2, byte(i >> 8), byte(i)},
			Up:    true,
			Addrs: []netip.Prefix{netip.PrefixFrom(ip, 16)},
		}
		c.plan.Nodes = append(c.plan.Nodes, node)
		candidates = append(candidates, announce.Candidate{Node: node})
		if i == 0 {
			c.Machine = New(
				Config{Self: node, Addr: ip, ProxyTimeout: DefaultProxyTimeout},
			)
			c.step(func() { c.SetInterfaces([]LocalNIC{{NICRecord: eth0, Index: 1, Gateway: gateway}}) })
			continue
		}
		c.plan.Speakers[node] = netip.AddrPortFrom(ip, 7946)
		c.records = append(
			c.records,
			replication.NodeRecord{
				Node:       node,
				Version:    1,
				Stage:      replication.StageReady,
				Interfaces: []replication.NICRecord{eth0},
			},
		)
	}
	var groups []announce.Group
	for id := range uint64(10_000) {
		ip = ip.Next()
		group := announce.Group{Key: ip, Addresses: []netip.Addr{ip}, IDs: []uint64{1 + id}, Candidates: candidates}
		groups = append(groups, group)
	}
	c.plan.Groups = GroupsOf(groups...)
	return c
}

// step passes an input to the machine and processes its output. The other nodes' replies are the input of the next
// step.
func (c *largeCluster) step(input func()) {
	began := time.Now()
	c.Tick(c.clock)
	input()
	if c.NeedsResponderState() {
		c.SetResponderState(l2.Status{})
	}
	r := c.Ready()
	c.longest = max(c.longest, time.Since(began))
	if r.Responder != nil {
		c.answered = r.Responder.VIPs.Len()
	}
	heartbeats := slices.DeleteFunc(
		r.Send,
		func(e replication.Envelope) bool { return e.Clock == 0 || !c.speakers[e.To[0]] },
	)
	if len(heartbeats)+len(r.Probes) == 0 {
		return
	}
	c.step(func() {
		for _, e := range heartbeats {
			c.Receive(
				&replication.Message{
					Sender: e.To[0],
					Clock:  uint64(c.clock.UnixNano()),
					Echo:   e.Clock,
					Digest: c.table.Digest(),
				},
			)
		}
		for _, p := range r.Probes {
			if mac, up := c.kernels[p.TargetIP]; up {
				c.ReceivePacket(
					l2.Packet{Kind: l2.ARPReply, Interface: 1, Dst: l2.MAC{2}, SenderIP: p.TargetIP, SenderMAC: mac},
				)
			}
		}
	})
}

// run lets time pass. A step that leaves work for the next one counts as 10 ms: see maxWorkPerStep.
func (c *largeCluster) run(d time.Duration) {
	for end := c.clock.Add(d); c.clock.Before(end); c.step(func() {}) {
		c.clock = c.clock.Add(max(c.Next().Sub(c.clock), 10*time.Millisecond))
	}
}

// start gives the machine its plan, and sends it the records of some other nodes, all in one step.
func (c *largeCluster) start(others []replication.NodeRecord) {
	c.step(func() { c.SetPlan(c.plan) })
	c.step(func() {
		for _, r := range others {
			c.speakers[r.Node] = true
			c.kernels[r.Interfaces[0].Addrs[0].Addr()] = r.Interfaces[0].MAC
			c.SetMember(r.Node, true)
			c.Receive(&replication.Message{Sender: r.Node, Records: []replication.NodeRecord{r}})
		}
	})
}

// own starts all speakers, and lets the others claim all VIPs in one step.
func (c *largeCluster) own() {
	c.start(c.records)
	c.step(func() {
		for i, g := range slices.Collect(c.plan.Groups.Values()) {
			node := c.records[i%len(c.records)].Node
			c.Receive(
				&replication.Message{
					Sender: node,
					Claims: []replication.Claim{
						{VIP: g.Key, Epoch: 9, Owner: node, ServiceID: g.IDs[0], Announced: true},
					},
				},
			)
		}
	})
	c.run(time.Second)
}

// remove takes some nodes out of the cluster, which changes each group.
func (c *largeCluster) remove(nodes []replication.NodeRecord) {
	var groups []announce.Group
	for g := range c.plan.Groups.Values() {
		groups = append(groups, *g)
	}
	p := Plan{Nodes: c.plan.Nodes, Speakers: maps.Clone(c.plan.Speakers)}
	for _, r := range nodes {
		delete(p.Speakers, r.Node)
	}
	candidates := slices.DeleteFunc(slices.Clone(groups[0].Candidates), func(o announce.Candidate) bool {
		return o.Node != c.cfg.Self && !p.Speakers[o.Node].IsValid()
	})
	for i := range groups {
		groups[i].Candidates = candidates
	}
	p.Groups = GroupsOf(groups...)
	c.step(func() { c.SetPlan(p) })
}

// fail simulates the failure of some nodes. memberlist reports them ten seconds later.
func (c *largeCluster) fail(nodes []replication.NodeRecord) {
	for _, r := range nodes {
		delete(c.speakers, r.Node)
		delete(c.kernels, r.Interfaces[0].Addrs[0].Addr())
	}
	c.run(10 * time.Second)
	c.step(func() {
		for _, r := range nodes {
			c.SetMember(r.Node, false)
		}
	})
}

// BenchmarkLongestStep reports the longest step of any scenario as the time per operation.
func BenchmarkLongestStep(b *testing.B) {
	var longest time.Duration
	for b.Loop() {
		for _, scenario := range []struct {
			name string
			play func(*largeCluster)
		}{
			{"no other speaker starts", func(c *largeCluster) { c.start(nil) }},
			{"four others start", func(c *largeCluster) { c.start(c.records[:4]) }},
			{"no VIP has an owner", func(c *largeCluster) { c.start(c.records) }},
			{"half of the nodes leave the plan", func(c *largeCluster) { c.own(); c.remove(c.records[:500]) }},
			{"half of the nodes fail", func(c *largeCluster) { c.own(); c.fail(c.records[:500]) }},
			{"all but four others fail", func(c *largeCluster) { c.own(); c.fail(c.records[4:]) }},
		} {
			c := newLargeCluster()
			scenario.play(c)
			c.run(20 * time.Second)
			if c.answered == 0 {
				b.Errorf("%s: the node has taken no VIP", scenario.name)
			}
			b.Logf("%s: longest step %v; the node answers for %d VIPs", scenario.name, c.longest, c.answered)
			longest = max(longest, c.longest)
		}
	}
	b.ReportMetric(float64(longest), "ns/op")
}
