// SPDX-License-Identifier: Apache-2.0

// Package ownership decides which node answers for an address, now.
//
// It is a machine: what happened and the time are arguments, one batch of work
// (Ready) comes out. It reads no clock, blocks on nothing and keeps no goroutine,
// so a whole cluster of machines runs in one fast test (core/sim). One goroutine
// owns a Machine.
//
//	announce.Plan -----SetGroups-->  +---------+
//	links ---------SetInterfaces-->  |         | --Ready.Stop, Start, Announce--> ARP and NDP
//	heartbeats ---Up, Down, Differ-> | Machine |
//	gossip ---------------Receive->  |         | --Ready.Send, Sync-------------> gossip
//	clock ------------------Tick-->  +---------+
//
// # The protocol
//
// All nodes share a table (package claims), which repairs itself. It has a claim for each address, and a
// record for each node. A node keeps the version of its own record higher than that of any former life.
// Addresses move in groups; when two groups become one, the claim on its key counts, else the highest epoch.
//
//  1. The node that holds the claim on an address answers for it, while it lives and its record does not
//     say that it cannot. A node that the table names counts as alive for 0.35 s, until its heartbeats
//     arrive, unless it was declared dead and has sent nothing since. A node that is no candidate has 0.6 s
//     to hand the address over (rule 3). Then another node may take the address, once a minute.
//  2. If no node holds an address, all nodes elect the same one: the node that the address was offered to,
//     else the first eligible node by preference, then by hash. This node answers, and writes a claim with
//     the next epoch. If it does not do so within ClaimTimeout, it is the next node's turn. Owners probe
//     the address until one of them has marked its claim Checked.
//  3. To hand an address over, the owner writes an offer into the claim. It goes on answering, but stops
//     announcing. The successor answers, and writes its own claim. The owner asks for this claim every 15 ms,
//     and stops when it reads it. An owner that must go tries another successor every 100 ms; after 0.6 s,
//     or without a successor, it stops and writes an empty claim. An owner that may stay keeps the address
//     if its successor does not react.
//  4. An owner that receives an older claim on its address replies with its own. A node that answered and
//     loses a claim writes the claim once more, in the name of the winner. The winner then announces the
//     address again, because the network may have learned the MAC address of the loser.
//  5. A node that starts, stood still, or had no interface answers for nothing until it is settled. It forgets
//     earlier deaths (rule 1), and asks three nodes for their tables every 250 ms. It is settled when it has
//     the table of a settled node, when all nodes are ready and none is settled, when it is alone, or after
//     JoinTimeout (0.5 s if it stood still).
//  6. A claim is forgotten a minute after its address has left the plan. A record is forgotten when its
//     node is dead and should have no speaker.
//
// Rule 3 serves every planned move: the node leaves, is no candidate any more, was asked to move the
// address, is less preferred, or owns more than its share (improve.go). Moves for preference or share go
// one at a time. They wait for two seconds after a node joins, and for one after such a move has failed.
//
// Config.Patience makes the times of rules 1, 2 and 5 longer, and the 0.6 s of rule 3.
package ownership

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

// TickInterval is how often a Machine wants Tick.
const TickInterval = 100 * time.Millisecond

// DefaultFreezeLimit is Config.FreezeLimit by default. The others declare a node
// dead after a little less; what they claimed then waits in its sockets, and is
// read as soon as it works again.
const DefaultFreezeLimit = 400 * time.Millisecond

// DefaultSpreadDelay is Config.SpreadDelay by default.
const DefaultSpreadDelay = 30 * time.Second

// Config is what a Machine is made with.
type Config struct {
	// Self is the name of this node. Required.
	Self lb.NodeName
	// JoinTimeout bounds the wait for the table of another node, after which a
	// node considers itself alone. Default 3 s.
	JoinTimeout time.Duration
	// ClaimTimeout is how long the elected node has to claim an address before
	// the next in order does: it may not know of the Service. Default 2 s.
	ClaimTimeout time.Duration
	// FreezeLimit is the gap between two Ticks after which a node must assume
	// that the others have declared it dead. Default DefaultFreezeLimit.
	FreezeLimit time.Duration
	// Patience is members.Config.Patience: nodes may stand still for so much longer. It is added to the three
	// times above, and to each other time after which this node acts without the node that it waits for. Default 0.
	Patience time.Duration
	// SpreadDelay is how long all must be quiet after a node came, until addresses
	// that were taken without it are spread evenly. Default DefaultSpreadDelay.
	SpreadDelay time.Duration
	// BalanceInterval is how often, at most, a group is moved from a node that
	// owns more to one that owns fewer, however long it has been there. Default 0: never.
	BalanceInterval time.Duration
}

// Ready is one batch of work. Its fields are to be done in their order.
type Ready struct {
	// Stop answering for these at once: another node answers for them now.
	Stop []netip.Addr
	// Start answering for these, on these interfaces, and announce them. An address
	// that is already answered for is listed when something about it changed.
	Start []Answer
	// Announce these again: the network may have learned another MAC address.
	Announce []netip.Addr
	// Send these after starting, because a claim tells the previous owner that
	// it may stop.
	Send []Message
	// Sync: exchange whole tables with these nodes at once.
	Sync []lb.NodeName
}

// Empty reports whether there is nothing to do.
func (r *Ready) Empty() bool {
	return len(r.Stop)+len(r.Start)+len(r.Announce)+len(r.Send)+len(r.Sync) == 0
}

// Message goes to one member, or to all.
type Message struct {
	To   lb.NodeName // empty: all members
	Data []byte
}

// Answer is an address to answer for.
type Answer struct {
	IP netip.Addr
	// Interfaces to answer on, sorted, never empty.
	Interfaces []string
	// Probe: as far as this node knows, no node of the cluster has ever
	// announced the address (see Checked), so ask first whether somebody else
	// on the network has it.
	Probe bool
	// Silent: do not announce it, only answer. It is offered to another node,
	// whose announcement must be the last.
	Silent bool
}

// MAC is an Ethernet address.
type MAC = claims.MAC
