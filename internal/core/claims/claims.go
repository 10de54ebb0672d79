// SPDX-License-Identifier: Apache-2.0

// Package claims is the table that all speakers share: which node answers for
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
// The table decides nothing. Package ownership does.
package claims

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
)

// Claim says which node answers for an address.
type Claim struct {
	Address netip.Addr
	// Epoch counts the changes of the claim. The highest epoch wins.
	Epoch uint64
	// Node answers for the address. Empty: no node does.
	Node lb.NodeName
	// Offered is the node that Node asks to take the address over. Empty: Node keeps it.
	Offered lb.NodeName
	// Service identifies the Service that the claim was made for (announce.Group.IDs).
	Service uint64
	// Announced means that Node has announced the address. Until then it asks whether another machine answers for it.
	Announced bool
	// Early means that Node got the address at a cold start, while other speakers were still missing.
	Early bool
	// Idle means that Node knows of no node that could answer, as when the Service has no endpoints.
	Idle bool
	// Side is how many speakers Node heard during a partition, if it wrote the claim to keep the address; else 0.
	Side uint64
	// Former are the nodes that had the address before Node, and still serve their connections: at most MaxFormer names with
	// commas between them, the last owner first.
	Former string
}

// MaxFormer is how many former owners a claim names.
const MaxFormer = 3

// Compare orders two claims on one address; the later one wins. All nodes order claims with equal epochs alike.
func Compare(a, b *Claim) int {
	if a.Epoch != b.Epoch {
		return cmp.Compare(a.Epoch, b.Epoch)
	}
	return cmp.Or(cmp.Compare(a.Side, b.Side), cmp.Compare(a.flags(), b.flags()), cmp.Compare(b.Offered, a.Offered),
		cmp.Compare(a.Node, b.Node), cmp.Compare(a.Service, b.Service), cmp.Compare(a.Former, b.Former))
}

// Stage says how far a speaker has started.
type Stage uint8

// The stages, in their order. A speaker that stops goes back to Idle.
const (
	Idle    Stage = iota // the speaker has stopped, or was never heard of
	Planned              // it can get addresses, but does not know the table yet
	Settled              // it knows the table, and answers
)

// Record is what a node says of itself.
type Record struct {
	Node lb.NodeName
	// Version counts the changes of the record. Only its node raises it.
	Version uint64
	Stage   Stage
	// Sick means that kube-proxy does not work on the node.
	Sick bool
	// Links are the interfaces on which the node may answer: at most MaxLinks.
	Links []Link
}

// Link is a network interface of a node.
type Link struct {
	Name string
	MAC  l2.MAC
	// Up means that the link has a carrier, and that other machines answer on it.
	Up bool
	// Deaf means that it is not Up although it has a carrier.
	Deaf bool
	// Addrs are addresses of the node with the lengths of their networks: at most MaxAddrs.
	Addrs []netip.Prefix
}

// Limits that let a record fit into a datagram.
const (
	MaxLinks = 64
	MaxAddrs = 8
)

// Has reports whether an address lies in a network of the link.
func (l *Link) Has(ip netip.Addr) bool {
	return slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return !p.IsSingleIP() && p.Contains(ip) })
}

// Meets reports whether two links are taken to be on one network: they have a prefix or their name in common.
func (l *Link) Meets(o *Link) bool {
	return l.Name == o.Name || slices.ContainsFunc(o.Addrs, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() && l.Has(p.Addr()) })
}

// Shares reports whether a node has a link that meets this one.
func (l *Link) Shares(r *Record) bool {
	return slices.ContainsFunc(r.Links, func(o Link) bool { return l.Meets(&o) })
}

// Networks returns the networks of all links.
func (r *Record) Networks() iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		for _, l := range r.Links {
			for _, p := range l.Addrs {
				if !p.IsSingleIP() && !yield(p.Masked()) {
					return
				}
			}
		}
	}
}

// Equal reports whether two records say the same.
func (r *Record) Equal(o *Record) bool {
	return r.Node == o.Node && r.Version == o.Version && r.Stage == o.Stage && r.Sick == o.Sick &&
		slices.EqualFunc(r.Links, o.Links, func(a, b Link) bool {
			return a.Name == b.Name && a.MAC == b.MAC && a.Up == b.Up && a.Deaf == b.Deaf && slices.Equal(a.Addrs, b.Addrs)
		})
}
