// SPDX-License-Identifier: Apache-2.0

package handoffchain_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

const (
	tick    = 10 * time.Millisecond
	timeout = time.Minute
	lease   = 150 * time.Second
)

func vip(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 51, byte(i >> 8), byte(i)}) }

// node is a node with its speaker. The fields from announces on are set by tests.
type node struct {
	name    model.NodeName
	tracker *handoffchain.Tracker
	// ready is the last output with chains: what the kernel has. last is the last output of all.
	ready, last handoffchain.Ready
	published   handoffchain.Membership
	timedOut    []netip.Addr

	announces   func(vip int) bool
	connections int // to each VIP
	subnet      int
	// speakerDown and dead are seen by the others immediately. A dead node is unreachable.
	speakerDown, dead bool
}

// cluster has nodes in the order of the ring. It steps a tracker only when an input has changed, or at its Next.
type cluster struct {
	t      *testing.T
	now    time.Time
	vips   int
	nodes  []*node
	inputs map[model.NodeName]inputs // what each tracker has got last
}

// inputs are what the plan and gossip tell a node.
type inputs struct {
	vips     []handoffchain.VIP
	speakers []handoffchain.Speaker
}

func (in inputs) equal(other inputs) bool {
	sameSpeaker := func(a, b handoffchain.Speaker) bool {
		sameVIPs := slices.Equal(a.Membership.VIPs, b.Membership.VIPs)
		return a.Current() == b.Current() && sameVIPs
	}
	return slices.Equal(in.vips, other.vips) && slices.EqualFunc(in.speakers, other.speakers, sameSpeaker)
}

func all(int) bool  { return true }
func none(int) bool { return false }

// newCluster returns nodes that announce one VIP, and have settled.
func newCluster(t *testing.T, size int) *cluster {
	t.Helper()
	c := &cluster{t: t, now: time.Unix(1e9, 0), vips: 1, inputs: map[model.NodeName]inputs{}}
	var names []model.NodeName
	for i := range size {
		names = append(names, model.NodeName(fmt.Sprint("node", i)))
	}
	for _, position := range ring.New(names...) {
		n := &node{name: position.Node, announces: all}
		c.start(n)
		c.nodes = append(c.nodes, n)
	}
	c.run(handoffchain.SettleTime + time.Second)
	return c
}

// start gives a node a new speaker.
func (c *cluster) start(n *node) {
	isDead := func(name model.NodeName) bool { return c.nodes[c.indexOf(name)].dead }
	sharesSubnet := func(with handoffchain.Node, _ model.Family) bool {
		return c.nodes[c.indexOf(with.Name)].subnet == n.subnet
	}
	n.tracker = handoffchain.NewTracker(handoffchain.Config{
		Self:         n.name,
		Unreachable:  isDead,
		SharesSubnet: sharesSubnet,
		Timeout:      timeout,
		Lease:        lease,
	})
	n.published = handoffchain.Membership{}
	n.speakerDown = false
	n.dead = false
	delete(c.inputs, n.name)
}

func (c *cluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(tick) {
		for _, n := range c.nodes {
			if !n.speakerDown && !n.dead {
				c.step(n)
			}
		}
	}
}

func (c *cluster) inputsOf(n *node) (in inputs) {
	for i := range c.vips {
		in.vips = append(in.vips, handoffchain.VIP{Addr: vip(i), Announced: n.announces(i)})
	}
	for _, other := range c.nodes {
		if other != n {
			in.speakers = append(in.speakers, handoffchain.Speaker{
				Node:       other.name,
				Alive:      !other.speakerDown && !other.dead,
				Membership: other.published,
			})
		}
	}
	return in
}

func (c *cluster) step(n *node) {
	in := c.inputsOf(n)
	scans := len(n.last.Watched) > 0 && c.now.Nanosecond() == 0
	timerFires := !n.tracker.Next().IsZero() && !c.now.Before(n.tracker.Next())
	if in.equal(c.inputs[n.name]) && !scans && !timerFires {
		return
	}
	c.inputs[n.name] = in
	n.tracker.SetVIPs(c.now, in.vips)
	n.tracker.SetSpeakers(in.speakers)
	if scans {
		counts := map[netip.Addr]int{}
		for _, watched := range n.last.Watched {
			counts[watched] = n.connections
		}
		n.tracker.SetConnections(c.now, counts)
	}
	n.last = n.tracker.Step(c.now)
	n.timedOut = append(n.timedOut, n.last.TimedOut...)
	if n.last.Known {
		n.ready = n.last
		n.published = n.last.Membership
		n.tracker.SetPublished(c.now)
	}

}

func (c *cluster) indexOf(name model.NodeName) int {
	return slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })
}

// chainOf describes the chain of a VIP on a node by the indexes of its live nodes, as in "[0 1 2] settled".
func (c *cluster) chainOf(on, vipIndex int) string {
	for _, got := range c.nodes[on].ready.Chains {
		if got.VIP != vip(vipIndex) {
			continue
		}
		var indexes []int
		for _, n := range got.Nodes {
			if i := c.indexOf(n.Name); !c.nodes[i].dead {
				indexes = append(indexes, i)
			}
		}
		if got.Settled {
			return fmt.Sprint(indexes, " settled")
		}
		return fmt.Sprint(indexes)
	}
	return "none"
}

// expect checks the chain of the first VIP on a node, after some time.
func (c *cluster) expect(after time.Duration, on int, want string) {
	c.t.Helper()
	c.run(after)
	if got := c.chainOf(on, 0); got != want {
		c.t.Fatalf("node %d has the chain %s, want %s", on, got, want)
	}
}

func TestAllNodesAgree(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	monitors := [][]int{{1}, {0, 2}, {0, 3}, {0, 1, 2}} // the first and the next node; the last one monitors all
	for i, n := range c.nodes {
		c.expect(0, i, "[0 1 2 3] settled")
		var got []int
		for _, name := range n.ready.Monitor {
			got = append(got, c.indexOf(name))
		}
		slices.Sort(got)
		if !slices.Equal(got, monitors[i]) || n.ready.Longest != 4 || !n.tracker.Next().IsZero() {
			t.Errorf("node %d monitors %v, wakes up at %v, and has %+v", i, got, n.tracker.Next(), n.ready)
		}
	}
}

func TestJoinComesBeforeRoute(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	joiner := c.nodes[1]
	joiner.announces = none
	c.expect(lease+2*handoffchain.MinStay, 1, "none")
	joiner.announces = all
	c.expect(handoffchain.JoinDelay, 2, "[0 1 2]")
	c.expect(0, 1, "[0 1 2]")
	if joiner.ready.Announceable[vip(0)] {
		t.Error("the route may be announced before JoinDelay")
	}
	c.run(tick)
	if !joiner.ready.Announceable[vip(0)] {
		t.Error("the route may not be announced after JoinDelay")
	}
	c.expect(handoffchain.SettleTime, 2, "[0 1 2] settled")
}

func TestStaysUntilLastConnection(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leaving := c.nodes[2]
	leaving.announces = none
	c.expect(handoffchain.MinStay-time.Second, 0, "[0 1 2] settled") // routers may still send it connections
	leaving.connections = 1
	c.expect(timeout/2, 0, "[0 1 2] settled")
	leaving.connections = 0
	c.expect(time.Second+tick, 0, "[0 1]")
	if leaving.ready.Active || len(leaving.timedOut) > 0 {
		t.Errorf("without connections: %+v, timed out: %v", leaving.ready, leaving.timedOut)
	}
	// The rules of a node without a speaker may still lead to it. It forwards such packets, and resets none.
	c.expect(lease-2*time.Second, 2, "[0 1 2]")
	c.expect(2*time.Second, 2, "none")
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	leaving := c.nodes[0]
	leaving.connections = 1
	leaving.announces = none
	c.expect(timeout, 1, "[0 1] settled")
	c.expect(2*tick, 1, "[1]")
	if !slices.Equal(leaving.timedOut, []netip.Addr{vip(0)}) {
		t.Errorf("the timeout is reported for %v", leaving.timedOut)
	}
}

// TestRestartAfterWithdrawal: conntrack tells the new speaker what the last one has announced.
func TestRestartAfterWithdrawal(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leaving := c.nodes[1]
	leaving.connections = 1
	leaving.announces = none
	c.run(time.Second + tick)
	c.start(leaving)
	c.expect(2*tick, 2, "[0 1 2]")
	if leaving.last.Known {
		t.Error("the rules are replaced before the connections are counted")
	}
	c.expect(2*handoffchain.MinStay, 2, "[0 1 2] settled")
	c.expect(0, 1, "[0 1 2] settled")
}

func TestRecreatedAdvertisement(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.nodes[0].connections = 1
	c.nodes[0].announces = none
	c.run(time.Second)
	c.vips = 0
	c.expect(time.Second, 1, "none")
	c.vips = 1
	c.expect(handoffchain.JoinDelay/2, 1, "[0 1]")
	if c.nodes[1].ready.Announceable[vip(0)] {
		t.Error("the route does not wait again")
	}
}

func TestNodeWithoutSpeakerStays(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.nodes[1].speakerDown = true
	c.expect(time.Minute, 2, "[0 1 2]") // its rules may be out of date, so nothing is reset
	c.start(c.nodes[1])
	c.expect(handoffchain.SettleTime-time.Second, 2, "[0 1 2]")
	c.expect(2*time.Second, 2, "[0 1 2] settled")
}

// TestStartsWhileAnotherIsDown: the record of the other node is enough.
func TestStartsWhileAnotherIsDown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.nodes[1].speakerDown = true
	c.start(c.nodes[0])
	c.expect(tick, 0, "[0 1 2]")
	c.expect(time.Minute, 0, "[0 1 2]")
}

func TestDeadNodeIsSkipped(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.nodes[1].dead = true
	c.expect(tick, 2, "[0 2]")
	c.expect(handoffchain.SettleTime, 2, "[0 2] settled")
	if !slices.Contains(c.nodes[0].ready.Monitor, c.nodes[1].name) {
		t.Error("the dead node is no longer monitored, so memberlist may consider it alive")
	}
	if !slices.Contains(c.nodes[0].ready.Monitor, c.nodes[2].name) {
		t.Error("the new next node is not monitored")
	}
}

// TestAllSpeakersRestart checks that the first speaker to return does not treat the others' connections as lost.
func TestAllSpeakersRestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.nodes[0].speakerDown = true
	c.nodes[0].published = handoffchain.Membership{} // the table is lost
	c.start(c.nodes[1])
	c.expect(20*time.Second, 1, "[1]")
	c.expect(20*time.Second, 1, "[1] settled")
	c.start(c.nodes[0])
	c.expect(time.Second, 1, "[0 1]")
}

func TestMaxChainLength(t *testing.T) {
	t.Parallel()
	c := newCluster(t, handoffchain.MaxLength+1)
	first := c.nodes[0]
	c.expect(0, 0, "none")
	if len(first.ready.TooLong) != 1 || len(first.ready.Monitor) > 0 || !first.ready.Announceable[vip(0)] {
		t.Errorf("with too many nodes: %+v", first.ready)
	}
	c.nodes[1].speakerDown = true
	c.run(2 * time.Second)
	if len(first.ready.TooLong) > 0 || first.ready.Longest != handoffchain.MaxLength {
		t.Errorf("with the maximum number of nodes: %+v", first.ready)
	}
}

// TestAcrossSubnets: only the VIP whose nodes span subnets has no chain, and its route does not wait for one.
func TestAcrossSubnets(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	first, far := c.nodes[0], c.nodes[2]
	far.subnet = 1
	far.announces = func(i int) bool { return i == 0 }
	c.vips = 2
	c.run(handoffchain.SettleTime + time.Second)
	for i, n := range c.nodes {
		isReported := slices.Equal(n.ready.AcrossSubnets, []netip.Addr{vip(0)})
		if got := c.chainOf(i, 0); got != "none" || !isReported || !n.ready.Announceable[vip(0)] {
			t.Errorf("node %d has the chain %s: %+v", i, got, n.ready)
		}
	}
	if got := first.ready.InOtherSubnets; !slices.Equal(got, []model.NodeName{far.name}) {
		t.Errorf("in other subnets: %v, want %s", got, far.name)
	}
	if got := c.chainOf(0, 1); got != "[0 1] settled" {
		t.Errorf("a VIP within one subnet has the chain %s", got)
	}

	expectChain := func(event string) {
		t.Helper()
		c.run(handoffchain.SettleTime + time.Second)
		if got := c.chainOf(0, 0); got != "[0 1] settled" || len(first.ready.AcrossSubnets) > 0 {
			t.Errorf("after the other subnet %s, the chain is %s: %+v", event, got, first.ready)
		}
	}
	far.connections = 1
	far.announces = none
	expectChain("has withdrawn the VIP")
	far.announces = all
	c.run(time.Second)
	far.speakerDown = true
	expectChain("has lost its speaker")
}

func TestEachVIPHasItsOwnChain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.vips = 2 * handoffchain.MaxBounds
	c.nodes[1].announces = func(i int) bool { return i == 0 || i == 5 }
	c.nodes[2].announces = func(i int) bool { return i%2 == 0 } // more ranges than a record can have
	c.run(handoffchain.SettleTime + time.Second)
	for i, want := range map[int]string{
		0: "[0 1 2] settled", 1: "[0] settled", 2: "[0 2] settled", 5: "[0 1] settled",
		handoffchain.MaxBounds: "[0 2] settled", handoffchain.MaxBounds + 1: "[0 2] settled",
	} {
		if got := c.chainOf(0, i); got != want {
			t.Errorf("VIP %d has the chain %s, want %s", i, got, want)
		}
	}
	if got := c.chainOf(2, handoffchain.MaxBounds); got != "[0 2] settled" {
		t.Errorf("a node that has published a VIP without announcing it has the chain %s", got)
	}
	for i, want := range []int{1, 4, handoffchain.MaxBounds} {
		if set := c.nodes[i].published.VIPs; len(set) != want || !set.Valid() {
			t.Errorf("node %d has published %v, want %d bounds", i, set, want)
		}
	}
}
