// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/connreset"
)

// TestStays has all that must not move the address.
func TestStays(t *testing.T) {
	t.Parallel()
	for name, happens := range map[string]func(c *cluster, owner *node, others []*node){
		"etcd loses its quorum, and the owner notices first": func(c *cluster, owner *node, others []*node) {
			owner.health = Answering
			c.run(2 * time.Second)
			others[0].health, others[1].health = Answering, Answering
			c.run(connreset.Last)
			others[0].health, others[1].health = Ready, Ready
			c.run(2 * time.Second)
			owner.health = Ready
		},
		"all are overloaded, and the owner most": func(c *cluster, owner *node, others []*node) {
			owner.health = Silent
			c.run(time.Second)
			others[0].delay, others[1].delay = 2*time.Second, 3*time.Second
		},
		"only the owner is slow": func(_ *cluster, owner *node, _ []*node) { owner.delay = 3 * time.Second },
		"all end, the owner last": func(c *cluster, owner *node, others []*node) {
			others[0].health, others[1].health = NotListening, NotListening
			c.run(time.Second)
			owner.health = NotListening
		},
		"the owner restarts, and its server is slow": func(c *cluster, owner *node, _ []*node) {
			owner.kill()
			c.run(20 * time.Second)
			owner.delay = 3 * time.Second
			c.start(owner)
		},
		"all restart in turn": func(c *cluster, _ *node, _ []*node) {
			for _, n := range c.nodes {
				n.kill()
				c.run(2 * time.Second)
				c.start(n)
				c.run(10 * time.Second)
			}
		},
		"all restart together": func(c *cluster, _ *node, _ []*node) {
			for _, n := range c.nodes {
				n.kill()
				c.start(n)
			}
		},
		"a node with another key waits while the owner restarts": func(c *cluster, owner *node, others []*node) {
			others[0].kill()
			others[0].key++
			c.start(others[0])
			c.run(5 * time.Second)
			owner.kill()
			c.run(20 * time.Second)
			c.start(owner)
		},
		"another node reboots": func(c *cluster, _ *node, others []*node) {
			others[0].powerOff()
			c.run(memory + time.Second)
			c.start(others[0])
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := settled(t, config())
			first, _ := c.owner()
			first.health = NotListening // so the owner is not the one that an election would find
			c.run(time.Second)
			first.health, c.begun = Ready, 0
			c.run(2 * Window)
			before, others := c.owner()
			happens(c, before, others)
			c.run(connreset.Last)
			if after, _ := c.owner(); after != before || c.begun != 0 {
				t.Errorf("the address has moved %d times", c.begun)
			}
		})
	}
}

func TestMoves(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		happens func(owner *node)
		within  time.Duration
	}{
		"the node loses its power":  {(*node).powerOff, 500 * time.Millisecond},
		"its server is killed":      {func(n *node) { n.health = NotListening }, 700 * time.Millisecond},
		"its server hangs":          {func(n *node) { n.health = Silent }, 4500 * time.Millisecond},
		"its server is not ready":   {func(n *node) { n.health = Answering }, 4500 * time.Millisecond},
		"its own address is gone":   {func(n *node) { n.machine.SetInterfaces(nil) }, 200 * time.Millisecond},
		"its rules cannot be set":   {func(n *node) { n.machine.SetKernel(nil, errors.New("no")) }, 200 * time.Millisecond},
		"both end, the kernel runs": {func(n *node) { n.kill(); n.health = NotListening }, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for best := range 2 {
				c := settled(t, config())
				before, others := c.owner()
				others[1-best].health = Answering
				c.run(10 * time.Second)
				tc.happens(before)
				c.run(tc.within)
				if after, _ := c.owner(); after != others[best] {
					t.Fatalf("%v serves, want %v", after.place.Addr(), others[best].place.Addr())
				}
				if before.health = Ready; before.machine == nil {
					c.start(before)
				}
				if c.run(connreset.Last); c.begun != 1 {
					t.Errorf("the address has moved %d times, want once", c.begun)
				}
			}
		})
	}
}

func TestOwnerEndsWhileItStarts(t *testing.T) {
	t.Parallel()
	c := settled(t, config())
	before, _ := c.owner()
	before.kill()
	c.start(before)
	c.run(time.Second)
	before.kill()
	before.health = NotListening
	c.run(5 * time.Second)
	c.owner()
}

// TestKubeadm follows the rules of nodes whose API servers come one after the other.
func TestKubeadm(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{"ARP": config(), "BGP": routed()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, cfg, NotListening, NotListening)
			first, second := c.nodes[1], c.nodes[0]
			second.powerOff()
			if c.run(time.Second); first.work.Rules != nil {
				t.Errorf("a node that knows nothing yet has the rules %v", first.work.Rules)
			}
			c.run(5 * time.Second)
			first.health = Answering
			c.run(time.Second)
			c.start(second)
			c.run(connreset.Last)
			for n, local := range map[*node]LocalTraffic{first: ToSelf, second: ToOwner} {
				want := []Translation{{From: address, To: n.place.Addr(), Interface: "eth0", Local: local}}
				if diff := cmp.Diff(want, n.work.Rules, cmpopts.EquateComparable(address)); diff != "" {
					t.Errorf("rules (-want +got):\n%s", diff)
				}
			}
		})
	}
}

func TestColdStart(t *testing.T) {
	t.Parallel()
	for first := range 3 {
		c := newCluster(t, config(), NotListening, NotListening, NotListening)
		c.run(20 * time.Second)
		c.nodes[first].health = Answering
		c.run(700 * time.Millisecond)
		if owner, _ := c.owner(); owner != c.nodes[first] {
			t.Errorf("%v serves, and not the only node with an API server", owner.place.Addr())
		}
	}
}

func TestWakes(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{"ARP": config(), "BGP": routed()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := settled(t, cfg)
			owner := c.servers()[0]
			var clients []Client
			want := map[connreset.Connection]bool{}
			for i := range uint16(1000) {
				clients = append(clients, Client{netip.AddrPortFrom(netip.MustParseAddr("198.51.100.100"), 32768+2*i), 6443})
				if i >= 96 {
					want[connreset.Connection{Client: clients[i].From, Server: netip.AddrPortFrom(address, 6443)}] = true
				}
			}
			owner.machine.SetKernel(clients, nil)
			c.run(5 * time.Second)
			owner.machine.SetKernel(clients[96:], nil)
			c.run(5 * time.Second)
			owner.powerOff()
			c.run(3 * time.Second)
			for _, n := range c.servers() {
				got := map[connreset.Connection]bool{}
				for _, one := range n.woken {
					got[one] = true
				}
				if !cmp.Equal(want, got) {
					t.Errorf("%v has woken %d connections, want the %d that were open last", n.place.Addr(), len(got), len(want))
				}
			}
			c.run(connreset.Last)
			c.servers()[0].woken = nil
			if c.run(connreset.Last); c.servers()[0].woken != nil {
				t.Error("clients are woken for ever")
			}
		})
	}
}

func TestPagesFitIntoPackets(t *testing.T) {
	t.Parallel()
	long := netip.MustParseAddr("2001:db8:1111:2222:3333:4444:5555:6666")
	var w waker
	for i := range uint16(MaxClients) {
		w.own = append(w.own, Client{netip.AddrPortFrom(long, 32768+2*i), 6443})
	}
	for _, p := range w.pages() {
		data, err := json.Marshal(Hello{Node: Node{Name: "control-plane-1.example.com", Addr: long}, Addresses: []netip.Addr{address, long}, Page: p})
		if err != nil || len(data) > 1200 || len(p.Items) == 0 {
			t.Errorf("%v: %d bytes: %s", err, len(data), data)
		}
	}
}

func TestRecordedBeacon(t *testing.T) {
	t.Parallel()
	c := settled(t, config())
	n, dead := c.nodes[0], c.nodes[1]
	var recorded []Envelope
	for range time.Second / tick {
		c.run(tick)
		recorded = append(recorded, dead.work.Send...)
	}
	dead.powerOff()
	for range 2 * silence / tick * 3 / 2 {
		for i := range recorded {
			n.machine.Receive(c.now, &recorded[i].Hello, true)
		}
		c.run(tick)
	}
	if s := n.machine.Status(); s.Backups() != 1 {
		t.Errorf("a dead node is heard: %+v", s)
	}
}

func TestStrangerWithoutServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	c.run(5 * time.Second)
	first := c.nodes[0]
	c.nodes = append(c.nodes, &node{key: 1, place: Attachment{"eth0", []netip.Prefix{netip.MustParsePrefix("192.0.2.12/24")}}})
	c.start(c.nodes[1])
	c.run(5 * time.Second)
	first.powerOff()
	c.run(connreset.Last)
	c.start(first)
	c.run(5 * time.Second)
	if owner, _ := c.owner(); owner != first {
		t.Error("a node with a wrong key and no API server has taken the address during a reboot")
	}
}

// TestCandidates looks at what one node says of itself and of another one in its plan.
func TestCandidates(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	m, now := c.nodes[0].machine, c.now.Add(listenFirst)
	hear := func(clock int64, n Node) {
		n.Addr, n.Serving = netip.MustParseAddr("192.0.2.12"), true
		m.Receive(now, &Hello{Node: n, Addresses: m.addresses, Clock: clock, Echo: m.clock(now)}, true)
	}
	hear(2, Node{Worst: Ready, Interface: "ens3"})
	hear(1, Node{Worst: Silent}) // it was overtaken on its way
	want := []announce.Candidate{
		{Node: "192.0.2.11", Score: int(Silent), Interfaces: []string{"eth0"}}, // its worst, as the other node sees it
		{Node: "192.0.2.12", Score: int(Ready), Interfaces: []string{"ens3"}},
	}
	if diff := cmp.Diff(want, m.Step(now).Plan.Groups[0].Candidates); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestSpeakerReconnects(t *testing.T) {
	t.Parallel()
	c := settled(t, routed())
	n := c.nodes[0]
	n.machine.SetSpeakerSessions(c.now, []SpeakerSession{{Router: c.cfg.Routers[0], Up: true}})
	n.machine.SetSpeakerSessions(c.now, []SpeakerSession{{Router: c.cfg.Routers[0]}})
	n.session = bgp.Active
	if c.run(time.Second); len(n.work.BGP.Sessions) != 0 {
		t.Error("the node competes with a speaker that has just lost its session")
	}
	if c.run(2 * time.Second); len(n.work.BGP.Sessions) != 1 {
		t.Error("the node waits for ever")
	}
}

func TestFirewallHidesTheEngine(t *testing.T) {
	t.Parallel()
	c := settled(t, config())
	c.nodes[1].walled = true
	c.run(2 * blockedAfter)
	if s := c.nodes[0].machine.Status(); !strings.Contains(s.Problem(), "192.0.2.12 is heard on port 7948, but not on port 7947") {
		t.Errorf("the problem is %q", s.Problem())
	}
	c.nodes[1].walled = false
	c.run(blockedAfter)
	if s := c.nodes[0].machine.Status(); s.Problem() != "" {
		t.Errorf("the problem stays: %q", s.Problem())
	}
}

// TestOwnAddressIsGone: such a node hears nobody, so it must stop by itself.
func TestOwnAddressIsGone(t *testing.T) {
	t.Parallel()
	c := settled(t, config())
	owner, _ := c.owner()
	owner.walled, owner.key = true, 1
	owner.machine.SetInterfaces(nil)
	if c.run(time.Second); owner.serves {
		t.Error("it still answers for the address")
	}
}

// TestSecondFamilyIsGone: when no node has IPv6 any more, IPv4 still follows the API servers.
func TestSecondFamilyIsGone(t *testing.T) {
	t.Parallel()
	c := settled(t, config())
	for _, n := range c.nodes {
		n.machine.place.Own = append(n.machine.place.Own, netip.MustParsePrefix("2001:db8::1/64"))
		n.machine.SetInterfaces([]Interface{{Name: "eth0", Addrs: n.place.Own}})
	}
	c.run(Window)
	before, _ := c.owner()
	before.health = NotListening
	c.run(time.Second)
	if after, _ := c.owner(); after == before {
		t.Error("the address stays with the server that has ended")
	}
}

func TestKeepalivedOnTheNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	n := c.nodes[0]
	n.machine.SetInterfaces([]Interface{{Name: "eth0", Addrs: append([]netip.Prefix{netip.PrefixFrom(address, 32)}, n.place.Own...)}})
	c.run(10 * time.Second)
	if s := n.machine.Status(); n.serves || !strings.Contains(s.Problem(), "on the interface eth0") {
		t.Errorf("the node does not wait: %+v", s)
	}
	if n.work.Rules == nil || len(n.work.Rules) > 0 {
		t.Errorf("the rules take the clients of a proxy that listens on the address: %#v", n.work.Rules)
	}
	n.machine.SetInterfaces([]Interface{{Name: "eth0", Addrs: n.place.Own}})
	if c.run(4 * tick); !n.serves {
		t.Error("the node still waits")
	}
}

func TestAnnounces(t *testing.T) {
	t.Parallel()
	c := settled(t, routed())
	expect := func(after time.Duration, want ...int) {
		t.Helper()
		c.run(after)
		var got []int
		for i, n := range c.nodes {
			if len(n.work.BGP.Sessions[0].Routes) > 0 {
				got = append(got, i)
			}
		}
		if !slices.Equal(want, got) {
			t.Fatalf("the nodes %v announce, want %v", got, want)
		}
	}
	expect(0, 0, 1, 2)
	c.nodes[0].health = NotListening
	expect(ProbeInterval+tick, 1, 2)
	c.nodes[0].health = Answering
	expect(time.Minute, 1, 2)
	c.nodes[1].health = Silent
	expect(5*time.Second, 2)
	c.nodes[2].health = Answering // none is ready
	expect(5*time.Second, 0, 2)
	c.nodes[0].health, c.nodes[1].health, c.nodes[2].health = Ready, Ready, Ready
	expect(6*time.Second, 0, 1, 2)
	c.nodes[0].kill()
	c.start(c.nodes[0])
	if s := c.nodes[0].machine.Status(); len(s.Routes().Addresses) == 0 {
		t.Error("a restart takes the route from the speaker")
	}
	expect(listenFirst+tick, 0, 1, 2)
	c.nodes[0].health, c.nodes[1].health, c.nodes[2].session = Answering, Answering, bgp.Active // a better node without a session
	expect(2*Window, 0, 1, 2)
}

// TestSharesSession has speakers that want the sessions from the same moment on, and a router that takes one from each node.
func TestSharesSession(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: it simulates many minutes, in one goroutine")
	}
	c := settled(t, routed())
	speakers := make([]*SpeakerSession, len(c.nodes))
	c.ownSessions = true
	// run returns the least number of nodes with a session, and for how long the first node had none.
	run := func(d time.Duration, works bool) (least int, without time.Duration) {
		least = len(c.nodes)
		for range d / PollInterval {
			sessions := 0
			for i, n := range c.nodes {
				own := len(n.work.BGP.Sessions) > 0
				if h := speakers[i]; h != nil {
					h.Up = works && (h.Up || !own)
					n.machine.SetSpeakerSessions(c.now, []SpeakerSession{*h})
					own = own && !h.Up
				}
				if n.machine.SetSessions(nil); own {
					n.machine.SetSessions([]bgp.SessionState{{Peer: "192.0.2.1", State: bgp.Established}})
				}
				if own || speakers[i] != nil && speakers[i].Up {
					sessions++
				} else if i == 0 {
					without += PollInterval
				}
			}
			least = min(least, sessions)
			c.run(PollInterval)
		}
		return least, without
	}
	for i := range speakers {
		speakers[i] = &SpeakerSession{Router: c.cfg.Routers[0], GracefulRestart: i == 0, V6: true}
	}
	if least, without := run(5*time.Minute, false); least == 0 || without == 0 || without > 20*time.Second {
		t.Errorf("with a wrong BGPPeer, %d nodes had a session at times, and one had none for %v", least, without)
	}
	run(trialPause+3*trial, true)
	if slices.ContainsFunc(speakers, func(h *SpeakerSession) bool { return !h.Up }) {
		t.Fatal("a speaker does not get its session")
	}
	if s := c.nodes[0].machine.Status(); !strings.Contains(s.Problem(), "dualStackAddressFamily") {
		t.Errorf("the speaker cannot announce the address, and the problem is %q", s.Problem())
	}
	clear(speakers)
	if run(heldFor+time.Second, false); len(c.nodes[0].work.BGP.Sessions) != 0 || len(c.nodes[1].work.BGP.Sessions) != 1 {
		t.Error("after the speakers have ended, only the session with graceful restart should wait")
	}
	if run(restartTime, false); len(c.nodes[0].work.BGP.Sessions) != 1 {
		t.Error("the session waits for ever for a speaker with graceful restart")
	}
	first := c.nodes[0]
	first.machine.SetSpeakerSessions(c.now, []SpeakerSession{{Router: c.cfg.Routers[0], Up: true, GracefulRestart: true}})
	first.machine.SetSpeakerSessions(c.now, []SpeakerSession{})
	if c.run(trial + tick); len(first.work.BGP.Sessions) != 1 {
		t.Error("the session waits for a speaker whose BGPPeer was deleted")
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Config){
		"--address is required": func(c *Config) { c.Addresses = nil },
		"second one of its":     func(c *Config) { c.Addresses = append(c.Addresses, address.Next()) },
		"no address that":       func(c *Config) { c.Addresses[0] = netip.IPv6Loopback() },
		"is also the --address": func(c *Config) { c.Peers = c.Addresses },
		"--port 65535":          func(c *Config) { c.Port = 65535 },
		"--failover-after 0s":   func(c *Config) { c.FailoverAfter = 0 },
		"needs --bgp-my-asn":    func(c *Config) { c.MyASN = 0 },
		"need --bgp-router":     func(c *Config) { c.Routers = nil },
	} {
		c := routed()
		if err := c.Validate(); err != nil {
			t.Fatal(err)
		}
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestLocate(t *testing.T) {
	t.Parallel()
	link := func(name string, gateway bool, addrs ...string) Interface {
		l := Interface{Name: name, Default: gateway}
		for _, a := range addrs {
			l.Addrs = append(l.Addrs, netip.MustParsePrefix(a))
		}
		return l
	}
	links := []Interface{
		link("cni0", false, "10.244.0.1/24"),
		link("eth0", true, "198.51.100.5/32", "198.51.100.11/24"),
		link("eth1", false, "192.0.2.9/24", "192.0.2.11/24", "fe80::1/64", "2001:db8::11/64"), // keepalived has the first one
	}
	for _, tc := range []struct{ addresses, named, router, want string }{
		{"192.0.2.9", "", "", "eth1 192.0.2.11 192.0.2.255"},
		{"2001:db8::9", "", "", "eth1 2001:db8::11 ff02::1%eth1"},
		{"2001:db8::9 192.0.2.9", "", "", "eth1 192.0.2.11 192.0.2.255"},
		{"203.0.113.9", "eth0", "", "eth0 198.51.100.11 198.51.100.255"},
		{"192.0.2.9", "", "192.0.2.1", "eth1 192.0.2.11 192.0.2.255"},
		{"203.0.113.9", "", "10.0.0.1", "eth0 198.51.100.11 198.51.100.255"},
		{"203.0.113.9", "", "", "no interface of this node is in the network of 203.0.113.9"},
		{"10.244.0.1", "", "", "10.244.0.1 is this node's own address"},
		{"192.0.2.255", "", "", "192.0.2.255 is the first or last address of the network 192.0.2.0/24"},
		{"192.0.2.9", "eth7", "", "this node has no interface eth7"},
		{"198.51.100.9 2001:db8::9", "", "", "interface eth0 has no address of its own that 2001:db8::9"},
	} {
		c := Config{Interface: tc.named}
		for a := range strings.FieldsSeq(tc.addresses) {
			c.Addresses = append(c.Addresses, netip.MustParseAddr(a))
		}
		if tc.router != "" {
			c.Routers = []netip.Addr{netip.MustParseAddr(tc.router)}
		}
		var got string
		if p, err := c.Locate(links); err != nil {
			got = err.Error()
		} else if p.Intact(links) && !p.Intact(links[:1]) {
			got = p.Interface + " " + p.Addr().String() + " " + p.everybody().String()
		}
		if !strings.HasPrefix(got, tc.want) {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
