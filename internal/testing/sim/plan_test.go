// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about Services that change, and about speakers whose plans are stale.

// A Service has no endpoints for a while. Nobody answers meanwhile, and afterwards the VIP is on the same node.
func TestTemporaryEndpointLoss(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.requestMove(w.vip, w.other(owner)) // away from where a new election would put it
		w.Run(time.Second)
		w.wantOwner(w.vip, w.other(owner))
		w.Moves = nil

		w.editGroup(w.vip, func(g *announce.Group) {
			g.Candidates = nil
			g.Move = model.Move{}
			g.Owner = ""
		})
		w.Run(5 * time.Second)
		if got := w.Answering(w.vip); got != nil {
			w.fail("%v answer without endpoints", got)
		}
		w.editGroup(w.vip, func(g *announce.Group) { g.Candidates = w.allCandidates() })
		return nil
	})
}

// A second VIP joins the group of the first one, and later leaves it.
func TestRegroup(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		joining := w.vip.Next()
		previousOwner := w.Owner(joining)
		separate := w.Groups()
		merged := slices.Delete(w.Groups(), 1, 2)
		merged[0].Addresses = []netip.Addr{w.vip, joining}
		merged[0].IDs = slices.Concat(separate[0].IDs, separate[1].IDs)
		for _, groups := range [][]announce.Group{merged, separate} {
			w.SetGroups(groups...)
			w.Run(3 * time.Second)
			w.wantOwner(joining, owner)
		}
		return nodeList{previousOwner}
	})
}

// A VIP joins a group with a lower key, and its own group ends in the same plan. Its claim does not expire.
func TestVIPJoinsEarlierGroup(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Seed: 1, Nodes: 3}, t.Errorf)
	w.start()
	g := w.Groups()[0]
	joining := w.Groups()[1].Key
	g.Addresses = []netip.Addr{g.Key, joining}
	w.SetGroups(g)
	w.Run(70 * time.Second)
	for _, node := range w.Nodes() {
		if got := w.OwnerInTable(node, joining); got != g.Owner {
			t.Errorf("in the table of %s, the owner of %v is %q, want %s", node, joining, got, g.Owner)
		}
	}
}

// The owner misses a change that makes its claim stale. A backup takes over, and keeps the VIP.
func TestOwnerWithoutAPIServer(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(g *announce.Group, owner model.NodeName){
		"the Service is created again": func(g *announce.Group, _ model.NodeName) {
			g.IDs = []uint64{1}
			g.Tentative = g.Addresses
			g.Owner = ""
		},
		"its endpoints leave": removeCandidate,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
				w.SetAPIReachable(owner, false)
				w.editGroup(w.vip, func(g *announce.Group) { edit(g, owner) })
				w.Run(4 * time.Second)
				w.wantMovedFrom(w.vip, owner)
				w.Run(70 * time.Second)
				return nodeList{owner}
			})
		})
	}
}

// A VIP is given to a new Service long after the one in its owner's plan was deleted.
func TestProlongedAPIServerOutage(t *testing.T) {
	t.Parallel()
	runWithSeeds(t, sim.Config{}, []int{3, 9}, 2, func(w *world, owner model.NodeName) nodeList {
		w.SetAPIReachable(owner, false)
		w.SetGroups(w.Groups()[1:]...)
		w.Run(5 * time.Minute)
		w.addGroups(w.NewGroup(sim.LAN, 128))
		w.Run(4 * time.Second)
		w.wantMovedFrom(w.vip, owner)
		return nodeList{owner}
	})
}

// The group has a different key in the owner's stale plan. The owner and its backup must not flood the network with
// competing claims.
func TestPlansWithDifferentKeys(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3, 9}, func(w *world, owner model.NodeName) nodeList {
		newKey := w.NewGroup(sim.LAN, 150).Key
		w.editGroup(w.vip, func(g *announce.Group) { g.Addresses = []netip.Addr{w.vip, newKey} })
		w.Run(2 * time.Second)
		w.SetAPIReachable(owner, false)
		w.keepCandidates(w.vip, w.other(w.neighbourhood(owner)[1:]...))
		w.editGroup(w.vip, func(g *announce.Group) {
			g.Key = newKey
			g.Addresses = []netip.Addr{newKey}
		})

		const seconds = 5
		sent := 0
		w.OnSend = func(_ model.NodeName, datagrams int) { sent += datagrams }
		w.Run(seconds * time.Second)
		if rate := sent / seconds / len(w.Nodes()); rate > 200 {
			w.fail("%d datagrams per node and second, want at most 200", rate)
		}
		w.SetAPIReachable(owner, true)
		return anyMoves
	})
}

// A Service gets endpoints again, and its owner does not learn of that.
func TestOwnerMissesNewEndpoints(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.editGroup(w.vip, func(g *announce.Group) { g.Candidates = nil })
		w.Run(time.Second)
		w.SetAPIReachable(owner, false)
		w.editGroup(w.vip, func(g *announce.Group) { g.Candidates = w.allCandidates() })
		w.wantServedWithin(2*time.Second, w.vip)
		return nodeList{owner}
	})
}

// The older of two Services that share a VIP is deleted, and the owner does not learn of that. The VIP stays.
func TestOwnerMissesDeletionOfSharingService(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.editGroup(w.vip, func(g *announce.Group) { g.IDs = []uint64{g.IDs[0], 1} })
		w.Run(time.Second)
		w.SetAPIReachable(owner, false)
		w.editGroup(w.vip, func(g *announce.Group) { g.IDs = g.IDs[1:] })
		return nil
	})
}
