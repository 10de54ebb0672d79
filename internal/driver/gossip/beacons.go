// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

const (
	beaconBacklog = 256
	// unsealedRate is how many beacons without the seal are passed on in a second.
	unsealedRate = 20
	// beaconPatience is how long Send waits for room in the socket.
	beaconPatience = 5 * time.Millisecond
)

// HelloSocket are sealed datagrams for nodes that do not know each other yet. They may be broadcast, so they have a port of their own.
type HelloSocket struct {
	udp    *net.UDPConn
	port   uint16
	secret []byte
	sealer *sealer // of Send
	heard  chan ReceivedHello
}

// NewHelloSocket opens a port on all addresses, which Run closes.
func NewHelloSocket(port uint16, secret []byte) (*HelloSocket, error) {
	udp, err := net.ListenUDP("udp", &net.UDPAddr{Port: int(port)})
	if err != nil {
		return nil, fmt.Errorf("listen for beacons: %w", err)
	}
	_ = udp.SetWriteBuffer(buffer) // what the kernel gives will do
	secret = sign(secret, []byte("herald beacon\x00"))
	return &HelloSocket{udp, port, secret, newSealer(secret), make(chan ReceivedHello, beaconBacklog)}, nil
}

// Send sends a beacon to a node or to a group, or loses it. Only one goroutine at a time may call it.
func (b *HelloSocket) Send(to netip.Addr, beacon []byte) {
	_ = b.udp.SetWriteDeadline(time.Now().Add(beaconPatience))
	_, _ = b.udp.WriteToUDPAddrPort(b.sealer.seal(beacon), netip.AddrPortFrom(to, b.port))
}

// ReceivedHello is one that was heard. Unless it is Sealed with the secret, anybody may have sent it.
type ReceivedHello struct {
	Data          []byte
	Authenticated bool
}

// Received receives the beacons.
func (b *HelloSocket) Received() <-chan ReceivedHello { return b.heard }

// Run listens until ctx ends. It may be called once.
func (b *HelloSocket) Run(ctx context.Context) error {
	context.AfterFunc(ctx, func() { _ = b.udp.Close() })
	buf, opener, unsealed := make([]byte, maxDatagram), newSealer(b.secret), pace.TokenBucket{Rate: unsealedRate, Size: unsealedRate}
	for {
		n, err := b.udp.Read(buf)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if _, sealed := opener.open(buf[:n]); sealed || n > sumSize && unsealed.Take(time.Now(), 1) {
			select {
			case b.heard <- ReceivedHello{bytes.Clone(buf[1 : n-sumSize]), sealed}:
			default: // the next one says it again
			}
		}
	}
}
