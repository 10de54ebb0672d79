// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// idleClient resolves each VIP once and never again, like a real client whose connections keep working. Only gratuitous
// announcements update its cache.
type idleClient struct {
	// side is the side of a partition that the client is on: Forwarding or Partitioned.
	side  Port
	cache map[netip.Addr]l2.MAC
}

func newIdleClient(side Port) idleClient {
	return idleClient{side: side, cache: map[netip.Addr]l2.MAC{}}
}

// IdleOwners returns the nodes to which the two idle clients send the traffic for a VIP. During a partition, the first
// client is with the Forwarding ports, and the second with the Partitioned ones.
func (c *Cluster) IdleOwners(vip netip.Addr) (owners []model.NodeName) {
	for _, idle := range c.segments[c.clientSegment(vip)].idleClients {
		owners = append(owners, c.nodeWithMAC(idle.cache[vip]))
	}
	return owners
}

// updateIdleClients lets the idle clients that a packet reaches learn from it.
func (c *Cluster) updateIdleClients(from *node, p *l2.Packet) {
	seg := segmentOf(p.Interface)
	side := c.side(from, seg, SendOnly)
	if side == Blocked || p.Dst.IsUnicast() || !updatesCache(p, true) {
		return
	}
	ip, mac := p.Claim()
	for _, idle := range c.segments[seg].idleClients {
		old, cached := idle.cache[ip]
		if !cached || old == mac {
			continue
		}
		if side == idle.side || !c.partitioned(seg) {
			idle.cache[ip] = mac
		}
	}
}

// partitioned reports whether any port of a segment is Partitioned.
func (c *Cluster) partitioned(seg Segment) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.ports[seg.physical()] == Partitioned })
}
