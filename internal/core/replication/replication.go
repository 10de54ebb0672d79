// SPDX-License-Identifier: Apache-2.0

// Package replication keeps the table that all speakers share (docs/development/protocol.md, section 3):
//
//	VIP  -> Claim{epoch, owner, offered to, ...}
//	node -> NodeRecord{version, stage, interfaces, ...}
//
// Each entry is a last-writer-wins register: the higher epoch or version wins. So speakers can merge entries in any
// order and any number of times, and end up with the same Table.
//
// A Replicator sends each local change once, subject to rate limits. Anti-entropy repairs any losses: each heartbeat
// carries a digest of the sender's table, and a receiver whose own digest differs requests the differing entries. A new
// speaker obtains the table in the same way.
//
// This package does not know why a claim was written; package election does. It has no I/O and reads no clock. Package
// driver/gossip encodes and sends its messages. A speaker's plan is what it derives from Kubernetes: the VIPs, and the
// nodes that may own them.
package replication

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// Claim names the owner of a VIP (section 3.1).
type Claim struct {
	VIP netip.Addr
	// Epoch grows with each change of the claim. It is 0 if no speaker has written a claim on the VIP yet.
	Epoch uint64
	// Owner is the node that answers ARP and NDP for the VIP. It is empty if the last owner has released the VIP.
	Owner model.NodeName
	// OfferedTo is the node that the owner asks to take the VIP over. It is empty unless a switchover is under way.
	OfferedTo model.NodeName
	// ServiceID identifies the Service for which the claim was made; see announce.Group.IDs. A Service that is deleted
	// and created again has another ID.
	ServiceID uint64
	// Announced means that the owner has announced the VIP, so clients may be using it. Until then, the owner probes
	// whether another host has the IP.
	Announced bool
	// NoCandidates means that in the owner's plan no node may announce the VIP, as when the Service has no endpoints.
	NoCandidates bool
	// PartitionSize decides which of two owners keeps the VIP after a partition heals (section 6.8). An owner that
	// defends its claim, by rewriting it with a higher epoch, sets this to the number of speakers that were on its
	// side, and keeps that value in later updates. A takeover normally resets it to 0. If the plan no longer allows the
	// old claim, the takeover sets a value that no side can exceed, so that an old owner with a stale plan yields.
	PartitionSize uint64
	// PreviousOwners are the nodes that still serve connections which they accepted while they owned the VIP.
	PreviousOwners PreviousOwners
}

// MaxPreviousOwners is the number of previous owners that a claim can name.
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

// Compare orders two claims on the same VIP. It is positive if a wins over b, and 0 if they are equal. The higher epoch
// wins. The other fields only break ties, so that all speakers choose the same one of two concurrent claims.
func Compare(a, b *Claim) int {
	if a.Epoch != b.Epoch {
		return cmp.Compare(a.Epoch, b.Epoch)
	}
	return cmp.Or(
		cmp.Compare(a.PartitionSize, b.PartitionSize),
		cmp.Compare(a.flags(), b.flags()),
		cmp.Compare(b.OfferedTo, a.OfferedTo), // reversed: a claim without an offer wins
		cmp.Compare(a.Owner, b.Owner),
		cmp.Compare(a.ServiceID, b.ServiceID),
		slices.Compare(a.PreviousOwners[:], b.PreviousOwners[:]),
	)
}

// flags packs the booleans of a claim into bits, for Compare and for the checksum.
func (c *Claim) flags() (bits byte) {
	if c.Announced {
		bits |= 1 << 1
	}
	if c.NoCandidates {
		bits |= 1 << 2
	}
	return bits
}

// Stage is the phase of its lifecycle that a speaker is in. A higher stage is closer to being able to own VIPs.
type Stage uint8

const (
	// StageStopped means that the speaker has shut down, or that there is no record of it.
	StageStopped Stage = iota
	// StageJoining means that the speaker has its plan, and waits for the table. It will be able to own VIPs soon.
	StageJoining
	// StageReady means that the speaker has the table, and can own VIPs.
	StageReady
)

// NodeRecord is what a speaker publishes about its own node (section 3.2).
type NodeRecord struct {
	Node model.NodeName
	// Version grows with each change of the record. Only the node itself raises it. It is 0 if there is no record.
	Version uint64
	Stage   Stage
	// Interfaces are the NICs on which the node may answer ARP and NDP: at most MaxInterfaces.
	Interfaces []NICRecord
	// Extension is opaque data of an optional feature: at most MaxExtension bytes. The election never reads it.
	Extension string
}

// Limits on the size of a NodeRecord.
const (
	MaxInterfaces = 64
	MaxAddrs      = 8
	MaxMemberMACs = 7
	MaxExtension  = 9000
)

// Known reports whether this is a record that its node has published, and not the zero record of an unknown node.
func (r *NodeRecord) Known() bool { return r.Version > 0 }

// Subnets returns the subnets of all interfaces, possibly with duplicates. A host address (/32, /128) has none.
func (r *NodeRecord) Subnets() iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		for _, nic := range r.Interfaces {
			for _, p := range nic.Addrs {
				if !p.IsSingleIP() && !yield(p.Masked()) {
					return
				}
			}
		}
	}
}

// OnSegment reports whether the node has an interface on the L2 segment of the given one.
func (r *NodeRecord) OnSegment(nic *NICRecord) bool {
	return slices.ContainsFunc(r.Interfaces, func(other NICRecord) bool { return nic.SameSegment(&other) })
}

// Equal reports whether two records have the same version and content.
func (r *NodeRecord) Equal(other *NodeRecord) bool {
	return r.Node == other.Node &&
		r.Version == other.Version &&
		r.Stage == other.Stage &&
		r.Extension == other.Extension &&
		slices.EqualFunc(r.Interfaces, other.Interfaces, equalInterfaces)
}

// NICRecord describes one of a node's NICs to the other nodes.
type NICRecord struct {
	Name string
	MAC  l2.MAC
	// Up means that the interface has a carrier, and is not isolated.
	Up bool
	// Isolated means that the interface has a carrier, but no host answers the probes that the node sends on it.
	Isolated bool
	// Addrs are the node's own IPs on the interface, with the prefix lengths of their subnets: at most MaxAddrs.
	Addrs []netip.Prefix
	// RecoveryTime is how long the interface may lose packets while a bond below it recovers from the failure of a
	// member: at most bond.MaxRecoveryTime, and 0 on a plain NIC.
	RecoveryTime time.Duration
	// MemberMACs are additional source MAC addresses of the node's packets: those of the members of a balance-tlb or
	// balance-alb bond, at most MaxMemberMACs. VIPs are always announced with the address in the MAC field.
	MemberMACs []l2.MAC
}

// OnSubnet reports whether an IP lies in a subnet of the interface.
func (nic *NICRecord) OnSubnet(ip netip.Addr) bool {
	return slices.ContainsFunc(nic.Addrs, func(p netip.Prefix) bool { return !p.IsSingleIP() && p.Contains(ip) })
}

// SameSegment reports whether this interface and another node's are assumed to be on the same L2 segment. They are if
// they share a subnet or have the same name. The name covers interfaces without an IP.
func (nic *NICRecord) SameSegment(other *NICRecord) bool {
	inSharedSubnet := func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() && nic.OnSubnet(p.Addr()) }
	return nic.Name == other.Name || slices.ContainsFunc(other.Addrs, inSharedSubnet)
}

func equalInterfaces(a, b NICRecord) bool {
	return a.Name == b.Name &&
		a.MAC == b.MAC &&
		a.Up == b.Up &&
		a.Isolated == b.Isolated &&
		a.RecoveryTime == b.RecoveryTime &&
		slices.Equal(a.MemberMACs, b.MemberMACs) &&
		slices.Equal(a.Addrs, b.Addrs)
}
