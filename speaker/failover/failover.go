// SPDX-License-Identifier: Apache-2.0

// Package failover lets one node answer for each address, whatever happens to the others.
//
//	plan loop ---SetPlan-->  +--------+ <--Set, Ask, Heard--> ARP and NDP (driver/arpndp)
//	driver/netlink ------->  | Engine | <--Send, Events-----> other speakers (driver/gossip)
//	kube-proxy ----------->  +--------+ ---Changed----------> report loop
//
// core/election decides; the Engine gives it the time and its inputs, and does its work. The API server takes no part: the
// plan only says which addresses exist, and which nodes may own them.
package failover

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// Responder answers ARP and NDP (internal/driver/arpndp). None of its methods blocks.
type Responder interface {
	// Set gives the whole wanted state, and is idempotent. When it returns, questions about these addresses get an answer.
	Set(l2.Desired)
	// Lease lets it answer until then; later only if this was called again.
	Lease(until time.Time)
	// State returns what is answered for, and what was noticed.
	State() l2.State
	// SendProbe sends a request to another machine, and Heard receives the replies.
	SendProbe(l2.Packet)
	Received() <-chan l2.Packet
}

// Gossip connects this speaker with the others (internal/driver/gossip). None of its methods blocks.
type Gossip interface {
	// SetPeers gives the addresses of the other speakers.
	SetPeers(map[model.NodeName]netip.AddrPort)
	// Send sends a message, which may get lost.
	Send(to model.NodeName, message []byte)
	// Events says who comes and goes, and has their messages.
	Events() <-chan gossip.Event
}

// Links knows the network interfaces (internal/driver/netlink).
type Links interface {
	// Snapshot returns the links sorted by name; nil before the first listing.
	Snapshot() []netlink.Interface
	// Changed is signalled after a link or an address changed.
	Changed() <-chan struct{}
}

// Proxy knows whether kube-proxy works (internal/driver/healthcheck).
type Proxy interface {
	// Check makes it look soon.
	Check()
	// Unhealthy receives each change.
	Unhealthy() <-chan bool
}

// Rules keeps the rules in the kernel (speaker/datapath). None of its methods blocks.
type Rules interface {
	// SetParts gives the whole wanted state, and Applied receives its version when the rules follow it.
	SetParts(ruleset.Roles)
	Applied() <-chan uint64
	// Hear takes a datagram of another speaker that begins with ruleset.PageKind.
	Hear(page []byte)
}

// Drivers are what an Engine works with. Rules is nil unless election.Config.Rules is set.
type Drivers struct {
	Responder Responder
	Gossip    Gossip
	Links     Links
	Proxy     Proxy
	Rules     Rules
}

// Config is what an Engine is made with. All fields are required, but for Excluded and Drain.
type Config struct {
	Drivers
	Ownership election.Config
	// Drain is warmup.Warmup.Drain.
	Drain time.Duration
	// Excluded interfaces never answer.
	Excluded Exclusions
	// Changed is called when this node answers for other addresses, has other links, or has something else to say of other nodes.
	// Alarm is called when another speaker has failed, or is back after that. They must not block.
	Changed, Alarm func()
	Logger         *slog.Logger
}

// Plan is what the plan loop hands over.
type Plan struct {
	election.Plan
	// Leaving means that this node is about to leave. If its speaker stops now, it hands over its addresses.
	Leaving bool

	named []string // the interfaces of this node that an advertisement names
}
