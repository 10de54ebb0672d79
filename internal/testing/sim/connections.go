// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// connectInterval is how often the clients open a TCP connection to each VIP.
const connectInterval = 400 * time.Millisecond

// Directory has the Services of each VIP. It implements election.Directory for a cluster without BGP.
type Directory map[netip.Addr][]*model.Service

// HasService implements election.Directory.
func (Directory) HasService(model.ServiceKey) bool { return true }

// ServicesAt implements election.Directory.
func (d Directory) ServicesAt(vip netip.Addr) []*model.Service { return d[vip] }

// Advertises implements election.Directory.
func (Directory) Advertises(model.NodeName, model.EstablishedPeers, netip.Addr) bool { return false }

// StartClients lets the clients open TCP connections to all VIPs from now on.
func (c *Cluster) StartClients() {
	c.every(connectInterval, func() {
		for i := range c.groups {
			for _, vip := range c.groups[i].Addresses {
				client := c.address(c.clientSegment(vip), clientHost)
				syn := tcpip.Segment{Source: netip.AddrPortFrom(client, 1), Destination: netip.AddrPortFrom(vip, 80)}
				syn.Seq = uint32(c.now / connectInterval)
				c.connect(syn, time.Second)
			}
		}
	})
}

// connect sends a SYN to the node in the client's cache. Without an answer, it is sent again after 1, 3 and 7 seconds.
func (c *Cluster) connect(syn tcpip.Segment, timeout time.Duration) {
	vip := syn.Destination.Addr()
	seg := c.clientSegment(vip)
	if n := c.byName[c.Owner(vip)]; n != nil && c.reachesClient(n, seg) {
		if n.speaker != nil {
			seen := health.ClientSYN{Segment: syn, NIC: interfaceOn(seg, n.host).Index}
			n.speaker.traffic.SYNs = append(n.speaker.traffic.SYNs, seen)
		}
		if c.Forwards(n.name, vip) {
			n.answer(syn.Destination, syn.Seq+1)
			return
		}
	}
	if timeout <= 4*time.Second {
		c.After(timeout, func() { c.connect(syn, 2*timeout) })
	}
}

// answer lets a SYN-ACK leave a node. Its speaker sees that only if it has asked to.
func (n *node) answer(from netip.AddrPort, ack uint32) {
	if s := n.speaker; s != nil && slices.Contains(s.watch.Answers, from.Addr()) {
		s.traffic.Answers = append(s.traffic.Answers, tcpip.Segment{Source: from, Ack: ack})
	}
}
