// SPDX-License-Identifier: Apache-2.0

// Package liveness finds out which speakers are heard, and which nodes can carry traffic. These are two questions: a
// node whose speaker restarts, stalls or is behind a firewall still forwards.
//
// It is a machine: what was heard and the time are arguments, one batch of work (Ready) comes out. It reads no clock,
// and keeps no goroutine. Package election drives it.
//
// # Speakers
//
// memberlist says which speakers live, within seconds. With the few nodes that it watches, a node also exchanges a
// heartbeat every Interval. Each heartbeat repeats the clock of the last one from the other side. So it proves that both
// directions work, and a recorded one is worth nothing.
//
// # Kernels
//
//	a heartbeat is overdue, or a second has passed
//	         |
//	ask the kernel of the node, on each network (ARP or NDP) -- it answers --> the node lives
//	         | no answer
//	ask again, and ask witnesses: other nodes, the gateway --- none answers --> this link is Deaf
//	         | a witness answers, six times
//	the node is Gone on this network
//
// A way of asking counts only after it was answered once; that of the heartbeats also if other nodes answer on its link.
// Until then only the heartbeats say whether the node lives.
// A node that is silent everywhere needs no witness where there is nobody else to ask: so two nodes without a gateway fail over.
//
// No node tells another one what it has found. A wrong suspicion therefore costs one question.
package liveness

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// HeartbeatInterval is the time between two heartbeats.
const HeartbeatInterval = 100 * time.Millisecond

// DefaultDeadInterval is Config.DeadInterval by default.
const DefaultDeadInterval = 250 * time.Millisecond

// MaxDeadInterval is the longest Config.DeadInterval that users may set. After that, Kubernetes is hardly slower.
const MaxDeadInterval = 10 * time.Second

// PartitionMemory is how long a node remembers that it did not hear others: see Detector.Side.
const PartitionMemory = 10 * time.Second

// Config is what a Machine is made with.
type Config struct {
	// DeadInterval is how long a node may be silent. It counts as lost 75 ms later. Default DefaultDeadInterval.
	DeadInterval time.Duration
	// Clock is where the clock in the heartbeats of this process starts. Required: a random number from 1 to 2^62.
	Clock uint64
}

// Heartbeat is a heartbeat.
type Heartbeat struct {
	// Node is the receiver of a heartbeat that is to be sent, and the sender of one that was received.
	Node model.NodeName
	// Clock is the time at the sender, in nanoseconds. Echo is the last Clock that the sender got from the receiver.
	Clock, Echo uint64
	// Monitoring means that the sender wants heartbeats from the receiver.
	Monitoring bool
}

// Probe asks a machine on a link of this node for its own address.
type Probe struct {
	Interface string
	// Addr is not valid if no address of the machine is known on this link. Then nothing is sent.
	Addr netip.Addr
	// MAC is zero if it is not known. Then all machines get the question.
	MAC l2.MAC
}

// Path is a way to the kernel of another node.
type Path struct {
	Probe
	// Down means that the node says that its end does not work. Deaf means that it has a carrier, so the fault may be at this end.
	Down, Deaf bool
	// Beats means that the heartbeats take this way. So they show that it works.
	Beats bool
}

// Interface is a link of this node.
type Interface struct {
	Name string
	// Up means that the link has a carrier.
	Up bool
	// Gateway is a router on the link; it is not valid if there is none.
	Gateway netip.Addr
}

// Ready is one batch of work.
type Ready struct {
	Send []Heartbeat
	Ask  []Probe
	// Changed means that Alive, Absent, Gone, Kernel or Deaf may return something else now. Distant means that Alive and
	// Absent may, for a node that is not watched.
	Changed, Distant bool
}

// View is what a Machine knows, for people.
type View struct {
	// Isolated means that this node watches other speakers, and hears none.
	Isolated bool `json:"cutOff"`
	// IsolatedInterfaces are the links on which nobody answers.
	IsolatedInterfaces []string `json:"deaf,omitempty"`
	// Nodes are the other nodes, by name.
	Nodes []PeerView `json:"nodes,omitempty"`
}

// PeerView is what a Machine knows of another node.
type PeerView struct {
	Node model.NodeName `json:"node"`
	// Up means that the speaker is alive. Member means that memberlist says so.
	Up        bool `json:"up"`
	Member    bool `json:"member"`
	Monitored bool `json:"watched,omitempty"`
	// Answers are the links of this node on which the kernel of the other node answers.
	Answers []string `json:"answers,omitempty"`
}
