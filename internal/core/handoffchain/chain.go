// SPDX-License-Identifier: Apache-2.0

// Package handoffchain decides which nodes take part in connection handoff for the VIPs that are advertised over BGP
// (docs/development/protocol.md, section 6.14).
//
// A router hashes each flow to one of the nodes that advertise the VIP (ECMP). When that set of nodes changes, packets
// of established connections arrive at nodes that have no conntrack entry for them. The nodes that may have connections
// to a VIP therefore form a handoff chain, and such a packet travels along it until it reaches the node with the entry:
//
//	router --> any node --> first node --> second node --> ... --> last node --> back to where it entered
//
// Each node decides for itself which chains it belongs to, and gossips that in its node record. All nodes sort the
// members in ring order (package ring). A packet is sent to the first node only once, which its TTL records, and from
// there only moves forward. It therefore cannot loop, even while the nodes disagree about the members.
//
//	plan, conntrack ----> local.go: which chains this node belongs to --------> Membership, to the other speakers
//	                                        |
//	other speakers' Memberships,            v
//	heartbeats, path probes ----> tracker.go: which other nodes count --------> Chains, to package ruleset
//
// The package has no I/O and reads no clock; speaker/datapath drives it.
package handoffchain

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// MaxLength is the maximum number of members in a chain. A packet visits half of them on average, so connection handoff
// is disabled for a VIP with more.
const MaxLength = 32

// Config configures a Tracker. All fields are required.
type Config struct {
	// Self is the name of this node, and Addr is the IP of its speaker.
	Self model.NodeName
	Addr netip.Addr
	// Unreachable reports whether forwarded packets fail to pass between this node and another one.
	Unreachable func(model.NodeName) bool
	// SharesSubnet reports whether this node can send packets of an IP family straight to another one. A router
	// between them would hash each packet again, so a VIP whose nodes span subnets has no connection handoff.
	SharesSubnet func(Node, model.Family) bool
	// Timeout is how long a node with connections stays a member after it has withdrawn a VIP.
	Timeout time.Duration
	// Lease is how long the rules of a node work after its speaker has last written them.
	Lease time.Duration
}

// VIP is an IP that a BGPAdvertisement covers.
type VIP struct {
	Addr netip.Addr
	// Announced means that this node may receive the VIP's traffic, because it advertises a route to the VIP or owns it
	// in L2 mode.
	Announced bool
}

// Membership tells the other speakers which chains a node belongs to. The zero value means unknown: the speaker has
// just started, or cannot write its rules.
type Membership struct {
	// Forwarding means that the node's handoff rules are installed in its kernel.
	Forwarding bool
	// VIPs identifies the chains that the node belongs to.
	VIPs VIPSet
	// Addr is the IP of the speaker. It is included because the other nodes keep forwarding to the node while it has no
	// speaker Pod from which they could learn the IP.
	Addr netip.Addr
}

// Speaker is what gossip says about the speaker of another node.
type Speaker struct {
	Node model.NodeName
	// Alive means that the speaker runs, and can be reached.
	Alive      bool
	Membership Membership
}

// Current reports whether the speaker is running and keeps the node's rules up to date.
func (s *Speaker) Current() bool { return s.Alive && s.Membership.Forwarding }

// Node is a node in a chain.
type Node struct {
	Name model.NodeName
	// Addr is the IP of the node's speaker. It is zero for the local node.
	Addr netip.Addr
}

// Chain is this node's view of one VIP's handoff chain.
type Chain struct {
	VIP netip.Addr
	// Nodes lists the members in ring order. It includes unreachable members, and always the local node. Several chains
	// may share the slice, so it must not be modified.
	Nodes []Node
	// RelayOnly means that this node has left the chain, but still relays the packets that other nodes forward to it.
	// For example, a node whose speaker is down keeps its old next hop until its rules expire.
	RelayOnly bool
	// Settled means that the members can be assumed to agree on the chain, so a packet that reaches the end has visited
	// all of them. In an unsettled chain it may have skipped the node with its conntrack entry. The last node then
	// drops the packet instead of returning it, and the client retransmits.
	Settled bool
}

// Ready is the output of one step of a Tracker.
type Ready struct {
	// Known is false after a start, until conntrack has been checked for connections that predate this speaker. Until
	// then only Watched and TimedOut are set, and the caller must leave the previous speaker's rules in place.
	Known bool
	// Chains are those for which this node needs rules, sorted by VIP.
	Chains []Chain
	// Membership must be published only after the rules for Chains have been installed.
	Membership Membership
	// Announceable contains the VIPs that this node may advertise, because the others have had time to learn that it
	// has joined their chains.
	Announceable map[netip.Addr]bool
	// Monitor lists the speakers that this node must monitor with heartbeats, sorted.
	Monitor []model.NodeName
	// Watched are the VIPs whose connections this node must count, for SetConnections.
	Watched []netip.Addr
	// Active means that this node announces at least one VIP, or still serves the connections of one.
	Active bool
	// Longest is the number of reachable members in the longest chain whose VIP may have connections on this node.
	Longest int
	// TooLong are the VIPs of this node whose chains would have more than MaxLength members, sorted.
	TooLong []netip.Addr
	// AcrossSubnets are the VIPs of this node that have no chain because a member is in another subnet, sorted.
	// InOtherSubnets names one such member for each of them, sorted and without duplicates.
	AcrossSubnets  []netip.Addr
	InOtherSubnets []model.NodeName
	// TimedOut are the VIPs whose chains this node has left in this step although it still has connections, sorted.
	TimedOut []netip.Addr
}
