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
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

const tick = 25 * time.Millisecond

var address = netip.MustParseAddr("192.0.2.9")

func config() Config {
	return Config{
		Addresses:     []netip.Addr{address},
		Port:          DefaultPort,
		APIPort:       DefaultAPIPort,
		KeyFile:       DefaultKeyFile,
		FailoverAfter: liveness.DefaultDeadInterval,
	}
}

func routed() Config {
	c := config()
	c.Routers = []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	c.MyASN = 64512
	c.PeerASN = 64600
	c.HoldTime = DefaultHoldTime
	return c
}

// cluster runs real state machines on a lossless network.
type cluster struct {
	t     *testing.T
	cfg   Config
	now   time.Time
	nodes []*node
	// takeovers counts how often the serving node has changed.
	takeovers int
	last      *node
	// ownSessions means that the test gives the machines their sessions.
	ownSessions bool
}

// node has a kernel while it is on, and a process while machine is not nil.
type node struct {
	// unsupported is what its kernel lacks at the next start.
	unsupported Unsupported

	attachment Attachment
	off        bool
	machine    *Machine
	engine     *election.Machine
	desired    l2.Desired
	replies    []l2.Packet // of other kernels, on their way
	work       Work
	serves     bool
	served     bool // as the rules in the kernel say
	key        int
	firewalled bool      // a firewall drops the messages of the engine
	apiBlocked bool      // a firewall drops connections from other nodes to its API server
	session    bgp.State // empty: established
	tickled    []model.Connection
	// Its API server answers /readyz with health after delay, or with 401 if it denies. If it is NotResponding, it
	// answers no request at all.
	health Health
	delay  time.Duration
	denies bool
	probed time.Time
	// checks are the user space checks that the node has begun.
	checks []userSpaceCheck
	// frozen means that its process is paused.
	frozen bool
	// routesErr is what its kernel answers to local routes.
	routesErr error
}

type userSpaceCheck struct {
	of    *node
	begun time.Time
}

func newCluster(t *testing.T, cfg Config, healths ...Health) *cluster {
	t.Helper()
	c := &cluster{t: t, cfg: cfg, now: time.Unix(1e9, 0)}
	for i, h := range healths {
		n := &node{
			health: h,
			attachment: Attachment{
				Interface: "eth0",
				Own:       []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", 11+i))},
			},
		}
		c.nodes = append(c.nodes, n)
		c.start(n)
	}
	return c
}

func (n *node) mac() l2.MAC { return l2.MAC{2, 0, 0, 0, 0, n.attachment.Addr().As4()[3]} }

func (c *cluster) start(n *node) {
	n.off = false
	n.checks = nil
	host := Host{Name: "host", Attachment: n.attachment, Served: n.served, Unsupported: n.unsupported}
	n.machine = New(c.now, c.cfg, host)
	n.engine = election.New(election.Config{
		Self:         Name(n.attachment.Addr()),
		Addr:         n.attachment.Addr(),
		ProxyTimeout: election.DefaultProxyTimeout,
		Liveness: liveness.Config{
			DeadInterval:   c.cfg.FailoverAfter,
			Clock:          uint64(c.now.UnixNano()) + uint64(n.mac()[5])<<52,
			CheckUserSpace: true,
		},
	})
	n.engine.Tick(c.now)
	n.engine.SetInterfaces(
		[]election.LocalNIC{
			{Index: 2, NICRecord: replication.NICRecord{Name: "eth0", MAC: n.mac(), Up: true, Addrs: n.attachment.Own}},
		},
	)
}

func (n *node) kill() {
	n.machine = nil
	n.engine = nil
	n.desired = l2.Desired{}
	n.serves = false
}

// freeze pauses the process and the API server. The responder stops when its lease ends.
func (n *node) freeze() {
	n.frozen = true
	n.health = NotResponding
	n.serves = false
}

func (n *node) runs() bool { return n.machine != nil && !n.frozen }

func (n *node) powerOff() {
	n.kill()
	n.off = true
	n.served = false
}

func (c *cluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(tick) {
		running := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.runs() })
		for _, n := range running {
			n.engine.Tick(c.now)
			for ; len(n.replies) > 0; n.replies = n.replies[1:] {
				n.engine.ReceivePacket(n.replies[0])
			}
		}
		for _, n := range running {
			c.probe(n)
			c.finishChecks(n)
			c.step(n, running)
		}
	}
}

func (c *cluster) probe(n *node) {
	if n.health == NotResponding || c.now.Sub(n.probed) < max(ProbeInterval, n.delay) {
		return
	}
	n.probed = c.now
	result := ProbeResult{Health: n.health}
	if n.denies && n.health != NotListening {
		result = ProbeResult{Health: Responding, Denied: true}
	}
	n.machine.Probed(c.now, result)
}

// finishChecks gives the engine of a node the results of its user space checks that have ended.
func (c *cluster) finishChecks(n *node) {
	var pending []userSpaceCheck
	for _, check := range n.checks {
		result := liveness.UserSpaceSilent
		if check.of.off || check.of.apiBlocked {
			result = liveness.UserSpaceUnreachable
		} else if check.of.health >= Responding {
			result = liveness.UserSpaceResponds
		}
		waits := check.of.off || check.of.apiBlocked || check.of.health == NotResponding
		if waits && c.now.Sub(check.begun) < liveness.UserSpaceTimeout {
			pending = append(pending, check)
		} else {
			n.engine.ReceiveUserSpaceResult(Name(check.of.attachment.Addr()), result)
		}
	}
	n.checks = pending
}

func (c *cluster) step(n *node, running []*node) {
	var state l2.State
	var status l2.Status
	vips := slices.Collect(n.desired.AllVIPs)
	owns := slices.ContainsFunc(vips, func(v l2.VIP) bool { return v.ProxyFor == l2.MAC{} })
	if owns && c.now.Before(n.engine.Lease()) {
		state.Addresses = []l2.VIPState{{IP: address, Interfaces: []string{"eth0"}}}
		status.VIPs = status.VIPs.With(address, &l2.VIPStatus{IP: address, Interfaces: []string{"eth0"}})
	}
	c.stepMachine(n, state)
	if n.work.Plan != nil {
		n.engine.SetPlan(*n.work.Plan)
	}
	if n.engine.NeedsResponderState() {
		n.engine.SetResponderState(status)
	}
	r := n.engine.Ready()
	n.machine.SetEngineStatus(n.engine.Status())
	if r.Responder != nil {
		n.desired = *r.Responder
	}
	for _, other := range c.nodes {
		other.answerProbes(n, r.Probes)
		if slices.Contains(r.UserSpaceChecks, Name(other.attachment.Addr())) {
			n.checks = append(n.checks, userSpaceCheck{of: other, begun: c.now})
		}
		if other != n {
			n.engine.SetMember(
				Name(other.attachment.Addr()),
				other.runs() && !n.firewalled && !other.firewalled,
			)
		}
	}
	for _, other := range running {
		deliver(c.now, n, r.Send, other)
	}
}

// stepMachine steps the Machine of a node, and records its work.
func (c *cluster) stepMachine(n *node, state l2.State) {
	if !c.cfg.usesBGP() {
		n.machine.SetL2(state)
	} else if !c.ownSessions {
		n.machine.SetSessions([]bgp.SessionState{{Peer: "192.0.2.1", State: cmp.Or(n.session, bgp.Established)}})
	}
	if n.routesErr != nil && n.served {
		n.machine.SetKernel(KernelState{Serving: true, RoutesErr: n.routesErr})
	} else if n.routesErr != nil {
		n.machine.SetKernel(KernelState{})
	}
	n.work = n.machine.Step(c.now)
	if n.work.Rules != nil {
		n.served = len(n.work.Rules) > 0 && n.work.Rules[0].Local == ToSelf
	}
	n.tickled = append(n.tickled, n.work.Tickle...)
	serves := n.machine.Status().Nodes[0].Serving
	if serves && !n.serves && c.last != n {
		c.takeovers++
		c.last = n
	}
	n.serves = serves
}

// answerProbes lets the kernel of a node reply to the ARP probes of another one.
func (n *node) answerProbes(from *node, probes []l2.Packet) {
	for _, probe := range probes {
		if probe.TargetIP == n.attachment.Addr() && !n.off {
			from.replies = append(from.replies, l2.Packet{
				Kind:      l2.ARPReply,
				Interface: 2,
				Src:       n.mac(),
				Dst:       from.mac(),
				SenderMAC: n.mac(),
				SenderIP:  probe.TargetIP,
			})
		}
	}
}

func deliver(now time.Time, from *node, messages []replication.Envelope, to *node) {
	for _, e := range from.work.Send {
		if e.To == to.attachment.Addr() || e.To == netip.MustParseAddr("192.0.2.255") {
			to.machine.Receive(now, &e.Hello, from.key == to.key)
		}
	}
	for i := range messages {
		if slices.Contains(messages[i].To, Name(to.attachment.Addr())) && !from.firewalled && !to.firewalled {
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

// converged returns three ready nodes at rest, with takeovers at 0.
func converged(t *testing.T, cfg Config) *cluster {
	t.Helper()
	c := newCluster(t, cfg, Ready, Ready, Ready)
	c.run(15 * time.Second)
	c.takeovers = 0
	return c
}
