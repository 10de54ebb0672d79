// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about speakers that cannot reach each other: partitions, one-way losses and firewalls.

// When a partition heals, all VIPs stay where the larger side has them.
func TestPartition(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{5, 9}, func(w *world, owner model.NodeName) nodeList {
		for _, d := range []time.Duration{2 * time.Second, 20 * time.Second} {
			smallSide := nodeList{owner, w.other(owner)}
			setPorts(w.Cluster, smallSide, sim.LAN, sim.Partitioned)
			w.Run(d)
			var owners nodeList
			for _, g := range w.Groups() {
				owners = append(owners, w.Owner(g.Key))
			}
			setPorts(w.Cluster, smallSide, sim.LAN, sim.Forwarding)
			w.Run(12 * time.Second)
			for i, g := range w.Groups() {
				w.wantOwner(g.Key, owners[i])
			}
			owner = w.Owner(w.vip)
		}
		return anyMoves
	})
}

// The owner's last link probe to the only other node on its side was lost. That node is still a reference host, so the
// owner does not consider itself isolated, and the larger side wins.
func TestPartitionAfterLostLinkProbe(t *testing.T) {
	t.Parallel()
	runWithSeeds(t, sim.Config{}, []int{3}, 8, func(w *world, owner model.NodeName) nodeList {
		peer := w.other(owner)
		lost := false
		w.FilterNeighbourPacket = func(from model.NodeName, p *l2.Packet) bool {
			onLAN := p.Interface == int(sim.LAN)+1
			drop := !lost && onLAN && p.IsLinkProbe() && from == owner && w.HostName(p.Dst) == string(peer)
			lost = lost || drop
			return drop
		}
		w.runUntil(15*time.Second, func() bool { return lost })
		for _, state := range []sim.Port{sim.Partitioned, sim.Forwarding} {
			setPorts(w.Cluster, nodeList{owner, peer}, sim.LAN, state)
			w.Run(2 * time.Second)
		}
		w.wantOwner(w.vip, owner)
		return anyMoves
	})
}

// A client on the owner's side misses the announcements of the backup that takes over. When the partition heals, the
// backup announces again, whether the owner has answered all the time, or was isolated.
func TestAnnouncementAfterPartition(t *testing.T) {
	t.Parallel()
	for name, sideSize := range map[string]int{"the owner is isolated": 1, "the owner answers": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, sim.Config{}, []int{5}, func(w *world, owner model.NodeName) nodeList {
				smallSide := nodeList{owner, w.other(owner)}[:sideSize]
				setPorts(w.Cluster, smallSide, sim.LAN, sim.Partitioned)
				w.Run(7 * time.Second) // the backup repeats its announcements for 5 s
				if got := w.IdleOwners(w.vip); got[0] == owner || got[1] != owner {
					w.fail("during the partition, the idle clients send to %v", got)
				}
				setPorts(w.Cluster, smallSide, sim.LAN, sim.Forwarding)
				w.Run(time.Second)
				w.wantIdleClientsUpdated()
				return smallSide
			})
		})
	}
}

// The only backup is partitioned off with one more node, for less time than memberlist needs to notice. The owner need
// not monitor that backup.
func TestShortPartition(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) nodeList {
		smallSide := w.allExcept(w.neighbourhood(owner)...)[:2]
		w.keepCandidates(w.vip, owner, smallSide[0])
		for _, state := range []sim.Port{sim.Forwarding, sim.Partitioned, sim.Forwarding} {
			setPorts(w.Cluster, smallSide, sim.LAN, state)
			w.Run(1500 * ms)
		}
		w.wantOwner(w.vip, owner)
		return anyMoves
	})
}

// The segment of the clients is partitioned, while the heartbeats pass. Neither side can tell which has the clients.
func TestSecondSegmentPartitioned(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{4, 5}, func(w *world, _ model.NodeName) nodeList {
		otherSide := w.allExcept(w.Owner(w.secondVIP))[:2]
		for _, state := range []sim.Port{sim.Partitioned, sim.Forwarding} {
			setPorts(w.Cluster, otherSide, sim.Second, state)
			w.wantServedFor(10*time.Second, w.secondVIP)
		}
		return nil
	})
}

// The owner can receive, but not send. It does not notice that, and must not take its VIPs back.
func TestOwnerCannotSend(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Run(liveness.PartitionMemory)
		w.DropPacket = func(from, _ model.NodeName) bool { return from == owner }
		w.Run(600 * ms)
		w.wantMovedFrom(w.vip, owner)
		backup := w.Owner(w.vip)
		w.DropPacket = nil
		w.Run(time.Second)
		w.wantOwner(w.vip, backup)
		return anyMoves // it answers until it has received the new claim
	})
}

// An owner that can receive but not send learns of the takeover from the backup, so it no longer answers when its port
// recovers.
func TestOwnerThatCannotSendIsInformed(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetPort(owner, sim.LAN, sim.ReceiveOnly)
		w.Run(600 * ms)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.wantConverged()
		return nodeList{owner}
	})
}

// The other speakers have just restarted, which looks like a healed partition. Even so, an owner that cannot send must
// not defend its VIPs.
func TestOwnerThatCannotSendDoesNotDefend(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
		for _, node := range w.allExcept(owner) {
			w.Kill(node)
			w.Run(time.Second)
			w.Start(node)
			w.Run(time.Second)
		}
		w.SetPort(owner, sim.LAN, sim.ReceiveOnly)
		w.Run(2 * time.Second)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		return nodeList{owner}
	})
}

// The other nodes were silent a moment ago. A takeover since then is not the result of a partition, so the
// owner that could only receive must not take its VIPs back when its port recovers.
func TestOwnerThatCouldOnlyReceiveStaysBackup(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, []int{3, 4}, func(w *world, owner model.NodeName) nodeList {
		for _, node := range w.allExcept(owner) {
			w.PauseSpeaker(node, true)
			w.After(3*time.Second, func() { w.PauseSpeaker(node, false) })
		}
		w.Run(3300 * ms)
		w.interrupt(owner, portOutage(sim.LAN, sim.ReceiveOnly), 3500*ms)
		w.wantMovedFrom(w.vip, owner)
		return nodeList{owner}
	})
}

// With thousands of VIPs, claims need longer than the dead interval to cross after a partition. The larger side still
// keeps its VIPs.
func TestLateClaimsAfterPartition(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{5}, func(w *world, owner model.NodeName) nodeList {
		smallSide := w.allExcept(owner)[:2]
		setPorts(w.Cluster, smallSide, sim.LAN, sim.Partitioned)
		w.Run(5 * time.Second)
		w.DropMessage = func(_, _ model.NodeName, msg *replication.Message) bool { return len(msg.Claims) > 0 }
		setPorts(w.Cluster, smallSide, sim.LAN, sim.Forwarding)
		w.Run(time.Second)
		w.DropMessage = nil
		w.Run(3 * time.Second)
		w.wantOwner(w.vip, owner)
		return anyMoves
	})
}

// All packets between the owner and its only backup are lost, and they are not neighbours in the ring. They soon stop
// taking the VIP from each other.
func TestOwnerAndBackupCannotReachEachOther(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) nodeList {
		pair := nodeList{owner, w.other(w.neighbourhood(owner)...)}
		w.keepCandidates(w.vip, pair...)
		w.Run(time.Second)
		w.DropPacket = func(from, to model.NodeName) bool {
			return slices.Contains(pair, from) && slices.Contains(pair, to)
		}
		w.Run(2 * time.Second)
		w.Moves = nil
		w.Run(liveness.PartitionMemory)
		return nil
	})
}

// setFirewalled blocks or opens the gossip port on several nodes.
func (w *world) setFirewalled(nodes nodeList, firewalled bool) {
	for _, node := range nodes {
		w.SetFirewalled(node, firewalled)
	}
}

// A firewall blocks the gossip port for longer than the proxy timeout. No VIP moves and each has one owner, even when
// Services are created and all speakers are replaced meanwhile.
func TestFirewall(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ProxyTimeout: 5 * time.Second}
	for name, onAllNodes := range map[string]bool{"on the owner": false, "on all nodes": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, cfg, []int{2, 3, 4}, func(w *world, owner model.NodeName) nodeList {
				firewalled := nodeList{owner}
				if onAllNodes {
					firewalled = w.Nodes()
				}
				w.setFirewalled(firewalled, true)
				w.addGroups(w.NewGroup(sim.LAN, 140), w.NewGroup(sim.LAN, 141))
				w.wantServedFor(15*time.Second, w.vip)
				w.wantConverged()

				w.Start(w.Nodes()...) // replaces the speakers
				w.Run(15 * time.Second)
				w.wantConverged()

				w.setFirewalled(firewalled, false)
				for range 20 {
					w.Run(100 * ms)
					w.wantConverged()
				}
				return nil
			})
		})
	}
}

// While a backup probes the VIP of a firewalled owner, a third node is cut off, and begins to take the VIP from that
// backup. When it gives the VIP back, the backup must not skip its probes: the owner still answers.
func TestAbandonedTakeoverFromProbingNode(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ClosedPorts: []sim.Component{sim.KubeProxy, sim.Kubelet}}
	runScenario(t, cfg, []int{3}, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.secondVIP)
		var backup model.NodeName
		w.DropMessage = func(from, _ model.NodeName, msg *replication.Message) bool {
			probes := func(c replication.Claim) bool { return c.VIP == w.secondVIP && c.Owner == from && !c.Announced }
			if slices.ContainsFunc(msg.Claims, probes) {
				backup = from
			}
			return false
		}
		w.SetFirewalled(owner, true)
		w.runUntil(10*time.Second, func() bool { return backup != "" })
		w.Run(10 * ms) // the claim arrives
		third := w.other(owner, backup)
		for _, state := range []sim.Port{sim.Partitioned, sim.Forwarding} {
			w.SetPort(third, sim.LAN, state)
			w.Run(3 * time.Second)
		}
		if slices.ContainsFunc(w.Moves, func(move sim.Move) bool { return move.VIP == w.secondVIP }) {
			w.fail("moves: %v; want none of %v", w.Moves, w.secondVIP)
		}
		w.SetFirewalled(owner, false)
		return anyMoves
	})
}

func TestNodeFailsBehindFirewall(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3, 4}, func(w *world, owner model.NodeName) nodeList {
		w.setFirewalled(w.Nodes(), true)
		w.Run(5 * time.Second)
		w.PowerOff(owner)
		w.wantServedWithin(5*time.Second, w.vip)
		return nodeList{owner}
	})
}

// The gossip port has been blocked for longer than the proxy timeout when the owner's speaker is replaced. Later the
// owner is isolated for a while.
func TestProlongedFirewallBlock(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ProxyTimeout: 20 * time.Second}
	runScenario(t, cfg, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
		w.setFirewalled(w.Nodes(), true)
		w.Run(26 * time.Second)
		w.Start(owner)
		w.wantServedFor(6*time.Second, w.vip)
		w.wantNoMoves()

		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.Run(5 * time.Second)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Run(5 * time.Second)
		return nodeList{owner}
	})
}

// A user has turned the probing of VIPs off, because a router answers for all IPs. A node that takes over still checks
// whether the owner answers.
func TestFirewallWithoutVIPProbes(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ProxyTimeout: 2 * time.Second, NoProbe: true}
	runScenario(t, cfg, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
		w.SetFirewalled(owner, true)
		w.wantServedFor(8*time.Second, w.vip)
		w.SetFirewalled(owner, false)
		return nil
	})
}
