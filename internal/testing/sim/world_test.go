// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

var printEvents = flag.Bool("events", false, "print the faults, updates and moves of each simulated cluster")

const (
	ms = time.Millisecond
	// failoverTime is the longest time until another node serves the VIP of a node that has failed.
	failoverTime = 400 * ms
	// rackFailoverTime is the same if all backups fail too.
	rackFailoverTime = 7 * time.Second
)

// nodeList only shortens the signatures of scenarios.
type nodeList = []model.NodeName

// A scenario does something to a cluster that has converged, and in which owner has world.vip. It returns the nodes
// that may have lost VIPs, or anyMoves.
type scenario func(w *world, owner model.NodeName) (mayLose nodeList)

// anyMoves is what a scenario returns if it checks the moves itself.
var anyMoves = nodeList{"*"}

// usualSizes are the numbers of nodes with which most scenarios run.
var usualSizes = []int{2, 3, 7}

// runScenario runs a scenario in clusters of these sizes, with several seeds and both IP families. Afterwards the
// cluster must converge, and only the nodes that the scenario returns may have lost VIPs.
func runScenario(t *testing.T, cfg sim.Config, sizes []int, play scenario) {
	t.Helper()
	runWithSeeds(t, cfg, sizes, 4, play)
}

// runWithSeeds is runScenario with a given number of seeds. Odd seeds use IPv6. Even seeds use IPv4, and every other
// one of them also disables IPv6 on the nodes.
func runWithSeeds(t *testing.T, cfg sim.Config, sizes []int, seeds uint64, play scenario) {
	t.Helper()
	if testing.Short() {
		seeds = 1
		sizes = sizes[:1]
	}
	for _, size := range sizes {
		for seed := range seeds {
			cfg.Nodes = size
			cfg.Seed = seed
			cfg.IPv6 = seed%2 == 1
			cfg.IPv6Disabled = seed%4 == 2
			t.Run(fmt.Sprintf("%d nodes, seed %d", size, seed), func(t *testing.T) {
				w := newWorld(cfg, t.Fatalf)
				w.start()
				mayLose := play(w, w.Owner(w.vip))
				w.Run(5 * time.Second)
				w.wantConverged()
				w.wantIdleClientsUpdated()
				recordFingerprint(t.Name(), w.Cluster)
				if !slices.Equal(mayLose, anyMoves) {
					w.wantMovesOnlyFrom(mayLose...)
				}
			})
		}
	}
}

// world is a cluster with five Services: three on the LAN, one on the second segment, and one off-subnet.
type world struct {
	*sim.Cluster
	// fail reports a failed check. Unlike t.Fatalf, it may return to the caller.
	fail func(format string, args ...any)

	vip          netip.Addr // the first VIP on the LAN
	secondVIP    netip.Addr // the VIP on the second segment
	offSubnetVIP netip.Addr
}

func newWorld(cfg sim.Config, fail func(format string, args ...any)) *world {
	if *printEvents {
		cfg.Trace = func(line string) { fmt.Println(line) }
	}
	if cfg.ProxyTimeout == 0 {
		cfg.ProxyTimeout = election.DefaultProxyTimeout
	}
	if *fingerprintFile != "" {
		cfg.Fingerprint = true
	}
	c := sim.New(cfg)
	groups := []announce.Group{
		c.NewGroup(sim.LAN, 128),
		c.NewGroup(sim.Second, 128),
		c.NewGroup(sim.OffSubnet, 128),
		c.NewGroup(sim.LAN, 129),
		c.NewGroup(sim.LAN, 130),
	}
	c.SetGroups(groups...)
	return &world{Cluster: c, fail: fail, vip: groups[0].Key, secondVIP: groups[1].Key, offSubnetVIP: groups[2].Key}
}

// start starts all speakers, and waits until all VIPs are served.
func (w *world) start() {
	w.Start(w.Nodes()...)
	w.Run(4 * time.Second)
	// It takes longer if packets are lost, or with a long dead interval.
	unowned := func(g announce.Group) bool { return g.Owner == "" }
	deadline := w.Now() + 10*time.Second
	for w.Now() < deadline && slices.ContainsFunc(w.Groups(), unowned) {
		w.Run(time.Second)
	}
	w.wantConverged()
}

// runUntil lets time pass until a condition holds, and checks that this takes no longer than limit.
func (w *world) runUntil(limit time.Duration, done func() bool) {
	deadline := w.Now() + limit
	for !done() {
		if w.Now() > deadline {
			w.fail("at %v, the condition was not met within %v", w.Now(), limit)
			return
		}
		w.Run(10 * ms)
	}
}

// editGroup changes the group of a VIP in the API server.
func (w *world) editGroup(vip netip.Addr, edit func(*announce.Group)) {
	groups := w.Groups()
	g := &groups[slices.IndexFunc(groups, func(g announce.Group) bool { return g.Key == vip })]
	g.Candidates = slices.Clone(g.Candidates)
	edit(g)
	w.SetGroups(groups...)
}

// addGroups creates Services.
func (w *world) addGroups(groups ...announce.Group) { w.SetGroups(append(w.Groups(), groups...)...) }

// requestMove requests a switchover of a VIP to a node, as a user does with an annotation.
func (w *world) requestMove(vip netip.Addr, to model.NodeName) {
	w.editGroup(vip, func(g *announce.Group) { g.Move = model.Move{To: to, At: w.Time()} })
}

// keepCandidates removes all other nodes from the candidates of a VIP, as if only these had local endpoints.
func (w *world) keepCandidates(vip netip.Addr, keep ...model.NodeName) {
	w.editGroup(vip, func(g *announce.Group) {
		g.Candidates = slices.DeleteFunc(g.Candidates, func(c announce.Candidate) bool {
			return !slices.Contains(keep, c.Node)
		})
	})
}

// allCandidates returns a candidate for each node, in a new slice.
func (w *world) allCandidates() []announce.Candidate {
	return slices.Clone(w.NewGroup(sim.LAN, 0).Candidates)
}

// removeCandidate removes a node from the candidates of a group.
func removeCandidate(g *announce.Group, node model.NodeName) {
	g.Candidates = slices.DeleteFunc(g.Candidates, func(c announce.Candidate) bool { return c.Node == node })
}

// setPorts changes the ports of several nodes at once.
func setPorts(c *sim.Cluster, nodes nodeList, seg sim.Segment, state sim.Port) {
	for _, node := range nodes {
		c.SetPort(node, seg, state)
	}
}

// powerOff powers several nodes off at once.
func powerOff(c *sim.Cluster, nodes nodeList) {
	for _, node := range nodes {
		c.PowerOff(node)
	}
}

// without removes some nodes from a list, in place.
func without(nodes nodeList, remove ...model.NodeName) nodeList {
	return slices.DeleteFunc(nodes, func(node model.NodeName) bool { return slices.Contains(remove, node) })
}

// allExcept returns all nodes but these.
func (w *world) allExcept(except ...model.NodeName) nodeList { return without(w.Nodes(), except...) }

// other returns the first node that is none of these.
func (w *world) other(than ...model.NodeName) model.NodeName { return w.allExcept(than...)[0] }

// neighbourhood returns the peers that a node monitors, followed by the node itself.
func (w *world) neighbourhood(node model.NodeName) nodeList { return append(w.Monitored(node), node) }

// wantConverged checks that exactly one node answers for each VIP, that the client uses that node, and that its packets
// do not loop.
func (w *world) wantConverged() {
	for _, g := range w.Groups() {
		served := w.Served(g.Key)
		owner := w.Owner(g.Key)
		if answering := w.Answering(g.Key); !served || !slices.Equal(answering, nodeList{owner}) {
			w.fail("at %v, %v answer for %v, and the client sends to %q; served: %v",
				w.Now(), answering, g.Key, owner, served)
		}
		if chain := w.HandoffChain(g.Key); isLoop(chain) {
			w.fail("at %v, packets for %v loop: %v", w.Now(), g.Key, chain)
		}
	}
}

// wantIdleClientsUpdated checks that the idle clients on both sides of a partition have the owner's MAC address.
func (w *world) wantIdleClientsUpdated() {
	for _, g := range w.Groups() {
		owner := w.Owner(g.Key)
		if got := w.IdleOwners(g.Key); !slices.Equal(got, nodeList{owner, owner}) {
			w.fail("at %v, %v is on %s, and the idle clients send to %v", w.Now(), g.Key, owner, got)
		}
	}
}

// wantMovesOnlyFrom checks that VIPs have left only these nodes, and that no VIP has moved twice.
func (w *world) wantMovesOnlyFrom(from ...model.NodeName) {
	moved := map[netip.Addr]bool{}
	for _, move := range w.Moves {
		if !slices.Contains(from, move.From) || moved[move.VIP] {
			w.fail("moves: %v; want at most one for each VIP, and only from %v", w.Moves, from)
			return
		}
		moved[move.VIP] = true
	}
}

// wantNoMoves checks that no VIP has moved so far.
func (w *world) wantNoMoves() { w.wantMovesOnlyFrom() }

// wantServedWithin lets time pass until a new client is served, and checks that this takes no longer than limit.
func (w *world) wantServedWithin(limit time.Duration, vip netip.Addr) {
	deadline := w.Now() + limit
	for !w.Served(vip) {
		if w.Now() > deadline {
			w.fail("at %v, %v was not served within %v", w.Now(), vip, limit)
			return
		}
	}
}

// wantServedFor lets time pass, and checks that new clients are served throughout.
func (w *world) wantServedFor(d time.Duration, vip netip.Addr) {
	end := w.Now() + d
	for w.Now() < end {
		w.wantServedWithin(0, vip)
		w.Run(50 * ms)
	}
}

// wantOwner checks to which node the client sends the traffic for a VIP.
func (w *world) wantOwner(vip netip.Addr, want model.NodeName) {
	if got := w.Owner(vip); got != want {
		w.fail("at %v, %v is on %q, want %q", w.Now(), vip, got, want)
	}
}

// wantMovedFrom checks that the client no longer sends the traffic for a VIP to a node.
func (w *world) wantMovedFrom(vip netip.Addr, previous model.NodeName) {
	if w.Owner(vip) == previous {
		w.fail("at %v, %v is still on %s", w.Now(), vip, previous)
	}
}
