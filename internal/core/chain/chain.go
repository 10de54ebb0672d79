// SPDX-License-Identifier: Apache-2.0

// Package chain decides which nodes take part in the connection draining of the VIPs that BGP announces
// (docs/protocol.md, section 6.14).
//
// A router picks the node for a packet by a hash over the nodes that announce its VIP (ECMP). When that group changes,
// established connections arrive at nodes without a conntrack entry for them. So the nodes that may have connections
// to a VIP form a chain, and an unknown packet passes along it until a node knows it:
//
//	router --> any node --> first node --> second node --> ... --> last node --> TCP reset
//
// Each node decides alone of which chains it is a member, and publishes that in its record. All nodes sort the members
// in the order of package ring. A packet goes to the first node once, which its TTL records, and then only forwards in
// that order. So it cannot loop, even while the nodes disagree about the members.
//
//	plan, conntrack ----> local.go: of which chains this node is a member ----> Membership, to the other speakers
//	                                        |
//	other speakers' Memberships,            v
//	heartbeats, TCP probes -----> peers.go: which other nodes count ----------> Chains, to package ruleset
//
// The package has no I/O and reads no clock; speaker/datapath drives it.
package chain

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// MaxLength is the most members that a chain can have. A packet passes half of them on average, so a VIP with more has
// no connection draining.
const MaxLength = 32

// maxMisses is the number of unanswered probes in a row after which a node has failed.
const maxMisses = 3

// Config configures a Tracker. All fields are required.
type Config struct {
	// Self is the name of this node.
	Self model.NodeName
	// Timeout is how long a node with connections stays a member after it has withdrawn a VIP.
	Timeout time.Duration
	// Lease is how long the rules of a node work after its speaker has last written them.
	Lease time.Duration
}

// VIP is an IP that a BGPAdvertisement covers.
type VIP struct {
	Addr netip.Addr
	// Announced means that this node may get its traffic: by a route of the plan, or as the owner in L2 mode.
	Announced bool
}

// Membership is what a speaker publishes about connection draining with BGP. The zero value says nothing: the speaker
// has just started, or cannot write its rules.
type Membership struct {
	// Forwarding means that the node's kernel has the rules for VIPs.
	Forwarding bool
	// VIPs are those in whose chains the node is a member.
	VIPs VIPSet
	// TunnelFailed means that the node needs a tunnel to other subnets, and cannot have one. The Tracker never sets it.
	TunnelFailed bool
}

// Equal reports whether two values say the same.
func (m Membership) Equal(other Membership) bool {
	return m.Forwarding == other.Forwarding && m.TunnelFailed == other.TunnelFailed && slices.Equal(m.VIPs, other.VIPs)
}

// Speaker is what gossip says about the speaker of another node.
type Speaker struct {
	Node model.NodeName
	// Addr is its gossip address. It is not valid while the node has no speaker Pod with an IP.
	Addr netip.AddrPort
	// Alive means that the speaker runs, and can be reached.
	Alive      bool
	Membership Membership
}

// Node is a node in a chain.
type Node struct {
	Name model.NodeName
	// Addr is the IP of its speaker. It is not valid for this node.
	Addr netip.Addr
	// TunnelFailed is that of its Membership. It is false for this node.
	TunnelFailed bool
}

// Chain is the way of the unknown packets of one VIP, as this node sees it.
type Chain struct {
	VIP netip.Addr
	// Nodes are the members and this node, in the order of the ring. This node is no member while it only goes on
	// forwarding after it has left. Chains may share this slice: do not change it.
	Nodes []Node
	// Settled means that all members are likely to see the same chain, so that a packet which has reached its end is
	// unknown to all of them. Otherwise the packet is dropped instead of reset, and its sender retransmits it.
	Settled bool
}

// Ready is the output of one step of a Tracker.
type Ready struct {
	// Known is false until the connections from before the start of this speaker have been counted. Until then only
	// Probes and Watched are set, and the rules must stay as they are.
	Known bool
	// Chains are those for which this node needs rules, sorted by VIP.
	Chains []Chain
	// Membership is to be published when the kernel has these rules.
	Membership Membership
	// Announceable has the VIPs whose routes this node may announce.
	Announceable map[netip.Addr]bool
	// Monitor are the speakers whose failure this node must notice at once, sorted.
	Monitor []model.NodeName
	// Probes are the nodes to probe with a TCP connection. The results go to ReceiveProbeResult.
	Probes []Probe
	// Watched are the VIPs whose connections this node must count, for SetConnections.
	Watched []netip.Addr
	// Active means that this node announces or drains at least one VIP.
	Active bool
	// Longest is the highest number of members among the Chains of which this node is one.
	Longest int
	// TooLong are the VIPs of this node whose chains would have more than MaxLength members, sorted.
	TooLong []netip.Addr
	// TimedOut are the VIPs whose chains this node has left in this step although it still has connections, sorted.
	TimedOut []netip.Addr
}

// Probe asks whether the kernel of a node accepts or refuses a TCP connection to its gossip port. Unlike ARP, that
// works across routers, and any firewall between speakers lets it pass.
type Probe struct {
	Node model.NodeName
	Addr netip.AddrPort
}
