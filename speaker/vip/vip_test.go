// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// pair starts two nodes, of which the first one serves, and returns them and a client.
func pair(l *lan) (first, second, client *host) {
	all := l.hosts(11, 12, 101)
	first = all[0]
	second = all[1]
	client = all[2]
	first.listen()
	first.start(l.cfg)
	second.start(l.cfg)
	reaches(first, client)
	second.listen()
	first.await(
		"two ready nodes",
		func(s *controlplane.Status) bool { return len(s.Nodes) == 2 && s.Nodes[1].Worst == controlplane.Ready },
	)
	return first, second, client
}

// awaitConnections waits until a node has received reports of so many connections.
func (m *host) awaitConnections(clients int) {
	m.t.Helper()
	m.await("aware of the clients", func(s *controlplane.Status) bool { return s.Standby >= clients })
}

func TestNodeDies(t *testing.T) {
	t.Parallel()
	first, second, client := pair(newLAN(t))
	pod := second.pod(first)
	reaches(first, first, first.pod(second))
	watches := reaches(first, client, second, pod)
	second.awaitConnections(3 + 2 + 5) // also the two that pair has left open
	first.lan.ns.Down(t, first.name)
	expectReset(t, watches)
	reaches(second, client, second, pod)
}

func TestNodeHangs(t *testing.T) {
	t.Parallel()
	first, second, client := pair(newLAN(t))
	pod := second.pod(first)
	watches := reaches(first, client, second, pod)
	second.awaitConnections(2 + 5) // also the two that pair has left open
	thaw := first.freeze()
	expectReset(t, watches)
	reaches(second, client, second, pod)

	thaw()
	first.await("a backup", func(s *controlplane.Status) bool {
		return !s.Nodes[0].Serving && s.Nodes[1].Serving && s.Nodes[0].Worst == controlplane.Ready
	})
	reaches(second, client, first, second)
}

func TestServerHangs(t *testing.T) {
	t.Parallel()
	first, second, client := pair(newLAN(t))
	watches := reaches(first, client, first, second)
	first.hangs.Store(true)
	expectReset(t, watches)
	reaches(second, client, first, second)
}

func TestProcessIsKilled(t *testing.T) {
	t.Parallel()
	first, second, client := pair(newLAN(t))
	watches := reaches(first, client, first)
	_ = first.cmd.Process.Kill()
	second.await("alone", func(s *controlplane.Status) bool { return s.Nodes[1].Unreachable })
	client.ns.Down(t, "eth0") // it forgets its neighbours, and the other node must proxy for the owner
	client.ns.Up(t, "eth0")
	client.ns.AddAddr(t, "eth0", netip.MustParsePrefix("2001:db8::101/64"))
	reaches(first, client, first)
	reaches(second, second)
	first.ns.Do(t, func() error {
		if !nft.Serves(addresses[0]) || nft.Serves(addresses[0].Next()) {
			return errors.New("the table does not say what the node has served")
		}
		return nil
	})
	first.start(first.cfg)
	first.await("back", func(s *controlplane.Status) bool { return s.Nodes[0].Serving && s.Backups() == 1 })
	for what, conn := range watches {
		_ = conn.SetDeadline(time.Now().Add(100 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: the restart has broken the connection: %v", what, err)
		}
	}
	reaches(first, second)
	_ = first.cmd.Process.Kill()
	first.unlisten()
	reaches(second, client, second)
}

func TestFirewallIsReloaded(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	l.cfg.Addresses = addresses[1:] // so the hellos use IPv6
	first, _, client := pair(l)
	first.flushRules()
	reaches(first, client, first)
}

// TestBridge: with br_netfilter, as kubeadm wants it, the rules of a node also see the frames that only pass its
// bridge.
func TestBridge(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		netns.Skip(t, "the kernel has no br_netfilter")
	}
	l := newLAN(t)
	l.cfg.Addresses = addresses[:1]
	all := l.hosts(11, 12)
	owner := all[0]
	hypervisor := all[1]
	guest := &host{lan: l, name: "guest", ns: netns.New(t)}
	netns.Veth(t, hypervisor.ns, "tap0", guest.ns, "eth0")
	guest.ns.AddAddr(t, "eth0", netip.MustParsePrefix("192.0.2.77/24"))
	hypervisor.ns.DelAddr(t, "eth0", netip.MustParsePrefix("192.0.2.12/24"))
	hypervisor.ns.Bridge(t, "br0", "eth0", "tap0")
	hypervisor.ns.AddAddr(t, "br0", netip.MustParsePrefix("192.0.2.12/24"))
	hypervisor.ns.Sysctl(t, "net/bridge/bridge-nf-call-iptables", "1")
	owner.listen()
	owner.start(l.cfg)
	reaches(owner, guest)
	hypervisor.start(l.cfg)
	netns.Eventually(t, func() error {
		if !strings.Contains(hypervisor.ns.NFT(t, "list ruleset"), "dnat") {
			return errors.New("the host has no rules")
		}
		return nil
	})
	reaches(owner, guest)
}

func TestMisconfiguration(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	all := l.hosts(11, 12, 13, 101)
	node := all[0]
	foreign := all[1]
	keepalived := all[2]
	client := all[3]
	for _, a := range addresses {
		keepalived.ns.AddAddr(t, "eth0", netip.PrefixFrom(a, a.BitLen()))
	}
	for _, m := range all[:3] {
		m.listen()
	}
	cfg := l.cfg
	cfg.KeyFile = filepath.Join(t.TempDir(), "late")
	node.start(cfg)
	node.awaitProblem("read the key")
	if err := os.Link(l.cfg.KeyFile, cfg.KeyFile); err != nil {
		t.Fatal(err)
	}
	node.awaitProblem("another host (" + keepalived.ns.Link(t, "eth0").Attrs().HardwareAddr.String())
	reaches(keepalived, client, node)
	for _, a := range addresses {
		keepalived.ns.DelAddr(t, "eth0", netip.PrefixFrom(a, a.BitLen()))
	}
	reaches(node, client, node)

	cfg.KeyFile = l.key("wrong")
	foreign.start(cfg)
	foreign.awaitProblem("with a different key")
	reaches(node, client, foreign)
	node.await(
		"undisturbed",
		func(s *controlplane.Status) bool { return len(s.Nodes) == 1 && s.Nodes[0].Serving && s.Problem() == "" },
	)
	if err := os.Rename(l.key("right"), cfg.KeyFile); err != nil {
		t.Fatal(err)
	}
	node.await("joined", func(s *controlplane.Status) bool { return s.Nodes[0].Serving && s.Backups() == 1 })
}

func TestBGP(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	all := l.hosts(11, 12, 1)
	nodes := all[:2]
	gateway := all[2]
	l.cfg.Addresses = []netip.Addr{netip.MustParseAddr("203.0.113.9")}
	l.cfg.Routers = []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	l.cfg.MyASN = 64512
	l.cfg.PeerASN = 64600
	l.cfg.HoldTime = controlplane.DefaultHoldTime
	bird := router.StartBIRD(t, gateway.ns, `router id 192.0.2.1;
		protocol device {}
		protocol kernel { ipv4 { export all; }; merge paths; }
		template bgp node { local as 64600; passive; ipv4 { import all; export none; }; }
		protocol bgp from node { neighbor 192.0.2.11 as 64512; }
		protocol bgp from node { neighbor 192.0.2.12 as 64512; }`)
	paths := func(want int) {
		t.Helper()
		router.Await(t, "the paths", func() bool { return strings.Count(bird.Show("show", "route"), "via ") == want })
	}
	for _, n := range nodes {
		n.ns.AddRoute(t, "eth0", netip.MustParsePrefix("0.0.0.0/0"), l.cfg.Routers[0])
		n.start(l.cfg)
	}
	nodes[0].listen()
	paths(1)
	watches := reaches(nodes[0], gateway, nodes[0])
	nodes[1].listen()
	paths(2)
	nodes[0].hangs.Store(true)
	paths(1)
	expectReset(t, watches)
	reaches(nodes[1], gateway, nodes[1])
}

func TestFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		query := func() (controlplane.Status, error) {
			if since := time.Since(begun); since < 2*time.Second || since > time.Minute {
				return controlplane.Status{}, errors.New("refused")
			}
			return controlplane.Status{Addresses: addresses, Nodes: []controlplane.Node{{Serving: true}}}, nil
		}
		var events []string
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_ = follow(ctx, query, func(s *controlplane.Status) {
			what := "nothing"
			if s != nil && slices.Equal(s.Addresses, addresses) {
				what = map[bool]string{true: "serves", false: s.Problem()}[s.Nodes[0].Serving]
			}
			events = append(events, time.Since(begun).String()+" "+what)
		})
		want := []string{
			"2s serves",
			"1m15s speaker vip has stopped on this node: check its Pod or systemd unit",
			"11m0s nothing",
		}
		if !slices.Equal(want, events) {
			t.Errorf("got %q, want %q", events, want)
		}
	})
}

// flushRules does what a firewall does when it is loaded.
func (m *host) flushRules() { m.ns.NFT(m.t, "flush ruleset") }
