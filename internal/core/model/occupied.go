// SPDX-License-Identifier: Apache-2.0

package model

// Occupied is a range of addresses that are in use although no Service has them. Pools
// do not give them out.
type Occupied struct {
	Range
	// By says who uses them, e.g. `node "n1"`.
	By   string
	Kind OccupiedKind
	// Node means that it is a node's own address. A pool that lists just this address
	// gives it out: a cluster of one node may have no other.
	Node bool
	// Ports are those on which the node serves the cluster.
	Ports []Port
}

// OccupiedKind says what happens to a Service that has such an address already.
type OccupiedKind uint8

const (
	// ClusterAddress is in use by the cluster. The Service keeps it.
	ClusterAddress OccupiedKind = iota
	// APIAddress is where the API server is. The Service loses it, because nodes would
	// not reach the API server.
	APIAddress
	// ForeignAddress is in use by a machine outside the cluster. The Service loses it only
	// if the address is tentative, the Service does not ask for it, and there is another one.
	ForeignAddress
	// ControlPlaneAddress is that of the control plane, as speakers say. On their word, the Service loses it only if it is tentative.
	ControlPlaneAddress
)
