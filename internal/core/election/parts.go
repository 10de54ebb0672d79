// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

const (
	// A node that is offered a group waits at most applyTime for its rules. It keeps them for prepareTime, because offers come in rounds.
	applyTime   = time.Second
	prepareTime = 3 * time.Second
	// formerGone is how long the kernel of a former owner must be gone until its connections are given up.
	formerGone = 3 * time.Second
)

// role is the Part of all addresses of a group. Lists are names with commas, so that roles can be compared.
type role struct {
	owner              bool
	former, successors string
	next, head         model.NodeName
}

// prepared is what a node has done for an offer.
type prepared struct {
	from    model.NodeName
	at      time.Time
	version uint64 // of the Parts that pass packets to from
}

// SetRulesApplied tells that the rules follow Parts of a version, or never will.
func (m *Machine) SetRulesApplied(version uint64) {
	m.applied = version
	for _, g := range m.preparing {
		g.waits = false
		m.at(g, m.now)
	}
	m.preparing = nil
}

// prepare reports whether this node may take an offer. It must first pass packets to the owner: it would reset their connections.
func (m *Machine) prepare(g *group, c replication.Claim) bool {
	if m.cfg.DrainTimeout == 0 || !c.Announced {
		return true
	}
	if g.prepared.from != c.Owner {
		g.prepared, m.reparts = prepared{c.Owner, m.now, m.parts + 1}, true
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
func (m *Machine) formerAfter(g *group, c replication.Claim, why Cause) (previous replication.PreviousOwners) {
	if m.cfg.DrainTimeout == 0 || !c.Announced || !slices.Contains(g.IDs, c.ServiceID) {
		return previous
	}
	nodes := c.PreviousOwners.List()
	if why != kernel && why != unlinked && c.Owner != "" {
		nodes = slices.Insert(nodes, 0, c.Owner)
	}
	nodes = slices.DeleteFunc(nodes, func(n model.NodeName) bool { return n == m.cfg.Self })
	return replication.NewPreviousOwners(nodes...)
}

// formerNow returns the former owners of a group of this node that still count.
func (m *Machine) formerNow(g *group, c replication.Claim) (previous replication.PreviousOwners) {
	if c.PreviousOwners == previous {
		return previous
	}
	// lasted reports whether a time has passed since something began.
	lasted := func(since time.Time, d time.Duration) bool {
		if !since.IsZero() && m.now.Before(since.Add(d)) {
			m.at(g, since.Add(d))
			return false
		}
		return !since.IsZero()
	}
	if lasted(cmp.Or(g.taken, m.settled), m.cfg.DrainTimeout) {
		return previous
	}
	return replication.NewPreviousOwners(slices.DeleteFunc(c.PreviousOwners.List(), func(n model.NodeName) bool {
		return !m.belongs(n) || lasted(m.members.Gone(n, m.ownLinks(g)), formerGone)
	})...)
}

// formerOwners returns those of this node's groups that it should watch: first the ones that may be dead.
func (m *Machine) formerOwners() []model.NodeName {
	if m.cfg.DrainTimeout == 0 {
		return nil
	}
	var all []model.NodeName
	for _, g := range m.groups {
		if g.role.owner {
			all = append(all, split(g.role.former)...)
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	all = append(slices.DeleteFunc(slices.Clone(all), m.alive), slices.DeleteFunc(all, func(n model.NodeName) bool { return !m.alive(n) })...)
	return all[:min(len(all), maxWatched)]
}

// cast brings the role of a group up to date.
func (m *Machine) cast(g *group) {
	if !m.cfg.Rules {
		return
	}
	c, r := m.claim(g), role{}
	if end := g.prepared.at.Add(prepareTime); g.prepared.from != c.Owner || !m.now.Before(end) {
		g.prepared = prepared{}
	} else if c.Owner != "" {
		m.at(g, end)
	}
	chain := append([]model.NodeName{c.Owner}, c.PreviousOwners.List()...)
	if place := slices.Index(chain, m.cfg.Self); place >= 0 {
		if r.owner, r.former = place == 0, join(c.PreviousOwners.List()); place+1 < len(chain) {
			r.next = chain[place+1]
		}
		if !r.owner {
			r.head = c.Owner
		}
		if g.ResetConnections && r.owner {
			r.successors = join(m.heirs(g, c.Owner))
		} else if g.ResetConnections {
			r.successors = string(c.Owner)
		}
	}
	if r.next = cmp.Or(g.prepared.from, r.next); r != g.role {
		m.rewatch = m.rewatch || r.former != g.role.former
		g.role, m.reparts = r, true
	}
}

// tellParts puts all parts into Ready, if one may have changed. Until this node knows the table, the rules of its last speaker stay.
func (m *Machine) tellParts() {
	if !m.cfg.Rules || m.settled.IsZero() || m.stopped && !m.going || m.work >= mostWork || !m.reparts && m.ready.Responder == nil && m.laid == m.layout {
		return
	}
	m.parts, m.reparts, m.laid = m.parts+1, false, m.layout
	m.ready.Roles = &ruleset.Roles{Version: m.parts}
	for _, g := range m.groups {
		if g.role == (role{}) {
			continue
		}
		for _, ip := range g.Addresses {
			p := ruleset.Role{
				VIP: ip, Owner: g.role.owner, PreviousOwners: split(g.role.former), Backups: split(g.role.successors),
				Next: m.hop(ip, g.role.next), Head: m.hop(ip, g.role.head),
			}
			for _, a := range g.answers {
				if p.Owner && a.IP == ip && a.Probe == l2.NoProbe {
					p.Interfaces = append(p.Interfaces, a.Interface.Index)
				}
			}
			m.ready.Roles.List = append(m.ready.Roles.List, p)
		}
	}
}

// hop returns the way to a node for the packets of an address: in the network of the address, or else in that of the speakers.
func (m *Machine) hop(ip netip.Addr, node model.NodeName) ruleset.Hop {
	if node == "" {
		return ruleset.Hop{}
	}
	theirs := m.table.Record(node).Interfaces
	for _, near := range []netip.Addr{ip, m.plan.Speakers[node].Addr()} {
		for i := range m.links {
			own := &m.links[i]
			for _, l := range theirs {
				j := slices.IndexFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr().Is4() == ip.Is4() && own.OnSubnet(p.Addr()) })
				if j >= 0 && own.OnSubnet(near) && l.OnSubnet(near) {
					return ruleset.Hop{own.Index, l.Addrs[j].Addr()}
				}
			}
		}
	}
	return ruleset.Hop{}
}

func split(names string) (nodes []model.NodeName) {
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == ',' }) {
		nodes = append(nodes, model.NodeName(name))
	}
	return nodes
}

func join(nodes []model.NodeName) (names string) {
	for _, n := range nodes {
		names += "," + string(n)
	}
	return strings.TrimPrefix(names, ",")
}
