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
	scaleNodes = flag.Int("nodes", defaultNodes, "the number of nodes in TestScale")
	scaleVIPs  = flag.Int("vips", defaultVIPs, "the number of VIPs in TestScale")
)

// phaseTime is for how long the datagrams of each phase of TestScale are counted.
const phaseTime = 30 * time.Second

// largeCluster is a cluster with sim.Config.Large that measures what its speakers cost.
type largeCluster struct {
	*sim.Cluster
	t     *testing.T
	nodes nodeList

	sent        map[model.NodeName]int // datagrams since the map was last cleared
	longestStep time.Duration          // of any speaker in the current phase, in real time
}

// traffic is what the speakers have sent during a phase, in datagrams per node and second.
type traffic struct {
	phase      string
	mean, peak int
}

func newLargeCluster(t *testing.T, nodes, vips int) *largeCluster {
	if testing.Short() {
		t.Skip("SKIPPED with -short: one goroutine runs all nodes, so the race detector only makes it slow")
	}
	cluster := sim.New(sim.Config{
		Seed:         1,
		Nodes:        nodes,
		Large:        true,
		Fingerprint:  *fingerprintFile != "",
		ProxyTimeout: election.DefaultProxyTimeout,
	})
	t.Cleanup(func() { recordFingerprint(fmt.Sprintf("%s with %d nodes", t.Name(), nodes), cluster) })
	c := &largeCluster{Cluster: cluster, t: t, nodes: cluster.Nodes(), sent: map[model.NodeName]int{}}
	c.OnSend = func(from model.NodeName, datagrams int) { c.sent[from] += datagrams }
	c.WrapStep = func(_ model.NodeName, step func()) {
		began := time.Now()
		step()
		c.longestStep = max(c.longestStep, time.Since(began))
	}
	groups := make([]announce.Group, vips)
	for i := range groups {
		groups[i] = c.NewGroup(sim.LAN, uint16(256+i))
	}
	c.SetGroups(groups...)
	return c
}

func (c *largeCluster) start() {
	c.Start(c.nodes...)
	c.Run(4 * time.Second)
}

// TestScale checks that in each phase a node of a large cluster sends at most twice as much as one in a cluster of ten.
func TestScale(t *testing.T) {
	t.Parallel()
	small := newLargeCluster(t, 10, *scaleVIPs).runAllPhases()
	large := newLargeCluster(t, *scaleNodes, *scaleVIPs).runAllPhases()
	for i, got := range large {
		if got.mean > 2*small[i].mean {
			t.Errorf("%s: %d datagrams per node and second, and %d with 10 nodes", got.phase, got.mean, small[i].mean)
		}
	}
}

// runAllPhases takes the cluster through a cold start, a rollout, the loss of a rack and a partition.
func (c *largeCluster) runAllPhases() []traffic {
	rack := c.nodes[:max(1, len(c.nodes)/20)]
	smallerHalf := c.nodes[:len(c.nodes)/2-1]

	return []traffic{
		c.runPhase("cold start", nil, c.startInBatches),
		c.runPhase("rollout", nil, c.restartFiveSpeakers),
		c.runPhase("a rack is lost", rack, func() { c.failPorts(rack, sim.Unplugged, 15*time.Second) }),
		c.runPhase("partition", smallerHalf, func() { c.failPorts(smallerHalf, sim.Partitioned, 18*time.Second) }),
	}
}

// startInBatches starts a fifth of the speakers each second.
func (c *largeCluster) startInBatches() {
	batches := slices.Collect(slices.Chunk(c.nodes, len(c.nodes)/5))
	for i, batch := range batches {
		c.After(time.Duration(i)*time.Second, func() { c.Start(batch...) })
	}
}

// restartFiveSpeakers restarts a speaker every 5 s. Each is down for 2 s.
func (c *largeCluster) restartFiveSpeakers() {
	for i, node := range c.nodes[:5] {
		stopAfter := time.Duration(i) * 5 * time.Second
		c.After(stopAfter, func() { c.Stop(node, false) })
		c.After(stopAfter+2*time.Second, func() { c.Start(node) })
	}
}

// failPorts puts the LAN ports of some nodes into a state for a while.
func (c *largeCluster) failPorts(nodes nodeList, state sim.Port, d time.Duration) {
	setPorts(c.Cluster, nodes, sim.LAN, state)
	c.After(d, func() { setPorts(c.Cluster, nodes, sim.LAN, sim.Forwarding) })
}

// runPhase calls begin, and measures the traffic for phaseTime. Then each VIP must have one owner, and only the nodes
// in mayLose may have lost any.
func (c *largeCluster) runPhase(name string, mayLose nodeList, begin func()) traffic {
	c.t.Helper()
	before := c.AllAnswering()
	c.longestStep = 0
	begin()

	const seconds = int(phaseTime / time.Second)
	result := traffic{phase: name}
	total := 0
	for range seconds {
		clear(c.sent)
		c.Run(time.Second)
		for _, datagrams := range c.sent {
			total += datagrams
			result.peak = max(result.peak, datagrams)
		}
	}
	result.mean = total / (len(c.nodes) * seconds)

	after := c.AllAnswering()
	if wrong := c.misplacedVIPs(before, after, mayLose); len(wrong) > 0 {
		c.t.Errorf("%d nodes, %s: %d VIPs are misplaced; %v was on %v, and is on %v",
			len(c.nodes), name, len(wrong), wrong[0], before[wrong[0]], after[wrong[0]])
	}
	c.t.Logf("%d nodes, %s: %d datagrams per node and second, %d at most; longest step %v",
		len(c.nodes), name, result.mean, result.peak, c.longestStep.Round(ms))
	return result
}

// misplacedVIPs compares two results of AllAnswering. It returns the VIPs that do not have exactly one owner, or have
// left a node that is not in mayLose.
func (c *largeCluster) misplacedVIPs(before, after map[netip.Addr]nodeList, mayLose nodeList) (vips []netip.Addr) {
	for _, g := range c.Groups() {
		was := before[g.Key]
		is := after[g.Key]
		mustStay := len(was) > 0 && !slices.Contains(mayLose, was[0])
		if len(is) != 1 || (mustStay && is[0] != was[0]) {
			vips = append(vips, g.Key)
		}
	}
	return vips
}

// busiestRate lets some seconds pass, and returns the datagrams per second of the node that has sent the most.
func (c *largeCluster) busiestRate(seconds int) int {
	clear(c.sent)
	c.Run(time.Duration(seconds) * time.Second)
	return slices.Max(slices.Collect(maps.Values(c.sent))) / seconds
}

// A node that reaches no other speaker does not send heartbeats to all owners.
func TestIsolatedNodeMonitorsFewPeers(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 30, 100)
	c.start()
	c.SetPort("n1", sim.LAN, sim.Unplugged)
	c.Run(9 * time.Second)
	if n := len(c.Monitored("n1")); n > 4 {
		t.Errorf("an unplugged node monitors %d peers, want at most 4", n)
	}
	c.SetFirewalled("n2", true)
	c.Run(9 * time.Second)
	if rate := c.busiestRate(1); rate > 200 {
		t.Errorf("with a node behind a firewall, one sends %d datagrams per second, want at most 200", rate)
	}
}

// The last node takes all VIPs, although it monitors only some of their owners at a time.
func TestLastNodeTakesAllVIPs(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 30, 100)
	c.start()
	powerOff(c.Cluster, c.nodes[1:])
	c.Run(12 * time.Second)
	if n := len(c.AllAnswering()); n != 100 {
		t.Errorf("%d of 100 VIPs are answered", n)
	}
}

// In a large cluster, an update reaches all nodes in two hops, without anti-entropy.
func TestUpdatesAreForwarded(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 70, 1)
	c.start()
	c.Run(5 * time.Second)
	g := c.Groups()[0]
	target := without(c.Nodes(), g.Owner)[0]
	g.Move = model.Move{To: target, At: c.Time()}
	c.SetGroups(g)

	knowsNewOwner := func(node model.NodeName) bool { return c.OwnerInTable(node, g.Key) == target }
	deadline := c.Now() + time.Second
	for !knowsNewOwner(target) && c.Now() < deadline {
		c.Run(ms)
	}
	c.Run(7 * ms)
	if late := slices.DeleteFunc(c.Nodes(), knowsNewOwner); len(late) > 0 {
		t.Errorf("%v do not know the new owner", late)
	}
}

// A group of many VIPs is asked to move again and again. The speakers keep to their send budget, and converge.
func TestSendBudget(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 5, 1)
	g := c.Groups()[0]
	for len(g.Addresses) < 500 {
		g.Addresses = append(g.Addresses, g.Addresses[len(g.Addresses)-1].Next())
	}
	c.SetGroups(g)
	c.start()
	for i := range 50 {
		c.After(time.Duration(i)*100*ms, func() {
			g.Move = model.Move{To: c.nodes[i%2], At: c.Time()}
			c.SetGroups(g)
		})
	}
	const (
		seconds       = 5
		heartbeatRate = 40
		refillRate    = 200  // of the unicast and the urgent budget together
		burst         = 1500 // likewise
		budget        = heartbeatRate + refillRate + burst/seconds
	)
	if rate := c.busiestRate(seconds); rate > budget {
		t.Errorf("a node sends %d datagrams per second, want at most %d", rate, budget)
	}
	c.Run(5 * time.Second)
	if got := c.Answering(g.Key); !slices.Equal(got, nodeList{g.Move.To}) {
		t.Errorf("%v answer, want %s", got, g.Move.To)
	}
}

// After a partition, the two owners of a VIP resolve their conflict without waiting for anti-entropy.
func TestConflictsEndWithoutAntiEntropy(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 30, 1000)
	c.start()
	for _, state := range []sim.Port{sim.Partitioned, sim.Forwarding} {
		c.Run(9 * time.Second)
		setPorts(c.Cluster, c.nodes[:14], sim.LAN, state)
	}
	c.Run(500 * ms)
	conflicts := c.AllAnswering()
	maps.DeleteFunc(conflicts, func(_ netip.Addr, owners nodeList) bool { return len(owners) == 1 })
	if len(conflicts) > 0 {
		t.Errorf("%d VIPs have several owners", len(conflicts))
	}
}

// An owner fails with the eight nodes around it in the ring. The next ones do not wait for memberlist.
func TestNeighboursFail(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 30, 30)
	c.start()
	g := c.Groups()[0]
	failed := nodeList{g.Owner}
	for _, neighbour := range c.Monitored(g.Owner) {
		failed = append(failed, c.Monitored(neighbour)...)
	}
	alarmsBefore := map[model.NodeName]int{}
	for _, node := range c.nodes {
		alarmsBefore[node] = c.Alarms(node)
	}
	powerOff(c.Cluster, failed)
	c.Run(1200 * ms)
	if !c.Served(g.Key) {
		t.Errorf("%v is not served after the failure of %v", g.Key, failed)
	}
	for node, before := range alarmsBefore {
		if alarms := c.Alarms(node) - before; alarms > 1 {
			t.Errorf("%s has raised %d alarms, want at most one", node, alarms)
		}
	}
}

// A node whose neighbours fail checks whether the next ones are alive. It does not go on monitoring those that are.
func TestSurvivorsAreNotMonitored(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 30, 1)
	c.start()
	owner := c.Groups()[0].Owner
	neighbours := c.Monitored(owner)
	powerOff(c.Cluster, neighbours[:2])
	c.Run(time.Second)
	if got := c.Monitored(owner); !slices.Equal(got, neighbours) {
		t.Errorf("the owner monitors %v, want %v", got, neighbours)
	}
}

// The nine nodes of TestNeighboursFail fail in two waves. Those of the second wave have answered after the first one,
// and no node that is left monitors them.
func TestNeighboursFailInTwoWaves(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, 30, 60) // so many VIPs that no node is idle
	c.start()
	g := c.Groups()[0]
	inner := append(c.Monitored(g.Owner), g.Owner)
	var outer nodeList
	for _, node := range inner {
		outer = append(outer, without(c.Monitored(node), inner...)...)
	}
	for _, wave := range []nodeList{outer, inner} {
		c.Run(1200 * ms)
		powerOff(c.Cluster, wave)
	}
	c.Run(2700 * ms) // memberlist needs 4 s or more
	if !c.Served(g.Key) {
		t.Errorf("%v is not served after the failure of %v, and then of %v", g.Key, outer, inner)
	}
}
