// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Census counts the connections that a node still serves for VIPs that have moved away: other nodes forward their
// packets here (connection handoff). Use a new Census for each conntrack scan, and call Add for each entry.
type Census struct {
	// HandedOff counts the connections to VIPs of which the node is a previous owner, and to the watched ones.
	HandedOff int
	// Watched counts the connections to each VIP that was given to Watch.
	Watched map[netip.Addr]int

	inputs        *Inputs
	handedOffVIPs map[netip.Addr]bool
}

// NewCensus returns a Census without connections, for the node self with these roles.
func NewCensus(self model.NodeName, in *Inputs, roles []Role) *Census {
	c := &Census{inputs: in, handedOffVIPs: map[netip.Addr]bool{}}
	for _, role := range roles {
		if slices.Contains(role.PreviousOwners, self) && in.supports(model.ConnectionHandoff, role.VIP) {
			c.handedOffVIPs[role.VIP] = true
		}
	}
	return c
}

// Watch adds the BGP VIPs that the node has withdrawn, or has yet to check for connections (see
// handoffchain.Ready.Watched). NewCensus finds only those of L2 mode. Call Watch once, before Add.
func (c *Census) Watch(vips []netip.Addr) {
	c.Watched = make(map[netip.Addr]int, len(vips))
	for _, vip := range vips {
		c.Watched[vip] = 0
		c.handedOffVIPs[vip] = true
	}
}

// Needed reports whether there are any VIPs to count connections for. If not, the scan can be skipped.
func (c *Census) Needed() bool { return len(c.handedOffVIPs) > 0 }

// IsHandedOff reports whether a connection is to a VIP that has moved away from this node. Its conntrack entry must be
// deleted once it has closed, because the client may reuse the source port for a connection through another node. If
// packets of that connection came here, the old entry would make conntrack classify them as invalid.
func (c *Census) IsHandedOff(conn model.Connection) bool {
	return c.handedOffVIPs[conn.Server.Addr()]
}

// Add counts a connection. It ignores those of the cluster's own nodes and Pods: their kube-proxy handles them, so
// they do not depend on the owner.
func (c *Census) Add(conn model.Connection) {
	vip := conn.Server.Addr()
	if !c.handedOffVIPs[vip] || c.inputs.InCluster(conn.Client.Addr()) {
		return
	}
	c.HandedOff++
	if _, watched := c.Watched[vip]; watched {
		c.Watched[vip]++
	}
}
