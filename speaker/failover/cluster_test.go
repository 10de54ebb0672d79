// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/speaker/failover/fake"
)

// The tests in this file run several engines with the real core/members and core/ownership, and compare the story of
// one address. The nodes get it in this order: node3, node2, node1.

const ms = time.Millisecond

// patient is the Patience of --failover-after=3s.
const patient = 2750 * ms

// runCluster runs a test in a bubble, with three nodes of which node3 owns the address.
func runCluster(t *testing.T, network *fake.Network, test func(t *testing.T, c *cluster, nodes []*testNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Network: network}
		nodes := c.start(t, 3)
		defer stopAll(nodes)
		c.expect(t, "after the start", "node3 answers", "node3 claims")
		test(t, c, nodes)
	})
}

// TestClusterStart: nodes that start at once find one owner, and no other node answers for a moment.
func TestClusterStart(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{ms, 40 * ms} {
		runCluster(t, &fake.Network{Delay: delay}, func(t *testing.T, c *cluster, _ []*testNode) {
			settle(time.Minute)
			c.expect(t, "in the next minute")
		})
	}
}

// TestClusterCut: the address moves once. The new owner answers before it says so, because the previous owner
// stops when it reads the claim, also in a heartbeat.
func TestClusterCut(t *testing.T) {
	t.Parallel()
	runCluster(t, &fake.Network{}, func(t *testing.T, c *cluster, _ []*testNode) {
		c.Cut("node3")
		settle(time.Second)
		c.expect(t, "after the cut", "node2 answers", "node2 claims")
		settle(10 * time.Second)
		c.expect(t, "during the cut")
		c.Mend("node3")
		settle(time.Minute)
		c.expect(t, "after the cut has ended", "node3 stops")
	})
}

// TestClusterHandOver: the new owner answers, then says so, and only then the old owner stops.
func TestClusterHandOver(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{ms, 40 * ms} {
		runCluster(t, &fake.Network{Delay: delay}, func(t *testing.T, c *cluster, nodes []*testNode) {
			begin := time.Now()
			stopAll(nodes[2:])
			if took := time.Since(begin); took != 2*delay {
				t.Errorf("the hand-over took %v, want one packet there and one back, each in %v", took, delay)
			}
			settle(10 * time.Second)
			c.expect(t, fmt.Sprint("with a delay of ", delay), "node2 answers", "node2 claims", "node3 stops")
		})
	}
}

// TestClusterPause: a node that stood still does not answer when it goes on, even if it has missed the new claim.
func TestClusterPause(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]bool{"packets wait": false, "packets are lost": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runCluster(t, &fake.Network{}, func(t *testing.T, c *cluster, _ []*testNode) {
				c.Pause("node3")
				if lost {
					c.Cut("node3")
				}
				settle(2 * time.Second)
				c.expect(t, "during the pause", "node2 answers", "node2 claims", "node3 stops")
				c.Resume("node3")
				settle(200 * ms)
				c.Mend("node3")
				settle(10 * time.Second)
				c.expect(t, "after the pause")
			})
		})
	}
}

// TestClusterCableBack: packets flow a moment after the link is up again. The node takes nothing meanwhile, although
// it has heard nobody for a long time.
func TestClusterCableBack(t *testing.T) {
	t.Parallel()
	for _, out := range []time.Duration{500 * ms, 700 * ms, 5 * time.Second} {
		runCluster(t, &fake.Network{}, func(t *testing.T, c *cluster, nodes []*testNode) {
			c.Cut("node3")
			nodes[2].links.Set(fake.Ethernet("eth0", false, "192.0.2.101/24"))
			settle(out)
			c.expect(t, fmt.Sprint("without a cable for ", out), "node3 stops", "node2 answers", "node2 claims")
			nodes[2].links.Set(fake.Ethernet("eth0", true, "192.0.2.101/24"))
			settle(50 * ms)
			c.Mend("node3")
			settle(10 * time.Second)
			c.expect(t, fmt.Sprint("when the cable is back after ", out))
		})
	}
}

// TestClusterPatience: with --failover-after=3s, only a silence of more than 3 s moves the address.
func TestClusterPatience(t *testing.T) {
	t.Parallel()
	runCluster(t, &fake.Network{Patience: patient}, func(t *testing.T, c *cluster, _ []*testNode) {
		c.Pause("node3")
		settle(2 * time.Second)
		c.Resume("node3")
		settle(time.Minute)
		c.expect(t, "after a pause of 2 s")

		c.Cut("node3")
		settle(2900 * ms)
		c.expect(t, "2.9 s after a cut")
		settle(500 * ms)
		c.expect(t, "3.4 s after the cut", "node2 answers", "node2 claims")
	})
}
