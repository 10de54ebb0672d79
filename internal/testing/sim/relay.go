// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// applyTime is the longest that a kernel needs for new rules.
const applyTime = 30 * time.Millisecond

// apply gives the kernel of a node its rules, as speaker/datapath does. They outlive the speaker.
func (c *Cluster) apply(n *node, s *speaker, parts *ruleset.Roles) {
	if c.cfg.Fingerprint {
		c.fingerprint.roles(parts)
	}
	s.applying = max(s.applying, c.now) + time.Microsecond + c.upTo(applyTime)
	c.After(s.applying-c.now, func() {
		if n.speaker == s && !c.RulesHang {
			n.parts = parts.List
			c.input(n, func(s *speaker) { s.owners.SetRulesApplied(parts.Version) })
		}
	})
}

// Chain returns the nodes that a packet passes if none of them knows its connection. If there is a loop, the last one is there twice. A
// former owner that passes the packet to the owner, and gets it back, is there only once.
func (c *Cluster) Chain(ip netip.Addr) (chain []model.NodeName) {
	first := c.byName[c.Owner(ip)]
	if first == nil || first.off {
		return nil
	}
	for n := cmp.Or(c.at(first.part(ip).Head), first); n != nil && !n.off; n = c.at(n.part(ip).Next) {
		if chain = append(chain, n.name); slices.Contains(chain[:len(chain)-1], n.name) {
			break
		}
	}
	if !slices.Contains(chain, first.name) {
		return slices.Insert(chain, 0, first.name)
	}
	return chain
}

func (n *node) part(ip netip.Addr) ruleset.Role {
	if i := slices.IndexFunc(n.parts, func(p ruleset.Role) bool { return p.VIP == ip }); i >= 0 {
		return n.parts[i]
	}
	return ruleset.Role{}
}

// at returns the node that a hop leads to; nil for the zero Hop.
func (c *Cluster) at(hop ruleset.Hop) *node {
	if !hop.Addr.IsValid() {
		return nil
	}
	return c.nodes[slices.IndexFunc(c.nodes, func(o *node) bool { return c.address(Network(hop.Interface-1), o.number) == hop.Addr })]
}
