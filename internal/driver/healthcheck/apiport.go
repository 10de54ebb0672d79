// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/liveness"
)

// APIPort connects to the API port of the control-plane VIP. It runs the other probes of the check only if there is no
// answer. The timeout applies to each probe.
func APIPort(ctx context.Context, check controlplane.PortCheck, timeout time.Duration) controlplane.PortResult {
	askAPIServer := func(address netip.AddrPort) liveness.UserSpaceResult {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return ask(ctx, address, true)
	}
	if askAPIServer(check.VIP) != liveness.UserSpaceUnreachable {
		return controlplane.PortResult{VIPAnswers: true}
	}
	return controlplane.PortResult{
		DirectResponds: askAPIServer(check.Direct) == liveness.UserSpaceResponds,
		VIPAnswersPing: answersPing(check.VIP.Addr(), timeout),
	}
}

// answersPing reports whether another host answers one ICMP echo request. It needs NET_RAW.
func answersPing(ip netip.Addr, timeout time.Duration) bool {
	token := []byte(rand.Text())
	network := "ip4:1"
	request := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{Data: token}}
	if ip.Is6() {
		network = "ip6:58"
		request.Type = ipv6.ICMPTypeEchoRequest
	}
	packet, err := request.Marshal(nil) // the kernel computes the checksum of ICMPv6
	if err != nil {
		return false
	}
	conn, err := net.DialIP(network, nil, &net.IPAddr{IP: ip.AsSlice()})
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := conn.Write(packet); err != nil {
		return false
	}
	// The socket receives only packets from ip. An ICMP error that quotes the request is an answer, too.
	var reply [256]byte
	for {
		n, err := conn.Read(reply[:])
		if err != nil {
			return false
		}
		if bytes.Contains(reply[:n], token) {
			return true
		}
	}
}
