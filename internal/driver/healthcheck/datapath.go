// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

const (
	// dataPathBacklog is the number of probes, replies and outcomes that may wait in each queue.
	dataPathBacklog = 256
	// probeWindow is the receive window of a probe, in bytes. Firewalls drop a SYN without one.
	probeWindow = 1024
	// maxHeaders is how many bytes of a packet are read: enough for the longest IPv4 header, and a TCP header.
	maxHeaders = 80
	// socketIdleTime is how long a packet socket stays open without a probe. Its NIC may be gone.
	socketIdleTime = time.Minute
	// warningInterval is the shortest time between two warnings about probes that cannot be sent.
	warningInterval = time.Minute
)

// DataPath sends data path probes: a TCP SYN for a VIP to the MAC address of one node, and a RST after it. The
// handshake is never completed, so the application sees no connection. It needs CAP_NET_RAW.
//
// Packet sockets bypass the netfilter rules of this node, in both directions. Otherwise this node's own kube-proxy
// would translate the SYN.
type DataPath struct {
	log      *slog.Logger
	syns     chan health.SYN
	replies  chan reply
	outcomes chan health.Outcome

	// The rest belongs to the goroutine of Run.
	sockets     map[socketID]*socket
	readers     sync.WaitGroup
	waiting     []*sentSYN // oldest first
	lastWarning time.Time
}

// socketID names the packet socket for one NIC and IP family.
type socketID struct {
	index     int
	etherType int
}

// socket is a packet socket, with the time at which it last sent a probe.
type socket struct {
	*packet.Conn
	lastUsed time.Time
}

// sentSYN is a probe that waits for its reply.
type sentSYN struct {
	health.SYN
	segment  tcpip.Segment
	deadline time.Time
	// port is the descriptor of the socket from reservePort.
	port int
}

// reply is a segment that may answer a probe, with the source of its frame.
type reply struct {
	tcpip.Segment
	from l2.MAC
}

// NewDataPath returns a DataPath. It does nothing until Run.
func NewDataPath(log *slog.Logger) *DataPath {
	return &DataPath{
		log:      log,
		syns:     make(chan health.SYN, dataPathBacklog),
		replies:  make(chan reply, dataPathBacklog),
		outcomes: make(chan health.Outcome, dataPathBacklog),
		sockets:  map[socketID]*socket{},
	}
}

// Send sends a probe. It does not block. A probe that cannot be sent has no outcome.
func (d *DataPath) Send(syn health.SYN) {
	select {
	case d.syns <- syn:
	default:
	}
}

// Outcomes receives the outcome of each probe, within health.ProbeTimeout. It has one reader.
func (d *DataPath) Outcomes() <-chan health.Outcome { return d.outcomes }

// Run works until ctx ends. It may be called once, and always returns nil.
func (d *DataPath) Run(ctx context.Context) error {
	defer d.close()
	timeout := time.NewTimer(health.ProbeTimeout)
	for {
		if len(d.waiting) > 0 {
			timeout.Reset(time.Until(d.waiting[0].deadline))
		} else {
			timeout.Stop()
		}
		select {
		case <-ctx.Done():
			return nil
		case syn := <-d.syns:
			d.warn(d.start(syn))
			d.closeIdleSockets()
		case r := <-d.replies:
			d.receive(&r)
		case <-timeout.C:
			if len(d.replies) == 0 { // it may be among them
				d.finish(d.waiting[0], health.Result{})
			}
		}
	}
}

// start sends the SYN of a probe.
func (d *DataPath) start(syn health.SYN) error {
	fd, port, err := reservePort(syn.Source)
	if err != nil {
		return fmt.Errorf("reserve a port on %s: %w", syn.Source, err)
	}
	sent := &sentSYN{SYN: syn, deadline: time.Now().Add(health.ProbeTimeout), port: fd}
	sent.segment = tcpip.Segment{
		Source:      netip.AddrPortFrom(syn.Source, port),
		Destination: syn.Target,
		Seq:         health.ProbeMark<<16 | rand.Uint32N(0xffff),
		Flags:       tcpip.SYN,
		Window:      probeWindow,
	}
	if err := d.write(&syn, &sent.segment); err != nil {
		return errors.Join(err, unix.Close(fd))
	}
	d.waiting = append(d.waiting, sent)
	return nil
}

// receive finishes the probe that a segment answers, if there is one. A RST means that the port is closed.
func (d *DataPath) receive(r *reply) {
	i := slices.IndexFunc(d.waiting, func(sent *sentSYN) bool {
		syn := &sent.segment
		return r.Source == syn.Destination && r.Destination == syn.Source && r.Ack == syn.Seq+1
	})
	if i >= 0 {
		passed := r.Flags&(tcpip.SYN|tcpip.RST) == tcpip.SYN
		d.finish(d.waiting[i], health.Result{Passed: passed, From: r.from})
	}
}

// finish reports the outcome of a probe, and sends a RST. That frees the state in the Pod's kernel and in conntrack.
func (d *DataPath) finish(sent *sentSYN, result health.Result) {
	d.waiting = slices.DeleteFunc(d.waiting, func(other *sentSYN) bool { return other == sent })
	reset := sent.segment
	reset.Seq++
	reset.Flags = tcpip.RST
	_ = d.write(&sent.SYN, &reset) // the state also expires
	_ = unix.Close(sent.port)

	result.ID = sent.ID
	select {
	case d.outcomes <- health.Outcome{Result: result, Requester: sent.Requester}:
	default: // the reader has ended
	}
}

// write sends a segment of a probe. It opens the packet socket if there is none, and closes one that fails: its NIC
// may be gone.
func (d *DataPath) write(syn *health.SYN, segment *tcpip.Segment) error {
	id := socketID{index: syn.Interface, etherType: unix.ETH_P_IP}
	if syn.Source.Is6() {
		id.etherType = unix.ETH_P_IPV6
	}
	conn := d.sockets[id]
	if conn == nil {
		opened, err := listen(id)
		if err != nil {
			return fmt.Errorf("open a packet socket (the speaker needs the NET_RAW capability): %w", err)
		}
		conn = &socket{Conn: opened}
		d.sockets[id] = conn
		d.readers.Go(func() { d.read(opened) })
	}
	conn.lastUsed = time.Now()
	_ = conn.SetWriteDeadline(time.Now().Add(health.ProbeTimeout))
	if _, err := conn.WriteTo(segment.Packet(), &packet.Addr{HardwareAddr: syn.MAC[:]}); err != nil {
		delete(d.sockets, id)
		_ = conn.Close()
		return err
	}
	return nil
}

func (d *DataPath) closeIdleSockets() {
	for id, conn := range d.sockets { // in any order
		if time.Since(conn.lastUsed) > socketIdleTime {
			delete(d.sockets, id)
			_ = conn.Close()
		}
	}
}

// read passes the segments from a packet socket to Run, until the socket is closed. If the socket fails, read closes
// it, so that the next probe fails to be sent and does not count as missed.
func (d *DataPath) read(conn *packet.Conn) {
	defer func() { _ = conn.Close() }()
	buf := make([]byte, maxHeaders)
	for {
		n, from, err := conn.ReadFrom(buf)
		if errors.Is(err, unix.ENETDOWN) {
			continue // reported once each time that the NIC goes down
		}
		if err != nil {
			return
		}
		segment, ok := tcpip.Parse(buf[:n])
		source, isLinkLayer := from.(*packet.Addr)
		if !ok || !isLinkLayer {
			continue
		}
		r := reply{Segment: segment}
		copy(r.from[:], source.HardwareAddr)
		select {
		case d.replies <- r:
		default: // a flood
		}
	}
}

// warn logs an error, unless it is nil or another one was logged lately.
func (d *DataPath) warn(err error) {
	if err != nil && time.Since(d.lastWarning) >= warningInterval {
		d.lastWarning = time.Now()
		d.log.Warn("cannot send a data path probe", "error", err)
	}
}

func (d *DataPath) close() {
	for _, sent := range d.waiting {
		_ = unix.Close(sent.port)
	}
	for _, conn := range d.sockets { // in any order
		_ = conn.Close()
	}
	d.readers.Wait()
}

// listen opens a packet socket that receives only the replies to probes.
func listen(id socketID) (*packet.Conn, error) {
	protocolOffset := uint32(tcpip.IPv4ProtocolOffset)
	var loadHeaderSize bpf.Instruction = bpf.LoadMemShift{}
	if id.etherType == unix.ETH_P_IPV6 {
		protocolOffset = tcpip.IPv6ProtocolOffset
		loadHeaderSize = bpf.LoadConstant{Dst: bpf.RegX, Val: tcpip.IPv6HeaderSize}
	}
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: protocolOffset, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: tcpip.ProtocolTCP, SkipTrue: 6},
		loadHeaderSize,
		bpf.LoadIndirect{Off: tcpip.AckOffset, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: health.ProbeMark, SkipTrue: 3},
		// Any connection passes through these numbers now and then, so the flags count too.
		bpf.LoadIndirect{Off: tcpip.FlagsOffset, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpBitsNotSet, Val: uint32(tcpip.SYN | tcpip.RST), SkipTrue: 1},
		bpf.RetConstant{Val: maxHeaders},
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return nil, err
	}
	return packet.Listen(&net.Interface{Index: id.index}, packet.Datagram, id.etherType, &packet.Config{Filter: filter})
}

// reservePort returns a free TCP port of an IP, and a socket that holds it. Without the socket, the kernel would answer
// the SYN-ACK with a RST of its own, and send that to the VIP's owner and not to the node under test. The socket
// listens, but drops all that a router or NAT has forwarded: it demands the highest TTL (RFC 5082).
func reservePort(ip netip.Addr) (fd int, port uint16, err error) {
	family := unix.AF_INET6
	minTTL := socketOption{level: unix.IPPROTO_IPV6, name: unix.IPV6_MINHOPCOUNT}
	var local unix.Sockaddr = &unix.SockaddrInet6{Addr: ip.As16()}
	if ip.Is4() {
		family = unix.AF_INET
		minTTL = socketOption{level: unix.IPPROTO_IP, name: unix.IP_MINTTL}
		local = &unix.SockaddrInet4{Addr: ip.As4()}
	}
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, 0, os.NewSyscallError("socket", err)
	}
	const highestTTL = 255
	err = errors.Join(
		unix.SetsockoptInt(fd, minTTL.level, minTTL.name, highestTTL),
		unix.Bind(fd, local),
		unix.Listen(fd, 0),
	)
	if err == nil {
		local, err = unix.Getsockname(fd)
	}
	if err != nil {
		return 0, 0, errors.Join(err, unix.Close(fd))
	}
	return fd, portOf(local), nil
}

type socketOption struct{ level, name int }

func portOf(addr unix.Sockaddr) uint16 {
	switch addr := addr.(type) {
	case *unix.SockaddrInet4:
		return uint16(addr.Port)
	case *unix.SockaddrInet6:
		return uint16(addr.Port)
	}
	return 0
}
