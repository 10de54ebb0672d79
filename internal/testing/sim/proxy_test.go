// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about speakers that are down while their nodes work, so that a backup proxies for them.

func TestSpeakerPaused(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		for _, pause := range []time.Duration{700 * ms, 10 * time.Second} {
			w.PauseSpeaker(owner, true)
			w.Run(failoverTime)
			w.wantServedFor(pause-failoverTime, w.vip)
			w.PauseSpeaker(owner, false)
			w.Run(time.Second)
		}
		return nil
	})
}

// The speakers restart one after the other. Clients are served throughout, and nothing moves.
func TestRollout(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, node := range w.Nodes() {
			w.Stop(node, false)
			w.Run(10 * ms)
			w.wantServedFor(time.Second, w.vip)
			w.Start(node)
			w.wantServedFor(time.Second, w.vip)
		}
		return nil
	})
}

// The table is lost with all speakers, so the owners come from the status of the Services. The speaker of one owner is
// back much later than the others.
func TestAllSpeakersReplaced(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.PowerOff(owner) // moves its VIPs away from where a new election would put them
		w.Run(3 * time.Second)
		w.Start(owner)
		w.Run(3 * time.Second)

		late := w.Owner(w.vip)
		for _, node := range w.Nodes() {
			w.Kill(node)
		}
		w.Start(w.allExcept(late)...)
		w.Run(3500 * ms)
		w.wantServedFor(10*time.Second, w.vip)
		w.Start(late)
		w.Run(10 * time.Second)
		w.ignoreUnproxiedMove(late)
		return nodeList{owner}
	})
}

// The other speakers run, while the owner's new Pod is not scheduled yet or has no IP. They check its kube-proxy at the
// IP of its Node.
func TestOwnersPodIsLate(t *testing.T) {
	t.Parallel()
	for name, pod := range map[string]sim.PodState{"pending": sim.PodPending, "no Pod": sim.NoPod} {
		t.Run(name+", one speaker replaced", func(t *testing.T) {
			t.Parallel()
			runHealthScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
				w.Stop(owner, false)
				w.SetPod(owner, pod)
				w.Run(8 * time.Second)
				w.Start(owner)
				return nil
			})
		})
		t.Run(name+", all speakers replaced", func(t *testing.T) {
			t.Parallel()
			runHealthScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
				w.replaceSpeakers(owner, pod)
				w.Run(3 * time.Second)
				w.wantServedFor(5*time.Second, w.vip)
				w.Start(owner)
				w.Run(5 * time.Second)
				w.ignoreUnproxiedMove(owner)
				return nil
			})
		})
	}
}

// After all speakers have restarted, no backup knows the owner's MAC address on the second network. The VIP there waits
// for the owner's speaker only as long as MetalLB waits for a silent one.
func TestOwnerCannotBeProxied(t *testing.T) {
	t.Parallel()
	t.Run("the speaker returns in time", func(t *testing.T) {
		t.Parallel()
		runHealthScenario(t, defaults, []int{3, 7}, func(w *world, _ model.NodeName) nodeList {
			owner := w.Owner(w.secondVIP)
			w.replaceSpeakers(owner, sim.PodPending)
			w.Run(4 * time.Second)
			w.Start(owner)
			return nil
		})
	})
	t.Run("the speaker stays away", func(t *testing.T) {
		t.Parallel()
		runHealthScenario(t, defaults, []int{3, 7}, func(w *world, _ model.NodeName) nodeList {
			owner := w.Owner(w.secondVIP)
			w.replaceSpeakers(owner, sim.PodPending)
			w.Run(6 * time.Second)
			w.wantMovedFrom(w.secondVIP, owner)
			w.wantServedFor(time.Second, w.secondVIP)
			w.Start(owner)
			return nodeList{owner}
		})
	})
}

// replaceSpeakers kills all speakers, and starts new ones except on the late node, whose Pod stays in the given state.
func (w *world) replaceSpeakers(late model.NodeName, pod sim.PodState) {
	for _, node := range w.Nodes() {
		w.Kill(node)
	}
	w.SetPod(late, pod)
	w.Start(w.allExcept(late)...)
}

// ignoreUnproxiedMove forgets the move that TestOwnerCannotBeProxied is about, if it has happened.
func (w *world) ignoreUnproxiedMove(owner model.NodeName) {
	w.Moves = slices.DeleteFunc(w.Moves, func(move sim.Move) bool {
		return move.VIP == w.secondVIP && move.From == owner
	})
}

// Without a Pod, a node that has failed loses its VIPs as quickly as any other.
func TestNodeWithoutPodFails(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.Stop(owner, false)
		w.SetPod(owner, sim.NoPod)
		w.Run(2 * time.Second)
		w.wantNoMoves()
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.vip)
		return nodeList{owner}
	})
}

func TestNodeFailsWhileProxied(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Kill(owner)
		w.Run(5 * time.Second)
		w.wantNoMoves()
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.vip)
		return nodeList{owner}
	})
}

func TestProxyTimeout(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ProxyTimeout: 10 * time.Second}
	runScenario(t, cfg, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.PauseSpeaker(owner, true)
		w.Run(cfg.ProxyTimeout)
		w.wantNoMoves()
		w.Run(3 * time.Second)
		w.wantMovedFrom(w.vip, owner)
		w.PauseSpeaker(owner, false)
		return nodeList{owner}
	})
}

// The Service has one Pod and externalTrafficPolicy Local, so a node that is not a candidate must proxy.
func TestProxyWithoutBackup(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ProxyTimeout: 5 * time.Second}
	runScenario(t, cfg, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.keepCandidates(w.vip, owner)
		w.Run(time.Second)
		w.Kill(owner)
		w.Run(failoverTime)
		w.wantServedFor(4*time.Second, w.vip)
		w.Start(owner)
		return nil
	})
}

// Where kube-proxy cannot be checked, nothing shows that the node of a crashed speaker still serves. It keeps its VIPs
// for as long as with MetalLB, even if the new speaker appears while a backup is already probing them.
func TestCrashWithoutEvidence(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ClosedPorts: []sim.Component{sim.KubeProxy}}
	runScenario(t, cfg, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Kill(owner)
		w.Run(failoverTime)
		w.wantServedFor(4300*ms, w.vip)
		w.Start(owner)
		w.Run(5 * time.Second)
		w.wantNoMoves()

		w.Kill(owner)
		w.Run(5500 * ms)
		w.wantMovedFrom(w.vip, owner)
		w.Start(owner)
		return nodeList{owner}
	})
}

// Behind a firewall, the owner's speaker answers the VIP probes of each attempt to take over. Only the attempt that
// succeeds, after that speaker has ended, is reported.
func TestTakeoverIsReportedAfterItsProbes(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ClosedPorts: []sim.Component{sim.KubeProxy, sim.Kubelet}}
	runScenario(t, cfg, []int{3}, func(w *world, owner model.NodeName) nodeList {
		w.SetFirewalled(owner, true)
		w.Run(15 * time.Second)
		w.wantNoMoves()
		if len(w.Takeovers) > 0 {
			w.fail("nothing has moved, but the speakers have reported %v", w.Takeovers)
		}

		w.Kill(owner)
		w.Run(10 * time.Second)
		want := election.Takeover{Key: w.vip, From: owner, Cause: election.CauseSpeakerDown}
		if !slices.Contains(w.Takeovers, want) {
			w.fail("the speakers have reported %v, want %v among them", w.Takeovers, want)
		}
		w.SetFirewalled(owner, false)
		w.Start(owner)
		return nodeList{owner}
	})
}

// While the switch is down, the owner's speaker stalls, and so probes its VIPs again. Nothing moves.
func TestOwnerProbesAgainWhileUnheard(t *testing.T) {
	t.Parallel()
	runWithSeeds(t, sim.Config{}, []int{3}, 16, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.secondVIP)
		w.SetSwitch(sim.LAN, false)
		w.Run(time.Second)
		w.PauseSpeaker(owner, true)
		w.Run(260 * ms)
		w.PauseSpeaker(owner, false)
		w.Run(2200 * ms)
		w.SetSwitch(sim.LAN, true)
		return nil
	})
}

// An owner behind a firewall keeps its VIPs, because it answers the probes for them. Its backup reports that, unless
// kube-proxy shows that the node serves.
func TestOwnerOnlyAnswersARP(t *testing.T) {
	t.Parallel()
	for name, closed := range map[string][]sim.Component{"gossip": nil, "all": {sim.KubeProxy, sim.Kubelet}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, sim.Config{ClosedPorts: closed}, []int{3}, func(w *world, owner model.NodeName) nodeList {
				wantReported := func(want bool) {
					reports := func(n model.NodeName) bool { return slices.Contains(w.Status(n).ARPOnly, owner) }
					if got := slices.ContainsFunc(w.allExcept(owner), reports); got != want {
						t.Errorf("at %v, %s is reported as ARPOnly: %t, want %t", w.Now(), owner, got, want)
					}
				}
				w.SetFirewalled(owner, true)
				w.Run(3 * time.Second)
				wantReported(false)
				w.Run(7 * time.Second)
				for range 100 { // through several more attempts to take over
					wantReported(closed != nil)
					w.Run(100 * ms)
				}
				w.SetFirewalled(owner, false)
				w.Run(5 * time.Second)
				wantReported(false)
				return nil
			})
		})
	}
}

// The Pod of a speaker that has long been down is deleted. The time for its replacement counts from then.
func TestSpeakerReplacedLate(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Kill(owner)
		w.Run(20 * time.Second)
		w.Stop(owner, true)
		w.wantServedFor(3*time.Second, w.vip)
		w.Start(owner)
		return nil
	})
}

// The owner's heartbeats return just after it has answered a VIP probe. The first one may echo a time before that
// answer, so that only the second one proves its recovery. No state changes then, but the ARPOnly report must end.
func TestARPOnlyReportEnds(t *testing.T) {
	t.Parallel()
	cfg := defaults
	cfg.ClosedPorts = []sim.Component{sim.KubeProxy, sim.Kubelet}
	runWithSeeds(t, cfg, []int{3}, 16, func(w *world, owner model.NodeName) nodeList {
		reports := func(n model.NodeName) bool { return slices.Contains(w.Status(n).ARPOnly, owner) }
		wasReported := false
		w.DropMessage = func(from, _ model.NodeName, _ *replication.Message) bool {
			wasReported = wasReported || slices.ContainsFunc(w.allExcept(owner), reports)
			return from == owner && !wasReported
		}
		w.Run(12 * time.Second)
		if !wasReported {
			t.Errorf("%s was never reported as ARPOnly", owner)
		}
		if slices.ContainsFunc(w.allExcept(owner), reports) {
			t.Errorf("%s is still reported as ARPOnly", owner)
		}
		return anyMoves
	})
}
