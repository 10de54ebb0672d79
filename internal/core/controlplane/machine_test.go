// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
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
	"github.com/heraldlb/herald/internal/core/model"
)

// TestVIPDoesNotMove covers the events that must not move the VIP.
func TestVIPDoesNotMove(t *testing.T) {
	t.Parallel()
	for name, happens := range map[string]func(c *cluster, owner *node, others []*node){
		"etcd loses its quorum, and the owner notices first": func(c *cluster, owner *node, others []*node) {
			owner.health = Responding
			c.run(2 * time.Second)
			others[0].health = Responding
			others[1].health = Responding
			c.run(connreset.SeriesDuration)
			others[0].health = Ready
			others[1].health = Ready
			c.run(2 * time.Second)
			owner.health = Ready
		},
		"all are overloaded, and the owner most": func(c *cluster, owner *node, others []*node) {
			owner.health = NotResponding
			c.run(time.Second)
			others[0].delay = 2 * time.Second
			others[1].delay = 3 * time.Second
		},
		"only the owner is slow": func(_ *cluster, owner *node, _ []*node) { owner.delay = 3 * time.Second },
		"all end, the owner last": func(c *cluster, owner *node, others []*node) {
			others[0].health = NotListening
			others[1].health = NotListening
			c.run(time.Second)
			owner.health = NotListening
		},
		"the owner restarts, and its server is slow": func(c *cluster, owner *node, _ []*node) {
			owner.kill()
			c.run(20 * time.Second)
			owner.delay = 3 * time.Second
			c.start(owner)
		},
		"the owner restarts while no server is ready": restartWhileAll(Responding),
		"the owner restarts while all servers hang":   restartWhileAll(NotResponding),
		"the owner restarts while no server listens":  restartWhileAll(NotListening),
		"the owner is paused for two seconds": func(c *cluster, owner *node, _ []*node) {
			owner.freeze()
			c.run(2 * time.Second)
			owner.frozen = false
			owner.health = Ready
		},
		"a snapshot stops the owner's VM for almost the dead interval": func(c *cluster, owner *node, _ []*node) {
			owner.freeze()
			owner.off = true
			c.run(1900 * time.Millisecond)
			owner.off = false
			owner.frozen = false
			owner.health = Ready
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
			c.run(Retention + time.Second)
			c.start(others[0])
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := converged(t, config())
			first, _ := c.owner()
			first.health = NotListening // so the owner is not the one that an election would find
			c.run(time.Second)
			first.health = Ready
			c.takeovers = 0
			c.run(2 * Window)
			before, others := c.owner()
			happens(c, before, others)
			c.run(connreset.SeriesDuration)
			if after, _ := c.owner(); after != before || c.takeovers != 0 {
				t.Errorf("the VIP has moved %d times", c.takeovers)
			}
		})
	}
}

// restartWhileAll returns a case of TestVIPDoesNotMove: all API servers get a health, and then the owner's process
// restarts.
func restartWhileAll(health Health) func(c *cluster, owner *node, others []*node) {
	return func(c *cluster, owner *node, others []*node) {
		others[0].health = health
		others[1].health = health
		c.run(time.Second)
		owner.health = health
		c.run(Window)
		owner.kill()
		c.run(20 * time.Second)
		c.start(owner)
	}
}

func TestVIPMoves(t *testing.T) {
	t.Parallel()
	breakRules := func(n *node) { n.machine.SetKernel(KernelState{RulesErr: errors.New("no")}) }
	for name, tc := range map[string]struct {
		happens func(owner *node)
		within  time.Duration
	}{
		"the node loses its power":   {(*node).powerOff, 2500 * time.Millisecond},
		"its server is killed":       {func(n *node) { n.health = NotListening }, 700 * time.Millisecond},
		"its server hangs":           {func(n *node) { n.health = NotResponding }, 4500 * time.Millisecond},
		"its server is not ready":    {func(n *node) { n.health = Responding }, 4500 * time.Millisecond},
		"its own address is gone":    {func(n *node) { n.machine.SetInterfaces(nil) }, 200 * time.Millisecond},
		"its rules cannot be set":    {breakRules, 200 * time.Millisecond},
		"both end, the kernel runs":  {func(n *node) { n.kill(); n.health = NotListening }, 3 * time.Second},
		"both hang, the kernel runs": {(*node).freeze, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for best := range 2 {
				c := converged(t, config())
				before, others := c.owner()
				others[1-best].health = Responding
				c.run(10 * time.Second)
				tc.happens(before)
				c.run(tc.within)
				if after, _ := c.owner(); after != others[best] {
					t.Fatalf("%v serves, want %v", after.attachment.Addr(), others[best].attachment.Addr())
				}
				before.health = Ready
				before.frozen = false
				if before.machine == nil {
					c.start(before)
				}
				c.run(connreset.SeriesDuration)
				if c.takeovers != 1 {
					t.Errorf("the VIP has moved %d times, want once", c.takeovers)
				}
			}
		})
	}
}

// Nodes get their credentials one after the other. Until then, their API servers deny the health check.
func TestCredentialsRollout(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{"ARP": config(), "BGP": routed()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, cfg, Ready, Ready, Ready)
			for _, n := range c.nodes {
				n.denies = true
			}
			c.run(15 * time.Second)
			before := c.servers()
			if cfg.usesBGP() && len(before) != 3 {
				t.Fatalf("%d nodes announce the VIP, want all", len(before))
			}
			last := before[0]
			for _, n := range c.nodes {
				n.kill()
				n.denies = n == last
				c.start(n)
				c.run(3 * Window)
				if !slices.Equal(c.servers(), before) {
					t.Fatalf("other nodes serve after the restart of %v", n.attachment.Addr())
				}
			}
			last.denies = false
			last.health = Responding
			c.run(2 * Window)
			if last.serves || len(c.servers()) == 0 {
				t.Error("the VIP has not left a node that is known not to be ready")
			}
		})
	}
}

// An API server that denies the health check is no reason to leave one that is not ready: it may be no better.
func TestDeniedHealthCheckDoesNotPreempt(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	owner, others := c.owner()
	others[0].denies = true
	others[1].denies = true
	owner.health = Responding
	c.run(3 * Window)
	if c.takeovers != 0 {
		t.Errorf("the VIP has moved %d times", c.takeovers)
	}
}

func TestOwnerStopsDuringStartup(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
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
			first := c.nodes[1]
			second := c.nodes[0]
			second.powerOff()
			c.run(time.Second)
			if first.work.Rules != nil {
				t.Errorf("a node that knows nothing yet has the rules %v", first.work.Rules)
			}
			c.run(5 * time.Second)
			first.health = Responding
			c.run(time.Second)
			c.start(second)
			c.run(connreset.SeriesDuration)
			for n, local := range map[*node]LocalTraffic{first: ToSelf, second: ToOwner} {
				want := []Translation{
					{From: address, To: n.attachment.Addr(), APIPort: DefaultAPIPort, Interface: "eth0", Local: local},
				}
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
		c.nodes[first].health = Responding
		c.run(700 * time.Millisecond)
		if owner, _ := c.owner(); owner != c.nodes[first] {
			t.Errorf("%v serves, and not the only node with an API server", owner.attachment.Addr())
		}
	}
}

func TestTickles(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{"ARP": config(), "BGP": routed()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := converged(t, cfg)
			owner := c.servers()[0]
			all := connections(1000)
			owner.machine.SetKernel(KernelState{Connections: all})
			c.run(5 * time.Second)
			owner.machine.SetKernel(KernelState{Connections: all[96:]})
			c.run(5 * time.Second)
			owner.powerOff()
			c.run(3 * time.Second)
			for _, n := range c.servers() {
				if got := set(n.tickled); !cmp.Equal(set(all[96:]), got) {
					t.Errorf("%v has tickled %d connections, want the %d that were open last",
						n.attachment.Addr(), len(got), len(all[96:]))
				}
			}
			c.run(connreset.SeriesDuration)
			c.servers()[0].tickled = nil
			c.run(connreset.SeriesDuration)
			if c.servers()[0].tickled != nil {
				t.Error("clients are tickled forever")
			}
		})
	}
}

// A peer cannot make a node send tickle ACKs from an IP that is not the VIP.
func TestTicklesOnlyFromTheVIP(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	owner, _ := c.owner()
	reported := connections(2)
	reported[1].Server = netip.MustParseAddrPort("203.0.113.1:6443")
	owner.machine.SetKernel(KernelState{Connections: reported})
	c.run(5 * time.Second)
	owner.powerOff()
	c.run(3 * time.Second)
	if got := set(c.servers()[0].tickled); !cmp.Equal(set(reported[:1]), got) {
		t.Errorf("tickled %v, want only %v", got, reported[0])
	}
}

// TestTicklesOwnConnections: a node that loses the VIP tickles the connections that pass it, for a limited time.
func TestTicklesOwnConnections(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	c.run(connreset.SeriesDuration)
	owner, _ := c.owner()
	all := connections(3)
	owner.machine.SetKernel(KernelState{Connections: all})
	c.run(time.Second)
	if owner.tickled != nil {
		t.Fatal("clients are tickled although nothing has changed")
	}
	owner.health = NotListening
	c.run(2 * connreset.SeriesDuration)
	if got := set(owner.tickled); !cmp.Equal(set(all), got) {
		t.Errorf("%d connections are tickled, want %d", len(got), len(all))
	}
	owner.tickled = nil
	owner.machine.SetKernel(KernelState{Connections: all})
	c.run(connreset.SeriesDuration)
	if owner.tickled != nil {
		t.Error("clients are tickled forever")
	}
	for _, n := range c.nodes {
		if standby := n.machine.Status().Standby; standby != 0 {
			t.Errorf("%v still keeps %d connections", n.attachment.Addr(), standby)
		}
	}
}

func connections(n uint16) (out []model.Connection) {
	for i := range n {
		out = append(out, model.Connection{
			Client: netip.AddrPortFrom(netip.MustParseAddr("198.51.100.100"), 32768+2*i),
			Server: netip.AddrPortFrom(address, 6443),
		})
	}
	return out
}

func set(connections []model.Connection) map[model.Connection]bool {
	out := map[model.Connection]bool{}
	for _, c := range connections {
		out[c] = true
	}
	return out
}

func TestReplayedHello(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	n := c.nodes[0]
	dead := c.nodes[1]
	var recorded []Envelope
	for range time.Second / tick {
		c.run(tick)
		recorded = append(recorded, dead.work.Send...)
	}
	dead.powerOff()
	for range 2 * DeadInterval / tick * 3 / 2 {
		for i := range recorded {
			n.machine.Receive(c.now, &recorded[i].Hello, true)
		}
		c.run(tick)
	}
	if s := n.machine.Status(); s.Backups() != 1 {
		t.Errorf("a dead node is reachable: %+v", s)
	}
}

func TestForeignNodeWithoutServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	c.run(5 * time.Second)
	first := c.nodes[0]
	c.nodes = append(
		c.nodes,
		&node{
			key:        1,
			attachment: Attachment{Interface: "eth0", Own: []netip.Prefix{netip.MustParsePrefix("192.0.2.12/24")}},
		},
	)
	c.start(c.nodes[1])
	c.run(5 * time.Second)
	first.powerOff()
	c.run(connreset.SeriesDuration)
	c.start(first)
	c.run(5 * time.Second)
	if owner, _ := c.owner(); owner != first {
		t.Error("a node with a wrong key and no API server has taken the address during a reboot")
	}
}

// TestCandidates checks how a node ranks itself and a peer in its plan.
func TestCandidates(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	m := c.nodes[0].machine
	now := c.now.Add(startupDelay)
	receive := func(clock int64, n Node) {
		n.Addr = netip.MustParseAddr("192.0.2.12")
		n.Serving = true
		m.Receive(now, &Hello{Node: n, Addresses: m.vips, Clock: clock, Echo: m.clock(now)}, true)
	}
	receive(2, Node{Worst: Ready, Interface: "ens3"})
	receive(1, Node{Worst: NotResponding}) // it was overtaken on its way
	want := []announce.Candidate{
		// its worst, as the other node sees it
		{Node: "192.0.2.11", Score: 2*int(NotResponding) + 1, Interfaces: []string{"eth0"}},
		{Node: "192.0.2.12", Score: 2*int(Ready) + 1, Interfaces: []string{"ens3"}},
	}
	if diff := cmp.Diff(want, slices.Collect(m.Step(now).Plan.Groups.Values())[0].Candidates); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestSpeakerReconnects(t *testing.T) {
	t.Parallel()
	c := converged(t, routed())
	n := c.nodes[0]
	n.machine.SetSpeakerSessions(c.now, []SpeakerSession{{Router: c.cfg.Routers[0], Up: true}})
	n.machine.SetSpeakerSessions(c.now, []SpeakerSession{{Router: c.cfg.Routers[0]}})
	n.session = bgp.Active
	c.run(time.Second)
	if len(n.work.BGP.Sessions) != 0 {
		t.Error("the node competes with a speaker that has just lost its session")
	}
	c.run(2 * time.Second)
	if len(n.work.BGP.Sessions) != 1 {
		t.Error("the node waits forever")
	}
}

func TestFirewallBlocksGossip(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	c.nodes[1].firewalled = true
	c.run(2 * blockedPortDelay)
	if s := c.nodes[0].machine.Status(); !strings.Contains(
		s.Problem(),
		"192.0.2.12 is reachable on port 7948, but not on port 7947",
	) {
		t.Errorf("the problem is %q", s.Problem())
	}
	c.nodes[1].firewalled = false
	c.run(blockedPortDelay)
	if s := c.nodes[0].machine.Status(); s.Problem() != "" {
		t.Errorf("the problem stays: %q", s.Problem())
	}
}

func TestFirewallBlocksAPIServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready, Responding)
	c.run(2 * Window)
	owner := c.nodes[0]
	backup := c.nodes[1]
	backup.health = Ready
	owner.apiBlocked = true
	c.run(35 * time.Second)
	status := owner.machine.Status()
	if got := status.Nodes[1].Problem; !strings.Contains(got, "192.0.2.11") || !strings.Contains(got, "port 6443") {
		t.Errorf("the backup's problem is %q, want the owner and its port", got)
	}
	if !owner.serves || c.takeovers != 1 {
		t.Errorf("the VIP has moved: %d takeovers", c.takeovers)
	}
	owner.apiBlocked = false
	c.run(blockedAPIDelay)
	if s := backup.machine.Status(); s.Problem() != "" {
		t.Errorf("the problem stays: %q", s.Problem())
	}
}

func TestLateAPIServerIsNotBlamedOnFirewall(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), NotListening, NotListening)
	c.run(35 * time.Second)
	c.last.health = Ready
	for range 20 {
		c.run(time.Second)
		for _, n := range c.nodes {
			if s := n.machine.Status(); s.Problem() != "" {
				t.Fatalf("the problem is %q, want none", s.Problem())
			}
		}
	}
}

// TestNodeLosesItsIP: such a node reaches no other node, so it must stop by itself.
func TestNodeLosesItsIP(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	owner, _ := c.owner()
	owner.firewalled = true
	owner.key = 1
	owner.machine.SetInterfaces(nil)
	c.run(c.cfg.FailoverAfter + HelloInterval) // before a backup takes over
	if owner.serves {
		t.Error("it still answers for the address")
	}
}

// TestHellosWaitForTheBond: while the owner counts as unreachable, a node sends its own connections to its own API
// server, and it resets them when the owner is back.
func TestHellosWaitForTheBond(t *testing.T) {
	t.Parallel()
	const recoveryTime = 4 * time.Second
	c := converged(t, config())
	owner, others := c.owner()
	n := others[0]
	n.machine.SetInterfaces([]CandidateNIC{
		{Name: n.attachment.Interface, MAC: n.mac(), Addrs: n.attachment.Own, RecoveryTime: recoveryTime},
	})
	owner.kill()
	c.run(recoveryTime)
	if n.missesPeer() {
		t.Error("the owner is unreachable while a bond may be recovering")
	}
	c.run(c.cfg.FailoverAfter + HelloInterval + Interval)
	if !n.missesPeer() {
		t.Error("the owner is still reachable")
	}
}

// For the same reason, a pause that is too short for a failover must not make the owner unreachable.
func TestHellosWaitForTheFailover(t *testing.T) {
	t.Parallel()
	cfg := config()
	cfg.FailoverAfter = 5 * time.Second
	c := converged(t, cfg)
	owner, others := c.owner()
	owner.powerOff()
	c.run(cfg.FailoverAfter - tick)
	if others[0].missesPeer() {
		t.Error("the owner is unreachable before the failover time")
	}
	c.run(HelloInterval + Interval)
	if !others[0].missesPeer() {
		t.Error("the owner is still reachable")
	}
}

func (n *node) missesPeer() bool {
	return slices.ContainsFunc(n.machine.Status().Nodes, func(peer Node) bool { return peer.Unreachable })
}

// TestNodesLoseSecondFamily: when no node has IPv6 any more, IPv4 still follows the API servers.
func TestNodesLoseSecondFamily(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	for _, n := range c.nodes {
		n.machine.attachment.Own = append(n.machine.attachment.Own, netip.MustParsePrefix("2001:db8::1/64"))
		n.machine.SetInterfaces([]CandidateNIC{{Name: "eth0", Addrs: n.attachment.Own}})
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
	n.machine.SetInterfaces(
		[]CandidateNIC{{Name: "eth0", Addrs: append([]netip.Prefix{netip.PrefixFrom(address, 32)}, n.attachment.Own...)}},
	)
	c.run(10 * time.Second)
	if s := n.machine.Status(); n.serves || !strings.Contains(s.Problem(), "on interface eth0") {
		t.Errorf("the node does not wait: %+v", s)
	}
	if n.work.Rules == nil || len(n.work.Rules) > 0 {
		t.Errorf("the rules take the clients of a proxy that listens on the address: %#v", n.work.Rules)
	}
	n.machine.SetInterfaces([]CandidateNIC{{Name: "eth0", Addrs: n.attachment.Own}})
	c.run(4 * tick)
	if !n.serves {
		t.Error("the node still waits")
	}
}

// TestIPVS: kube-proxy puts the VIP on its interface as soon as a Service has it among its externalIPs.
func TestIPVS(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	n := c.nodes[0]
	n.machine.SetInterfaces([]CandidateNIC{
		{Name: "eth0", Addrs: n.attachment.Own},
		{Name: "kube-ipvs0", Addrs: []netip.Prefix{netip.PrefixFrom(address, 32)}},
	})
	c.run(10 * time.Second)
	if s := n.machine.Status(); !n.serves || s.Problem() != "" {
		t.Errorf("the node does not serve: %+v", s)
	}
}

// TestNoLocalRoutes: the VIP leaves a node that serves only some of its ports, but never for a worse API server.
func TestNoLocalRoutes(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{"L2": config(), "BGP": routed()} {
		for _, health := range []Health{Ready, Responding} {
			c := newCluster(t, cfg, health, health)
			c.run(15 * time.Second)
			faulty := c.servers()[0]
			faulty.routesErr = errors.New("no bridge")
			c.run(Window / 2)
			if !faulty.serves {
				t.Errorf("%s, %v: a short failure has moved the VIP", name, health)
			}
			c.run(2 * Window)
			owner, _ := c.owner()
			if s := faulty.machine.Status(); owner == faulty || !strings.Contains(s.Problem(), "no bridge") {
				t.Errorf("%s, %v: want a backup that reports the problem: %+v", name, health, s)
			}
			owner.health = health - 1
			c.run(2 * Window)
			if next, _ := c.owner(); next != faulty {
				t.Errorf("%s, %v: the VIP stays with the worse API server", name, health)
			}
		}
	}
}

// TestNoLocalRoutesAnywhere checks that the VIP stops moving if all nodes have the fault.
func TestNoLocalRoutesAnywhere(t *testing.T) {
	t.Parallel()
	c := converged(t, config())
	for _, n := range c.nodes {
		n.routesErr = errors.New("no bridge")
	}
	c.run(10 * Window)
	owner, _ := c.owner()
	if s := owner.machine.Status(); c.takeovers != 2 || !strings.Contains(s.Problem(), "no bridge") {
		t.Errorf("%d takeovers, want 2, and an owner that reports the problem: %+v", c.takeovers, s)
	}
}

// TestUnsupported: a node names what its kernel lacks before it has ever served, and the VIP does not visit it.
func TestUnsupported(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready, Ready, Ready)
	c.nodes[0].unsupported.LocalRoutes = errors.New("no bridge")
	c.nodes[1].unsupported.LocalReset = errors.New("no reject")
	c.nodes[2].unsupported.LocalRoutes = errors.New("no bridge")
	for _, n := range c.nodes {
		c.start(n)
	}
	c.run(10 * Window)
	if owner, _ := c.owner(); owner != c.nodes[1] {
		t.Errorf("the owner is %v", owner.attachment)
	}
	for i, want := range []string{"no bridge", "no reject", "no bridge"} {
		if s := c.nodes[i].machine.Status(); !strings.Contains(s.Problem(), want) {
			t.Errorf("node %d: got %q, want %q", i, s.Problem(), want)
		}
	}
}

func TestRepliesAreLimited(t *testing.T) {
	t.Parallel()
	c := newCluster(t, config(), Ready)
	m := c.nodes[0].machine
	sender := netip.MustParseAddr("192.0.2.77")
	var echoes []int64
	for ms := range 1000 {
		now := c.now.Add(time.Duration(ms) * time.Millisecond)
		hello := Hello{Node: Node{Addr: sender}, Addresses: []netip.Addr{address}, Clock: 1}
		if ms == 550 { // among the replayed hellos is a new one
			hello.Clock = 2
		}
		m.Receive(now, &hello, true)
		for _, sent := range m.Step(now).Send {
			if sent.To == sender {
				echoes = append(echoes, sent.Echo)
			}
		}
	}
	if len(echoes) > 10 || !slices.Contains(echoes, 2) {
		t.Errorf("got %d replies, want at most 10, and one of them to the new hello", len(echoes))
	}
}

func TestAnnounces(t *testing.T) {
	t.Parallel()
	c := converged(t, routed())
	expect := func(after time.Duration, want ...int) {
		t.Helper()
		c.run(after)
		var got []int
		for i, n := range c.nodes {
			if n.work.BGP.Sessions[0].Routes.Len() > 0 {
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
	c.nodes[0].health = Responding
	expect(time.Minute, 1, 2)
	c.nodes[1].health = NotResponding
	expect(5*time.Second, 2)
	c.nodes[2].health = Responding // none is ready
	expect(5*time.Second, 0, 2)
	c.nodes[0].health = Ready
	c.nodes[1].health = Ready
	c.nodes[2].health = Ready
	expect(6*time.Second, 0, 1, 2)
	c.nodes[0].kill()
	c.start(c.nodes[0])
	if s := c.nodes[0].machine.Status(); len(s.Routes().Addresses) == 0 {
		t.Error("a restart takes the route from the speaker")
	}
	expect(startupDelay+tick, 0, 1, 2)
	// a better node without a session
	c.nodes[0].health = Responding
	c.nodes[1].health = Responding
	c.nodes[2].session = bgp.Active
	expect(2*Window, 0, 1, 2)
}

// sessionRace has speakers that want the sessions, and a router that accepts one from each node.
type sessionRace struct {
	*cluster
	speakers []*SpeakerSession // of each node; nil if it has no speaker
}

// run returns the least number of nodes with a session, and for how long the first node had none. works means that
// the speakers can establish their sessions.
func (r *sessionRace) run(d time.Duration, works bool) (least int, without time.Duration) {
	least = len(r.nodes)
	for range d / HelloInterval {
		sessions := 0
		for i := range r.nodes {
			if r.connect(i, works) {
				sessions++
			} else if i == 0 {
				without += HelloInterval
			}
		}
		least = min(least, sessions)
		r.cluster.run(HelloInterval)
	}
	return least, without
}

// connect gives the session of one node to its speaker or its machine, and reports whether either has it.
func (r *sessionRace) connect(i int, works bool) bool {
	n := r.nodes[i]
	n.machine.SetSessions(nil)
	own := len(n.work.BGP.Sessions) > 0
	if speaker := r.speakers[i]; speaker != nil {
		speaker.Up = works && (speaker.Up || !own)
		n.machine.SetSpeakerSessions(r.now, []SpeakerSession{*speaker})
		if speaker.Up {
			return true
		}
	}
	if own {
		n.machine.SetSessions([]bgp.SessionState{{Peer: "192.0.2.1", State: bgp.Established}})
	}
	return own
}

// TestSharesSession: the speakers of all nodes want their sessions from the same moment on.
func TestSharesSession(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: it simulates many minutes, in one goroutine")
	}
	c := converged(t, routed())
	speakers := make([]*SpeakerSession, len(c.nodes))
	c.ownSessions = true
	run := (&sessionRace{cluster: c, speakers: speakers}).run
	for i := range speakers {
		speakers[i] = &SpeakerSession{Router: c.cfg.Routers[0], V6: true}
	}
	const restartTime = 90 * time.Second
	speakers[0].RestartTime = restartTime
	if least, without := run(5*time.Minute, false); least == 0 || without == 0 || without > 20*time.Second {
		t.Errorf("with a wrong BGPPeer, %d nodes had a session at times, and one had none for %v", least, without)
	}
	run(trialPause+3*trialTime, true)
	if slices.ContainsFunc(speakers, func(h *SpeakerSession) bool { return !h.Up }) {
		t.Fatal("a speaker does not get its session")
	}
	if s := c.nodes[0].machine.Status(); !strings.Contains(s.Problem(), "dualStackAddressFamily") {
		t.Errorf("the speaker cannot announce the address, and the problem is %q", s.Problem())
	}
	clear(speakers)
	run(speakerReportTTL+time.Second, false)
	if len(c.nodes[0].work.BGP.Sessions) != 0 || len(c.nodes[1].work.BGP.Sessions) != 1 {
		t.Error("after the speakers have ended, only the session with graceful restart should wait")
	}
	run(restartTime, false)
	if len(c.nodes[0].work.BGP.Sessions) != 1 {
		t.Error("the session waits forever for a speaker with graceful restart")
	}
	first := c.nodes[0]
	first.machine.SetSpeakerSessions(
		c.now,
		[]SpeakerSession{{Router: c.cfg.Routers[0], Up: true, RestartTime: restartTime}},
	)
	first.machine.SetSpeakerSessions(c.now, []SpeakerSession{})
	c.run(trialTime + tick)
	if len(first.work.BGP.Sessions) != 1 {
		t.Error("the session waits for a speaker whose BGPPeer was deleted")
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Config){
		"--address is required": func(c *Config) { c.Addresses = nil },
		"second one of its":     func(c *Config) { c.Addresses = append(c.Addresses, address.Next()) },
		"not an address that":   func(c *Config) { c.Addresses[0] = netip.IPv6Loopback() },
		"is also the --address": func(c *Config) { c.Peers = c.Addresses },
		"--port 65535":          func(c *Config) { c.Port = 65535 },
		"--failover-after 0s":   func(c *Config) { c.FailoverAfter = 0 },
		"requires --bgp-my-asn": func(c *Config) { c.MyASN = 0 },
		"require --bgp-router":  func(c *Config) { c.Routers = nil },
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
	iface := func(name string, gateway bool, addrs ...string) CandidateNIC {
		l := CandidateNIC{Name: name, Default: gateway}
		for _, a := range addrs {
			l.Addrs = append(l.Addrs, netip.MustParsePrefix(a))
		}
		return l
	}
	interfaces := []CandidateNIC{
		iface("cni0", false, "10.244.0.1/24"),
		iface("eth0", true, "198.51.100.5/32", "198.51.100.11/24"),
		// keepalived has the first one
		iface("eth1", false, "192.0.2.9/24", "192.0.2.11/24", "fe80::1/64", "2001:db8::11/64"),
	}
	for _, tc := range []struct{ addresses, named, router, want string }{
		{"192.0.2.9", "", "", "eth1 192.0.2.11 192.0.2.255"},
		{"2001:db8::9", "", "", "eth1 2001:db8::11 ff02::1%eth1"},
		{"2001:db8::9 192.0.2.9", "", "", "eth1 192.0.2.11 192.0.2.255"},
		{"203.0.113.9", "eth0", "", "eth0 198.51.100.11 198.51.100.255"},
		{"192.0.2.9", "", "192.0.2.1", "eth1 192.0.2.11 192.0.2.255"},
		{"203.0.113.9", "", "10.0.0.1", "eth0 198.51.100.11 198.51.100.255"},
		{"203.0.113.9", "", "", "no interface of this node is in the subnet of 203.0.113.9"},
		{"10.244.0.1", "", "", "10.244.0.1 is this node's own address"},
		{"192.0.2.255", "", "", "192.0.2.255 is the first or last address of the subnet 192.0.2.0/24"},
		{"192.0.2.9", "eth7", "", "this node has no interface eth7"},
		{"198.51.100.9 2001:db8::9", "", "", "interface eth0 has no address of its own to translate 2001:db8::9"},
	} {
		c := Config{Interface: tc.named}
		for a := range strings.FieldsSeq(tc.addresses) {
			c.Addresses = append(c.Addresses, netip.MustParseAddr(a))
		}
		if tc.router != "" {
			c.Routers = []netip.Addr{netip.MustParseAddr(tc.router)}
		}
		var got string
		if p, err := c.Locate(interfaces); err != nil {
			got = err.Error()
		} else if p.Intact(interfaces) && !p.Intact(interfaces[:1]) {
			got = p.Interface + " " + p.Addr().String() + " " + p.allNodes().String()
		}
		if !strings.HasPrefix(got, tc.want) {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
