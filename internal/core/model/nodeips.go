// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"slices"
)

// HasIP reports whether ip is one of the node's internal or external IPs.
func (n *Node) HasIP(ip netip.Addr) bool {
	return slices.Contains(n.Addresses, ip) || slices.Contains(n.ExternalAddresses, ip)
}

// IsNodeIP reports whether a range consists of a single IP that belongs to a node.
func (s *Snapshot) IsNodeIP(r Range) bool {
	return r.From == r.To && slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.HasIP(r.From) })
}
