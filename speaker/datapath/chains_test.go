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
	"github.com/heraldlb/herald/internal/core/election"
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
		ForwardRate:  ruleset.DefaultForwardRate,
		Tunnel:       netlink.Tunnel{Local: netip.MustParseAddrPort("192.0.2.11:7949")},
		Announceable: func(map[netip.Addr]bool) {},
		Interfaces:   func() []netlink.Interface { return nil },
		Changed:      func() {},
		Logger:       slog.New(slog.DiscardHandler),
	})
	vip := netip.MustParseAddr("198.51.100.1")
	l := &loop{Reconciler: r, chains: newChains(&r.cfg), roles: ruleset.Roles{Version: 1}}
	l.inputs = &ruleset.Inputs{BGP: []chain.VIP{{Addr: vip, Announced: true}}}
	far := chain.Speaker{Node: "far", Alive: true}
	far.Membership = chain.Membership{Forwarding: true, VIPs: chain.VIPSet{vip}}
	far.Membership.Addr = netip.MustParseAddr("192.0.3.11")
	// rulesAfter returns the rules after a step, and after the one that it must ask for.
	rulesAfter := func(step func()) string {
		ns.Do(t, func() error {
			step()
			<-l.chains.timer.C
			l.reconcile(false)
			return l.writeErr
		})
		return ns.NFT(t, "list ruleset")
	}

	rules := rulesAfter(func() { l.setNetwork(&election.Network{Self: "near", Speakers: []chain.Speaker{far}}) })
	published := (<-r.ChainUpdates()).Membership
	if !published.Forwarding || strings.Contains(rules, "dport 7949") {
		t.Errorf("it has published %+v, with the rules\n%s", published, rules)
	}
	if l.tunnelErr == nil || !strings.Contains(l.tunnelErr.Error(), "another program has the UDP port 7949") {
		t.Errorf("the error is %v", l.tunnelErr)
	}
	if strings.Contains(rules, "dup to 24") {
		t.Errorf("it forwards without a tunnel: %+v", l.desired)
	}

	_ = other.Close()
	rules = rulesAfter(func() { l.reconcile(true) })
	published = (<-r.ChainUpdates()).Membership
	if !published.Forwarding || !strings.Contains(rules, "dup to 24") || l.tunnelErr != nil {
		t.Errorf("with a free port, it publishes %+v, with %v and the rules\n%s", published, l.tunnelErr, rules)
	}
}
