// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/chain"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// TestTunnelPortIsTaken: the node says so, stays a member, sends nothing into the tunnel, and leaves the port alone.
func TestTunnelPortIsTaken(t *testing.T) {
	t.Parallel()
	needRoot(t)
	ns := netns.New(t)
	var other net.PacketConn
	ns.Do(t, func() (err error) {
		other, err = new(net.ListenConfig).ListenPacket(t.Context(), "udp4", ":7949")
		return err
	})
	r := New(Config{
		Node:         "near",
		Lease:        time.Minute,
		DrainTimeout: time.Hour,
		ForwardRate:  1000,
		Tunnel:       netlink.Tunnel{Local: netip.MustParseAddrPort("192.0.2.11:7949")},
		Announceable: func(map[netip.Addr]bool) {},
		Interfaces:   func() []netlink.Interface { return nil },
		Probe:        func([]ruleset.Unsupported) []ruleset.Unsupported { return nil },
		Changed:      func() {},
		Logger:       slog.New(slog.DiscardHandler),
	})
	vip := netip.MustParseAddr("198.51.100.1")
	l := newLoop(r)
	l.roles.Version = 1
	l.inputs = &ruleset.Inputs{BGP: []chain.VIP{{Addr: vip, Announced: true}}}
	far := chain.Speaker{Node: "far", Alive: true}
	far.Membership = chain.Membership{Forwarding: true, VIPs: chain.VIPSet{vip}}
	far.Membership.Addr = netip.MustParseAddr("192.0.3.11")
	// rulesAfter returns the rules after a step and a reconcile.
	rulesAfter := func(step func()) string {
		ns.Do(t, func() error {
			step()
			l.reconcile()
			return l.kernel.writeErr
		})
		return ns.NFT(t, "list ruleset")
	}

	rules := rulesAfter(func() { l.chains.setNetwork(&ruleset.Network{Self: "near", Speakers: []chain.Speaker{far}}) })
	published := chain.Decode((<-r.Extension()).Data)
	if !published.Forwarding || strings.Contains(rules, "dport 7949") {
		t.Errorf("it has published %+v, with the rules\n%s", published, rules)
	}
	if l.kernel.tunnelErr == nil || !strings.Contains(l.kernel.tunnelErr.Error(), "UDP port 7949 is already in use") {
		t.Errorf("the error is %v", l.kernel.tunnelErr)
	}
	if strings.Contains(rules, "dup to 24") {
		t.Errorf("it forwards without a tunnel: %+v", l.kernel.desired)
	}

	_ = other.Close()
	rules = rulesAfter(func() { l.kernel.rewrite = true })
	published = chain.Decode((<-r.Extension()).Data)
	if !published.Forwarding || !strings.Contains(rules, "dup to 24") || l.kernel.tunnelErr != nil {
		t.Errorf("with a free port, it publishes %+v, with %v and the rules\n%s", published, l.kernel.tunnelErr, rules)
	}
}
