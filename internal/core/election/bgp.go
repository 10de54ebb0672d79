// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/chain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// BGP needs no election. But a node on which clients fail must know whether others advertise its routes (health.go),
// and connection draining must know which nodes may have connections (package chain). The table tells both without the
// API server.

// Network is what this node knows of all other nodes.
type Network struct {
	// Self is this node, Addr is the IP of its speaker, and Interfaces are its NICs.
	Self       model.NodeName
	Addr       netip.Addr
	Interfaces []Interface
	// Speakers are those that have published a record, or are in the plan.
	Speakers []chain.Speaker
	// PeerInterfaces has the NICs of each of them. Callers must not change these.
	PeerInterfaces map[model.NodeName][]replication.Interface
}

// chainSupport is what a Machine keeps for package chain.
type chainSupport struct {
	// stale means that the Network may have changed since it was last emitted.
	stale bool
	// monitored is chain.Ready.Monitor.
	monitored []model.NodeName
}

// SetChains publishes the membership of this node, and monitors the nodes that its chains depend on.
func (m *Machine) SetChains(membership chain.Membership, monitored []model.NodeName) {
	m.local.chains = membership
	if !slices.Equal(monitored, m.chains.monitored) {
		m.chains.monitored = monitored
		m.reselectPeers = true
	}
}

// emitNetwork puts the Network into Ready if it may have changed. It emits none before this speaker has the table.
func (m *Machine) emitNetwork() {
	if m.cfg.DrainTimeout == 0 || m.sync.state == joining || !m.chains.stale {
		return
	}
	m.chains.stale = false
	n := &Network{
		Self:           m.cfg.Self,
		Addr:           m.cfg.Addr,
		Interfaces:     m.indexedInterfaces(),
		PeerInterfaces: map[model.NodeName][]replication.Interface{},
	}
	for _, node := range m.cluster.nodes {
		record := m.table.Record(node)
		hasSpeaker := record.Known() || m.cluster.hasSpeaker(node)
		if node == m.cfg.Self || !hasSpeaker {
			continue
		}
		n.Speakers = append(n.Speakers, chain.Speaker{
			Node:       node,
			Alive:      m.peers.Alive(node),
			Membership: record.Membership,
		})
		n.PeerInterfaces[node] = record.Interfaces
	}
	m.ready.Network = n
}

// SetBGPPeers sets the routers with which this node has a session. It publishes the first replication.MaxBGPPeers of
// each family.
func (m *Machine) SetBGPPeers(peers model.EstablishedPeers) {
	for family, names := range peers {
		m.local.bgpPeers[family] = names[:min(len(names), replication.MaxBGPPeers)]
	}
}
