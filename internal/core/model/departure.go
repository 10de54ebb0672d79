// SPDX-License-Identifier: Apache-2.0

package model

// Departure is the signal by which Kubernetes says that a node is leaving. It is empty if the node stays.
//
// A leaving node is drained by preference: it stays eligible, but ranks below the nodes that stay. No snapshot shows
// whether another node is alive, is on the VIP's network, or has a working BGP session. The election and the routers
// know that, so a Service never loses its last node to a Departure
// (docs/development/design.md#a-leaving-node-ranks-last).
type Departure string

// The values of Departure. They are stored in saved plans.
const (
	DepartureDeleted         Departure = "Deleted"
	DepartureOutOfService    Departure = "OutOfService"
	DepartureScaleDown       Departure = "ScaleDown"
	DepartureDrained         Departure = "Drained"
	DepartureDrainInProgress Departure = "DrainInProgress"
	DepartureCordoned        Departure = "Cordoned"
)

// Describe names the signal in a clause whose subject, "it", is the node.
func (d Departure) Describe() string {
	switch d {
	case DepartureDeleted:
		return "it is being deleted"
	case DepartureOutOfService:
		return "it has the node.kubernetes.io/out-of-service taint"
	case DepartureScaleDown:
		return "it has the ToBeDeletedByClusterAutoscaler taint"
	case DepartureDrained:
		return "its Drained condition is True"
	case DepartureDrainInProgress:
		return "its DrainInProgress condition is True"
	case DepartureCordoned:
		return "it is cordoned, and speaker.drainOnCordon is set"
	}
	return string(d)
}

// DepartureOf returns the Departure of a node. It is empty if there is no such node.
func (s *Snapshot) DepartureOf(name NodeName) Departure {
	if node := s.Node(name); node != nil {
		return node.Departure
	}
	return ""
}
