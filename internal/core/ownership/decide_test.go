// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

// An owner learns of a later claim by a node that it does not watch. If it has only just taken over, the other node was first. It must
// give way: in a partition that it has not noticed yet, its claim would count all nodes for its side, and win against the larger one.
func TestLateHeirGivesWay(t *testing.T) {
	t.Parallel()
	for after, keeps := range map[time.Duration]bool{time.Millisecond: false, time.Minute: true} {
		rng := rand.New(rand.NewPCG(1, 1))
		m, p := forty(rng)
		shuffle(rng, m)
		for _, node := range p.Nodes {
			m.SetMember(node, node != m.cfg.Self)
		}
		m.SetLinks([]Link{{Link: claims.Link{Name: "eth0", Up: true, Addrs: []netip.Prefix{netip.MustParsePrefix("10.0.0.99/24")}}}})
		m.members.Ready()
		m.settled = m.now
		m.publish()

		g, others := m.groups[0], slices.DeleteFunc(p.Nodes, func(n lb.NodeName) bool { return n == m.cfg.Self })
		dead := claims.Claim{Address: g.Key, Epoch: 1, Node: others[0], Service: g.IDs[0], Announced: true}
		m.merge(dead)
		m.locate(g)
		m.take(g, dead, kernel, false)

		m.now = m.now.Add(after)
		m.merge(claims.Claim{Address: g.Key, Epoch: 9, Node: others[1], Service: g.IDs[0], Announced: true})
		if m.decide(g); (m.claim(g).Node == m.cfg.Self) != keeps {
			t.Errorf("%v after it took over, %s has the claim %+v", after, m.cfg.Self, m.claim(g))
		}
	}
}
