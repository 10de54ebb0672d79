// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file follow the election.State of one VIP group through the walk-throughs of
// docs/development/protocol.md.

// stateLog records the states that the group of a VIP goes through on each node. It samples after each step of a
// speaker, so it has exactly the states that have had an effect on the network.
type stateLog struct {
	w      *world
	vip    netip.Addr
	states map[model.NodeName][]election.State
}

// logStates begins a stateLog with the current states. It ends any earlier one.
func (w *world) logStates(vip netip.Addr) *stateLog {
	l := &stateLog{w: w, vip: vip, states: map[model.NodeName][]election.State{}}
	for _, node := range w.Nodes() {
		l.sample(node)
	}
	w.WrapStep = func(node model.NodeName, step func()) {
		step()
		l.sample(node)
	}
	return l
}

func (l *stateLog) sample(node model.NodeName) {
	l.states[node] = slices.Compact(append(l.states[node], l.w.State(node, l.vip)))
}

// want checks all states that a node has been in since the log began.
func (l *stateLog) want(node model.NodeName, want ...election.State) {
	if got := l.states[node]; !slices.Equal(got, want) {
		l.w.fail("at %v, %s went through %v, want %v; all nodes: %v", l.w.Now(), node, got, want, l.states)
	}
}

// wantUnchanged checks that these nodes have stayed in the state in which they were when the log began.
func (l *stateLog) wantUnchanged(nodes ...model.NodeName) {
	for _, node := range nodes {
		l.want(node, l.states[node][0])
	}
}

// nodeIn returns which of some nodes is in a state now, and checks that exactly one is.
func (l *stateLog) nodeIn(state election.State, among nodeList) model.NodeName {
	found := slices.DeleteFunc(slices.Clone(among), func(node model.NodeName) bool {
		return l.w.State(node, l.vip) != state
	})
	if len(found) != 1 {
		l.w.fail("at %v, %v are in state %v, want one of %v; all nodes: %v", l.w.Now(), found, state, among, l.states)
		return ""
	}
	return found[0]
}

// The owner's speaker restarts. The first backup proxies meanwhile, and the VIP does not move.
func TestStatesWhenSpeakerRestarts(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		log := w.logStates(w.vip)
		w.Stop(owner, false)
		w.Run(10 * ms)
		firstBackup := log.nodeIn(election.Proxying, w.Nodes())
		w.wantServedFor(2*time.Second, w.vip)
		w.Start(owner)
		w.wantServedFor(2*time.Second, w.vip)

		log.want(owner, election.Owner, election.Inactive, election.Owner)
		log.want(firstBackup, election.Backup, election.Proxying, election.Backup)
		log.wantUnchanged(w.allExcept(owner, firstBackup)...)
		return nil
	})
}

// The owner is on the smaller side of a partition, and a backup on the larger side takes over. When the partition
// heals, the previous owner yields, and the new one answers without a break.
func TestStatesWhenPartitionHeals(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{5}, func(w *world, owner model.NodeName) nodeList {
		log := w.logStates(w.vip)
		smallSide := nodeList{owner, w.other(owner)}
		setPorts(w.Cluster, smallSide, sim.LAN, sim.Partitioned)
		w.Run(5 * time.Second)
		newOwner := log.nodeIn(election.Owner, w.allExcept(smallSide...))
		log.want(owner, election.Owner)
		log.want(newOwner, election.Backup, election.Owner)

		setPorts(w.Cluster, smallSide, sim.LAN, sim.Forwarding)
		w.Run(5 * time.Second)
		log.want(owner, election.Owner, election.Backup)
		log.want(newOwner, election.Backup, election.Owner)
		w.wantOwner(w.vip, newOwner)
		return anyMoves // the previous owner answers the client until it has received the new claim
	})
}

// The target of a switchover receives no claims, from the owner or by anti-entropy, while heartbeats pass. The owner
// retransmits its offer, backs off, and succeeds with the next offer. It answers all the time.
func TestStatesWhenOfferIsLost(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
		target := w.other(owner)
		isOffer := func(c replication.Claim) bool { return c.OfferedTo == target }
		lostOffers := 0
		w.DropMessage = func(from, to model.NodeName, msg *replication.Message) bool {
			if to != target {
				return false
			}
			if from == owner && !msg.SyncReply && slices.ContainsFunc(msg.Claims, isOffer) {
				lostOffers++
			}
			return len(msg.Claims) > 0
		}
		log := w.logStates(w.vip)
		w.requestMove(w.vip, target)
		w.wantServedFor(800*ms, w.vip)
		log.want(owner, election.Owner, election.Offering)

		w.wantServedFor(500*ms, w.vip) // the owner backs off after 900 ms, for 1 s
		log.want(owner, election.Owner, election.Offering, election.Owner)
		log.want(target, election.Backup)
		w.wantNoMoves()
		if lostOffers < 45 { // a few more correct the target's stale claim, which anti-entropy brings to the owner
			w.fail("the owner has sent its offer %d times, want at least 45: every 20 ms for 900 ms", lostOffers)
		}

		w.DropMessage = nil
		w.wantServedFor(time.Second, w.vip)
		log.want(owner, election.Owner, election.Offering, election.Owner, election.Offering, election.Backup)
		log.want(target, election.Backup, election.Accepting, election.Owner)
		w.wantOwner(w.vip, target)
		return nodeList{owner}
	})
}

// The simulation reaches every state, so election.Machine.CheckInvariants is not vacuous for any of them.
func TestStatesAreAllReached(t *testing.T) {
	t.Parallel()
	cfg := withConnectionHandoff
	cfg.Nodes = 7
	w := newWorld(cfg, t.Fatalf)
	log := w.logStates(w.vip)

	// The first election: Inactive, Unowned (n7), Electing, Probing, Owner, Backup and Observer.
	w.keepCandidates(w.vip, w.allExcept("n7")...)
	w.start()
	owner := w.Owner(w.vip)

	// A restart: Proxying.
	w.Stop(owner, false)
	w.Run(time.Second)
	w.Start(owner)
	w.Run(time.Second)

	// A switchover: Offering and Accepting.
	w.requestMove(w.vip, w.other(owner))
	w.Run(time.Second)

	// No endpoints: Holding.
	w.keepCandidates(w.vip)
	w.Run(time.Second)

	reached := slices.Concat(slices.Collect(maps.Values(log.states))...)
	for state := election.Inactive; state <= election.Holding; state++ {
		if !slices.Contains(reached, state) {
			t.Errorf("no node has been in state %v: %v", state, log.states)
		}
	}
}
