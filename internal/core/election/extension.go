// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// This file lets an optional feature, such as connection handoff for BGP, use the replicated table and the failure
// detector. The feature sets an Extension, whose data is opaque to the election, and receives the other nodes' data and
// liveness as a Network.

// Extension is what an optional feature asks of the election.
type Extension struct {
	// Data is published as replication.NodeRecord.Extension.
	Data string
	// Monitor are the nodes whose failure the feature must notice immediately, sorted.
	Monitor []model.NodeName
}

// Network is what this node knows of all other nodes.
type Network struct {
	// Self is this node, Addr is the IP of its speaker, and Interfaces are its NICs.
	Self       model.NodeName
	Addr       netip.Addr
	Interfaces []LocalNIC
	// Speakers are those that have published a record, or are in the plan.
	Speakers []Speaker
}

// Speaker is the speaker of another node, with parts of its record. Callers must not change its Interfaces.
type Speaker struct {
	Node       model.NodeName
	Alive      bool
	Interfaces []replication.NICRecord
	Extension  string
}

// extensionState is what a Machine keeps for an optional feature.
type extensionState struct {
	Extension
	// stale means that the Network may have changed since it was last emitted.
	stale bool
}

// SetExtension replaces the Extension.
func (m *Machine) SetExtension(e Extension) {
	if !slices.Equal(e.Monitor, m.extension.Monitor) {
		m.scheduler.reselectPeers = true
	}
	m.extension.Extension = e
}

// emitNetwork puts the Network into Ready if it may have changed. It emits none before this speaker has the table, or
// if it maintains no nftables rules (Config.Rules).
func (m *Machine) emitNetwork() {
	if !m.cfg.Rules || m.sync.state == joining || !m.extension.stale {
		return
	}
	m.extension.stale = false
	n := &Network{Self: m.cfg.Self, Addr: m.cfg.Addr, Interfaces: m.local.indexedInterfaces()}
	for _, node := range m.cluster.nodes {
		record := m.table.Record(node)
		hasSpeaker := record.Known() || m.cluster.hasSpeaker(node)
		if node == m.cfg.Self || !hasSpeaker {
			continue
		}
		n.Speakers = append(n.Speakers, Speaker{
			Node:       node,
			Alive:      m.peers.Alive(node),
			Interfaces: record.Interfaces,
			Extension:  record.Extension,
		})
	}
	m.ready.Network = n
}
