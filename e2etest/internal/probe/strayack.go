// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/checksum"
)

// StrayPort is the source port of stray ACKs. The kernel gives it to no connection.
const StrayPort = 999

// resetWait is how long after the last stray ACK resets are counted.
const resetWait = time.Second

// The size of a TCP header without options, offsets in it, and its flags (RFC 9293, section 3.1).
const (
	tcpHeaderSize = 20

	tcpDestinationPort = 2
	tcpSequence        = 4
	tcpAcknowledgment  = 8
	tcpDataOffset      = 12
	tcpFlags           = 13
	tcpChecksum        = 16

	flagRST = 0x04
	flagACK = 0x10
)

// SendStrayACKs sends n TCP ACKs that belong to no connection, as fast as it can, and returns how many resets come
// back. do runs a function in the network namespace to send from.
func SendStrayACKs(ctx context.Context, target netip.AddrPort, n int, do func(func() error) error) (int, error) {
	network := "ip6:tcp"
	if target.Addr().Is4() {
		network = "ip4:tcp"
	}
	var conn net.Conn
	err := do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, target.Addr().String())
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("open a raw socket: %w", err)
	}
	defer conn.Close()
	source, _ := netip.AddrFromSlice(conn.LocalAddr().(*net.IPAddr).IP)
	ack := strayACK(source.Unmap(), target)
	for range n {
		if _, err := conn.Write(ack); err != nil {
			return 0, fmt.Errorf("send a stray ACK: %w", err)
		}
	}
	return countResets(conn.(*net.IPConn))
}

// countResets reads from a raw socket for resetWait, and counts the resets for StrayPort.
func countResets(conn *net.IPConn) (int, error) {
	if err := conn.SetReadDeadline(time.Now().Add(resetWait)); err != nil {
		return 0, err
	}
	resets := 0
	segment := make([]byte, 128)
	for {
		size, _, err := conn.ReadFromIP(segment) // unlike Read, it removes the IPv4 header
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return resets, nil
		}
		if err != nil {
			return resets, fmt.Errorf("wait for resets: %w", err)
		}
		toStrayPort := size >= tcpHeaderSize && binary.BigEndian.Uint16(segment[tcpDestinationPort:]) == StrayPort
		if toStrayPort && segment[tcpFlags]&flagRST != 0 {
			resets++
		}
	}
}

// strayACK returns a TCP segment with a correct checksum: conntrack ignores others.
func strayACK(source netip.Addr, target netip.AddrPort) []byte {
	segment := make([]byte, tcpHeaderSize)
	binary.BigEndian.PutUint16(segment, StrayPort)
	binary.BigEndian.PutUint16(segment[tcpDestinationPort:], target.Port())
	binary.BigEndian.PutUint32(segment[tcpSequence:], 1)
	binary.BigEndian.PutUint32(segment[tcpAcknowledgment:], 1)
	segment[tcpDataOffset] = tcpHeaderSize / 4 << 4
	segment[tcpFlags] = flagACK
	// The pseudo-header of IPv6 has wider fields, but the same sum.
	pseudoHeader := slices.Concat(source.AsSlice(), target.Addr().AsSlice(),
		[]byte{0, unix.IPPROTO_TCP, 0, tcpHeaderSize})
	binary.BigEndian.PutUint16(segment[tcpChecksum:], checksum.Internet(pseudoHeader, segment))
	return segment
}
