// SPDX-License-Identifier: Apache-2.0

// Package sim runs clusters in simulated time, for tests. Each speaker is the real machines of the packages ownership,
// members and l2. The rest is modelled:
//
//	client, gateway            client                  a client has an ARP cache: when an entry changes, connections break
//	      |                      |
//	======+====+==== LAN ========|======               a switch can stop, and its ports can be blocked or split
//	           |          =======+==+=== Second
//	         eth0   node1   pub0 ---+                  a kernel answers for the addresses of its node
//	                mesh0                              the interface of a CNI leads nowhere
//
// Messages between speakers take the LAN. memberlist notices a change after seconds, and the API server tells of one after a
// moment. A seed makes every run repeatable.
package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// Config describes a cluster.
type Config struct {
	Seed uint64
	// Nodes is the number of nodes, n1 to nN. Their speakers do not run yet.
	Nodes int
	// NoGateway leaves the LAN without a gateway. The second network never has one.
	NoGateway bool
	// IPv6 gives the nodes IPv6 addresses only.
	IPv6 bool
	// Isolated lets nodes exchange no ARP or NDP with each other, as with a private VLAN.
	Isolated bool
	// Large makes a thousand nodes affordable: clients ask only when they are told to, a broadcast reaches only the nodes that it
	// concerns, and moves are never Early or Forgotten.
	Large bool
	// Loss is the part of the packets between nodes that is lost.
	Loss float64
	// DeadInterval, ProxyTimeout and DrainTimeout are those of package election.
	DeadInterval, ProxyTimeout, DrainTimeout time.Duration
	// NoProbe sets l2.Config.Probe to 0.
	NoProbe bool
	// Fingerprint enables Cluster.Fingerprint.
	Fingerprint bool
	// Trace is told what happens; it may be nil.
	Trace func(string)
}

// Move is a change in the cache of a client.
type Move struct {
	At       time.Duration
	VIP      netip.Addr
	From, To model.NodeName
	// Provisional means that From had taken the address in what it took for a cold start.
	Provisional bool
	// Forgotten means that the last speaker has ended that knew the owner, while the Service or a speaker still said otherwise.
	Forgotten bool
}

// Cluster is a cluster at one moment.
type Cluster struct {
	cfg    Config
	rng    random
	now    time.Duration
	events pace.TimerHeap[func()]

	fingerprint fingerprint

	nodes    []*node
	byName   map[model.NodeName]*node
	networks [2]network
	groups   []announce.Group
	names    []model.NodeName // sorted
	everyone []announce.Candidate
	concerns map[netip.Addr][]*node // the nodes that have ever answered for an address, with Large
	forgot   map[netip.Addr]bool    // see Move.Forgotten
	// Moves are all moves so far.
	Moves []Move
	// Drops says which packets on the LAN are lost, from a node to another one, or to the machines that are no nodes (""). It may be nil.
	// memberlist does not notice.
	Drops func(from, to model.NodeName) bool
	// RulesHang means that no kernel takes new rules.
	RulesHang bool
	// Sent is told of each datagram that a speaker sends to another one, and Step runs each step of a speaker. They may be nil.
	Sent func(from model.NodeName, datagrams int)
	Step func(step func())
}

// New makes a cluster.
func New(cfg Config) *Cluster {
	c := &Cluster{cfg: cfg, rng: random(cfg.Seed), byName: map[model.NodeName]*node{}, concerns: map[netip.Addr][]*node{}, forgot: map[netip.Addr]bool{}}
	for i := range cfg.Nodes {
		n := &node{name: model.NodeName(fmt.Sprint("n", i+1)), number: firstNode + uint16(i), wanted: true}
		c.nodes, c.byName[n.name] = append(c.nodes, n), n
	}
	c.names = slices.Sorted(slices.Values(c.Nodes()))
	for _, name := range c.names {
		c.everyone = append(c.everyone, announce.Candidate{Node: name})
	}
	for i := range c.networks {
		c.networks[i].cache = map[netip.Addr]l2.MAC{}
	}
	if !cfg.Large {
		c.every(700*time.Millisecond, c.browse)
	}
	c.every(time.Second, c.control)
	c.every(250*time.Millisecond, c.gossip)
	return c
}

// Nodes lists the names of all nodes.
func (c *Cluster) Nodes() []model.NodeName {
	names := make([]model.NodeName, len(c.nodes))
	for i, n := range c.nodes {
		names[i] = n.name
	}
	return names
}

// Now returns how much time has passed since New.
func (c *Cluster) Now() time.Duration { return c.now }

// Run lets time pass.
func (c *Cluster) Run(d time.Duration) {
	end := c.now + d
	for due, do, ok := c.events.Peek(); ok && due <= end; due, do, ok = c.events.Peek() {
		c.events.Pop()
		c.now = due
		do()
	}
	c.now = end
}

// After calls a function when that much time has passed.
func (c *Cluster) After(d time.Duration, do func()) { c.events.Add(c.now+d, do) }

func (c *Cluster) every(d time.Duration, do func()) {
	c.After(d, func() { do(); c.every(d, do) })
}

// upTo draws a time.
func (c *Cluster) upTo(limit time.Duration) time.Duration {
	return time.Duration(c.rng.Uint64() % uint64(limit))
}

func (c *Cluster) trace(format string, args ...any) {
	if c.cfg.Trace != nil {
		c.cfg.Trace(fmt.Sprintf("%8.3f ", c.now.Seconds()) + fmt.Sprintf(format, args...))
	}
}

// Group returns a group for a new Service whose address has that number in a network. All nodes are candidates, in a list that
// the groups share.
func (c *Cluster) Group(network Network, number uint16) announce.Group {
	ip := c.address(network, number)
	return announce.Group{Key: ip, Addresses: []netip.Addr{ip}, Tentative: []netip.Addr{ip}, IDs: []uint64{c.rng.Uint64()}, Candidates: c.everyone}
}

// Groups returns what the API server has.
func (c *Cluster) Groups() []announce.Group { return slices.Clone(c.groups) }

// SetGroups changes what the API server has.
func (c *Cluster) SetGroups(groups ...announce.Group) {
	c.groups = slices.SortedFunc(slices.Values(groups), func(a, b announce.Group) int { return a.Key.Compare(b.Key) })
	c.inform()
}

// control is the controller: it writes on each Service which node answers.
func (c *Cluster) control() {
	groups, answering, changed := c.Groups(), c.AllAnswering(), false
	for i := range groups {
		g := &groups[i]
		owners := slices.DeleteFunc(answering[g.Key], func(n model.NodeName) bool { return c.byName[n].noAPI || !c.reaches(c.byName[n], LAN) })
		if len(owners) == 1 && (owners[0] != g.Owner || g.Tentative != nil) {
			g.Owner, g.Tentative, changed = owners[0], nil, true
		}
	}
	if changed {
		c.SetGroups(groups...)
	}
}

// random is SplitMix64. Package math/rand is not for pure code.
type random uint64

// Uint64 returns the next number.
func (r *random) Uint64() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}
