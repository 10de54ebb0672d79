// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// OtherLB is how another load balancer on a node answers for a VIP.
type OtherLB int

const (
	// NoOtherLB means that none does.
	NoOtherLB OtherLB = iota
	// KernelLB has put the VIP on a NIC, as kube-vip does. The kernel answers all requests.
	KernelLB
	// UserSpaceLB answers by itself, as MetalLB does. It ignores the duplicate address detection of IPv6.
	UserSpaceLB
)

// SetOtherLB sets whether another load balancer on a node answers for a VIP. When it begins, it announces the VIP once.
func (c *Cluster) SetOtherLB(name model.NodeName, vip netip.Addr, lb OtherLB) {
	c.trace("other load balancer on %s for %v: kind %d", name, vip, lb)
	n := c.byName[name]
	if n.otherLB == nil {
		n.otherLB = map[netip.Addr]OtherLB{}
	}
	n.otherLB[vip] = lb
	if lb != NoOtherLB {
		c.transmit(n, announcement(interfaceOn(c.clientSegment(vip), n.host), vip))
	}
}

// otherLBReply lets the other load balancer on a node answer a request for one of its VIPs.
func (c *Cluster) otherLBReply(n *node, p l2.Packet) {
	lb := n.otherLB[p.TargetIP]
	seg := segmentOf(p.Interface)
	isRequest := p.Kind == l2.ARPRequest || p.Kind == l2.Solicitation
	if lb == NoOtherLB || !isRequest || seg != c.clientSegment(p.TargetIP) {
		return
	}
	reply := announcement(interfaceOn(seg, n.host), p.TargetIP)
	switch {
	case p.SenderIP == p.TargetIP: // a gratuitous ARP
		return
	case p.Kind == l2.Solicitation && p.SenderIP.IsUnspecified(): // the reply goes to all hosts
		if lb == UserSpaceLB {
			return
		}
	default:
		reply.Dst = p.Src
	}
	c.transmit(n, reply)
}

// announcement returns a gratuitous ARP reply or an unsolicited neighbour advertisement.
func announcement(nic l2.Interface, vip netip.Addr) l2.Packet {
	p := l2.Packet{
		Kind:      l2.ARPReply,
		Interface: nic.Index,
		Src:       nic.MAC,
		Dst:       l2.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
		SenderMAC: nic.MAC,
		SenderIP:  vip,
		TargetIP:  vip,
	}
	if vip.Is6() {
		p.Kind = l2.Advertisement
		p.Override = true
	}
	return p
}
