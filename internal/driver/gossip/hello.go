// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/pace"
)

const (
	// helloBacklog is how many received hellos may wait for the consumer.
	helloBacklog = 256
	// unauthenticatedRate is how many datagrams with a wrong HMAC are decoded and passed on in a second. They let a
	// node notice that another one has a different key.
	unauthenticatedRate = 20
	// helloWriteTimeout is how long Send waits for room in the socket.
	helloWriteTimeout = 5 * time.Millisecond
)

// HelloSocket sends and receives the hellos by which the nodes for the control-plane VIP discover each other. They may
// be broadcast, so they have a UDP port of their own.
type HelloSocket struct {
	udp      *net.UDPConn
	port     uint16
	signer   *authenticator // for Send
	verifier *authenticator // for Run
	received chan ReceivedHello
}

// ReceivedHello is a hello from the network.
type ReceivedHello struct {
	Hello *controlplane.Hello
	// Authenticated means that the sender has the secret. Otherwise anybody may have sent the hello.
	Authenticated bool
}

// NewHelloSocket opens a port on all IPs of the node. Run closes it.
func NewHelloSocket(port uint16, secret []byte) (*HelloSocket, error) {
	udp, err := net.ListenUDP("udp", &net.UDPAddr{Port: int(port)})
	if err != nil {
		return nil, fmt.Errorf("listen for hellos: %w", err)
	}
	_ = udp.SetWriteBuffer(socketBuffer) // what the kernel gives will do
	key := deriveKey(secret, "hello")
	return &HelloSocket{
		udp:      udp,
		port:     port,
		signer:   newAuthenticator(key),
		verifier: newAuthenticator(key),
		received: make(chan ReceivedHello, helloBacklog),
	}, nil
}

// Send sends a hello to a unicast, broadcast or multicast address, or drops it. It is not safe for concurrent use.
func (s *HelloSocket) Send(to netip.Addr, hello *controlplane.Hello) {
	datagram := s.signer.sign(encodeHello(hello))
	_ = s.udp.SetWriteDeadline(time.Now().Add(helloWriteTimeout))
	_, _ = s.udp.WriteToUDPAddrPort(datagram, netip.AddrPortFrom(to, s.port))
}

// Received is where the valid hellos arrive. It has one reader.
func (s *HelloSocket) Received() <-chan ReceivedHello { return s.received }

// Run receives until ctx ends. It may be called once, and always returns nil.
func (s *HelloSocket) Run(ctx context.Context) error {
	context.AfterFunc(ctx, func() { _ = s.udp.Close() })
	buf := make([]byte, maxDatagram)
	decoder := NewDecoder()
	unauthenticated := pace.TokenBucket{Rate: unauthenticatedRate, Size: unauthenticatedRate}
	for {
		n, err := s.udp.Read(buf)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		payload, authentic := s.verifier.verify(buf[:n])
		if payload == nil {
			continue
		}
		if !authentic && !unauthenticated.Take(time.Now(), 1) {
			continue
		}
		hello, err := decoder.decodeHello(payload)
		if err != nil {
			continue
		}
		select {
		case s.received <- ReceivedHello{Hello: hello, Authenticated: authentic}:
		default: // the next hello has the same information
		}
	}
}
