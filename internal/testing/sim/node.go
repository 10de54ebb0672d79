// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

type node struct {
	name   model.NodeName
	number uint16 // the last part of its addresses
	ports  [2]Port
	skew   time.Duration // of its clock

	off, frozen bool
	closed      bool // a firewall drops the messages between speakers
	noAPI, sick bool
	alarms      int      // see election.Ready
	informing   bool     // a plan is on its way
	wanted      bool     // it has a speaker Pod
	speaker     *speaker // nil: none runs

	parts []ruleset.Role // its kernel has the rules for them
}

// speaker is one life of a speaker.
type speaker struct {
	owners *election.Machine
	wire   *l2.Machine
	lease  time.Time
	listen bool
	next   time.Time     // when owners wants to be told the time
	alarm  time.Duration // when an event wakes the speaker; 0: never
	inbox  []func(*speaker)
	member []bool          // for each node
	missed []time.Duration // when memberlist gives it up

	applying time.Duration // when the kernel has its last rules
}

// Time returns the right time. The clocks of the nodes are a little ahead.
func (c *Cluster) Time() time.Time { return time.Unix(1_800_000_000, 0).Add(c.now) }

func (c *Cluster) clock(n *node) time.Time { return c.Time().Add(n.skew) }

// Start starts the speakers of nodes, and switches the nodes on. A speaker that runs is killed first.
func (c *Cluster) Start(names ...model.NodeName) {
	for _, name := range names {
		c.trace("start %s", name)
		n := c.byName[name]
		c.end(n)
		n.off, n.frozen, n.wanted, n.skew = false, false, true, c.upTo(20*time.Second)
		wire := l2.DefaultConfig()
		if c.cfg.NoProbe {
			wire.Probe = 0
		}
		n.speaker = &speaker{
			owners: election.New(election.Config{
				Self: name, Addr: c.address(LAN, n.number), Liveness: liveness.Config{DeadInterval: c.cfg.DeadInterval, Clock: 1 + c.rng.Uint64()>>2},
				ProxyTimeout: c.cfg.ProxyTimeout, SpreadDelay: election.DefaultSpreadDelay, Rules: c.cfg.DrainTimeout > 0, DrainTimeout: c.cfg.DrainTimeout,
			}),
			wire: l2.New(wire), member: make([]bool, len(c.nodes)), missed: make([]time.Duration, len(c.nodes)),
		}
		c.input(n, func(s *speaker) { s.owners.SetInterfaces(c.links(n)); s.owners.SetUnhealthy(n.sick) })
	}
	c.inform()
}

// Stop ends a speaker as SIGTERM does. If the node is going, it has no speaker Pod afterwards.
func (c *Cluster) Stop(name model.NodeName, going bool) {
	c.trace("stop %s, going: %v", name, going)
	c.byName[name].wanted = !going
	c.input(c.byName[name], func(s *speaker) { s.owners.Stop(going) })
	c.inform()
}

// Kill ends a speaker as SIGKILL does.
func (c *Cluster) Kill(name model.NodeName) {
	c.trace("kill %s", name)
	c.end(c.byName[name])
}

// end removes the speaker of a node, and notes whether what it knew is lost.
func (c *Cluster) end(n *node) {
	last := n.speaker
	if n.speaker = nil; c.cfg.Large {
		return
	}
	for _, g := range c.groups {
		owner := c.Owner(g.Key)
		knows := func(o *node) bool { return o.speaker.claim(g.Key).Owner == owner }
		errs := func(o *node) bool { return o.speaker.claim(g.Key).Owner != "" }
		if last.claim(g.Key).Owner == owner && !slices.ContainsFunc(c.nodes, knows) && (g.Owner != owner || slices.ContainsFunc(c.nodes, errs)) {
			c.forgot[g.Key] = true
		}
	}
}

// claim returns what a speaker, which may be nil, has in its table for an address.
func (s *speaker) claim(ip netip.Addr) (found replication.Claim) {
	if s != nil {
		for _, c := range s.owners.Claims() {
			if c.VIP == ip {
				found = c
			}
		}
	}
	return found
}

// Believes returns the owner of an address in the table of a speaker.
func (c *Cluster) Believes(name model.NodeName, ip netip.Addr) model.NodeName {
	return c.byName[name].speaker.claim(ip).Owner
}

// Spreading reports whether an address may still move at the end of a cold start.
func (c *Cluster) Spreading() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		return n.speaker != nil && slices.ContainsFunc(n.speaker.owners.Claims(), func(c replication.Claim) bool { return c.Provisional })
	})
}

// PowerOff ends the speaker and the kernel of a node.
func (c *Cluster) PowerOff(name model.NodeName) {
	c.trace("power off %s", name)
	c.end(c.byName[name])
	c.byName[name].off, c.byName[name].parts = true, nil
}

// SetPaused lets a speaker stand still, or go on. If all is set, the kernel stands still, too.
func (c *Cluster) SetPaused(name model.NodeName, frozen, all bool) {
	c.trace("%s stands still: %v, with its kernel: %v", name, frozen, all)
	n := c.byName[name]
	if n.frozen, n.off = frozen, frozen && all; n.speaker == nil || frozen {
		return
	}
	inbox := n.speaker.inbox
	n.speaker.inbox = nil
	for _, do := range append(inbox, func(*speaker) {}) {
		c.input(n, do)
	}
	c.inform()
}

// SetFirewalled closes or opens the port for messages between speakers.
func (c *Cluster) SetFirewalled(name model.NodeName, closed bool) {
	c.trace("port 7946 of %s is closed: %v", name, closed)
	c.byName[name].closed = closed
}

// SetAPI says whether a node reaches the API server.
func (c *Cluster) SetAPI(name model.NodeName, reached bool) {
	c.byName[name].noAPI = !reached
	c.inform()
}

// SetUnhealthy says whether kube-proxy hangs on a node.
func (c *Cluster) SetUnhealthy(name model.NodeName, sick bool) {
	c.byName[name].sick = sick
	c.input(c.byName[name], func(s *speaker) { s.owners.SetUnhealthy(sick) })
}

// Status returns what a speaker says of the others.
func (c *Cluster) Status(name model.NodeName) election.Status {
	return c.byName[name].speaker.owners.Status()
}

// Alarms returns how often the speakers of a node have wanted to report at once.
func (c *Cluster) Alarms(name model.NodeName) int { return c.byName[name].alarms }

// Monitored returns the nodes that a speaker watches.
func (c *Cluster) Monitored(name model.NodeName) (nodes []model.NodeName) {
	for _, n := range c.byName[name].speaker.owners.Liveness().Nodes {
		if n.Monitored {
			nodes = append(nodes, n.Node)
		}
	}
	return nodes
}

func (c *Cluster) links(n *node) []election.Interface {
	var out []election.Interface
	for net := range mesh + 1 {
		wire, ip := linkOf(net, n.number), c.address(net, n.number)
		l := election.Interface{Interface: replication.Interface{Name: wire.Name, MAC: wire.MAC, Up: net == mesh || n.ports[net] != Unplugged}, Index: wire.Index}
		switch {
		case net == mesh:
			l.Addrs = []netip.Prefix{netip.PrefixFrom(ip, ip.BitLen())}
		case l.Up: // as with systemd-networkd, a link without a carrier has no address
			l.Addrs = []netip.Prefix{netip.PrefixFrom(ip, ip.BitLen()-16)}
		}
		if net == LAN && l.Up && !c.cfg.NoGateway {
			l.Gateway = c.address(LAN, gateway)
		}
		out = append(out, l)
	}
	return out
}

// inform gives each speaker that reaches the API server its plan, after a moment.
func (c *Cluster) inform() {
	for _, n := range c.nodes {
		if n.informing {
			continue
		}
		n.informing = true
		c.After(c.upTo(50*time.Millisecond), func() {
			if n.informing = false; n.noAPI || !c.reaches(n, LAN) || n.speaker == nil {
				return
			}
			plan := election.Plan{Groups: c.groups, Nodes: c.names, Speakers: make(map[model.NodeName]netip.AddrPort, len(c.nodes))}
			for _, other := range c.nodes {
				if other != n && other.wanted {
					plan.Speakers[other.name] = netip.AddrPortFrom(c.address(LAN, other.number), 7946)
				}
			}
			c.input(n, func(s *speaker) { s.owners.SetPlan(plan) })
		})
	}
}

// gossip is memberlist: it finds a speaker soon, and gives one up after two to four seconds. In a large cluster that takes up to four
// times as long (driver/gossip).
func (c *Cluster) gossip() {
	least := time.Duration(min(1+(len(c.nodes)-1)/24, 4)) * 2 * time.Second
	for _, n := range c.nodes {
		s := n.speaker
		if s == nil || n.frozen {
			continue
		}
		changes := map[model.NodeName]bool{}
		for i, other := range c.nodes {
			heard := other != n && other.speaker != nil && !other.frozen && c.talks(n, other)
			if heard || s.missed[i] == 0 {
				s.missed[i] = c.now + least + c.upTo(least)
			}
			if member := heard || s.member[i] && c.now < s.missed[i]; member != s.member[i] {
				s.member[i], changes[other.name] = member, member
			}
		}
		if len(changes) > 0 {
			c.input(n, func(s *speaker) {
				for name, member := range changes { // in any order
					s.owners.SetMember(name, member)
				}
			})
		}
	}
}

// input gives a speaker the time and an input, and does its work. That is what speaker/failover does.
func (c *Cluster) input(n *node, do func(*speaker)) {
	s, now := n.speaker, c.clock(n)
	if s == nil {
		return
	}
	if n.frozen {
		s.inbox = append(s.inbox, do)
		return
	}
	var r election.Ready
	if c.Step == nil {
		r = s.step(now, do)
	} else {
		r = c.timedStep(s, now, do)
	}
	if !c.cfg.Large {
		if err := s.owners.CheckInvariants(); err != nil {
			panic(fmt.Sprintf("sim: seed %d, at %v: %v", c.cfg.Seed, c.now, err))
		}
	}
	if c.cfg.Fingerprint {
		c.fingerprint.step(c.now, n.name, s.owners, &r)
	}
	if s.lease, s.next = s.owners.Lease(), s.owners.Next(); r.Responder != nil {
		s.wire.Set(now, *r.Responder)
		s.listen = r.Responder.ReceiveAll
		for _, a := range r.Responder.VIPs {
			if c.cfg.Large && !slices.Contains(c.concerns[a.IP], n) {
				c.concerns[a.IP] = append(c.concerns[a.IP], n)
			}
		}
	}
	if r.Assignments != nil {
		c.apply(n, s, new(ruleset.NewRoles(r.Assignments)))
	}
	if r.Alarm {
		n.alarms++
	}
	for _, p := range r.Probes {
		c.transmit(n, p)
	}
	for i := range r.Send {
		c.send(n, &r.Send[i])
	}
	if s.owners.Done() {
		c.end(n)
		return
	}
	for now.Before(s.lease) && !s.wire.Next().IsZero() && !s.wire.Next().After(now) {
		for _, p := range s.wire.Tick(now, nil) {
			c.transmit(n, p)
		}
	}
	c.wake(n)
}

func (s *speaker) step(now time.Time, do func(*speaker)) election.Ready {
	s.owners.Tick(now)
	do(s)
	if s.owners.NeedsResponderState() {
		s.owners.SetResponderState(s.wire.State())
	}
	return s.owners.Ready()
}

func (c *Cluster) timedStep(s *speaker, now time.Time, do func(*speaker)) (r election.Ready) {
	c.Step(func() { r = s.step(now, do) })
	return r
}

func (c *Cluster) send(from *node, e *replication.Envelope) {
	if c.Sent != nil {
		c.Sent(from.name, len(e.To)*len(gossip.EncodeMessage(&e.Message)))
	}
	if c.cfg.Trace != nil && len(e.Claims)+len(e.Records) > 0 {
		c.trace("%s to %v: %v %v", from.name, e.To, e.Claims, brief(e.Records))
	}
	for _, name := range e.To {
		if to := c.byName[name]; c.talks(from, to) && !c.drops(LAN, from, name) && !c.lost() {
			c.After(c.upTo(delay), func() { c.input(to, func(s *speaker) { s.owners.Receive(&e.Message) }) })
		}
	}
}

func brief(records []replication.NodeRecord) (out []any) {
	for _, r := range records {
		out = append(out, r.Node, r.Stage, r.Interfaces[LAN].Up, r.Interfaces[Second].Up)
	}
	return out
}

// wake makes sure that a speaker gets the time when one of its machines wants it.
func (c *Cluster) wake(n *node) {
	s, now := n.speaker, c.clock(n)
	next := s.next
	if wire := s.wire.Next(); !wire.IsZero() && wire.Before(next) && now.Before(s.lease) {
		next = wire
	}
	at := c.now + max(next.Sub(now), time.Microsecond)
	if s.alarm != 0 && s.alarm <= at {
		return
	}
	s.alarm = at
	c.After(at-c.now, func() {
		if n.speaker == s && s.alarm == at {
			s.alarm = 0
			c.input(n, func(*speaker) {})
		}
	})
}
