// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package datapath maintains the packet rules of a speaker that has NET_ADMIN. The decisions are made in core/ruleset
// and core/handoffchain.
//
//	plan loop --SetInputs-------------->  +------------+ ---> nftables, policy routing
//	engine -----assignments, network--->  | Reconciler | <--- conntrack
//	engine <----Applied, Extension------  |            | <--> other nodes: probes
//	BGP <-------Announceable------------  +------------+
package datapath

import (
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
)

// renewInterval is the time after which the same rules are written again, to renew their lease.
const renewInterval = 15 * time.Second

// LeaseFor returns the lease for the rules of a node that keeps its VIPs for vipsStay after its speaker exits. The
// rules last at least that long, even if the speaker exits just before an overdue renewal.
//
// A longer lease would do harm: once another node has a VIP, the replies to this node's egress connections go there.
func LeaseFor(vipsStay time.Duration) time.Duration { return vipsStay + 2*renewInterval }

// Config configures a Reconciler. All fields are required, and no function but Probe may block.
type Config struct {
	// Node is the name of this node, and Addr is the IP of its speaker.
	Node model.NodeName
	Addr netip.Addr
	// Lease is how long the rules work after they were last written; see LeaseFor.
	Lease time.Duration
	// ConnectionHandoffTimeout is how long the node serves the connections of a VIP that it no longer announces. With
	// 0, BGP has no connection handoff, and Announceable is not called.
	ConnectionHandoffTimeout time.Duration
	// ForwardRate is the most packets per second that connection handoff forwards.
	ForwardRate uint32
	// LoopGuard enables ruleset.Desired.DropUntranslated.
	LoopGuard bool
	// Secret is the same on all nodes, and unknown to clients. The token in path probes derives from it.
	Secret []byte
	// Announceable is called when the set of VIPs that BGP may advertise has changed: those for which the other nodes
	// have had time to learn that this one takes part in connection handoff. It must not modify the map.
	Announceable func(vips map[netip.Addr]bool)
	// Interfaces returns the network interfaces of the node. InterfacesChanged signals that they have changed.
	Interfaces        func() []netlink.Device
	InterfacesChanged <-chan struct{}
	// RulesChanged signals that another program may have removed rules; see netlink.WatchRules.
	RulesChanged <-chan struct{}
	// Probe returns what the kernel does not support; see ProbeKernel.
	Probe func(before []ruleset.Unsupported) []ruleset.Unsupported
	// Changed is called when Status has changed.
	Changed func()
	Logger  *slog.Logger
}

// Reconciler keeps the rules in the kernel as desired. Its methods are safe for concurrent use, and only Run blocks.
type Reconciler struct {
	cfg       Config
	newInputs latest.Value[*ruleset.Inputs]
	newRoles  latest.Value[ruleset.Roles]
	applied   latest.Value[uint64]

	newDataPlane latest.Value[model.DataPlane]
	newNetwork   latest.Value[*election.Network]
	extension    latest.Value[election.Extension]

	mu     sync.Mutex // guards the rest
	status v1beta1.RulesStatus
	view   View
}

// View is the state of a Reconciler that /debug/plan shows.
type View struct {
	Desired ruleset.Desired
	// HandoffChains are the handoff chains of the VIPs that are advertised over BGP.
	HandoffChains []handoffchain.Chain
}

// New returns a Reconciler. It leaves the kernel alone until SetInputs, SetAssignments and, with a
// ConnectionHandoffTimeout, SetNetwork have been called.
func New(cfg Config) *Reconciler {
	return &Reconciler{
		cfg:       cfg,
		newInputs: latest.New[*ruleset.Inputs](),
		newRoles:  latest.New[ruleset.Roles](),
		applied:   latest.New[uint64](),

		newDataPlane: latest.New[model.DataPlane](),
		newNetwork:   latest.New[*election.Network](),
		extension:    latest.New[election.Extension](),
	}
}

// SetInputs sets the inputs from the latest plan.
func (r *Reconciler) SetInputs(inputs *ruleset.Inputs) { r.newInputs.Put(inputs) }

// SetDataPlane sets the data plane that was detected on this node.
func (r *Reconciler) SetDataPlane(dataPlane model.DataPlane) { r.newDataPlane.Put(dataPlane) }

// SetAssignments implements failover.Rules.
func (r *Reconciler) SetAssignments(all *election.Assignments) { r.newRoles.Put(ruleset.NewRoles(all)) }

// SetNetwork implements failover.Rules.
func (r *Reconciler) SetNetwork(network *election.Network) { r.newNetwork.Put(network) }

// Extension implements failover.Rules.
func (r *Reconciler) Extension() <-chan election.Extension { return r.extension }

// Applied implements failover.Rules.
func (r *Reconciler) Applied() <-chan uint64 { return r.applied }

// Status returns what the speaker reports of its rules in its ConfigurationState.
func (r *Reconciler) Status() *v1beta1.RulesStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	return new(r.status)
}

// View returns the present state, for debugging.
func (r *Reconciler) View() View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view
}
