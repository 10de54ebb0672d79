// SPDX-License-Identifier: Apache-2.0

package netlink

// Reach describes which IPv4 hosts a node can route to through one interface. Higher values reach farther.
type Reach uint8

const (
	// ReachesNothing means that no route leads through the interface.
	ReachesNothing Reach = iota
	// ReachesOnLink means that routes lead only to hosts on its L2 segment.
	ReachesOnLink
	// ReachesRemote means that a route leads through a router there.
	ReachesRemote
)
