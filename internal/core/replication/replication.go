// SPDX-License-Identifier: Apache-2.0

// Package replication is the table that all speakers share: which node answers for
// which address, and what each node can do.
//
//	address -> Claim{epoch, node, offered to}     node -> Record{version, interfaces, ...}
//
// Merge takes an entry from another node. The higher epoch or version wins, so
// merging gives the same table in any order, and as often as one likes.
//
// A change is told once, to all nodes. Each heartbeat carries the Digest of its sender's table. A node with another
// digest sends its Sums, one for each part of the table, and gets the entries of the parts that differ (Difference). So
// the next heartbeat repairs a lost message, and a node that starts gets the table in the same way.
//
// The table decides nothing. Package election does.
package replication

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// Claim says which node answers for an address.
type Claim struct {
	VIP netip.Addr
	// Epoch counts the changes of the claim. The highest epoch wins.
	Epoch uint64
	// Owner answers for the address. Empty: no node does.
	Owner model.NodeName
	// OfferedTo is the node that Node asks to take the address over. Empty: Node keeps it.
	OfferedTo model.NodeName
	// ServiceID identifies the Service that the claim was made for (announce.Group.IDs).
	ServiceID uint64
	// Announced means that Node has announced the address. Until then it asks whether another machine answers for it.
	Announced bool
	// Provisional means that Node got the address at a cold start, while other speakers were still missing.
	Provisional bool
	// NoCandidates means that Node knows of no node that could answer, as when the Service has no endpoints.
	NoCandidates bool
	// PartitionSize is how many speakers Node heard during a partition, if it wrote the claim to keep the address; else 0.
	PartitionSize uint64
	// PreviousOwners are the nodes that had the address before Node, and still serve their connections: at most MaxPreviousOwners names with
	// commas between them, the last owner first.
	PreviousOwners PreviousOwners
}

// MaxPreviousOwners is how many former owners a claim names.
const MaxPreviousOwners = 3

// PreviousOwners lists nodes that owned a VIP earlier, the most recent one first. Unused elements at the end are empty.
// It is an array so that claims can be compared with ==.
type PreviousOwners [MaxPreviousOwners]model.NodeName

// NewPreviousOwners returns the first MaxPreviousOwners of the nodes.
func NewPreviousOwners(nodes ...model.NodeName) (p PreviousOwners) {
	copy(p[:], nodes)
	return p
}

// List returns the nodes in a new slice, without the unused elements. It is nil if there are none.
func (p PreviousOwners) List() (nodes []model.NodeName) {
	for _, node := range p {
		if node != "" {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Compare orders two claims on one address; the later one wins. All nodes order claims with equal epochs alike.
func Compare(a, b *Claim) int {
	if a.Epoch != b.Epoch {
		return cmp.Compare(a.Epoch, b.Epoch)
	}
	return cmp.Or(cmp.Compare(a.PartitionSize, b.PartitionSize), cmp.Compare(a.flags(), b.flags()), cmp.Compare(b.OfferedTo, a.OfferedTo),
		cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.ServiceID, b.ServiceID), slices.Compare(a.PreviousOwners[:], b.PreviousOwners[:]))
}

// Stage says how far a speaker has started.
type Stage uint8

// The stages, in their order. A speaker that stops goes back to Idle.
const (
	StageStopped Stage = iota // the speaker has stopped, or was never heard of
	StageJoining              // it can get addresses, but does not know the table yet
	StageReady                // it knows the table, and answers
)

// NodeRecord is what a node says of itself.
type NodeRecord struct {
	Node model.NodeName
	// Version counts the changes of the record. Only its node raises it.
	Version uint64
	Stage   Stage
	// Unhealthy means that kube-proxy does not work on the node.
	Unhealthy bool
	// Interfaces are the interfaces on which the node may answer: at most MaxInterfaces.
	Interfaces []Interface
}

// Interface is a network interface of a node.
type Interface struct {
	Name string
	MAC  l2.MAC
	// Up means that the link has a carrier, and that other machines answer on it.
	Up bool
	// Isolated means that it is not Up although it has a carrier.
	Isolated bool
	// Addrs are addresses of the node with the lengths of their networks: at most MaxAddrs.
	Addrs []netip.Prefix
}

// Limits that let a record fit into a datagram.
const (
	MaxInterfaces = 64
	MaxAddrs      = 8
)

// OnSubnet reports whether an address lies in a network of the link.
func (l *Interface) OnSubnet(ip netip.Addr) bool {
	return slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return !p.IsSingleIP() && p.Contains(ip) })
}

// SameSegment reports whether two links are taken to be on one network: they have a prefix or their name in common.
func (l *Interface) SameSegment(o *Interface) bool {
	return l.Name == o.Name || slices.ContainsFunc(o.Addrs, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() && l.OnSubnet(p.Addr()) })
}

// Shares reports whether a node has a link that meets this one.
func (l *Interface) Shares(r *NodeRecord) bool {
	return slices.ContainsFunc(r.Interfaces, func(o Interface) bool { return l.SameSegment(&o) })
}

// Subnets returns the networks of all links.
func (r *NodeRecord) Subnets() iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		for _, l := range r.Interfaces {
			for _, p := range l.Addrs {
				if !p.IsSingleIP() && !yield(p.Masked()) {
					return
				}
			}
		}
	}
}

// Equal reports whether two records say the same.
func (r *NodeRecord) Equal(o *NodeRecord) bool {
	return r.Node == o.Node && r.Version == o.Version && r.Stage == o.Stage && r.Unhealthy == o.Unhealthy &&
		slices.EqualFunc(r.Interfaces, o.Interfaces, func(a, b Interface) bool {
			return a.Name == b.Name && a.MAC == b.MAC && a.Up == b.Up && a.Isolated == b.Isolated && slices.Equal(a.Addrs, b.Addrs)
		})
}
