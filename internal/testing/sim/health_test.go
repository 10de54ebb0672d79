// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

const (
	// hungFailoverTime is the longest time until a VIP has left a node whose user space hangs.
	hungFailoverTime = 4 * time.Second
	// diagnosisTime is the longest time until the VIPs of a world have left a node that forwards nothing.
	diagnosisTime = 10 * time.Second
	// verificationTime is enough for the checks of user space to pass on all nodes of a world.
	verificationTime = 15 * time.Second
)

// runHealthScenario is runScenario for a cluster with clients, in which the health checks have passed. These take
// minutes of simulated time, so they run only once in each IP family.
func runHealthScenario(t *testing.T, cfg sim.Config, sizes []int, play scenario) {
	t.Helper()
	runWithSeeds(t, cfg, sizes, 2, func(w *world, owner model.NodeName) nodeList {
		w.StartClients()
		w.Run(verificationTime)
		return play(w, owner)
	})
}

// wantReported checks whether a node reports a failed health check.
func (w *world) wantReported(node model.NodeName, want bool) {
	report := w.Status(node).Failures
	if reported := len(report) > 0; reported != want {
		w.fail("at %v, %s reports %+v", w.Now(), node, report)
	}
}

// wantNoVIPsOn checks that the clients send nothing to a node.
func (w *world) wantNoVIPsOn(node model.NodeName) {
	for _, g := range w.Groups() {
		w.wantMovedFrom(g.Key, node)
	}
}

// movesOf returns how often a VIP has moved.
func (w *world) movesOf(vip netip.Addr) int {
	return len(slices.DeleteFunc(slices.Clone(w.Moves), func(move sim.Move) bool { return move.VIP != vip }))
}

// prefer gives one node the highest score for a VIP.
func (w *world) prefer(vip netip.Addr, node model.NodeName) {
	w.editGroup(vip, func(g *announce.Group) {
		i := slices.IndexFunc(g.Candidates, func(c announce.Candidate) bool { return c.Node == node })
		g.Candidates[i].Score = 1
	})
}

func TestHungNode(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.HangNode(owner, true)
		w.Run(time.Second)
		w.wantServedFor(hungFailoverTime-time.Second, w.vip) // ARP is answered all the time
		w.wantNoVIPsOn(owner)
		if hung := w.Status(w.Owner(w.vip)).Hung; !slices.Equal(hung, nodeList{owner}) {
			w.fail("the new owner reports %v as hung", hung)
		}
		w.HangNode(owner, false)
		return nodeList{owner}
	})
}

func TestShortHang(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		for _, d := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second} {
			w.HangNode(owner, true)
			w.Run(d)
			w.HangNode(owner, false)
			w.Run(3 * time.Second)
		}
		return nil
	})
}

// Rejected connections look like a node without processes. But its speaker still answers for the VIPs.
func TestRejectingFirewall(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetRejecting(owner, true)
		w.wantServedFor(20*time.Second, w.vip)
		w.SetRejecting(owner, false)
		return nil
	})
}

// The proxy goes on answering while it probes the VIP that it takes over.
func TestNoGapAfterProxying(t *testing.T) {
	t.Parallel()
	runScenario(
		t,
		sim.Config{ProxyTimeout: 5 * time.Second},
		usualSizes,
		func(w *world, owner model.NodeName) nodeList {
			w.Kill(owner)
			w.Run(time.Second)
			w.wantServedFor(8*time.Second, w.vip)
			w.wantMovedFrom(w.vip, owner)
			return nodeList{owner}
		},
	)
}

func TestFlushedRules(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.prefer(w.vip, owner)
		w.SetRulesFlushed(owner, true)
		w.wantServedFor(diagnosisTime, w.vip)
		w.wantNoVIPsOn(owner)

		// It routes the probes on to the new owner, which does not count. And it gets no new VIP.
		var added []announce.Group
		for i := range uint16(10) {
			added = append(added, w.NewGroup(sim.LAN, 140+i))
		}
		w.addGroups(added...)
		w.Run(3 * time.Minute)
		w.wantNoVIPsOn(owner)
		w.wantReported(owner, true)
		w.wantMovesOnlyFrom(owner)

		w.SetRulesFlushed(owner, false)
		w.Run(5 * time.Second)
		w.wantReported(owner, false)
		w.wantOwner(w.vip, owner)
		return anyMoves
	})
}

// The VIP follows the nodes that still work, and stays when there is none.
func TestRulesFlushedOneByOne(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{2, 3, 4}, func(w *world, _ model.NodeName) nodeList {
		for range w.Nodes() {
			owner := w.Owner(w.vip)
			if !w.Forwards(owner, w.vip) {
				w.fail("at %v, the VIP is on the broken node %s", w.Now(), owner)
			}
			w.SetRulesFlushed(owner, true)
			w.Run(diagnosisTime + 2*time.Second)
		}
		w.Run(5 * time.Minute)
		w.wantReported(w.Owner(w.vip), true)
		if moves := w.movesOf(w.vip); moves != len(w.Nodes())-1 {
			w.fail("the VIP has moved %d times: %v", moves, w.Moves)
		}
		return anyMoves
	})
}

// A VIP that fails over to a broken node moves on.
func TestBrokenBackup(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{3, 4}, func(w *world, owner model.NodeName) nodeList {
		working := w.other(owner)
		for _, node := range w.allExcept(owner, working) {
			w.SetRulesFlushed(node, true)
		}
		w.PowerOff(owner)
		w.Run(diagnosisTime)
		w.wantOwner(w.vip, working)
		return anyMoves
	})
}

// Only the VIP that fails on the node leaves it.
func TestOneVIPFails(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.DropConnection = func(through model.NodeName, vip netip.Addr) bool { return through == owner && vip == w.vip }
		w.Run(diagnosisTime)
		w.wantMovedFrom(w.vip, owner)
		w.Run(time.Minute)
		if len(w.Moves) != 1 {
			w.fail("moves: %v", w.Moves)
		}
		return nodeList{owner}
	})
}

// While clients succeed, nothing is sent. A hundred VIPs leave a broken node in time, within the budget.
func TestManyVIPsOnBrokenNode(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) nodeList {
		syns := 0
		w.OnSYN = func(model.NodeName) { syns++ }
		var added []announce.Group
		for i := range uint16(300) {
			added = append(added, w.NewGroup(sim.LAN, 1000+i))
		}
		w.addGroups(added...)
		w.Run(10 * time.Second)
		if syns > 0 {
			w.fail("%d probes at rest", syns)
		}
		w.SetRulesFlushed(owner, true)
		w.Run(diagnosisTime)
		w.wantNoVIPsOn(owner)
		if limit := 2 * health.MaxRate * 10; syns > limit {
			w.fail("%d probes in 10 s, want at most %d", syns, limit)
		}
		return nodeList{owner}
	})
}

// A node forwards nothing, but nobody uses its VIPs.
func TestNoClients(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) nodeList {
		w.OnSYN = func(from model.NodeName) { w.fail("%s sends a probe", from) }
		w.SetRulesFlushed(owner, true)
		w.Run(time.Minute)
		w.wantReported(owner, false)
		return nil
	})
}

// A tenant that makes its own Service fail on a node moves no other VIP, and none that it shares.
func TestTenantMovesOnlyItsOwn(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) nodeList {
		// The tenant's Service has a VIP of its own, and shares w.vip with the victim.
		own := w.NewGroup(sim.LAN, 140)
		w.Services[w.vip] = append(w.Services[w.vip], w.Services[own.Key]...)
		w.editGroup(w.vip, func(g *announce.Group) {
			g.Addresses = append(slices.Clone(g.Addresses), own.Key)
			g.Tentative = own.Tentative
			g.Services = slices.Concat(g.Services, own.Services)
			g.IDs = slices.Concat(g.IDs, own.IDs)
		})
		w.DropConnection = func(through model.NodeName, vip netip.Addr) bool {
			return through == owner && vip == own.Key
		}
		w.Run(time.Minute)
		w.wantReported(owner, true)
		return nil
	})
}

func TestBrokenPods(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.DropConnection = func(_ model.NodeName, vip netip.Addr) bool { return vip == w.vip }
		w.Run(diagnosisTime)
		failures := w.Status(owner).Failures
		if len(failures) != 1 || failures[0].NodeAtFault() || failures[0].Target.Addr() != w.vip {
			w.fail("the owner reports %+v", failures)
		}
		for _, node := range w.allExcept(owner) {
			w.wantReported(node, false)
		}
		w.Run(time.Minute)
		w.DropConnection = nil
		w.Run(3 * time.Second)
		w.wantReported(owner, false)
		return nil
	})
}

// Half of the Pods are broken, or all of them fail and recover again and again.
func TestFlakyPods(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{2, 3}, func(w *world, _ model.NodeName) nodeList {
		rng := rand.New(rand.NewPCG(1, 2))
		w.DropConnection = func(model.NodeName, netip.Addr) bool { return rng.IntN(2) == 0 }
		w.Run(3 * time.Minute)
		for i := range 40 {
			w.DropConnection = func(model.NodeName, netip.Addr) bool { return i%2 == 0 }
			w.Run(time.Duration(rng.Int64N(int64(6 * time.Second))))
		}
		return nil
	})
}

// A NetworkPolicy denies all but the Pod's own node. The VIP must not move there.
func TestNetworkPolicy(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{3, 7}, func(w *world, owner model.NodeName) nodeList {
		podNode := w.other(owner)
		w.Services[w.vip][0].Endpoints = []model.NodeEndpoints{{Node: podNode, Count: 1}}
		w.DropConnection = func(through model.NodeName, vip netip.Addr) bool {
			return vip == w.vip && through != podNode
		}
		w.Run(2 * time.Minute)
		w.wantReported(owner, true)
		return nil
	})
}

// Whichever node has the VIP is overloaded. The VIP moves once, and back if its first node is preferred.
func TestFaultFollowsVIP(t *testing.T) {
	t.Parallel()
	for preferred, want := range map[bool]int{false: 1, true: 2} {
		runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
			if preferred {
				w.prefer(w.vip, owner)
			}
			w.DropConnection = func(through model.NodeName, vip netip.Addr) bool {
				return vip == w.vip && through == w.Owner(vip)
			}
			w.Run(5 * time.Minute)
			if moves := w.movesOf(w.vip); moves != want {
				w.fail("the VIP has moved %d times, want %d: %v", moves, want, w.Moves)
			}
			w.DropConnection = nil
			w.Run(5 * time.Second)
			return anyMoves
		})
	}
}

// Under overload, a connection succeeds now and then. That does not show that the VIP works on its new owner.
func TestPartialLossFollowsVIP(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, []int{2}, func(w *world, _ model.NodeName) nodeList {
		rng := rand.New(rand.NewPCG(1, 2))
		w.DropConnection = func(through model.NodeName, vip netip.Addr) bool {
			overloaded := vip == w.vip && through == w.Owner(vip)
			return overloaded && rng.IntN(10) > 0
		}
		w.Run(5 * time.Minute)
		if moves := w.movesOf(w.vip); moves > 4 {
			w.fail("the VIP has moved %d times in five minutes: %v", moves, w.Moves)
		}
		w.DropConnection = nil
		w.Run(10 * time.Second)
		return anyMoves
	})
}

// The rules of a hung kube-proxy go on working, so nothing moves.
func TestHungKubeProxy(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetKubeProxyHung(owner, true)
		w.wantServedFor(time.Minute, w.vip)
		return nil
	})
}

func TestKubeProxyHangsEverywhere(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, node := range w.Nodes() {
			w.SetKubeProxyHung(node, true)
			w.Run(time.Second)
		}
		w.Run(time.Minute)
		return nil
	})
}

func TestHealthChecksOff(t *testing.T) {
	t.Parallel()
	breakAll := func(w *world, owner model.NodeName) {
		w.SetRulesFlushed(owner, true)
		w.SetKubeProxyHung(owner, true)
		w.Run(30 * time.Second)
		w.HangNode(owner, true)
		w.Run(30 * time.Second)
		w.wantOwner(w.vip, owner)
		w.HangNode(owner, false)
	}
	t.Run("for the cluster", func(t *testing.T) {
		t.Parallel()
		runHealthScenario(t, sim.Config{NoHealthChecks: true}, []int{3}, func(w *world, owner model.NodeName) nodeList {
			w.OnSYN = func(from model.NodeName) { w.fail("%s sends a probe", from) }
			breakAll(w, owner)
			return nil
		})
	})
	t.Run("for a Service", func(t *testing.T) {
		t.Parallel()
		runHealthScenario(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) nodeList {
			w.editGroup(w.vip, func(g *announce.Group) { g.NoHealthChecks = true })
			w.Services[w.vip][0].NoHealthChecks = true
			breakAll(w, owner)
			if state := w.State(w.other(owner), w.vip); state == election.Owner {
				w.fail("a backup is in the state %v", state)
			}
			return nodeList{owner}
		})
	})
}
