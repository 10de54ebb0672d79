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
)

// forty returns the machine of one of forty nodes with two scores, and its plan, with an address in each of three networks.
func forty(rng *rand.Rand) (*Machine, Plan) {
	p := Plan{Speakers: map[model.NodeName]netip.AddrPort{}}
	var candidates []announce.Candidate
	for i := range 40 {
		node := model.NodeName(fmt.Sprintf("n%02d", i))
		p.Nodes, p.Speakers[node] = append(p.Nodes, node), netip.AddrPort{}
		candidates = append(candidates, announce.Candidate{Node: node, Score: min(1, rng.IntN(5))})
	}
	for network := range byte(3) {
		ip := netip.AddrFrom4([4]byte{10, 0, network, 200})
		p.Groups = append(p.Groups, announce.Group{Key: ip, Addresses: []netip.Addr{ip}, IDs: []uint64{1}, Candidates: candidates})
	}
	m := New(Config{Self: p.Nodes[rng.IntN(len(p.Nodes))]})
	delete(p.Speakers, m.cfg.Self)
	m.Tick(time.Unix(1_800_000_000, 0))
	m.SetPlan(p)
	return m, p
}

// shuffle gives each node some of the first two networks, and makes some nodes dead or sick.
func shuffle(rng *rand.Rand, m *Machine) {
	for i, node := range m.plan.Nodes {
		before := m.table.Record(node)
		r := replication.NodeRecord{Node: node, Version: before.Version + 1, Stage: replication.StageReady, Unhealthy: rng.IntN(8) == 0}
		for network := range byte(1 + rng.IntN(2)) {
			own := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, network, byte(1 + i)}), 24)
			r.Interfaces = append(r.Interfaces, replication.Interface{Name: fmt.Sprint("eth", network), Up: rng.IntN(8) > 0, Addrs: []netip.Prefix{own}})
		}
		m.table.MergeRecord(r)
		m.replaceNetworks(&before, &r)
		m.SetMember(node, rng.IntN(8) > 0)
	}
}

// An owner beyond the reach of a node has four other heirs.
func TestBeyond(t *testing.T) {
	t.Parallel()
	beyond, all := 0, 0
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		m, p := forty(rng)
		for range 3 {
			m.decideAll()
			for _, g := range m.groups {
				m.locate(g)
				for _, owner := range p.Nodes {
					if g.owner, all = placeOf(owner), all+1; !m.beyond(g) {
						continue
					}
					beyond++
					if heirs := m.heirs(g, owner); len(heirs) < maxHeirs || slices.Contains(heirs, m.cfg.Self) {
						t.Fatalf("seed %d: %v at %s is beyond the reach of %s, and has the heirs %v", seed, g.Key, owner, m.cfg.Self, heirs)
					}
				}
			}
			shuffle(rng, m)
		}
	}
	if beyond < all/10 {
		t.Errorf("only %d of %d owners are beyond reach", beyond, all)
	}
}

// Services that come one by one must not have a ring of all nodes each.
func TestRingsAreShared(t *testing.T) {
	t.Parallel()
	m, p := forty(rand.New(rand.NewPCG(1, 1)))
	fewer := p
	fewer.Groups = p.Groups[1:]
	m.SetPlan(fewer)
	m.SetPlan(p)
	if &m.groups[0].rings[0] != &m.groups[1].rings[0] {
		t.Error("a new group has rings of its own")
	}
}
