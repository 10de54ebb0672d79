// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about a migration: another load balancer on the nodes answers for VIPs, too.

// forEachOtherLB runs a test for both ways in which another load balancer answers.
func forEachOtherLB(t *testing.T, test func(*testing.T, sim.OtherLB)) {
	t.Helper()
	for name, lb := range map[string]sim.OtherLB{"like kube-vip": sim.KernelLB, "like MetalLB": sim.UserSpaceLB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, lb)
		})
	}
}

// inheritGroups creates eight Services whose VIPs another load balancer announces from one node, and returns the VIPs.
func (w *world) inheritGroups(node model.NodeName, lb sim.OtherLB) (vips []netip.Addr) {
	for host := range uint16(8) {
		g := w.NewGroup(sim.LAN, 200+host)
		g.Tentative = nil
		w.SetOtherLB(node, g.Key, lb)
		w.addGroups(g)
		vips = append(vips, g.Key)
	}
	return vips
}

// wantAnswering checks that only the speaker of one node answers for a VIP.
func (w *world) wantAnswering(vip netip.Addr, want model.NodeName) {
	if got := w.Answering(vip); !slices.Equal(got, nodeList{want}) {
		w.fail("at %v, the speakers of %v answer for %v, want that of %s", w.Now(), got, vip, want)
	}
}

// The node that announces a VIP keeps it, and its speaker answers before the other load balancer stops.
func TestIncumbentKeepsVIP(t *testing.T) {
	t.Parallel()
	forEachOtherLB(t, func(t *testing.T, lb sim.OtherLB) {
		t.Helper()
		runWithSeeds(t, sim.Config{}, []int{2, 9}, 2, func(w *world, incumbent model.NodeName) nodeList {
			vips := w.inheritGroups(incumbent, lb)
			w.Run(1500 * ms)
			for _, vip := range vips {
				w.wantAnswering(vip, incumbent)
				w.SetOtherLB(incumbent, vip, sim.NoOtherLB)
			}
			w.wantServedFor(2*time.Second, vips[0])
			return nil
		})
	})
}

// Herald is installed beside the other load balancer, and some speakers start late. No VIP moves.
func TestIncumbentInColdStart(t *testing.T) {
	t.Parallel()
	const incumbent = "n1"
	forEachOtherLB(t, func(t *testing.T, lb sim.OtherLB) {
		t.Helper()
		for seed, late := range []nodeList{{}, {}, {"n1"}, {"n1"}, {"n2", "n3"}, {"n2", "n3"}} {
			t.Run(fmt.Sprintf("seed %d, late %v", seed, late), func(t *testing.T) {
				w := newWorld(sim.Config{Seed: uint64(seed), Nodes: 3, IPv6: seed%2 == 1}, t.Fatalf)
				w.SetGroups()
				vips := w.inheritGroups(incumbent, lb)
				w.Run(time.Second)
				w.Start(w.allExcept(late...)...)
				w.Run(20 * time.Second)
				w.Start(late...)
				w.Run(3 * time.Second)
				for _, vip := range vips {
					w.wantAnswering(vip, incumbent)
					w.SetOtherLB(incumbent, vip, sim.NoOtherLB)
				}
				w.Run(15 * time.Second)
				w.wantConverged()
				w.wantNoMoves()
			})
		}
	})
}

// A Service is created during the migration, and the other load balancer is the first to announce it.
func TestIncumbentOfNewService(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, incumbent model.NodeName) nodeList {
		g := w.NewGroup(sim.LAN, 200)
		w.SetOtherLB(incumbent, g.Key, sim.KernelLB)
		w.addGroups(g)
		w.Run(5 * time.Second)
		w.wantAnswering(g.Key, incumbent)
		return nil
	})
}

// The other load balancer begins to announce a VIP after Herald has, and later moves it. Herald follows each time.
func TestOwnerFollowsIncumbent(t *testing.T) {
	t.Parallel()
	forEachOtherLB(t, func(t *testing.T, lb sim.OtherLB) {
		t.Helper()
		runWithSeeds(t, sim.Config{}, []int{2, 9}, 2, func(w *world, owner model.NodeName) nodeList {
			for _, incumbent := range []model.NodeName{w.other(owner), owner} {
				w.SetOtherLB(incumbent, w.vip, lb)
				w.Run(2500 * ms)
				w.wantAnswering(w.vip, incumbent)
				w.SetOtherLB(incumbent, w.vip, sim.NoOtherLB)
				w.Run(10 * time.Second)
			}
			return anyMoves
		})
	})
}

// All nodes answer, as with kube-proxy in IPVS mode without strictARP. The VIP does not go round forever.
func TestAllNodesAreIncumbents(t *testing.T) {
	t.Parallel()
	runWithSeeds(t, sim.Config{}, []int{2, 4}, 2, func(w *world, _ model.NodeName) nodeList {
		for _, node := range w.Nodes() {
			w.SetOtherLB(node, w.vip, sim.KernelLB)
		}
		w.Run(30 * time.Second)
		owner := w.Answering(w.vip)[0]
		for range 30 {
			w.Run(time.Second)
			w.wantAnswering(w.vip, owner)
		}
		for _, node := range w.Nodes() {
			w.SetOtherLB(node, w.vip, sim.NoOtherLB)
		}
		w.Run(time.Minute) // until the periodic announcement
		return anyMoves
	})
}

// An incumbent does not get a VIP that it would have to give back, or must not have.
func TestIncumbentRanksLast(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(g *announce.Group, incumbent model.NodeName){
		"it is no candidate": removeCandidate,
		"others are preferred": func(g *announce.Group, incumbent model.NodeName) {
			for i, c := range g.Candidates {
				if c.Node != incumbent {
					g.Candidates[i].Score = 1
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runWithSeeds(t, sim.Config{}, []int{3}, 2, func(w *world, owner model.NodeName) nodeList {
				incumbent := w.other(owner)
				w.editGroup(w.vip, func(g *announce.Group) { edit(g, incumbent) })
				w.SetOtherLB(incumbent, w.vip, sim.KernelLB)
				for range 200 {
					w.Run(50 * ms)
					w.wantAnswering(w.vip, owner)
				}
				w.SetOtherLB(incumbent, w.vip, sim.NoOtherLB)
				w.Run(time.Minute) // until the periodic announcement
				return anyMoves
			})
		})
	}
}
