// SPDX-License-Identifier: Apache-2.0

package election

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// newMachineWithPeers returns the machine of one of forty nodes with two scores, and its plan: a VIP in each of three
// subnets.
func newMachineWithPeers(rng *rand.Rand) (*Machine, Plan) {
	p := Plan{Speakers: map[model.NodeName]netip.AddrPort{}}
	var candidates []announce.Candidate
	for i := range 40 {
		node := model.NodeName(fmt.Sprintf("n%02d", i))
		p.Nodes = append(p.Nodes, node)
		p.Speakers[node] = netip.AddrPort{}
		candidates = append(candidates, announce.Candidate{Node: node, Score: min(1, rng.IntN(5))})
	}
	for subnet := range byte(3) {
		ip := netip.AddrFrom4([4]byte{10, 0, subnet, 200})
		g := announce.Group{Key: ip, Addresses: []netip.Addr{ip}, IDs: []uint64{1}, Candidates: candidates}
		p.Groups = p.Groups.With(g.Key, &g)
	}
	m := New(Config{Self: p.Nodes[rng.IntN(len(p.Nodes))]})
	delete(p.Speakers, m.cfg.Self)
	m.Tick(time.Unix(1_800_000_000, 0))
	m.SetPlan(p)
	return m, p
}

// randomizeNodes puts each node on one or two subnets, some on a third one too, and makes some nodes dead.
func randomizeNodes(rng *rand.Rand, m *Machine) {
	for i, node := range m.cluster.nodes {
		before := m.table.Record(node)
		after := replication.NodeRecord{
			Node: node, Version: before.Version + 1, Stage: replication.StageReady,
		}
		for subnet := range byte(1 + rng.IntN(2)) {
			own := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, subnet, byte(1 + i)}), 24)
			nic := replication.NICRecord{
				Name:  fmt.Sprint("eth", subnet),
				Up:    rng.IntN(8) > 0,
				Addrs: []netip.Prefix{own},
			}
			after.Interfaces = append(after.Interfaces, nic)
		}
		if rng.IntN(4) == 0 {
			third := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 2, byte(1 + i)}), 24)
			after.Interfaces[0].Addrs = append(after.Interfaces[0].Addrs, third)
		}
		m.table.MergeRecord(after)
		m.cluster.onRecordChanged(replication.RecordChange{Before: before, After: after})
		m.SetMember(node, rng.IntN(8) > 0)
	}
}

// An owner that is out of a node's scope has four other backups.
func TestScope(t *testing.T) {
	t.Parallel()
	var outOfScope, all int
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		m, p := newMachineWithPeers(rng)
		for range 3 {
			m.elector.reconcileDueGroups()
			for _, g := range m.plan.groups {
				all += len(p.Nodes)
				outOfScope += checkScope(t, m, g)
			}
			randomizeNodes(rng, m)
		}
	}
	if outOfScope < all/10 {
		t.Errorf("only %d of %d owners are out of scope", outOfScope, all)
	}
}

// checkScope tries each node as the owner of a group, and returns how many are out of scope.
func checkScope(t *testing.T, m *Machine, g *group) (outOfScope int) {
	t.Helper()
	m.cluster.updateOnSubnet(g)
	for _, owner := range m.cluster.nodes {
		g.scope.owner = ring.PositionOf(owner)
		if !m.ranker.ownerOutOfScope(g) {
			continue
		}
		outOfScope++
		if backups := m.ranker.backups(g, owner); len(backups) < maxBackups || slices.Contains(backups, m.cfg.Self) {
			t.Fatalf("%v at %s is out of the scope of %s, and has the backups %v", g.Key, owner, m.cfg.Self, backups)
		}
	}
	return outOfScope
}

// Groups must share their rings even if the Services are created one at a time.
func TestRingsAreShared(t *testing.T) {
	t.Parallel()
	m, p := newMachineWithPeers(rand.New(rand.NewPCG(1, 1)))
	fewer := p
	fewer.Groups = p.Groups.With(m.plan.groups[0].Key, nil)
	m.SetPlan(fewer)
	m.SetPlan(p)
	if &m.plan.groups[0].rings[0] != &m.plan.groups[1].rings[0] {
		t.Error("a new group has rings of its own")
	}
}
