// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// Noticeable is the tolerance of a comparison, and matches the variation of the real MetalLB. An outage may last
	// this much longer with Herald than with the model, and Herald is not charged for resetting a connection that is
	// younger than this.
	Noticeable = 2 * time.Second
	// sampleInterval is how often the clients of a Comparison try their VIP.
	sampleInterval = 200 * time.Millisecond
)

// Cost is the disruption that a VIP's clients have experienced.
type Cost struct {
	// NewClients is the total downtime for clients that first have to resolve the VIP.
	NewClients time.Duration
	// KnownClients is the total downtime for a client that has the VIP in its ARP cache, such as a router.
	KnownClients time.Duration
	// Resets is how often the connections of the known client broke.
	Resets int
}

// max returns the higher value of each field.
func (c Cost) max(other Cost) Cost {
	return Cost{
		NewClients:   max(c.NewClients, other.NewClients),
		KnownClients: max(c.KnownClients, other.KnownClients),
		Resets:       max(c.Resets, other.Resets),
	}
}

// clients are the clients of one VIP, with either load balancer.
type clients struct {
	// local means that the Service has externalTrafficPolicy Local.
	local bool
	// minAge is how old a connection must be for its reset to count.
	minAge time.Duration
	cost   Cost
	// connection is that of the known client. It is the zero value while there is none.
	connection connection
	// connectedAt is when it was opened. The first one counts as open since the time 0.
	connectedAt time.Duration
}

// connection identifies the state that a TCP connection depends on: a node's conntrack entry and, with
// externalTrafficPolicy Local, the Pod on that node. If any field changes, the connection is reset.
type connection struct {
	through               *node
	kernelStops, podStops int
}

// sample tests the VIP from both kinds of client, and returns the cost that this adds. A new client may pick any of the
// answering nodes, so all of them must work. The known client sends to the cached node.
func (cl *clients) sample(c *Cluster, answering []*node, cached *node) (added Cost) {
	fails := func(n *node) bool { return !c.serves(n, cl.local) }
	if len(answering) == 0 || slices.ContainsFunc(answering, fails) {
		added.NewClients = sampleInterval
	}
	if fails(cached) {
		added.KnownClients = sampleInterval // the client retransmits, and its connection is not reset yet
	} else if cl.sendThrough(cached, c.now) {
		added.Resets = 1
	}
	cl.cost.NewClients += added.NewClients
	cl.cost.KnownClients += added.KnownClients
	cl.cost.Resets += added.Resets
	return added
}

// sendThrough sends a packet of the known client's connection through a node, and reconnects if the connection is
// reset. It reports whether there was a reset that counts (see minAge).
func (cl *clients) sendThrough(n *node, now time.Duration) (reset bool) {
	current := connection{through: n, kernelStops: n.components[Kernel].stops}
	if cl.local {
		current.podStops = n.components[Pod].stops
	}
	if cl.connection.through != nil && cl.connection != current {
		reset = now-cl.connectedAt >= cl.minAge
		cl.connectedAt = now
	}
	cl.connection = current
	return reset
}

// Comparison measures what the clients of a VIP on the LAN experience with Herald, and what they would with MetalLB.
type Comparison struct {
	VIP netip.Addr
	// FirstOwner is the node that had the VIP when the comparison began.
	FirstOwner model.NodeName

	cluster *Cluster
	herald  clients
	// metalLB has a VIP for each placement.
	metalLB []metalLBVIP
	// unluckiest is the result of UnluckyMetalLB, without the resets.
	unluckiest Cost
}

// CompareWithMetalLB starts the MetalLB model, and a Comparison for each VIP. The VIPs must already be served. The
// model runs every permutation of the nodes, so the cluster must be small.
func (c *Cluster) CompareWithMetalLB(vips ...netip.Addr) (comparisons []*Comparison) {
	reference := newMetalLB(c)
	for _, vip := range vips {
		fresh := clients{local: c.LocalVIPs[vip]}
		comparison := &Comparison{VIP: vip, FirstOwner: c.Owner(vip), cluster: c, herald: fresh}
		comparison.herald.minAge = Noticeable
		for _, order := range placements(len(c.nodes)) {
			v := metalLBVIP{order: order, answering: make([]bool, len(c.nodes)), clients: fresh}
			comparison.metalLB = append(comparison.metalLB, v)
		}
		comparisons = append(comparisons, comparison)
	}
	c.every(sampleInterval, func() {
		reference.step()
		for _, comparison := range comparisons {
			comparison.sampleHerald()
			comparison.sampleMetalLB(reference)
		}
	})
	return comparisons
}

// sampleHerald lets a new client resolve the VIP, and samples the clients when the replies are in.
func (co *Comparison) sampleHerald() {
	c := co.cluster
	delete(c.segments[LAN].replies, co.VIP)
	c.resolve(co.VIP)
	c.After(2*maxLatency, func() {
		cached := c.byName[c.IdleOwners(co.VIP)[0]]
		co.herald.sample(c, c.segments[LAN].replies[co.VIP], cached)
	})
}

// sampleMetalLB samples the clients of all placements.
func (co *Comparison) sampleMetalLB(reference *metalLB) {
	var worst Cost
	for i := range co.metalLB {
		worst = worst.max(reference.sample(&co.metalLB[i]))
	}
	co.unluckiest.NewClients += worst.NewClients
	co.unluckiest.KnownClients += worst.KnownClients
}

// Herald returns the cost with Herald so far.
func (co *Comparison) Herald() Cost { return co.herald.cost }

// MetalLB returns the cost with MetalLB so far, assuming that the VIP started on the same node as with Herald. Where it
// fails over to depends on MetalLB's hash, so each field is the maximum over all placements that start with that node.
func (co *Comparison) MetalLB() (worst Cost) {
	for i := range co.metalLB {
		v := &co.metalLB[i]
		if co.cluster.nodes[v.order[0]].name == co.FirstOwner {
			worst = worst.max(v.clients.cost)
		}
	}
	return worst
}

// UnluckyMetalLB returns the cost with MetalLB so far, assuming the worst placement at each moment. It is the baseline
// for histories with several faults. If n1 and then n2 fail, a VIP that happened to move from n1 to n2 has two outages,
// and one that moved to n3 has only one. Herald should not fail the comparison because of such luck.
func (co *Comparison) UnluckyMetalLB() Cost {
	worst := co.unluckiest
	for i := range co.metalLB {
		worst.Resets = max(worst.Resets, co.metalLB[i].clients.cost.Resets)
	}
	return worst
}
