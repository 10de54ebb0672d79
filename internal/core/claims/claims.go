// SPDX-License-Identifier: Apache-2.0

// Package claims is the table that all speakers share: which node answers for
// which address, and what each node can do.
//
//	address -> Claim{epoch, node, offered to}     node -> Record{version, interfaces, ...}
//
// Merge takes an entry from another node. The higher epoch or version wins, so
// merging gives the same table in any order, and as often as one likes.
//
// A change is told once, to all nodes. Each heartbeat carries the Digest of its sender's
// table, and what has changed in it just now. If that does not explain why a node has
// another digest, this node sends its Sums, one per part of the table, and the other node
// answers with the entries of those parts that differ (Difference). So a lost message is
// repaired by the next heartbeat. Only where two nodes may answer for one address does
// package ownership not wait for that (its rules 3 and 4).
//
// The table decides nothing. Package ownership does.
package claims

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/lb"
)

// MAC is an Ethernet address.
type MAC = [6]byte

// Claim says which node answers for an address.
type Claim struct {
	Address netip.Addr
	// Epoch counts the changes of the claim. The highest epoch wins.
	Epoch uint64
	// Node answers for the address. Empty: no node does.
	Node lb.NodeName
	// Offered is the node that Node asks to take the address over. Node answers
	// until that one has claimed the address. Empty: Node keeps it.
	Offered lb.NodeName
	// Checked: the address was announced, and no other machine had it. The next
	// owner need not look for one.
	Checked bool
}

// Compare orders two claims on one address; the later one wins. With equal
// epochs the order of names decides, which all nodes know.
func Compare(a, b *Claim) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Offered, b.Offered))
}

// Record is what a node says of itself.
type Record struct {
	Node lb.NodeName
	// Version counts the changes of the record. Only its node raises it.
	Version uint64
	// Ready: the node has a plan and knows its interfaces, so it can own addresses.
	Ready bool
	// Settled: the node knows what the others have claimed, so it may claim too.
	Settled bool
	// Interfaces that can answer, sorted.
	Interfaces []string
	// Hardware lists the MAC addresses of the node, sorted.
	Hardware []MAC
}

// Equal reports whether two records say the same.
func (r *Record) Equal(o *Record) bool {
	return r.Node == o.Node && r.Version == o.Version && r.Ready == o.Ready && r.Settled == o.Settled &&
		slices.Equal(r.Interfaces, o.Interfaces) && slices.Equal(r.Hardware, o.Hardware)
}
