// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
)

// probeWait is how long to wait for an answer of the kernel of another node.
const probeWait = 50 * time.Millisecond

// probe finds out whether the speaker of a silent node has died while the node lives. Then the kernel of the node
// answers with an ICMP error (RFC 1122 section 4.1.3.1), which a connected socket gets (udp(7)). A speaker answers nothing.
func (d *Driver) probe(name lb.NodeName, to netip.AddrPort) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(probeWait))
	_, _ = conn.Write([]byte{members.MagicRoutine})
	if _, err := conn.Read(make([]byte, 1)); errors.Is(err, syscall.ECONNREFUSED) {
		d.change(name, func(*node) { d.machine.Refused(name) })
	}
}
