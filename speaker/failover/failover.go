// SPDX-License-Identifier: Apache-2.0

// Package failover runs the election that lets exactly one node answer for each VIP, whatever happens to the others.
//
//	plan loop ---SetPlan-->  +--------+ <--Set, SendProbe, Received--> ARP and NDP (driver/arpndp)
//	driver/netlink ------->  | Engine | <--Send, Events--------------> other speakers (driver/gossip)
//	gate --SetGate-------->  |        | <--Check, results, SYNs------> health checks (driver/healthcheck)
//	                         +--------+ ---Changed-------------------> report loop
//
// core/election decides. The Engine gives it the time and its inputs, and carries out its work. The API server takes
// no part: the plan only says which VIPs exist, and which nodes may own them.
package failover

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// Responder answers ARP and NDP (internal/driver/arpndp). None of its methods blocks.
type Responder interface {
	// Set gives the whole desired state, and is idempotent. When it returns, requests for these VIPs get a reply.
	Set(l2.Desired)
	// Lease lets it answer until a time. It stops then, unless Lease was called again.
	Lease(until time.Time)
	// State returns the VIPs that it answers for, and the conflicts that it has noticed.
	State() l2.State
	// SendProbe sends an ARP request or a neighbour solicitation to another host.
	SendProbe(l2.Packet)
	// Received is where the replies to the probes arrive.
	Received() <-chan l2.Packet
}

// Gossip connects this speaker with the others (internal/driver/gossip). None of its methods blocks.
type Gossip interface {
	// SetPeers gives the addresses of the other speakers.
	SetPeers(map[model.NodeName]netip.AddrPort)
	// Send sends a message to some speakers. It may get lost. Send keeps no reference to its arguments.
	Send(to []model.NodeName, msg *replication.Message)
	// Events is where the messages of other speakers and the changes of membership arrive.
	Events() <-chan gossip.Event
	// RoutineHeartbeats returns the heartbeats that have arrived without an event since the last call.
	RoutineHeartbeats() []*replication.Message
}

// Interfaces lists the network interfaces of this node (internal/driver/netlink).
type Interfaces interface {
	// Snapshot returns the interfaces sorted by name, or nil before the first listing.
	Snapshot() []netlink.Device
	// Changed is signalled after an interface or one of its IPs has changed.
	Changed() <-chan struct{}
}

// UserSpace checks whether any process runs on another node (internal/driver/healthcheck).
type UserSpace interface {
	// Check begins a check of the node with this IP. It does not block.
	Check(node model.NodeName, addr netip.Addr)
	// Results is where the results arrive.
	Results() <-chan healthcheck.UserSpaceResult
}

// PodPorts probes the ports of terminating Pods (internal/driver/healthcheck).
type PodPorts interface {
	// Set gives all ports to probe. It does not block.
	Set([]netip.AddrPort)
	// Failed is where the ports arrive that have not accepted a connection.
	Failed() <-chan netip.AddrPort
}

// Tap reads the SYNs of clients (internal/driver/healthcheck). None of its methods blocks.
type Tap interface {
	// Set gives the whole desired state.
	Set(healthcheck.TapConfig)
	// Take returns what has been seen since the last call.
	Take() health.Traffic
}

// Rules keeps the packet rules in the kernel (speaker/datapath). None of its methods blocks.
type Rules interface {
	// SetAssignments gives all VIPs that this node owns, has owned, or is about to take.
	SetAssignments(*election.Assignments)
	// Applied delivers an Assignments.Version once the rules for that version are installed in the kernel.
	Applied() <-chan uint64
	// SetNetwork gives what this node knows of the others.
	SetNetwork(*election.Network)
	// Extension receives what to publish in this node's record, and which nodes to monitor.
	Extension() <-chan election.Extension
}

// Drivers are what an Engine works with.
type Drivers struct {
	Responder  Responder
	Gossip     Gossip
	Interfaces Interfaces
	// Rules is nil unless election.Config has Rules set, and UserSpace unless it has Liveness.CheckUserSpace.
	Rules     Rules
	UserSpace UserSpace
	// Tap is nil if clients are not watched.
	Tap Tap
	// PodPorts may be nil if no group ever has TerminatingPorts.
	PodPorts PodPorts
}

// Config configures an Engine. All fields but Excluded and TookOver are required.
type Config struct {
	Drivers
	Election election.Config
	// Excluded are the interfaces that never answer.
	Excluded Exclusions
	// Changed is called after a change to the VIPs that this node answers for, its interfaces, or its view of other
	// nodes or of its clients. It must not block.
	Changed func()
	// Alarm is called when another speaker has failed, or is back after that. It must not block.
	Alarm func()
	// TookOver is called after this node has taken VIPs from other nodes. It must not block.
	TookOver func([]election.Takeover)
	Logger   *slog.Logger
}

// Plan is the Engine's input from the plan loop.
type Plan struct {
	election.Plan
	// VIPs are those whose clients to watch, and Directory has their Services. They matter only with Drivers.Tap.
	VIPs      []netip.Addr
	Directory health.Directory
	// NamedInterfaces are the interfaces that the configuration asks for by name, sorted.
	NamedInterfaces []string
}
