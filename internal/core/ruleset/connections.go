// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
)

// Limits for resetting the stale connections of Services (core/connreset).
const (
	// MaxReported is how many connections a node reports to its backups. The VIPs that ask for it get equal shares.
	MaxReported = 4096
	// ResetInterval is the time between two steps of the connreset.Tracker. Each sends at most ReportsPerStep reports.
	ResetInterval  = 100 * time.Millisecond
	ReportsPerStep = 10
	// ReportRetention is how long the connections of a node are kept after its last report.
	ReportRetention = 5 * time.Minute
)

// ResetPolicy tells a connreset.Tracker who needs the connections of this node, and which connections are stale.
// The zero value covers no VIP.
type ResetPolicy struct {
	// Backups has, for each VIP, the nodes to which this node reports its connections.
	Backups map[netip.Addr][]model.NodeName

	self  model.NodeName
	roles map[netip.Addr]Role
}

// NewResetPolicy returns the policy of the node self, for those of its VIPs that are in Inputs.ResetConnections.
func NewResetPolicy(self model.NodeName, in *Inputs, roles []Role) ResetPolicy {
	p := ResetPolicy{Backups: map[netip.Addr][]model.NodeName{}, self: self, roles: map[netip.Addr]Role{}}
	for _, role := range roles {
		if in.resets(role.VIP) {
			p.roles[role.VIP] = role
			p.Backups[role.VIP] = role.Backups
		}
	}
	return p
}

// Action is a connreset.Policy. The node that announces a VIP resets the connections of all other nodes, except for
// the previous owners that it forwards packets to: no packet can reach the other connections any more.
func (p ResetPolicy) Action(node model.NodeName, vip netip.Addr) connreset.Action {
	role := p.roles[vip]
	announced := len(role.Interfaces) > 0
	stillServed := node == p.self || slices.Contains(role.PreviousOwners, node)
	if !announced || stillServed {
		return connreset.Action{}
	}
	return connreset.Action{Tickle: true, Forget: true}
}

// Census evaluates one listing of the connections that pass a node. Give it each of them with Add.
type Census struct {
	// Draining counts the connections to VIPs of which the node is a previous owner, and to the watched ones.
	Draining int
	// Watched counts the connections to each VIP that was given to Watch.
	Watched map[netip.Addr]int
	// Reportable are the connections to report to the backups: at most MaxReported.
	Reportable []connreset.Connection

	inputs       *Inputs
	drainingVIPs map[netip.Addr]bool
	quota        map[netip.Addr]int // how many more connections of each VIP fit into Reportable
}

// NewCensus returns a Census without connections, for the node self with these roles.
func NewCensus(self model.NodeName, in *Inputs, roles []Role) *Census {
	c := &Census{inputs: in, drainingVIPs: map[netip.Addr]bool{}, quota: map[netip.Addr]int{}}
	for _, role := range roles {
		if slices.Contains(role.PreviousOwners, self) && in.supports(model.ConnectionHandoff, role.VIP) {
			c.drainingVIPs[role.VIP] = true
		}
		if in.resets(role.VIP) {
			c.quota[role.VIP] = 0
		}
	}
	for vip := range c.quota { // each by itself
		c.quota[vip] = MaxReported / len(c.quota)
	}
	return c
}

// Watch adds the VIPs of chain.Ready.Watched. Call it once, before Add.
func (c *Census) Watch(vips []netip.Addr) {
	c.Watched = make(map[netip.Addr]int, len(vips))
	for _, vip := range vips {
		c.Watched[vip] = 0
		c.drainingVIPs[vip] = true
	}
}

// Needed reports whether any connection could count. If not, the listing can be skipped.
func (c *Census) Needed() bool { return len(c.drainingVIPs) > 0 || c.Reports() }

// Reports tells whether the node has a VIP whose connections it reports to backups.
func (c *Census) Reports() bool { return len(c.quota) > 0 }

// IsDraining reports whether the node drains the VIP of a connection. The kernel must forget such a connection when it
// has ended, because its client may reuse the port with another node. If those packets came here, conntrack would find
// them invalid, and they would be neither forwarded nor reset.
func (c *Census) IsDraining(conn connreset.Connection) bool {
	return c.drainingVIPs[conn.Server.Addr()]
}

// Add counts a connection. It ignores those of the cluster's own nodes and Pods: their kube-proxy handles them, so
// they do not depend on the owner.
func (c *Census) Add(conn connreset.Connection) {
	vip := conn.Server.Addr()
	draining := c.drainingVIPs[vip]
	reportable := c.quota[vip] > 0
	relevant := draining || reportable
	if !relevant || c.inputs.IsInside(conn.Client.Addr()) {
		return
	}
	if draining {
		c.Draining++
	}
	if _, watched := c.Watched[vip]; watched {
		c.Watched[vip]++
	}
	if reportable {
		c.Reportable = append(c.Reportable, conn)
		c.quota[vip]--
	}
}
