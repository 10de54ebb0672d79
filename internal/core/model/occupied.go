// SPDX-License-Identifier: Apache-2.0

package model

import "net/netip"

// Occupied is an IP that is in use although Herald has not assigned it. Pools do not allocate it.
type Occupied struct {
	IP netip.Addr
	// By names the user for messages, e.g. `node "n1"`.
	By   string
	Kind OccupiedKind
	// Node means that this is a node's own IP. A pool that lists exactly this IP does
	// allocate it, because a single-node cluster may have no other.
	Node bool
	// Ports are those on which the node serves the cluster. A Service on the node's IP cannot use them.
	Ports []Port
}

// OccupiedKind says what uses an occupied IP, and so what happens to a Service that has the IP already.
type OccupiedKind uint8

const (
	// ClusterAddress is in use by the cluster. The Service keeps it.
	ClusterAddress OccupiedKind = iota
	// APIAddress is an IP of the API server. The Service loses it, because otherwise the nodes
	// could not reach the API server.
	APIAddress
	// ControlPlaneAddress is the control-plane VIP. It is known only from the speakers' reports, which are less
	// trustworthy, so the Service loses the IP only if it was never announced.
	ControlPlaneAddress
	// ServiceAddress is in the status of a Service that another load balancer serves. Services and
	// IPReservations that have the IP keep it.
	ServiceAddress
)

// Listing is an IP that a Service has in spec.externalIPs, but not in its status. Any tenant can write that field, so
// a listing blocks nothing: it only makes a pool prefer its other free IPs.
type Listing struct {
	IP netip.Addr
	By ServiceKey
}
