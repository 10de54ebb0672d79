// SPDX-License-Identifier: Apache-2.0

//go:build linux

package dhcp

import (
	"errors"
	"net"

	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// conn exchanges DHCP messages with the servers and relays on one interface, including those on this node.
//
// It broadcasts and receives with packet sockets, because the node's own DHCP client has the UDP port.
type conn struct {
	// PacketConn receives.
	net.PacketConn
	broadcast net.PacketConn
	// local is a UDP socket. The node's IP stack does not receive what a packet socket sends, so a server on this
	// node needs a copy.
	local net.PacketConn
	// localServer is the server port at the interface's own IP, or nil if it has none.
	localServer *net.UDPAddr
}

// listen opens a conn on the named interface.
func listen(iface string) (net.PacketConn, error) {
	ifi, err := net.InterfaceByName(iface)
	if err != nil {
		return nil, err
	}
	// Only a socket for all protocols gets outgoing packets, such as the replies of a server on this node.
	// It cannot send, because it would write its protocol into the frame.
	receiver, err := listenPacket(ifi, unix.ETH_P_ALL, []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtProto},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.ETH_P_IP, SkipTrue: 6},
		bpf.LoadAbsolute{Off: 9, Size: 1}, // IPv4 protocol
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_UDP, SkipTrue: 4},
		bpf.LoadMemShift{},                // length of the IPv4 header
		bpf.LoadIndirect{Off: 2, Size: 2}, // UDP destination port
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: nclient4.ClientPort, SkipTrue: 1},
		bpf.RetConstant{Val: nclient4.MaxMessageSize}, // accept
		bpf.RetConstant{}, // drop
	})
	if err != nil {
		return nil, err
	}
	sender, err := listenPacket(ifi, unix.ETH_P_IP, []bpf.Instruction{bpf.RetConstant{}})
	if err != nil {
		return nil, errors.Join(err, receiver.Close())
	}
	local, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return nil, errors.Join(err, receiver.Close(), sender.Close())
	}
	return &conn{PacketConn: receiver, broadcast: sender, local: local, localServer: localServer(ifi)}, nil
}

// listenPacket opens a packet socket for UDP datagrams from and to the DHCP client port.
func listenPacket(ifi *net.Interface, protocol int, program []bpf.Instruction) (net.PacketConn, error) {
	filter, err := bpf.Assemble(program)
	if err != nil {
		return nil, err
	}
	raw, err := packet.Listen(ifi, packet.Datagram, protocol, &packet.Config{Filter: filter})
	if err != nil {
		return nil, err
	}
	return nclient4.NewBroadcastUDPConn(raw, &net.UDPAddr{Port: nclient4.ClientPort}), nil
}

// localServer returns the server port at the first IPv4 address of an interface, or nil.
func localServer(ifi *net.Interface) *net.UDPAddr {
	addrs, _ := ifi.Addrs() // without them, only the servers on other hosts are asked
	for _, addr := range addrs {
		if subnet, ok := addr.(*net.IPNet); ok && subnet.IP.To4() != nil {
			return &net.UDPAddr{IP: subnet.IP, Port: nclient4.ServerPort}
		}
	}
	return nil
}

// WriteTo broadcasts a message, and sends a copy to this node.
func (c *conn) WriteTo(message []byte, to net.Addr) (int, error) {
	if c.localServer != nil {
		_, _ = c.local.WriteTo(message, c.localServer) // most nodes run no server, so a failure does not matter
	}
	return c.broadcast.WriteTo(message, to)
}

// Close closes all sockets.
func (c *conn) Close() error {
	return errors.Join(c.PacketConn.Close(), c.broadcast.Close(), c.local.Close())
}
