// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// Network names a network. It is also the index of a node's link to it, minus one.
type Network int

// The networks.
const (
	LAN Network = iota
	Second
	mesh
	// Far has addresses that lie in no network of the nodes. Their clients are on the LAN.
	Far
)

// Port is the state of a node's port on a switch.
type Port int

// The states of a port.
const (
	Forwarding Port = iota
	Blocked         // nothing passes, but there is a carrier
	Unplugged
	Partitioned // the port reaches only other ports that are Apart
)

// The last parts of the addresses of machines.
const (
	gateway   = 1
	client    = 2
	firstNode = 60_001
)

// delay is the longest that a packet takes.
const delay = 3 * time.Millisecond

type network struct {
	stopped bool
	cache   map[netip.Addr]l2.MAC // of the client
	answers int                   // that the client got
}

func (c *Cluster) address(net Network, number uint16) netip.Addr {
	if c.cfg.IPv6 {
		return netip.AddrFrom16([16]byte{0: 0xfd, 7: byte(net), 14: byte(number >> 8), 15: byte(number)})
	}
	return netip.AddrFrom4([4]byte{10, byte(net), byte(number >> 8), byte(number)})
}

func linkOf(net Network, number uint16) l2.Interface {
	return l2.Interface{Name: []string{"eth0", "pub0", "mesh0"}[net], Index: int(net) + 1, MAC: l2.MAC{2, 0, 0, byte(net), byte(number >> 8), byte(number)}}
}

// clientsOf returns the network of the clients of an address.
func (c *Cluster) clientsOf(ip netip.Addr) Network {
	if b := ip.As16(); ip == c.address(Second, binary.BigEndian.Uint16(b[14:])) {
		return Second
	}
	return LAN
}

// SetPort changes the port of a node.
func (c *Cluster) SetPort(name model.NodeName, net Network, state Port) {
	c.trace("port of %s on network %d: state %d", name, net, state)
	n := c.byName[name]
	n.ports[net] = state
	c.After(c.upTo(20*time.Millisecond), func() { c.input(n, func(s *speaker) { s.owners.SetInterfaces(c.links(n)) }) })
	c.inform()
}

// SetSwitch stops a switch, or lets it forward again.
func (c *Cluster) SetSwitch(net Network, forwards bool) {
	c.trace("switch of network %d forwards: %v", net, forwards)
	c.networks[net].stopped = !forwards
	c.inform()
}

// side returns which ports a node reaches: Forwarding, Apart, or Blocked for none.
func (c *Cluster) side(n *node, net Network) Port {
	if n.off || c.networks[net].stopped || n.ports[net] == Unplugged {
		return Blocked
	}
	return n.ports[net]
}

// reaches reports whether a node reaches the client of a network, and on the LAN the gateway and the API server.
func (c *Cluster) reaches(n *node, net Network) bool { return c.side(n, net) == Forwarding }

// talks reports whether messages pass between two speakers.
func (c *Cluster) talks(a, b *node) bool {
	return c.side(a, LAN) != Blocked && c.side(a, LAN) == c.side(b, LAN) && !a.closed && !b.closed
}

func (c *Cluster) drops(net Network, from *node, to model.NodeName) bool {
	return c.Drops != nil && net == LAN && from != nil && c.Drops(from.name, to)
}

func (c *Cluster) lost() bool { return c.cfg.Loss > 0 && float64(c.rng.Uint64()%1e6) < c.cfg.Loss*1e6 }

// transmit puts a packet of ARP or NDP on the wire. The sender is nil unless it is a node.
func (c *Cluster) transmit(from *node, p l2.Packet) {
	net, side := Network(p.Interface-1), Forwarding
	if net == mesh || c.networks[net].stopped {
		return
	}
	if from != nil {
		side = c.side(from, net)
	}
	to := func(number uint16) bool { return !p.Dst.IsUnicast() || p.Dst == linkOf(net, number).MAC }
	wait := c.upTo(delay) // a client's request reaches all nodes at once; nodes are slow to read what other nodes send
	for _, n := range c.audience(&p) {
		if n != from && side != Blocked && !c.drops(net, from, n.name) && c.side(n, net) == side && to(n.number) && (from == nil || !c.cfg.Isolated && !c.lost()) {
			if from != nil {
				wait = c.upTo(delay)
			}
			c.After(wait, func() { c.receive(n, p) })
		}
	}
	if from == nil || side != Forwarding || c.drops(net, from, "") {
		return
	}
	if net == LAN && !c.cfg.NoGateway && to(gateway) {
		c.kernel(nil, gateway, p)
	}
	if to(client) {
		c.kernel(nil, client, p)
		c.learn(net, p)
	}
}

// audience returns the nodes that a packet may reach.
func (c *Cluster) audience(p *l2.Packet) []*node {
	target := p.TargetIP.As16()
	number := binary.BigEndian.Uint16(target[14:])
	if p.Dst.IsUnicast() {
		number = binary.BigEndian.Uint16(p.Dst[4:])
	}
	switch {
	case !c.cfg.Large && !p.Dst.IsUnicast():
		return c.nodes
	case number >= firstNode:
		return c.nodes[number-firstNode:][:1]
	case p.Dst.IsUnicast():
		return nil
	}
	return c.concerns[p.TargetIP]
}

// kernel answers a request for the own address of a machine.
func (c *Cluster) kernel(n *node, number uint16, p l2.Packet) {
	net := Network(p.Interface - 1)
	if p.TargetIP != c.address(net, number) || p.Kind != l2.ARPRequest && p.Kind != l2.Solicitation {
		return
	}
	mac := linkOf(net, number).MAC
	reply := l2.Packet{Kind: p.Kind + 1, Interface: p.Interface, Src: mac, Dst: p.Src, SenderMAC: mac, SenderIP: p.TargetIP, TargetIP: p.SenderIP}
	if p.Kind == l2.Solicitation {
		reply.TargetIP = p.TargetIP
	}
	c.transmit(n, reply)
}

// receive gives a packet to a node. Like the driver, it lets the machines see only what they have asked for.
func (c *Cluster) receive(n *node, p l2.Packet) {
	if n.off {
		return
	}
	c.kernel(n, n.number, p)
	if s := n.speaker; s != nil && !n.frozen {
		if reply, ok := s.wire.Step(c.clock(n), p); ok && c.clock(n).Before(s.lease) {
			c.transmit(n, reply)
		}
		if !p.IsUnicastReply() && !s.listen {
			c.wake(n)
			return
		}
	}
	c.input(n, func(s *speaker) { s.owners.ReceivePacket(p) })
}

// learn lets the client of a network take note of a packet.
func (c *Cluster) learn(net Network, p l2.Packet) {
	ip, mac := p.Claim()
	old, known := c.networks[net].cache[ip]
	if p.IsUnicastReply() {
		c.networks[net].answers++
	}
	if old == mac || !known && !p.IsUnicastReply() || known && p.Kind == l2.Advertisement && !p.Override || p.Kind == l2.Solicitation {
		return
	}
	if c.networks[net].cache[ip] = mac; known {
		c.noteMove(Move{c.now, ip, c.nodeOf(old), c.nodeOf(mac), !c.cfg.Large && c.byName[c.nodeOf(old)].speaker.claim(ip).Provisional, c.forgot[ip]})
		c.trace("%v moves from %s to %s", ip, c.nodeOf(old), c.nodeOf(mac))
	}
}

// noteMove counts changes as one move while packets of the old owner may still be on their way.
func (c *Cluster) noteMove(m Move) {
	if i := slices.IndexFunc(c.Moves, func(o Move) bool { return o.VIP == m.VIP && m.At-o.At <= 3*delay }); i >= 0 {
		c.Moves[i].To = m.To
		return
	}
	c.Moves = append(c.Moves, m)
}

func (c *Cluster) nodeOf(mac l2.MAC) model.NodeName {
	if mac == (l2.MAC{}) {
		return ""
	}
	return c.nodes[binary.BigEndian.Uint16(mac[4:])-firstNode].name
}

// browse lets the clients ask for all addresses.
func (c *Cluster) browse() {
	for i := range c.groups {
		for _, ip := range c.groups[i].Addresses {
			c.request(ip)
		}
	}
}

func (c *Cluster) request(ip netip.Addr) {
	net := c.clientsOf(ip)
	c.transmit(nil, l2.NewRequest(linkOf(net, client), c.address(net, client), ip, l2.MAC{}))
}

// Served lets a new client ask for an address, which takes a moment. It reports whether the client is sent to a node that it reaches.
func (c *Cluster) Served(ip netip.Addr) bool {
	net := c.clientsOf(ip)
	before := c.networks[net].answers
	c.request(ip)
	c.Run(2 * delay)
	return c.networks[net].answers > before && c.Owner(ip) != "" && c.reaches(c.byName[c.Owner(ip)], net)
}

// Owner returns the node to which the client sends what is for an address.
func (c *Cluster) Owner(ip netip.Addr) model.NodeName {
	return c.nodeOf(c.networks[c.clientsOf(ip)].cache[ip])
}

// Answering lists the nodes whose speakers answer for an address with their own MAC address.
func (c *Cluster) Answering(ip netip.Addr) []model.NodeName { return c.AllAnswering()[ip] }

// AllAnswering is Answering for all addresses.
func (c *Cluster) AllAnswering() map[netip.Addr][]model.NodeName {
	out := map[netip.Addr][]model.NodeName{}
	for _, n := range c.nodes {
		if n.speaker == nil || n.frozen {
			continue
		}
		for _, a := range n.speaker.wire.State().Addresses {
			if len(a.Interfaces) > 0 && !slices.Contains(out[a.IP], n.name) {
				out[a.IP] = append(out[a.IP], n.name)
			}
		}
	}
	return out
}
