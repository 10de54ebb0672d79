// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/latest"
)

// pingRate limits the echo replies of a node per second, like the default of net.ipv4.icmp_msgs_per_sec.
const pingRate = 1000

// Offsets in an Ethernet frame, in bytes.
const (
	offsetSourceMAC = 6
	offsetEtherType = 12
	offsetIP        = 14

	offsetIPv4Destination     = 30
	offsetICMPType            = 34 // without IPv4 options
	offsetIPv6DestinationTail = 50 // the last 32 bits of the destination address
)

// Ping answers ICMP echo requests for some of the VIPs that a Driver announces. The kernel does not, because it
// does not have these IPs. It still gets each request too, and may try to forward it.
//
// Ping has sockets of its own, so a flood of requests does not displace ARP and NDP. The kernel runs their filter
// on each packet that it receives, so they are open only while they are needed. Its methods are safe for concurrent
// use.
type Ping struct {
	driver  *Driver
	changed latest.Signal // wakes up Run

	mu         sync.Mutex                  // guards all below
	ips        table.Map[netip.Addr, bool] // from the last Set
	ipv4, ipv6 ipspan.Cover                // of ips
	budget     pace.TokenBucket
}

// NewPing returns a Ping that does nothing until Run.
func NewPing(driver *Driver) *Ping {
	return &Ping{
		driver:  driver,
		changed: latest.NewSignal(),
		ipv4:    ipspan.Cover{Limit: maxSpans},
		ipv6:    ipspan.Cover{Limit: maxSpans},
		budget:  pace.TokenBucket{Rate: pingRate, Size: pingRate},
	}
}

// Set takes all IPs that answer ping while the Driver announces them. It is idempotent, and may be called before Run.
func (p *Ping) Set(ips table.Map[netip.Addr, bool]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range ips.Since(p.ips) {
		if c.Key.Is4() {
			p.ipv4.Update(c.Key, c.After)
		} else {
			p.ipv6.Update(c.Key, c.After)
		}
		p.changed.Notify()
	}
	p.ips = ips
}

// Run answers until ctx ends. It returns an error if it cannot open a socket or attach its filter.
func (p *Ping) Run(ctx context.Context) error {
	sockets := map[int]*socket{} // by EtherType
	defer func() {
		for _, s := range sockets {
			s.close()
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.changed:
		}
		err := errors.Join(p.updateSocket(sockets, unix.ETH_P_IP), p.updateSocket(sockets, unix.ETH_P_IPV6))
		if err != nil {
			return fmt.Errorf("answer ping: %w", err)
		}
	}
}

// updateSocket opens or closes the socket for a protocol, and sets its filter.
func (p *Ping) updateSocket(sockets map[int]*socket, protocol int) error {
	spans := p.spans(protocol)
	s := sockets[protocol]
	switch {
	case len(spans) == 0 && s == nil:
		return nil
	case len(spans) == 0:
		s.close()
		delete(sockets, protocol)
		return nil
	case s == nil:
		var err error
		s, err = openSocket(protocol)
		if err != nil {
			return err
		}
		sockets[protocol] = s
		go s.serve(p.answer)
	}
	program, err := bpf.Assemble(filterEcho(protocol, spans))
	if err != nil {
		return err
	}
	return s.attach(program)
}

// spans returns a few ranges that cover the last 32 bits of the IPs of a protocol. They may cover other IPs too, so
// answer checks again.
func (p *Ping) spans(protocol int) []ipspan.Span {
	p.mu.Lock()
	defer p.mu.Unlock()
	if protocol == unix.ETH_P_IP {
		return p.ipv4.Spans()
	}
	return p.ipv6.Spans()
}

// filterEcho returns a program that passes the echo requests to IPs in the spans that are sent to this host's MAC.
func filterEcho(protocol int, spans []ipspan.Span) []bpf.Instruction {
	require := func(load bpf.Instruction, value uint32) []bpf.Instruction {
		return []bpf.Instruction{load, bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipTrue: 1}, bpf.RetConstant{}}
	}
	byteAt := func(offset uint32) bpf.Instruction { return bpf.LoadAbsolute{Off: offset, Size: 1} }
	isEcho := slices.Concat(
		require(byteAt(offsetIP+tcpip.IPv4ProtocolOffset), tcpip.ProtocolICMP),
		require(byteAt(offsetICMPType), tcpip.EchoRequest))
	destination := bpf.LoadAbsolute{Off: offsetIPv4Destination, Size: 4}
	if protocol == unix.ETH_P_IPV6 {
		isEcho = slices.Concat(
			require(byteAt(offsetIPv6NextHeader), tcpip.ProtocolICMPv6),
			require(byteAt(offsetICMPv6Type), tcpip.EchoRequestV6))
		destination.Off = offsetIPv6DestinationTail
	}
	return slices.Concat(
		isEcho,
		require(bpf.LoadExtension{Num: bpf.ExtType}, unix.PACKET_HOST),
		[]bpf.Instruction{destination},
		passWithin(spans),
		[]bpf.Instruction{bpf.RetConstant{}},
	)
}

// answer handles a frame from the interface with this index. It returns the frame of the reply, or nil. The reply
// goes back to the MAC that the request came from, so it needs no route.
func (p *Ping) answer(index int, frame []byte) []byte {
	if len(frame) < offsetIP {
		return nil
	}
	request, ok := tcpip.ParseEcho(frame[offsetIP:])
	if !ok || !p.allows(request.Destination) || !p.driver.announces(request.Destination, index) {
		return nil
	}
	destinationMAC := frame[:offsetSourceMAC]
	sourceMAC := frame[offsetSourceMAC:offsetEtherType]
	return slices.Concat(sourceMAC, destinationMAC, frame[offsetEtherType:offsetIP], request.Reply())
}

// allows reports whether an IP answers ping, and the rate limit leaves room for a reply.
func (p *Ping) allows(ip netip.Addr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ips.Get(ip) && p.budget.Take(time.Now(), 1)
}

// announces reports whether the driver answers for an IP with its own MAC on the interface with this index. It is false
// while the driver's lease has expired, as after a pause in which the VIP may have failed over.
func (d *Driver) announces(ip netip.Addr, index int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leased(time.Now()) && d.machine.Announces(ip, index)
}
