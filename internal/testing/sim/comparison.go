// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// Noticeable is how much later than the model of MetalLB Herald may act. The real MetalLB varies by as much.
	// So an outage may be this much longer, and a connection that Herald lets through in that time may break.
	Noticeable = 2 * time.Second
	// sampleInterval is how often the clients of a Comparison try their VIP.
	sampleInterval = 200 * time.Millisecond
)

// Cost is what a history has cost the clients of a VIP.
type Cost struct {
	// NewClients is for how long a client that first has to resolve the VIP could not connect.
	NewClients time.Duration
	// KnownClients is the same for a client with the VIP in its ARP cache, such as a router.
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

// connection is what a TCP connection depends on: the conntrack entry on a node and, with Local, the Pod there.
type connection struct {
	through               *node
	kernelStops, podStops int
}

// sample lets the clients try their VIP, and returns what this sample has added to the cost. The new client gets the
// MAC address of any of the answering nodes, and the known one sends to the cached node.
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

// sendThrough lets the known client use its connection through a node. It reports whether that gets a reset, after
// which the client connects again.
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

// CompareWithMetalLB starts the model of MetalLB, and a Comparison for each of the VIPs. They must be served. The
// model tries all orders of the nodes, so there must be few.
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

// MetalLB returns the cost with MetalLB so far, if the VIP began on the same node as with Herald. Its hash decides
// where it goes from there, so each field is the highest of these placements.
func (co *Comparison) MetalLB() (worst Cost) {
	for i := range co.metalLB {
		v := &co.metalLB[i]
		if co.cluster.nodes[v.order[0]].name == co.FirstOwner {
			worst = worst.max(v.clients.cost)
		}
	}
	return worst
}

// UnluckyMetalLB returns the cost with MetalLB so far, if the VIP had the worst placement at each moment. When faults
// follow each other, it is luck whether the first one has moved the VIP to the node that the next one hits.
func (co *Comparison) UnluckyMetalLB() Cost {
	worst := co.unluckiest
	for i := range co.metalLB {
		worst.Resets = max(worst.Resets, co.metalLB[i].clients.cost.Resets)
	}
	return worst
}
