// SPDX-License-Identifier: Apache-2.0

package election

import (
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// BGP needs no election. But a node on which clients fail must know whether others advertise its routes (health.go).
// The table tells that without the API server.

// SetBGPPeers sets the routers with which this node has a session. It publishes the first replication.MaxBGPPeers of
// each family.
func (m *Machine) SetBGPPeers(peers model.EstablishedPeers) {
	for family, names := range peers {
		m.local.bgpPeers[family] = names[:min(len(names), replication.MaxBGPPeers)]
	}
}
