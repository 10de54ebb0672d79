// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// Roles is what the rules in the kernel depend on (rule 9).
type Roles struct {
	// Version is for SetRulesApplied.
	Version uint64
	// List has the addresses that this node owns, still has connections of, or is about to take.
	List []Role
}

// Role is what this node does for one address.
type Role struct {
	VIP netip.Addr
	// Owner means that this node has the claim. Links are the indexes of those on which it has announced the address.
	Owner      bool
	Interfaces []int
	// PreviousOwners are the nodes that have had the address before its owner, and still serve their connections.
	PreviousOwners []model.NodeName
	// Next gets the packets of connections that this node does not know; zero: no node does.
	Next Hop
	// Head is the owner, if this node is a former one. It gets such packets instead if they come straight from a client that has not
	// learnt of the move yet: their connection may be one of a node before this one in the chain.
	Head Hop
	// Backups need the connections of this node to wake their clients; none unless the group asks for that.
	Backups []model.NodeName
}

// Hop is a neighbour on a link, which is given by its index.
type Hop struct {
	Interface int
	Addr      netip.Addr
}
