// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/replication"
)

const tick = 25 * time.Millisecond

var address = netip.MustParseAddr("192.0.2.9")

func config() Config {
	return Config{
		Addresses: []netip.Addr{address}, Port: DefaultPort, APIPort: DefaultAPIPort, KeyFile: DefaultKeyFile, FailoverAfter: liveness.DefaultDeadInterval,
	}
}

func routed() Config {
	c := config()
	c.Routers, c.MyASN, c.PeerASN, c.HoldTime = []netip.Addr{netip.MustParseAddr("192.0.2.1")}, 64512, 64600, DefaultHoldTime
	return c
}

// cluster is nodes with real machines, on a network that loses nothing.
type cluster struct {
	t     *testing.T
	cfg   Config
	now   time.Time
	nodes []*node
	// begun counts how often a node has begun to serve that was not the last one to do so.
	begun int
	last  *node
	// ownSessions means that the test tells the machines of their sessions.
	ownSessions bool
}

// node has a kernel while it is on, and a process while machine is not nil.
type node struct {
	place   Attachment
	off     bool
	machine *Machine
	engine  *election.Machine
	wanted  l2.Desired
	replies []l2.Packet // of other kernels, on their way
	work    Work
	serves  bool
	served  bool // as the rules in the kernel say
	key     int
	walled  bool      // a firewall drops the messages of the engine
	session bgp.State // empty: established
	woken   []connreset.Connection
	// Its API server answers with health after delay.
	health Health
	delay  time.Duration
	asked  map[netip.Addr]time.Time
}

func newCluster(t *testing.T, cfg Config, healths ...Health) *cluster {
	t.Helper()
	c := &cluster{t: t, cfg: cfg, now: time.Unix(1e9, 0)}
	for i, h := range healths {
		n := &node{health: h, place: Attachment{"eth0", []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", 11+i))}}}
		c.nodes = append(c.nodes, n)
		c.start(n)
	}
	return c
}

func (n *node) mac() l2.MAC { return l2.MAC{2, 0, 0, 0, 0, n.place.Addr().As4()[3]} }

func (c *cluster) start(n *node) {
	n.off, n.asked, n.machine = false, map[netip.Addr]time.Time{}, New(c.now, c.cfg, Host{Name: "host", Attachment: n.place, Served: n.served})
	n.engine = election.New(election.Config{
		Self: Name(n.place.Addr()), Addr: n.place.Addr(), ProxyTimeout: election.DefaultProxyTimeout, SpreadDelay: 1000 * time.Hour,
		Liveness: liveness.Config{Clock: uint64(c.now.UnixNano()) + uint64(n.mac()[5])<<52},
	})
	n.engine.Tick(c.now)
	n.engine.SetInterfaces([]election.Interface{{Index: 2, Interface: replication.Interface{Name: "eth0", MAC: n.mac(), Up: true, Addrs: n.place.Own}}})
}

func (n *node) kill() { n.machine, n.engine, n.wanted, n.serves = nil, nil, l2.Desired{}, false }

func (n *node) powerOff() {
	n.kill()
	n.off, n.served = true, false
}

func (c *cluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(tick) {
		running := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.machine == nil })
		for _, n := range running {
			n.engine.Tick(c.now)
			for ; len(n.replies) > 0; n.replies = n.replies[1:] {
				n.engine.ReceivePacket(n.replies[0])
			}
		}
		for _, n := range running {
			c.probe(n)
			c.step(n, running)
		}
	}
}

func (c *cluster) probe(n *node) {
	for _, other := range c.nodes {
		addr, takes := other.place.Addr(), max(ProbeInterval, other.delay)
		if slices.Contains(n.work.Probe, addr) && !other.off && other.health != Silent && c.now.Sub(n.asked[addr]) >= takes {
			n.asked[addr] = c.now
			n.machine.Probed(c.now, addr, other.health)
		}
	}
}

func (c *cluster) step(n *node, running []*node) {
	var state l2.State
	if slices.ContainsFunc(n.wanted.VIPs, func(a l2.VIP) bool { return a.ProxyFor == l2.MAC{} }) {
		state.Addresses = []l2.VIPState{{IP: address, Interfaces: []string{"eth0"}}}
	}
	if !c.cfg.bgp() {
		n.machine.SetL2(state)
	} else if !c.ownSessions {
		n.machine.SetSessions([]bgp.SessionState{{Peer: "192.0.2.1", State: cmp.Or(n.session, bgp.Established)}})
	}
	n.work = n.machine.Step(c.now)
	if n.work.Rules != nil {
		n.served = len(n.work.Rules) > 0 && n.work.Rules[0].Local == ToSelf
	}
	n.woken = append(n.woken, n.work.Tickle...)
	if serves := n.machine.Status().Nodes[0].Serving; serves && !n.serves && c.last != n {
		c.begun, c.last = c.begun+1, n
	}
	if n.serves = n.machine.Status().Nodes[0].Serving; n.work.Plan != nil {
		n.engine.SetPlan(*n.work.Plan)
	}
	if n.engine.NeedsResponderState() {
		n.engine.SetResponderState(state)
	}
	r := n.engine.Ready()
	n.machine.SetUnreachable(n.engine.Status().Unreachable)
	if r.Responder != nil {
		n.wanted = *r.Responder
	}
	for _, other := range c.nodes {
		for _, q := range r.Probes {
			if q.TargetIP == other.place.Addr() && !other.off {
				n.replies = append(n.replies, l2.Packet{Kind: l2.ARPReply, Interface: 2, Src: other.mac(), Dst: n.mac(), SenderMAC: other.mac(), SenderIP: q.TargetIP})
			}
		}
		if other != n {
			n.engine.SetMember(Name(other.place.Addr()), other.machine != nil && !n.walled && !other.walled)
		}
	}
	for _, other := range running {
		deliver(c.now, n, r.Send, other)
	}
}

func deliver(now time.Time, from *node, messages []replication.Envelope, to *node) {
	for _, e := range from.work.Send {
		if e.To == to.place.Addr() || e.To == netip.MustParseAddr("192.0.2.255") {
			to.machine.Receive(now, &e.Hello, from.key == to.key)
		}
	}
	for i := range messages {
		if slices.Contains(messages[i].To, Name(to.place.Addr())) && !from.walled && !to.walled {
			to.engine.Receive(&messages[i].Message)
		}
	}
}

func (c *cluster) servers() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.serves })
}

// owner returns the one node that serves, and the others.
func (c *cluster) owner() (owner *node, others []*node) {
	c.t.Helper()
	all := c.servers()
	if len(all) != 1 {
		c.t.Fatalf("%d nodes serve, want 1", len(all))
	}
	return all[0], slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == all[0] })
}

// settled returns three ready nodes at rest, with begun at 0.
func settled(t *testing.T, cfg Config) *cluster {
	t.Helper()
	c := newCluster(t, cfg, Ready, Ready, Ready)
	c.run(15 * time.Second)
	c.begun = 0
	return c
}
