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
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// Responder answers ARP and NDP (internal/driver/arpndp). None of its methods blocks.
type Responder interface {
	// Set gives the whole desired state, and is idempotent. When it returns, requests for these VIPs get a reply.
	Set(l2.Desired)
	// Lease lets the responder answer until the given time, unless a later call extends it. If the Engine stalls, the
	// node therefore stops answering before another node takes over.
	Lease(until time.Time)
	// Status returns the VIPs that it answers for, and the conflicts that it has noticed.
	Status() l2.Status
	// State returns the Status with the packet counters. It visits all VIPs.
	State() l2.State
	// SendProbe sends an ARP request or a neighbour solicitation to another host.
	SendProbe(l2.Packet)
	// Received delivers ARP and NDP packets for failure detection, such as probe replies and other nodes' probes.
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
	// RoutineHeartbeats returns the non-urgent heartbeats received since the last call. They bypass Events, so that
	// they do not wake the Engine.
	RoutineHeartbeats() []*replication.Message
}

// Interfaces lists the network interfaces of this node (internal/driver/netlink).
type Interfaces interface {
	// Snapshot returns the interfaces sorted by name, or nil before the first listing.
	Snapshot() []netlink.Device
	// Changed is signalled after an interface or one of its IPs has changed.
	Changed() <-chan struct{}
}

// UserSpace detects hung nodes, whose kernel responds although daemons such as the kubelet do not
// (internal/driver/healthcheck).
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
	// Failed delivers each port that did not accept a connection.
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
	// Applied delivers an Assignments.Version once the rules for that version are installed in the kernel, or writing
	// them has failed. Takeovers wait for it.
	Applied() <-chan uint64
	// SetNetwork gives what this node knows of the others.
	SetNetwork(*election.Network)
	// Extension delivers the data that the datapath wants to share with other speakers, and the nodes that it wants
	// monitored.
	Extension() <-chan election.Extension
}

// Drivers are what an Engine works with.
type Drivers struct {
	Responder  Responder
	Gossip     Gossip
	Interfaces Interfaces
	// Rules is nil unless Election.Rules is set in the Config. UserSpace is nil unless Election.Liveness.CheckUserSpace
	// is set.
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
	// Alarm is called when another speaker fails or recovers, so that the status can be reported without delay. It must
	// not block.
	Alarm func()
	// TookOver is called after this node has taken VIPs from other nodes. It must not block.
	TookOver func([]election.Takeover)
	Logger   *slog.Logger
}

// Plan is the Engine's input from the plan loop.
type Plan struct {
	election.Plan
	// VIPs are those whose clients to watch, and Directory finds their Services, which are all in Services. These
	// matter only with Drivers.Tap.
	VIPs      table.Map[netip.Addr, bool]
	Directory health.Directory
	Services  model.Services
	// NamedInterfaces are the interfaces that the configuration asks for by name, sorted.
	NamedInterfaces []string
}
