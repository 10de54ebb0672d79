// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
)

const (
	// A node that is offered a group waits at most applyTime for its rules. It keeps them for prepareTime, because offers come in rounds.
	applyTime   = time.Second
	prepareTime = 3 * time.Second
	// formerGone is how long the kernel of a former owner must be gone until its connections are given up.
	formerGone = 3 * time.Second
)

// Parts is what the rules in the kernel depend on (rule 9).
type Parts struct {
	// Version is for SetApplied.
	Version uint64
	// List has the addresses that this node owns, still has connections of, or is about to take.
	List []Part
}

// Part is what this node does for one address.
type Part struct {
	Address netip.Addr
	// Owner means that this node has the claim. Links are the indexes of those on which it has announced the address.
	Owner bool
	Links []int
	// Former are the nodes that have had the address before its owner, and still serve their connections.
	Former []lb.NodeName
	// Next gets the packets of connections that this node does not know; zero: no node does.
	Next Hop
	// Head is the owner, if this node is a former one. It gets such packets instead if they come straight from a client that has not
	// learnt of the move yet: their connection may be one of a node before this one in the chain.
	Head Hop
	// Successors need the connections of this node to wake their clients; none unless the group asks for that.
	Successors []lb.NodeName
}

// Hop is a neighbour on a link, which is given by its index.
type Hop struct {
	Link int
	Addr netip.Addr
}

// role is the Part of all addresses of a group. Lists are names with commas, so that roles can be compared.
type role struct {
	owner              bool
	former, successors string
	next, head         lb.NodeName
}

// prepared is what a node has done for an offer.
type prepared struct {
	from    lb.NodeName
	at      time.Time
	version uint64 // of the Parts that pass packets to from
}

// SetApplied tells that the rules follow Parts of a version, or never will.
func (m *Machine) SetApplied(version uint64) {
	m.applied = version
	for _, g := range m.preparing {
		g.waits = false
		m.at(g, m.now)
	}
	m.preparing = nil
}

// prepare reports whether this node may take an offer. It must first pass packets to the owner: it would reset their connections.
func (m *Machine) prepare(g *group, c claims.Claim) bool {
	if m.cfg.RelayLimit == 0 || !c.Announced {
		return true
	}
	if g.prepared.from != c.Node {
		g.prepared, m.reparts = prepared{c.Node, m.now, m.parts + 1}, true
	}
	limit := g.prepared.at.Add(applyTime)
	if m.applied >= g.prepared.version || !m.now.Before(limit) {
		return true
	}
	if m.at(g, limit); !g.waits {
		g.waits, m.preparing = true, append(m.preparing, g)
	}
	return false
}

// formerAfter returns the former owners of a group once this node has taken it.
func (m *Machine) formerAfter(g *group, c claims.Claim, why Cause) string {
	if m.cfg.RelayLimit == 0 || !c.Announced || !slices.Contains(g.IDs, c.Service) {
		return ""
	}
	nodes := split(c.Former)
	if why != kernel && why != unlinked && c.Node != "" {
		nodes = slices.Insert(nodes, 0, c.Node)
	}
	nodes = slices.DeleteFunc(nodes, func(n lb.NodeName) bool { return n == m.cfg.Self })
	return join(nodes[:min(len(nodes), claims.MaxFormer)])
}

// formerNow returns the former owners of a group of this node that still count.
func (m *Machine) formerNow(g *group, c claims.Claim) string {
	if c.Former == "" {
		return ""
	}
	// lasted reports whether a time has passed since something began.
	lasted := func(since time.Time, d time.Duration) bool {
		if !since.IsZero() && m.now.Before(since.Add(d)) {
			m.at(g, since.Add(d))
			return false
		}
		return !since.IsZero()
	}
	if lasted(cmp.Or(g.taken, m.settled), m.cfg.RelayLimit) {
		return ""
	}
	return join(slices.DeleteFunc(split(c.Former), func(n lb.NodeName) bool {
		return !m.belongs(n) || lasted(m.members.Gone(n, m.ownLinks(g)), formerGone)
	}))
}

// formerOwners returns those of this node's groups that it should watch: first the ones that may be dead.
func (m *Machine) formerOwners() []lb.NodeName {
	if m.cfg.RelayLimit == 0 {
		return nil
	}
	var all []lb.NodeName
	for _, g := range m.groups {
		if g.role.owner {
			all = append(all, split(g.role.former)...)
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	all = append(slices.DeleteFunc(slices.Clone(all), m.alive), slices.DeleteFunc(all, func(n lb.NodeName) bool { return !m.alive(n) })...)
	return all[:min(len(all), maxWatched)]
}

// cast brings the role of a group up to date.
func (m *Machine) cast(g *group) {
	if !m.cfg.Rules {
		return
	}
	c, r := m.claim(g), role{}
	if end := g.prepared.at.Add(prepareTime); g.prepared.from != c.Node || !m.now.Before(end) {
		g.prepared = prepared{}
	} else if c.Node != "" {
		m.at(g, end)
	}
	chain := append([]lb.NodeName{c.Node}, split(c.Former)...)
	if place := slices.Index(chain, m.cfg.Self); place >= 0 {
		if r.owner, r.former = place == 0, c.Former; place+1 < len(chain) {
			r.next = chain[place+1]
		}
		if !r.owner {
			r.head = c.Node
		}
		if g.Wake && r.owner {
			r.successors = join(m.heirs(g, c.Node))
		} else if g.Wake {
			r.successors = string(c.Node)
		}
	}
	if r.next = cmp.Or(g.prepared.from, r.next); r != g.role {
		m.rewatch = m.rewatch || r.former != g.role.former
		g.role, m.reparts = r, true
	}
}

// tellParts puts all parts into Ready, if one may have changed. Until this node knows the table, the rules of its last speaker stay.
func (m *Machine) tellParts() {
	if !m.cfg.Rules || m.settled.IsZero() || m.stopped && !m.going || m.work >= mostWork || !m.reparts && m.ready.Wanted == nil && m.laid == m.layout {
		return
	}
	m.parts, m.reparts, m.laid = m.parts+1, false, m.layout
	m.ready.Parts = &Parts{Version: m.parts}
	for _, g := range m.groups {
		if g.role == (role{}) {
			continue
		}
		for _, ip := range g.Addresses {
			p := Part{
				Address: ip, Owner: g.role.owner, Former: split(g.role.former), Successors: split(g.role.successors),
				Next: m.hop(ip, g.role.next), Head: m.hop(ip, g.role.head),
			}
			for _, a := range g.answers {
				if p.Owner && a.IP == ip && a.Probe == l2.NoProbe {
					p.Links = append(p.Links, a.Link.Index)
				}
			}
			m.ready.Parts.List = append(m.ready.Parts.List, p)
		}
	}
}

// hop returns the way to a node for the packets of an address: in the network of the address, or else in that of the speakers.
func (m *Machine) hop(ip netip.Addr, node lb.NodeName) Hop {
	if node == "" {
		return Hop{}
	}
	theirs := m.table.Record(node).Links
	for _, near := range []netip.Addr{ip, m.plan.Speakers[node].Addr()} {
		for i := range m.links {
			own := &m.links[i]
			for _, l := range theirs {
				j := slices.IndexFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr().Is4() == ip.Is4() && own.Has(p.Addr()) })
				if j >= 0 && own.Has(near) && l.Has(near) {
					return Hop{own.Index, l.Addrs[j].Addr()}
				}
			}
		}
	}
	return Hop{}
}

func split(names string) (nodes []lb.NodeName) {
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == ',' }) {
		nodes = append(nodes, lb.NodeName(name))
	}
	return nodes
}

func join(nodes []lb.NodeName) (names string) {
	for _, n := range nodes {
		names += "," + string(n)
	}
	return strings.TrimPrefix(names, ",")
}
