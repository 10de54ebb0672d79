// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// clientInterval is how often the clients send an ARP request or a neighbour solicitation for each VIP.
const clientInterval = 700 * time.Millisecond

// Move is a change to a VIP's entry in the client's ARP or neighbour cache. It breaks connections, unless they are
// handed off.
type Move struct {
	// At is the value of Cluster.Now at the change.
	At       time.Duration
	VIP      netip.Addr
	From, To model.NodeName
}

// Owner returns the node to which the client sends the traffic for a VIP. It is empty if the client knows none.
func (c *Cluster) Owner(vip netip.Addr) model.NodeName {
	return c.nodeWithMAC(c.segments[c.clientSegment(vip)].clientCache[vip])
}

// Served reports whether a new client could use a VIP: its ARP or NDP request is answered with the MAC address of a
// reachable node. It advances simulated time by one round trip.
func (c *Cluster) Served(vip netip.Addr) bool {
	seg := c.clientSegment(vip)
	delete(c.segments[seg].replies, vip)
	c.resolve(vip)
	c.Run(2 * maxLatency)
	answered := len(c.segments[seg].replies[vip]) > 0
	owner := c.Owner(vip)
	return answered && owner != "" && c.reachesClient(c.byName[owner], seg)
}

// clientSegment returns the segment on which the client of a VIP is.
func (c *Cluster) clientSegment(vip netip.Addr) Segment {
	for seg := Second; seg < VLAN(c.cfg.VLANs); seg++ {
		if seg != OffSubnet && vip == c.address(seg, hostOfIP(vip)) {
			return seg
		}
	}
	return LAN
}

// resolveAll sends an ARP or NDP request for each VIP from its client.
func (c *Cluster) resolveAll() {
	for i := range c.groups {
		for _, vip := range c.groups[i].Addresses {
			c.resolve(vip)
		}
	}
}

// resolve broadcasts an ARP request, or multicasts a neighbour solicitation, for a VIP from its client.
func (c *Cluster) resolve(vip netip.Addr) {
	seg := c.clientSegment(vip)
	c.transmit(nil, l2.NewRequest(interfaceOn(seg, clientHost), c.address(seg, clientHost), vip, l2.MAC{}))
}

// updateClientCache applies a packet to the cache of a segment's client, and records a Move if an entry changes.
func (c *Cluster) updateClientCache(seg Segment, p l2.Packet) {
	s := &c.segments[seg]
	ip, mac := p.Claim()
	if p.IsUnicastReply() {
		s.recordReply(ip, c.byName[c.nodeWithMAC(mac)])
	}
	old, cached := s.clientCache[ip]
	if old == mac || !updatesCache(&p, cached) {
		return
	}
	s.clientCache[ip] = mac
	if !cached {
		for _, idle := range s.idleClients {
			idle.cache[ip] = mac
		}
		return
	}
	move := Move{At: c.now, VIP: ip, From: c.nodeWithMAC(old), To: c.nodeWithMAC(mac)}
	c.recordMove(move)
	c.trace("%v moves from %s to %s", ip, move.From, move.To)
}

func (s *segment) recordReply(vip netip.Addr, owner *node) {
	if !slices.Contains(s.replies[vip], owner) {
		s.replies[vip] = append(s.replies[vip], owner)
	}
}

// updatesCache reports whether a client believes a packet. Only a reply creates an entry. Any ARP packet changes one,
// and so does a neighbour advertisement with the Override flag.
func updatesCache(p *l2.Packet, cached bool) bool {
	switch {
	case p.Kind == l2.Solicitation:
		return false
	case !cached:
		return p.IsUnicastReply()
	case p.Kind == l2.Advertisement:
		return p.Override
	}
	return true
}

// recordMove appends to Moves. Changes within a few packet latencies are merged: a late reply from A can make the cache
// go from A to B, back to A, and to B again, which counts as one move from A to B.
func (c *Cluster) recordMove(move Move) {
	i := slices.IndexFunc(c.Moves, func(earlier Move) bool {
		return earlier.VIP == move.VIP && move.At-earlier.At <= 3*maxLatency
	})
	if i >= 0 {
		c.Moves[i].To = move.To
		return
	}
	c.Moves = append(c.Moves, move)
}

// nodeWithMAC returns the node that has a MAC address. It is empty for the zero address.
func (c *Cluster) nodeWithMAC(mac l2.MAC) model.NodeName {
	if mac == (l2.MAC{}) {
		return ""
	}
	return c.nodes[hostOfMAC(mac)-firstNodeHost].name
}

// HostName returns the name of the host that has a MAC address: that of a node, "client", "gateway", or "all" for a
// broadcast or multicast address.
func (c *Cluster) HostName(mac l2.MAC) string {
	switch {
	case !mac.IsUnicast():
		return "all"
	case hostOfMAC(mac) == clientHost:
		return "client"
	case hostOfMAC(mac) == gatewayHost:
		return "gateway"
	}
	return string(c.nodeWithMAC(mac))
}
