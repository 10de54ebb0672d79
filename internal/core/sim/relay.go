// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
)

// applyTime is the longest that a kernel needs for new rules.
const applyTime = 30 * time.Millisecond

// apply gives the kernel of a node its rules, as speaker/rules does. They outlive the speaker.
func (c *Cluster) apply(n *node, s *speaker, parts *ownership.Parts) {
	s.applying = max(s.applying, c.now) + time.Microsecond + c.upTo(applyTime)
	c.After(s.applying-c.now, func() {
		if n.speaker == s && !c.RulesHang {
			n.parts = parts.List
			c.input(n, func(s *speaker) { s.owners.SetApplied(parts.Version) })
		}
	})
}

// Chain returns the nodes that a packet passes if none of them knows its connection. If there is a loop, the last one is there twice.
func (c *Cluster) Chain(ip netip.Addr) (chain []lb.NodeName) {
	for n := c.byName[c.Owner(ip)]; n != nil && !n.off; {
		if chain = append(chain, n.name); slices.Contains(chain[:len(chain)-1], n.name) {
			break
		}
		i := slices.IndexFunc(n.parts, func(p ownership.Part) bool { return p.Address == ip && p.Next.Addr.IsValid() })
		if i < 0 {
			break
		}
		next := n.parts[i].Next
		n = c.nodes[slices.IndexFunc(c.nodes, func(o *node) bool { return c.address(Network(next.Link-1), o.number) == next.Addr })]
	}
	return chain
}
