// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// maxApplyTime is the longest that a kernel needs to apply one set of nftables rules.
const maxApplyTime = 30 * time.Millisecond

// applyRules gives the kernel of a node the nftables rules for its roles, as speaker/datapath does. Sets of rules are
// applied in order, and outlive the speaker.
func (c *Cluster) applyRules(n *node, roles *ruleset.Roles) {
	if c.cfg.Fingerprint {
		c.fingerprint.roles(roles)
	}
	s := n.speaker
	s.rulesAppliedAt = max(s.rulesAppliedAt, c.now) + time.Microsecond + c.upTo(maxApplyTime)
	c.After(s.rulesAppliedAt-c.now, func() {
		if n.speaker != s || c.RulesHang {
			return
		}
		n.roles = roles.List
		c.step(n, func(m *election.Machine) { m.SetRulesApplied(roles.Version) })
	})
}

// HandoffChain returns the nodes that a client's packet for a VIP visits if none of them has a conntrack entry for it.
// If the packet loops, the last node appears twice. A previous owner that receives the packet from the client, and
// sends it to the head, is listed only at its position in the handoff chain.
func (c *Cluster) HandoffChain(vip netip.Addr) (chain []model.NodeName) {
	entry := c.byName[c.Owner(vip)]
	if entry == nil || entry.kernelDown {
		return nil
	}
	n := cmp.Or(c.nodeAt(entry.role(vip).Head()), entry)
	for n != nil && !n.kernelDown {
		loops := slices.Contains(chain, n.name)
		chain = append(chain, n.name)
		if loops {
			break
		}
		n = c.nodeAt(n.role(vip).Next())
	}
	if !slices.Contains(chain, entry.name) {
		return slices.Insert(chain, 0, entry.name)
	}
	return chain
}

// NextInHandoffChain returns the node to which a node forwards a VIP's packets if it has no conntrack entry for them,
// even if that next node is down. It returns "" at the end of the handoff chain.
func (c *Cluster) NextInHandoffChain(name model.NodeName, vip netip.Addr) model.NodeName {
	if next := c.nodeAt(c.byName[name].role(vip).Next()); next != nil {
		return next.name
	}
	return ""
}

// role returns the role for which the kernel of a node has rules. It is zero if there are none for the VIP.
func (n *node) role(vip netip.Addr) *ruleset.Role {
	if i := slices.IndexFunc(n.roles, func(r ruleset.Role) bool { return r.VIP == vip }); i >= 0 {
		return &n.roles[i]
	}
	return &ruleset.Role{}
}

// nodeAt returns the node that a hop leads to, or nil for the zero Hop.
func (c *Cluster) nodeAt(hop ruleset.Hop) *node {
	if !hop.Addr.IsValid() {
		return nil
	}
	seg := segmentOf(hop.Interface)
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return c.address(seg, n.host) == hop.Addr })
	return c.nodes[i]
}
