// SPDX-License-Identifier: Apache-2.0

// Package election decides which node answers ARP and NDP for each VIP. Read the overview in
// docs/development/protocol.md first: it introduces the terms, the states, and the two ways in which a VIP moves.
// Section numbers in this package refer to that page.
//
// Moving a VIP breaks its connections, so a VIP stays with its owner until a backup finds that the owner cannot serve
// it (a failover), or the owner offers it to a higher-ranked node (a switchover). There is no quorum or voting, and a
// failover does not need the API server. A Machine combines three inputs:
//
//	announce.Plan            package liveness             package replication
//	which nodes may own      which speakers run, and      the claims: the owner of
//	a VIP group              which nodes answer probes    every VIP, on all speakers
//	      |                           |                            |
//	      +---------------------------+----------------------------+
//	                                  v
//	                the State of each VIP group on this node
//	                                  |
//	                                  v
//	           Ready: ARP and NDP answers, probes, messages to send
//
// A Machine has no I/O, clock or goroutine, so package testing/sim runs whole clusters of them in simulated time.
//
// # Reading the code
//
//	machine.go     the parts of a Machine, and the order of a step
//	state.go       the states of a group, and one method for each transition     section 6.1
//	reconcile.go   which rule applies to a group; the first election             sections 6.2, 6.4
//	backup.go      when to proxy, and the reasons for a failover                 sections 6.5, 6.6
//	owner.go       taking a group, and keeping its claim up to date              section 6.2
//	answers.go     what an owner or a proxy answers                              sections 6.5, 6.9
//	switchover.go  offers                                                        section 6.7
//	conflict.go    two owners, as after a partition                              section 6.8
//	gate.go        the groups that this node is not ready to take                section 6.12
//	incumbent.go   switchovers to a node on which another load balancer answers  section 6.13
//	ranking.go     the order of nodes, and so the reasons for a switchover       section 6.3
//	extension.go   access to the table and to liveness for optional features     section 3.2
//	sync.go        what a speaker may do after a start or a pause                section 5
//	keepalive.go   heartbeats during a long step                                 section 5.3
//	timers.go      all timers                                                    section 7
package election

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/table"
)

// Config configures a Machine.
type Config struct {
	// Self is the name of this node. Required.
	Self model.NodeName
	// Addr is the IP at which the other speakers reach this one. Required.
	Addr netip.Addr
	// Liveness configures the failure detector. Its Clock is required.
	Liveness liveness.Config
	// ProxyTimeout is the longest that a VIP stays on a node whose speaker is down (section 6.6). With 0, the VIP fails
	// over as soon as the speaker is down.
	ProxyTimeout time.Duration
	// NeedsEvidence means that a VIP stays for the whole ProxyTimeout only while there is evidence that the node serves
	// clients, such as a healthy kube-proxy. It is false for the control-plane VIP, whose user space checks query the
	// API server itself, so that a node that is not serving is detected as hung.
	NeedsEvidence bool
	// Rules means that this speaker maintains nftables rules: it gets Ready.Assignments, and must confirm them with
	// SetRulesApplied.
	Rules bool
	// ConnectionHandoffTimeout is how long after a move the previous owners keep serving their connections. 0 turns
	// connection handoff off, also for BGP. It needs Rules.
	ConnectionHandoffTimeout time.Duration
	// Gated means that the node waits to announce a VIP until SetGate reports that it can forward the traffic. Only
	// an overdue failover does not wait.
	Gated bool
}

// Groups has VIP groups by their keys.
type Groups = table.Map[netip.Addr, *announce.Group]

// GroupsOf returns a table with the given groups. The caller must not change them afterwards.
func GroupsOf(groups ...announce.Group) Groups {
	byKey := make(map[netip.Addr]*announce.Group, len(groups))
	for i := range groups {
		byKey[groups[i].Key] = &groups[i]
	}
	return table.Of(byKey)
}

// Plan is what the speaker has derived from the API server.
type Plan struct {
	Groups Groups
	// Nodes are all nodes of the cluster, sorted.
	Nodes []model.NodeName
	// Speakers maps each other node that should run a speaker to its gossip address. The address is invalid until the
	// Pod has an IP.
	Speakers map[model.NodeName]netip.AddrPort
	// NodeIPs has the IP that a speaker's Pod would get on each node. A node is probed and checked there while Speakers
	// has no address for it, as when its Pod is being replaced.
	NodeIPs map[model.NodeName]netip.Addr
}

// LocalNIC is a NIC on which this node may answer ARP and NDP.
type LocalNIC struct {
	// NICRecord has the NIC's name, MAC address and IPs. Its Up means that there is a carrier; Isolated is ignored.
	replication.NICRecord
	// Index is the kernel's index of the NIC.
	Index int
	// Gateway is a router on the NIC's segment. It is not valid if there is none.
	Gateway netip.Addr
	// BalancesLoad means that the NIC is on a bond whose members all carry traffic.
	BalancesLoad bool
}

// Ready is the output of one step of a Machine. The caller must process the fields in order: a new claim in Send tells
// the previous owner to stop answering, so this node's responder must already be answering by then.
type Ready struct {
	// Responder is everything that this node answers ARP and NDP for, or nil if that is unchanged. The caller fills in
	// its LocalMACs and Shims.
	Responder *l2.Desired
	// Assignments is the input for the nftables rules, or nil if it is unchanged.
	Assignments *Assignments
	// Network is the input for the connection handoff of BGP, or nil if it is unchanged.
	Network *Network
	// Probes are the liveness probes to send, and the replies to link probes.
	Probes []l2.Packet
	// Send are the messages for other speakers.
	Send []replication.Envelope
	// UserSpaceChecks are the nodes to check for a responding process, such as kube-proxy, at their
	// Machine.NodeAddr. The results go to ReceiveUserSpaceResult.
	UserSpaceChecks []model.NodeName
	// Takeovers are the announced groups that this node has taken from other nodes, for logs and metrics.
	Takeovers []Takeover
	// Changed means that Machine.Status has changed.
	Changed bool
	// Alarm means that a speaker has failed or has recovered, so the status should be reported without delay.
	Alarm bool
}

// Takeover records that this node has taken a group from another one.
type Takeover struct {
	// Key is the key of the group.
	Key   netip.Addr
	From  model.NodeName
	Cause Cause
}

// Cause is the reason why a node takes a group.
type Cause string

const (
	// CauseUnowned means that the group had no owner (section 6.4).
	CauseUnowned Cause = "Unowned"
	// CauseSwitchover means that the owner has offered the group to this node (section 6.7).
	CauseSwitchover Cause = "Switchover"
	// CauseNodeFailed means that the owner's node does not answer liveness probes. This and the following causes are
	// failovers (section 6.6).
	CauseNodeFailed Cause = "NodeFailed"
	// CauseInvalidClaim means that the plan no longer allows the owner's claim, and that the owner has not reacted.
	CauseInvalidClaim Cause = "InvalidClaim"
	// CauseInterfaceDown means that the owner reports its interface for the group as down.
	CauseInterfaceDown Cause = "InterfaceDown"
	// CauseNodeHung means that the owner's kernel runs, but none of its processes responds.
	CauseNodeHung Cause = "NodeHung"
	// CauseSpeakerDown means that the owner's node works, but its speaker has been down for too long.
	CauseSpeakerDown Cause = "SpeakerDown"
)

// Status is what a speaker reports to the API server about its peers and its interfaces.
type Status struct {
	// Synced means that this speaker has finished joining: it has received the table, or has stopped waiting for it.
	Synced bool
	// Unreachable are the speakers that are down, sorted. Only the nearest announce.ReportedPeers in the ring are
	// considered.
	Unreachable []model.NodeName
	// ProxyingFor are the nodes on whose behalf this one answers ARP and NDP, sorted.
	ProxyingFor []model.NodeName
	// ARPOnly are the nodes that keep their VIPs only because they answer ARP or NDP for them, sorted. Their speakers
	// are unreachable, and no check shows that they serve their clients.
	ARPOnly []model.NodeName
	// DownInterfaces are the names of this node's interfaces that have no carrier, or are isolated, as when no host
	// answers probes on them.
	DownInterfaces []string
	// UnmonitoredInterfaces are the names of this node's interfaces on which no other node has ever answered a probe.
	UnmonitoredInterfaces []string
	// Hung are the monitored nodes whose kernels run while none of their processes responds, sorted.
	Hung []model.NodeName
	// ChecksBlocked are the monitored nodes whose speakers run while all user space checks of them fail, sorted.
	ChecksBlocked []model.NodeName
}
