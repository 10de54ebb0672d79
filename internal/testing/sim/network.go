// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// Segment names an L2 segment and its subnet. A node's interface on it has the index Segment + 1.
type Segment int

const (
	// LAN has all nodes, a client, the gateway and the API server. The messages between speakers take it.
	LAN Segment = iota
	// Second has all nodes and another client, but no gateway.
	Second
	// mesh stands for the interface of a CNI plugin. It carries no packets.
	mesh
	// OffSubnet is a subnet in which no node has an IP, except by SetSubnets. The clients of its VIPs are on the LAN.
	OffSubnet
)

// VLAN returns one of the segments of Config.VLANs, counted from 0. It has all nodes and a client, but no gateway.
func VLAN(i int) Segment { return OffSubnet + 1 + Segment(i) }

// physical returns the segment whose ports and switch carry the packets of this one.
func (seg Segment) physical() Segment {
	if seg >= VLAN(0) {
		return LAN
	}
	return seg
}

// interfaceName returns the name of the NIC on a segment.
func (seg Segment) interfaceName() string {
	if seg >= VLAN(0) {
		return "eth0." + strconv.Itoa(int(seg))
	}
	return [...]string{LAN: "eth0", Second: "pub0", mesh: "mesh0"}[seg]
}

// Port is the state of a node's port on a switch.
type Port int

const (
	// Forwarding is a port that works.
	Forwarding Port = iota
	// Blocked is a port that has a carrier, but passes nothing.
	Blocked
	// Unplugged is a port without a carrier.
	Unplugged
	// Partitioned is a port that reaches only the other Partitioned ports of its switch.
	Partitioned
	// SendOnly is a port through which its node can send, but receives nothing.
	SendOnly
	// ReceiveOnly is a port through which its node receives, but can send nothing.
	ReceiveOnly
	// Impersonated is a port whose node sees no carrier while its probes are still answered, as in a virtual network.
	Impersonated
)

func (p Port) hasCarrier() bool { return p != Unplugged && p != Impersonated }

// Each host has a number, which forms the last hostBits of its IP and MAC addresses on every segment.
const (
	hostBits = 16

	gatewayHost   = 1
	clientHost    = 2
	firstNodeHost = 60_001
)

const (
	// maxLatency is the longest that a packet takes.
	maxLatency = 3 * time.Millisecond
	// maxCarrierDelay is the longest that a speaker needs to notice a change of a carrier.
	maxCarrierDelay = 20 * time.Millisecond
)

// segment is the switch and the clients of a Segment.
type segment struct {
	switchStopped bool
	clientCache   map[netip.Addr]l2.MAC  // the client's ARP or neighbour cache
	replies       map[netip.Addr][]*node // the nodes named in replies to the client; cleared before a test request
	idleClients   [2]idleClient
}

// address returns the IP with a host number in the subnet of a segment.
func (c *Cluster) address(seg Segment, host uint16) netip.Addr {
	if c.cfg.IPv6 {
		return netip.AddrFrom16([16]byte{0: 0xfd, 7: byte(seg), 14: byte(host >> 8), 15: byte(host)})
	}
	return netip.AddrFrom4([4]byte{10, byte(seg), byte(host >> 8), byte(host)})
}

// interfaceOn returns the NIC of a host on a segment.
func interfaceOn(seg Segment, host uint16) l2.Interface {
	return l2.Interface{
		Name:  seg.interfaceName(),
		Index: int(seg) + 1,
		MAC:   l2.MAC{2, 0, 0, byte(seg), byte(host >> 8), byte(host)},
	}
}

func segmentOf(interfaceIndex int) Segment { return Segment(interfaceIndex - 1) }

func hostOfIP(ip netip.Addr) uint16 {
	b := ip.As16()
	return binary.BigEndian.Uint16(b[14:])
}

func hostOfMAC(mac l2.MAC) uint16 { return binary.BigEndian.Uint16(mac[4:]) }

// SetPort changes the state of a node's port on the switch of LAN or Second.
func (c *Cluster) SetPort(name model.NodeName, seg Segment, state Port) {
	c.noteChange("port of %s on segment %d: state %d", name, seg, state)
	n := c.byName[name]
	n.ports[seg] = state
	c.After(c.upTo(maxCarrierDelay), func() {
		c.step(n, func(m *election.Machine) { m.SetInterfaces(c.interfaces(n)) })
	})
	c.distributePlans()
}

// SetSubnets replaces the IPs of a node's NIC on seg. The NIC gets one IP in each of the given subnets.
func (c *Cluster) SetSubnets(name model.NodeName, seg Segment, subnets ...Segment) {
	c.noteChange("subnets of %s on segment %d: %v", name, seg, subnets)
	n := c.byName[name]
	if n.subnets == nil {
		n.subnets = map[Segment][]Segment{}
	}
	n.subnets[seg] = subnets
	c.step(n, func(m *election.Machine) { m.SetInterfaces(c.interfaces(n)) })
}

// subnetsOn returns the subnets in which a node's NIC on a segment has an IP.
func (n *node) subnetsOn(seg Segment) []Segment {
	if subnets, replaced := n.subnets[seg]; replaced {
		return subnets
	}
	return []Segment{seg}
}

// addressesOn returns the global IPs of a node's NIC on a segment.
func (c *Cluster) addressesOn(n *node, seg Segment) (addrs []netip.Prefix) {
	for _, subnet := range n.subnetsOn(seg) {
		ip := c.address(subnet, n.host)
		addrs = append(addrs, netip.PrefixFrom(ip, ip.BitLen()-hostBits))
	}
	return addrs
}

// SetBond tells a node's speaker that its ports are on a bond. The bond itself is not simulated: a test blocks a port,
// or drops packets, for as long as it would take to recover.
func (c *Cluster) SetBond(name model.NodeName, b bond.Bond) {
	n := c.byName[name]
	n.bond = b
	c.step(n, func(m *election.Machine) { m.SetInterfaces(c.interfaces(n)) })
}

// SetSwitch sets whether the switch of LAN or Second forwards packets. Its ports keep their carriers.
func (c *Cluster) SetSwitch(seg Segment, forwards bool) {
	c.noteChange("switch of segment %d forwards: %v", seg, forwards)
	c.segments[seg].switchStopped = !forwards
	c.distributePlans()
}

// side returns which ports of a segment a node reaches in one direction: the Forwarding ones, the Partitioned ones, or
// none (Blocked). direction is SendOnly or ReceiveOnly. n is nil for the client and the gateway.
func (c *Cluster) side(n *node, seg Segment, direction Port) Port {
	seg = seg.physical()
	switch {
	case c.segments[seg].switchStopped:
		return Blocked
	case n == nil:
		return Forwarding
	case n.kernelDown:
		return Blocked
	case n.ports[seg] == Forwarding || n.ports[seg] == Impersonated || n.ports[seg] == direction:
		return Forwarding
	case n.ports[seg] == Partitioned:
		return Partitioned
	}
	return Blocked
}

// passes reports whether a segment passes packets from one host to another. nil is the client or the gateway.
func (c *Cluster) passes(from, to *node, seg Segment) bool {
	side := c.side(from, seg, SendOnly)
	return side != Blocked && side == c.side(to, seg, ReceiveOnly)
}

// reachesClient reports whether a node can talk with the hosts of a segment that are not nodes.
func (c *Cluster) reachesClient(n *node, seg Segment) bool {
	return c.passes(n, nil, seg) && c.passes(nil, n, seg)
}

// canGossip reports whether messages pass from the speaker of one node to that of another.
func (c *Cluster) canGossip(from, to *node) bool {
	return !from.firewalled && !to.firewalled && from.runs(IP) && to.runs(IP) && c.passes(from, to, LAN)
}

// dropsPacket reports whether Cluster.DropPacket applies to a packet, and drops it.
func (c *Cluster) dropsPacket(seg Segment, from *node, to model.NodeName) bool {
	if c.DropPacket == nil || seg != LAN {
		return false
	}
	return c.DropPacket(from.name, to)
}

// randomLoss returns true with the probability Config.Loss.
func (c *Cluster) randomLoss() bool {
	return c.cfg.Loss > 0 && float64(c.rng.next()%1e6) < c.cfg.Loss*1e6
}

// transmit puts an ARP or NDP packet on the wire. from is nil if the sender is a client or the gateway.
func (c *Cluster) transmit(from *node, p l2.Packet) {
	seg := segmentOf(p.Interface)
	if seg == mesh || c.segments[seg].switchStopped {
		return
	}
	if from != nil && c.FilterNeighbourPacket != nil && c.FilterNeighbourPacket(from.name, new(p)) {
		return
	}
	// A packet from a client or the gateway reaches all nodes simultaneously. A packet from a node has a separate
	// latency for each receiver.
	latency := c.upTo(maxLatency)
	for _, to := range c.possibleReceivers(&p) {
		if !c.reachesNode(from, to, &p) {
			continue
		}
		if from != nil {
			latency = c.upTo(maxLatency)
		}
		c.After(latency, func() { c.receive(to, p) })
	}
	if from != nil {
		c.deliverToOtherHosts(from, p)
	}
}

// possibleReceivers returns the nodes that may react to a packet. It is only an optimization.
func (c *Cluster) possibleReceivers(p *l2.Packet) []*node {
	host := hostOfIP(p.TargetIP)
	if p.Dst.IsUnicast() {
		host = hostOfMAC(p.Dst)
	}
	switch {
	case !c.cfg.Large && !p.Dst.IsUnicast():
		return c.nodes
	case host >= firstNodeHost:
		return c.nodes[host-firstNodeHost:][:1]
	case p.Dst.IsUnicast():
		return nil
	}
	return c.everAnswered[p.TargetIP]
}

// reachesNode decides whether a packet gets to a node. from is nil if the sender is a client or the gateway.
func (c *Cluster) reachesNode(from, to *node, p *l2.Packet) bool {
	seg := segmentOf(p.Interface)
	if to == from || !isAddressedTo(p, to.host) {
		return false
	}
	if !c.passes(from, to, seg) {
		return false
	}
	if from == nil {
		return true
	}
	return !c.cfg.PrivateVLAN && !c.dropsPacket(seg, from, to.name) && !c.randomLoss()
}

// isAddressedTo reports whether a packet is a broadcast, a multicast, or for the MAC address of a host.
func isAddressedTo(p *l2.Packet, host uint16) bool {
	return !p.Dst.IsUnicast() || p.Dst == interfaceOn(segmentOf(p.Interface), host).MAC
}

// deliverToOtherHosts gives the packet of a node to the gateway and the clients, without latency.
func (c *Cluster) deliverToOtherHosts(from *node, p l2.Packet) {
	seg := segmentOf(p.Interface)
	if c.dropsPacket(seg, from, "") {
		return
	}
	c.updateIdleClients(from, &p)
	if !c.passes(from, nil, seg) {
		return
	}
	c.replyFromCache(from, p)
	hasGateway := seg == LAN && !c.cfg.NoGateway && !c.GatewayDown
	if hasGateway && isAddressedTo(&p, gatewayHost) {
		c.kernelReply(nil, gatewayHost, p)
	}
	if isAddressedTo(&p, clientHost) {
		c.kernelReply(nil, clientHost, p)
		c.updateClientCache(seg, p)
	}
}

// replyFromCache models Cluster.ARPSuppression. The switch has learnt the same MAC addresses as the client.
func (c *Cluster) replyFromCache(asker *node, p l2.Packet) {
	if !c.ARPSuppression || p.Dst.IsUnicast() || !p.SenderIP.IsUnspecified() {
		return
	}
	mac, cached := c.segments[segmentOf(p.Interface)].clientCache[p.TargetIP]
	if !cached || mac == p.Src {
		return
	}
	reply := announcement(l2.Interface{Index: p.Interface, MAC: mac}, p.TargetIP)
	reply.Dst = p.Src
	c.After(c.upTo(maxLatency), func() { c.receive(asker, reply) })
}

// hasIPs reports whether the nodes have any IP on a segment.
func (c *Cluster) hasIPs(seg Segment) bool { return seg != Second || !c.cfg.NoIPOnSecond }

// kernelAnswers reports whether the kernel of a host answers for an IP on a segment. n is nil unless that is a node.
func (c *Cluster) kernelAnswers(n *node, seg Segment, host uint16, ip netip.Addr) bool {
	switch {
	case n != nil && !c.hasIPs(seg):
		return !c.StrictARP && ip.Is4() && ip == c.address(LAN, host)
	case ip.IsLinkLocalUnicast():
		return !c.cfg.IPv6Disabled && ip == l2.LinkLocal(interfaceOn(seg, host).MAC)
	case n != nil && seg == LAN && !n.runs(IP):
		return false
	}
	if n != nil {
		return slices.ContainsFunc(n.subnetsOn(seg), func(subnet Segment) bool { return ip == c.address(subnet, host) })
	}
	return ip == c.address(seg, host)
}

// kernelReply models the kernel of a host: it answers a request for the host's own IP. n is nil unless that is a node.
func (c *Cluster) kernelReply(n *node, host uint16, p l2.Packet) {
	seg := segmentOf(p.Interface)
	isRequest := p.Kind == l2.ARPRequest || p.Kind == l2.Solicitation
	if !isRequest || !c.kernelAnswers(n, seg, host, p.TargetIP) {
		return
	}
	mac := interfaceOn(seg, host).MAC
	reply := l2.Packet{
		Kind:      l2.ARPReply,
		Interface: p.Interface,
		Src:       mac,
		Dst:       p.Src,
		SenderMAC: mac,
		SenderIP:  p.TargetIP,
		TargetIP:  p.SenderIP,
	}
	if p.Kind == l2.Solicitation {
		reply.Kind = l2.Advertisement
		reply.TargetIP = p.TargetIP
	}
	c.transmit(n, reply)
}

// receive gives a packet to the kernel of a node, and to its speaker. As with driver/arpndp, the election sees only
// unicast replies and link probes, unless it has asked for all packets.
func (c *Cluster) receive(n *node, p l2.Packet) {
	if n.kernelDown {
		return
	}
	c.kernelReply(n, n.host, p)
	c.otherLBReply(n, p)
	if s := n.speaker; s != nil && !n.paused {
		now := c.clock(n)
		reply, ok := s.responder.Step(now, p)
		if ok && s.hasLease(now) {
			c.transmit(n, reply)
		}
		if !p.IsUnicastReply() && !p.IsLinkProbe() && !s.receiveAll {
			c.armTimer(n)
			return
		}
	}
	c.step(n, func(m *election.Machine) { m.ReceivePacket(p) })
}
