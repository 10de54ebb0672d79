// SPDX-License-Identifier: Apache-2.0

// Package election decides which node answers for an address, now.
//
// It is a machine: what happened and the time are arguments, one batch of work (Ready) comes out. It reads no clock,
// blocks on nothing and keeps no goroutine, so a whole cluster of machines runs in one fast test (testing/sim).
//
//	announce.Plan --SetPlan-->   +---------+ --Ready.Responder--> ARP and NDP
//	links ----------SetInterfaces-->  | Machine | --Ready.Probes-----> the kernels of other nodes
//	ARP and NDP ----Hear------>  | members |
//	other speakers -Receive--->  +---------+ --Ready.Send----> other speakers
//
// A move breaks the connections of an address, so an address moves only when its node cannot carry it, or when
// somebody wants it to move. All nodes share a table with a claim for each address (package replication). Addresses move in
// groups.
//
//  1. The node that the claim names answers. If the table has no claim, the node that the Service names does. If there
//     is none either, the first node in the order of the group claims it (order.go). If it does not, the second one does.
//  2. The heirs of a group are the four nodes next to its owner that could answer. They watch the owner (package
//     members). When its kernel is gone, they take over, each in its turn. While its speaker is heard, the owner must also
//     say itself that its link is down.
//  3. While only the speaker is away, the first heir stands in: it answers with the MAC address of the owner. After
//     Config.ProxyTimeout it takes over. Without an heir, a neighbour stands in.
//  4. A claim is void when the plan of an heir changes so that the claim does not fit, and the owner does not react.
//  5. A node that takes an address without knowing that its owner has stopped asks the network first. If another node
//     answers, it leaves the address to that node.
//  6. An owner offers a group to a node that it ranks higher than itself, by writing that into the claim. It answers until
//     the other node has written its own claim. Without such a node it keeps the claim, even if it cannot answer.
//  7. An owner that finds its address claimed by another node keeps it if it was on the larger side of a partition, or if
//     the other node has not announced it. Otherwise it stops, and repeats the claim of the winner, which then announces
//     the address again.
//  8. A node that starts or stood still, and a link on which nobody was heard, answer and claim nothing until a heartbeat
//     shows that the table is up to date, or until they have waited long enough. Then rule 5 holds. The table of a node that has
//     stood still shows nothing. A node that starts or stood still does not trust that of a node that was cut off, either.
//  9. With Config.DrainTimeout, a claim names the former owners whose kernels still work. Each node of this chain passes the packets that
//     it does not know to the next one; those that come straight from a client begin at the owner. A node takes an offer only when it
//     does so (parts.go).
package election

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// The usual values of Config.
const (
	DefaultProxyTimeout = 2 * time.Minute
	DefaultSpreadDelay  = 5 * time.Second
	DefaultDrainTimeout = time.Hour
)

// Config is what a Machine is made with.
type Config struct {
	// Self is the name of this node. Required.
	Self model.NodeName
	// Addr is the address at which the other speakers reach this one. Required.
	Addr     netip.Addr
	Liveness liveness.Config
	// ProxyTimeout is how long an address stays with a node whose speaker is away. 0: it moves as soon as the speaker is not alive.
	ProxyTimeout time.Duration
	// SpreadDelay is how long no speaker must come, at a cold start, until addresses go to the nodes that were late.
	SpreadDelay time.Duration
	// Rules means that this node sets rules in its kernel: it gets Ready.Roles, and answers them with SetRulesApplied.
	Rules bool
	// DrainTimeout is how long after a move the former owners serve their connections. 0: they do not. It needs Rules.
	DrainTimeout time.Duration
}

// Plan is what the API server says.
type Plan struct {
	// Groups are sorted by key.
	Groups []announce.Group
	// Nodes are all nodes of the cluster, sorted.
	Nodes []model.NodeName
	// Speakers are the other nodes that should have a speaker, with its address; the address is not valid until the Pod has one.
	Speakers map[model.NodeName]netip.AddrPort
}

// Interface is an interface on which this node may answer. Up means that it has a carrier.
type Interface struct {
	replication.Interface
	Index int
	// Gateway is a router on the link; it is not valid if there is none.
	Gateway netip.Addr
}

// Ready is one batch of work. Do it in the order of the fields: a claim tells the previous owner that it may stop.
type Ready struct {
	// Responder is all that this node answers for; nil if that has not changed. It lacks Own.
	Responder *l2.Desired
	// Roles is nil if they have not changed.
	Roles  *ruleset.Roles
	Probes []l2.Packet
	Send   []replication.Envelope
	// Takeovers are the groups that this node has taken from other nodes.
	Takeovers []Takeover
	// Changed means that Status has changed. Alarm means that a speaker has failed, or is back after that.
	Changed, Alarm bool
}

// Takeover says from whom this node has taken a group.
type Takeover struct {
	Key   netip.Addr
	From  model.NodeName
	Cause Cause
	// Probing means that this node asks the network before it answers (rule 5).
	Probing bool
}

// Cause says in words what the former owner did.
type Cause string

const (
	offered  Cause = "it has offered them"
	kernel   Cause = "its kernel does not answer"
	outdated Cause = "it does not follow a change of the Service"
	unlinked Cause = "its link does not work"
	away     Cause = "its speaker stays away"
)

// Status is what a node has to say of the others, and of its links.
type Status struct {
	// Synced means that this node knows the table.
	Synced bool
	// ColdStart means that the cluster still starts: there are speakers whose MAC addresses this node may not know.
	ColdStart bool
	// Unreachable are the nodes that should have a speaker and are not heard, of the announce.ReportedPeers next ones in the ring, sorted.
	Unreachable []model.NodeName
	// ProxyingFor are the nodes that this node stands in for, sorted.
	ProxyingFor []model.NodeName
	// DownInterfaces are the links of this node that have no carrier, or on which nobody answers.
	DownInterfaces []string
}
