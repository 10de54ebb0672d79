// SPDX-License-Identifier: Apache-2.0

package election

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// heir returns the machine of one of forty nodes, which has just taken a group from the first of the others. It watches nobody.
func heir() (m *Machine, g *group, others []model.NodeName) {
	rng := rand.New(rand.NewPCG(1, 1))
	m, p := forty(rng)
	shuffle(rng, m)
	others = slices.DeleteFunc(slices.Clone(p.Nodes), func(n model.NodeName) bool { return n == m.cfg.Self })
	for i, node := range others {
		m.SetMember(node, i > 0)
	}
	m.SetInterfaces([]Interface{{Interface: replication.Interface{Name: "eth0", Up: true, Addrs: []netip.Prefix{netip.MustParsePrefix("10.0.0.99/24")}}}})
	m.members.Ready()
	m.settled, g = m.now, m.groups[0]
	m.publish()
	m.merge(claimOf(g, others[0], 1))
	m.locate(g)
	m.take(g, m.claim(g), kernel, false)
	return m, g, others
}

func claimOf(g *group, node model.NodeName, epoch uint64) replication.Claim {
	return replication.Claim{VIP: g.Key, Epoch: epoch, Owner: node, ServiceID: g.IDs[0], Announced: true}
}

// An owner learns of a later claim by a node that it does not watch. If it has only just taken over, the other node was first. It must
// give way: in a partition that it has not noticed yet, its claim would count all nodes for its side, and win against the larger one.
func TestLateHeirGivesWay(t *testing.T) {
	t.Parallel()
	for after, keeps := range map[time.Duration]bool{time.Millisecond: false, time.Minute: true} {
		m, g, others := heir()
		m.now = m.now.Add(after)
		m.merge(claimOf(g, others[1], 9))
		if m.decide(g); (m.claim(g).Owner == m.cfg.Self) != keeps {
			t.Errorf("%v after it took over, %s has the claim %+v", after, m.cfg.Self, m.claim(g))
		}
	}
}

// During a partition, a group moves on to a third node. Afterwards only the node in the middle knows both owners, and it tells.
func TestOwnersAreIntroduced(t *testing.T) {
	t.Parallel()
	for name, meet := range map[string]func(m *Machine, g *group, first model.NodeName){
		"the first owner is back": func(m *Machine, g *group, first model.NodeName) {
			m.SetMember(first, true)
			m.decide(g)
		},
		"the first owner tells its claim": func(m *Machine, g *group, first model.NodeName) {
			m.Receive(&replication.Message{Sender: first, Claims: []replication.Claim{claimOf(g, first, 1)}})
		},
	} {
		m, g, others := heir()
		m.merge(claimOf(g, others[1], 9))
		m.decide(g)
		clear(m.news)
		m.Tick(m.now.Add(time.Millisecond))
		meet(m, g, others[0])
		if told := m.message(others[0]).Claims; len(told) != 1 || told[0].Owner != others[1] {
			t.Errorf("%s: it is told %+v, want the claim of %s", name, told, others[1])
		}
	}
}

// The link of an owner was deaf for a moment, and only the news of that has reached an heir. The heir shows the owner what it is about
// to act on, and the owner corrects it.
func TestOldRecordMovesNothing(t *testing.T) {
	t.Parallel()
	owner, g, others := heir()
	c, old := owner.claim(g), owner.table.Record(owner.cfg.Self)
	old.Version, old.Interfaces = old.Version-1, slices.Clone(old.Interfaces)
	old.Interfaces[0].Up, old.Interfaces[0].Isolated = false, true

	m := New(Config{Self: others[1]})
	m.Tick(owner.now)
	m.SetPlan(Plan{Groups: owner.plan.Groups, Nodes: owner.plan.Nodes, Speakers: map[model.NodeName]netip.AddrPort{c.Owner: {}}})
	m.SetInterfaces([]Interface{})
	m.SetMember(c.Owner, true)
	m.mergeRecord(old)
	g = m.groups[0]
	m.locate(g)
	if _, why, _ := m.vacant(g, c); why != unlinked {
		t.Fatalf("with the old record, the cause is %q", why)
	}
	owner.Receive(m.message(c.Owner))
	m.Receive(owner.message(m.cfg.Self))
	if since, why, _ := m.vacant(g, c); !since.IsZero() {
		t.Errorf("the heir takes over, because %s", why)
	}
}

// Two tables stay different. The pauses between repairs grow to their limit, and differ from node to node.
func TestRepairsBackOff(t *testing.T) {
	t.Parallel()
	pauses := map[time.Duration]bool{}
	for clock := range uint64(10) {
		m, _, others := heir()
		m.cfg.Liveness.Clock = clock
		var asked []time.Time
		for range 100 {
			m.now = m.now.Add(liveness.HeartbeatInterval)
			clear(m.news)
			if m.repair(others[1], 1); len(m.news) > 0 {
				asked = append(asked, m.now)
			}
		}
		first, last := asked[1].Sub(asked[0]), asked[len(asked)-1].Sub(asked[len(asked)-2])
		if pauses[last] = true; first != liveness.HeartbeatInterval || last < maxRepairPause*3/4 || last > maxRepairPause {
			t.Errorf("the first pause is %v, and the last one %v", first, last)
		}
	}
	if len(pauses) == 1 {
		t.Errorf("all nodes make the same pause: %v", pauses)
	}
}
