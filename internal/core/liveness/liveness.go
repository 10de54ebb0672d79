// SPDX-License-Identifier: Apache-2.0

// Package liveness is the failure detector of a speaker (docs/development/protocol.md, section 4). It chooses the peers
// to monitor, and keeps two facts about each apart, because a node whose speaker restarts, stalls or is behind a
// firewall still forwards traffic:
//
//   - Is its speaker running? Heartbeats decide that for a monitored peer, and memberlist for all others. The answer is
//     a SpeakerState.
//   - Is the node reachable? Probes decide that: NDP first, and ARP if that gets no reply (see linkprobe.go). The
//     answer is Detector.FailedSince.
//
// If the speaker is silent on a reachable node, HTTP requests to other daemons tell whether all of its user space
// hangs. The answer is Detector.Hung.
//
// A missed probe counts only while a reference host answers on the same interface. Otherwise the fault may be at this
// end, and the interface is isolated:
//
//	a heartbeat is overdue, or a routine probe is due
//	         |
//	probe the peer on each L2 segment ---------------------- it answers ----> the path is up
//	         | no answer
//	probe again, and probe reference hosts: other -------- none answers ----> this interface is isolated
//	nodes, the gateway
//	         | a reference host answers, the peer misses maxMisses probes
//	the path has failed
//
// Speakers do not tell each other what they have found. So a false suspicion costs a probe, and does not spread.
//
// The package knows nothing of VIPs and their owners. It has no I/O and reads no clock; package election drives it.
package liveness

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Config configures a Detector.
type Config struct {
	// DeadInterval is how long a peer may send no heartbeat and answer no probe. See Timing. 0 means
	// MinDeadInterval.
	DeadInterval time.Duration
	// Clock is the first value of the clock in this process's heartbeats. Required: a random number from 1 to 2^62, so
	// that heartbeats recorded during an earlier run are worthless.
	Clock uint64
	// CheckUserSpace makes the Detector ask for user space checks of the monitored peers.
	CheckUserSpace bool
}

// Directory tells a Detector how to reach the other nodes.
type Directory interface {
	// Record returns what a node has published about itself, or the zero record.
	Record(node model.NodeName) replication.NodeRecord
	// SpeakerAddr returns the IP of a node's speaker, or the IP that its next speaker will have. It is not valid if
	// that is unknown.
	SpeakerAddr(node model.NodeName) netip.Addr
}

// MonitoredNIC is a NIC of this node from which probes are sent, and whose own link they test.
type MonitoredNIC struct {
	// NICRecord has the NIC's name, MAC address and subnets. Its Up means that there is a carrier; Isolated is ignored.
	replication.NICRecord
	// Index is the kernel's index of the NIC.
	Index int
	// Assigned are those of Addrs that the NIC has at this moment. Only they are used as the source IPs of probes.
	Assigned []netip.Prefix
	// Gateway is a router on the NIC's segment. It is not valid if there is none.
	Gateway netip.Addr
	// BalancesLoad means that the NIC is on a bond whose members all carry traffic. While one of them fails, some hosts
	// answer and others do not.
	BalancesLoad bool
}

// L2 returns the NIC as package l2 describes it.
func (nic *MonitoredNIC) L2() l2.Interface {
	return l2.Interface{Name: nic.Name, Index: nic.Index, MAC: nic.MAC}
}

// Heartbeat is the content of a heartbeat (section 4.2).
type Heartbeat struct {
	// Node is the receiver of a heartbeat that is to be sent, and the sender of one that was received.
	Node model.NodeName
	// Clock is the time at the sender, in nanoseconds since an arbitrary moment.
	Clock uint64
	// Echo is the last Clock that the sender has received from the receiver. A recent Echo proves that both directions
	// work, and that the heartbeat is not a replay.
	Echo uint64
	// Monitoring means that the sender monitors the receiver, and so asks for its heartbeats.
	Monitoring bool
	// Keepalive means that the sender is in the middle of a long step, and that it read the Echo in the step before.
	// That may therefore be up to twice MaxStepTime older than usual.
	Keepalive bool
	// DeadInterval is that of the sender, and tells how often it needs heartbeats. 0 means MinDeadInterval.
	DeadInterval time.Duration

	// Routine is set on a heartbeat to send if the receiver is not waiting for it, so that it need not wake up.
	Routine bool
	// InSync is set on a received heartbeat if its sender has the same replicated table (package replication) as this
	// node.
	InSync bool
	// Queued is how long a received heartbeat has waited on this node.
	Queued time.Duration
}

// Ready is the output of one step of a Detector.
type Ready struct {
	// Heartbeats are to be sent to other speakers.
	Heartbeats []Heartbeat
	// Probes are ARP requests and neighbour solicitations to send, and the replies to link probes.
	Probes []l2.Packet
	// UserSpaceChecks are the nodes to check; see UserSpaceResult.
	UserSpaceChecks []model.NodeName
	// Changed means that the state of a monitored peer, of a probe path or of a local interface has changed.
	Changed bool
	// AnySpeakerChanged means that the SpeakerState of any peer may have changed, also of one that is not monitored.
	AnySpeakerChanged bool
}

// View is what a Detector knows, for metrics and debugging.
type View struct {
	// Isolated means that this node monitors other speakers, and none of them is alive.
	Isolated bool `json:"isolated"`
	// IsolatedInterfaces are the interfaces that have a carrier, but on which no host answers probes any more.
	IsolatedInterfaces []string `json:"isolatedInterfaces,omitempty"`
	// Nodes are the other nodes, sorted by name.
	Nodes []PeerView `json:"nodes,omitempty"`
}

// PeerView is what a Detector knows of another node.
type PeerView struct {
	Node model.NodeName `json:"node"`
	// Up means that the node's speaker is alive: its SpeakerState is not Down.
	Up bool `json:"up"`
	// Member means that memberlist considers the speaker alive.
	Member bool `json:"member"`
	// Monitored means that this node monitors the peer with heartbeats and probes.
	Monitored bool `json:"monitored,omitempty"`
	// Hung means that the peer's kernel runs, but none of its processes responds.
	Hung bool `json:"hung,omitempty"`
	// Answers are the interfaces of this node on which the peer answers probes.
	Answers []string `json:"answers,omitempty"`
}
