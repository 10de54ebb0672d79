// SPDX-License-Identifier: Apache-2.0

// Package handoffchain decides which nodes take part in the connection handoff of the VIPs that BGP announces
// (docs/development/protocol.md, section 6.14).
//
// A router picks the node for a packet by a hash over the nodes that announce its VIP (ECMP). When that group changes,
// established connections arrive at nodes without a conntrack entry for them. So the nodes that may have connections
// to a VIP form a chain, and an unknown packet passes along it until a node knows it:
//
//	router --> any node --> first node --> second node --> ... --> last node --> back to where it entered
//
// Each node decides alone of which chains it is a member, and publishes that in its record. All nodes sort the members
// in the order of package ring. A packet goes to the first node once, which its TTL records, and then only forwards in
// that order. So it cannot loop, even while the nodes disagree about the members.
//
//	plan, conntrack ----> local.go: of which chains this node is a member ----> Membership, to the other speakers
//	                                        |
//	other speakers' Memberships,            v
//	heartbeats, path probes ----> peers.go: which other nodes count ----------> Chains, to package ruleset
//
// The package has no I/O and reads no clock; speaker/datapath drives it.
package handoffchain

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// MaxLength is the most members that a chain can have. A packet passes half of them on average, so a VIP with more has
// no connection handoff.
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
	// Announced means that this node may get its traffic: by a route of the plan, or as the owner in L2 mode.
	Announced bool
}

// Membership is what a speaker publishes about connection handoff with BGP. The zero value says nothing: the speaker
// has just started, or cannot write its rules.
type Membership struct {
	// Forwarding means that the node's kernel has the rules for VIPs.
	Forwarding bool
	// VIPs are those in whose chains the node is a member.
	VIPs VIPSet
	// Addr is the IP of the speaker. The other nodes need it also while the node has no speaker Pod.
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
	// Addr is the IP of its speaker. It is not valid for this node.
	Addr netip.Addr
}

// Chain is the way of the unknown packets of one VIP, as this node sees it.
type Chain struct {
	VIP netip.Addr
	// Nodes are the members, including unreachable ones, and this node, in the order of the ring. Chains may share this
	// slice: do not change it.
	Nodes []Node
	// RelayOnly means that this node is no longer a member, and only passes on what outdated rules still send to it.
	RelayOnly bool
	// Settled means that all members are likely to see the same chain, so that a packet which has reached its end is
	// unknown to all of them. Otherwise the packet is dropped instead of returned, and its sender retransmits it.
	Settled bool
}

// Ready is the output of one step of a Tracker.
type Ready struct {
	// Known is false until the connections from before the start of this speaker have been counted. Until then only
	// Watched is set, and the rules must stay as they are.
	Known bool
	// Chains are those for which this node needs rules, sorted by VIP.
	Chains []Chain
	// Membership is to be published when the kernel has these rules.
	Membership Membership
	// Announceable has the VIPs whose routes this node may announce.
	Announceable map[netip.Addr]bool
	// Monitor are the speakers whose failure this node must notice at once, sorted.
	Monitor []model.NodeName
	// Watched are the VIPs whose connections this node must count, for SetConnections.
	Watched []netip.Addr
	// Active means that this node announces at least one VIP, or still serves the connections of one.
	Active bool
	// Longest is the highest number of members among the Chains of which this node is one.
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
