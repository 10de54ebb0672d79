// SPDX-License-Identifier: Apache-2.0

// Package health finds out whether clients get through this node (docs/protocol.md, section 6.12). It watches real
// clients, and sends nothing while they succeed:
//
//	count the SYNs of clients. A retransmitted SYN was not answered: suspect its VIP
//	         |
//	watch what leaves from that VIP ------- a SYN-ACK -----------> nothing is wrong
//	         |                      ------- only payload --------> report; established connections work
//	         | nothing, and clients keep retransmitting
//	send the same probes through ---------- one passes here -----> report; the node is not at fault
//	this node and through others ---------- few pass there ------> report; the Pods are probably at fault
//	         | they pass only there
//	this node is at fault: report it, and move the VIP or withdraw its route
//
// A probe is a half-open TCP connection: a SYN for a VIP, sent to the MAC address of one node. It passes if a SYN-ACK
// comes back. A node cannot send a frame to itself, so it asks a peer to. Anybody can forge SYNs that get no answer, so
// clients only raise the suspicion, and the probes decide.
//
// The package has no I/O and reads no clock. Package election drives it, and carries out the moves.
package health

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// Role is what a node does for a VIP.
type Role uint8

const (
	// Uninvolved means that the node cannot announce the VIP.
	Uninvolved Role = iota
	// Standby means that it could, but another node owns the VIP, or it has withdrawn its route.
	Standby
	// Announcing means that it owns the VIP, or advertises a route to it.
	Announcing
)

// Cluster tells a Checker about the VIPs and the other nodes.
type Cluster interface {
	// Services returns the Services that have a VIP.
	Services(vip netip.Addr) []*model.Service
	// Role returns what this node does for a VIP.
	Role(vip netip.Addr) Role
	// Peers returns a few nodes that could serve a VIP instead of this one, and share an L2 segment with it, best
	// first. nic is the index of the NIC on which the VIP's clients arrive.
	Peers(vip netip.Addr, nic int) []Peer
	// Unhealthy reports whether a node has published that it fails a health check.
	Unhealthy(node model.NodeName) bool
	// IsLocalMAC reports whether this node sends frames from a MAC address.
	IsLocalMAC(mac l2.MAC) bool
}

// Peer is another node, with the names of its NIC and of this node's NIC on a common segment.
type Peer struct {
	Node                model.NodeName
	RemoteNIC, LocalNIC string
}

// Watch says for which VIPs a Checker needs to see outgoing packets. That slows forwarding down, so both lists are
// empty unless a VIP is suspected.
type Watch struct {
	// Answers are the VIPs whose SYN-ACKs matter, and Payload those whose data does.
	Answers, Payload []netip.Addr
}

// Equal reports whether two values have the same VIPs in the same order.
func (w Watch) Equal(other Watch) bool {
	return slices.Equal(w.Answers, other.Answers) && slices.Equal(w.Payload, other.Payload)
}

// Traffic is what has passed the NICs of this node. It may be incomplete, and may have packets that nobody asked for.
type Traffic struct {
	// SYNs are the SYNs that have arrived for VIPs.
	SYNs []ClientSYN
	// Answers are the SYN-ACKs that have left from the VIPs of Watch.Answers.
	Answers []tcpip.Segment
	// Payload are the VIPs of Watch.Payload from which TCP or UDP data has left.
	Payload []netip.Addr
}

// ClientSYN is a SYN with the index of the NIC on which it has arrived.
type ClientSYN struct {
	tcpip.Segment
	NIC int
}

// ProbeMark is the upper half of the sequence number of every probe. It tells probes from clients.
const ProbeMark = 0x4845

// isProbe reports whether a sequence number, or the number that acknowledges it, is that of a probe.
func isProbe(sequence uint32) bool { return sequence>>16 == ProbeMark }

// Probe is a data path probe.
type Probe struct {
	// ID identifies the probe among those of the Checker that has asked for it.
	ID     uint64
	Target netip.AddrPort
	// Interface is the name of the NIC, on the node under test, that the SYN is sent to.
	Interface string
}

// Result is the outcome of a Probe.
type Result struct {
	ID uint64
	// Passed means that a SYN-ACK has arrived within ProbeTimeout, and From is the source of its frame.
	Passed bool
	From   l2.MAC
}

// Request asks for a Probe to be sent. One of the two nodes is the one that asks.
type Request struct {
	Probe
	// Prober is the node that sends the probe, and Through is the node under test.
	Prober, Through model.NodeName
}

// Message asks another speaker for a probe, or answers that. Exactly one of Probe and Result is set.
type Message struct {
	Sender model.NodeName
	Probe  *Probe
	Result *Result
}

// Envelope is a Message with its receiver.
type Envelope struct {
	To model.NodeName
	Message
}

// SYN is a Probe that this node sends, for itself or for a peer.
type SYN struct {
	// ID and Target are those of the Probe, and Requester is the node that gets its Result.
	ID        uint64
	Target    netip.AddrPort
	Requester model.NodeName
	// MAC is the destination of the frame: the node under test.
	MAC l2.MAC
	// Interface is the index of the NIC to send on, and Source is an IP of that NIC.
	Interface int
	Source    netip.Addr
}

// Outcome is the Result of a SYN, with the Requester of that SYN.
type Outcome struct {
	Result
	Requester model.NodeName
}

// Ready is the output of one step of a Checker.
type Ready struct {
	// Requests are the probes that are due.
	Requests []Request
	// Watch replaces the last one. It is nil if that is still current.
	Watch *Watch
	// Changed means that Checker.Failures has changed.
	Changed bool
}

// Failure is a VIP whose clients fail on a node.
type Failure struct {
	// Target is the VIP with a port on which they fail, and Service is the Service that has this port.
	Target  netip.AddrPort
	Service model.ServiceKey
	// Announced means that the node still announces the VIP, so its clients keep failing.
	Announced bool
	// PassesThrough is a node through which probes have passed while they failed through this one. It is empty if there
	// is none: then the Pods are probably at fault, or there is no node to compare with.
	PassesThrough model.NodeName `json:",omitempty"`
}

// NodeAtFault reports whether the VIP is known to work through another node.
func (f *Failure) NodeAtFault() bool { return f.PassesThrough != "" }

// Counts are the TCP connections that clients have opened to a Service through this node.
type Counts struct {
	Service model.ServiceKey
	// Unanswered counts those whose SYN was retransmitted, and Answered the others.
	Answered, Unanswered uint64
	// LastAnswered is when the last answered one was opened. It is zero if there is none.
	LastAnswered time.Time
}

// The names of the metrics in which a speaker exports its Counts. heraldctl reads them.
const (
	MetricAnswered     = "herald_client_connections_answered_total"
	MetricUnanswered   = "herald_client_connections_unanswered_total"
	MetricLastAnswered = "herald_client_last_answered_timestamp_seconds"
)
