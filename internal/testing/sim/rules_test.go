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
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

var trace = flag.Bool("story", false, "print what happens")

const (
	ms = time.Millisecond
	// failover is the longest time until another node serves the address of a node that is gone.
	failover = 400 * ms
)

// world is a cluster in which each network has some addresses.
type world struct {
	*sim.Cluster
	fail func(format string, args ...any)
	// The first address of the LAN, of the second network, and of neither.
	ip, second, far netip.Addr
}

func newWorld(cfg sim.Config, fail func(string, ...any)) *world {
	if *trace {
		cfg.Trace = func(line string) { fmt.Println(line) }
	}
	if cfg.ProxyTimeout == 0 {
		cfg.ProxyTimeout = election.DefaultProxyTimeout
	}
	cfg.Fingerprint = cfg.Fingerprint || *fingerprintFile != ""
	w := &world{Cluster: sim.New(cfg), fail: fail}
	groups := []announce.Group{w.Group(sim.LAN, 128), w.Group(sim.Second, 128), w.Group(sim.Far, 128), w.Group(sim.LAN, 129), w.Group(sim.LAN, 130)}
	groups[0].ResetConnections = cfg.DrainTimeout > 0
	w.ip, w.second, w.far = groups[0].Key, groups[1].Key, groups[2].Key
	w.SetGroups(groups...)
	return w
}

// start starts all speakers, and waits until all addresses are served.
func (w *world) start() {
	w.Start(w.Nodes()...)
	w.Run(4 * time.Second)
	for began := w.Now(); w.Now() < began+10*time.Second && slices.ContainsFunc(w.Groups(), func(g announce.Group) bool { return g.Owner == "" }); {
		w.Run(time.Second) // lost packets or a patient speaker
	}
	w.atRest()
}

// atRest checks that each address has one node, that clients are sent there, and that their packets go in no circle.
func (w *world) atRest() {
	for _, g := range w.Groups() {
		if served := w.Served(g.Key); !served || !slices.Equal(w.Answering(g.Key), []model.NodeName{w.Owner(g.Key)}) {
			w.fail("at %v, %v is answered by %v, and the client sends to %q; served: %v", w.Now(), g.Key, w.Answering(g.Key), w.Owner(g.Key), served)
		}
		if chain := w.Chain(g.Key); isCircle(chain) {
			w.fail("at %v, packets for %v pass %v", w.Now(), g.Key, chain)
		}
	}
}

// movedOnly checks that addresses have left only these nodes, each address once.
func (w *world) movedOnly(from ...model.NodeName) {
	for i, m := range w.Moves {
		if !slices.Contains(from, m.From) || slices.ContainsFunc(w.Moves[:i], func(o sim.Move) bool { return o.VIP == m.VIP }) {
			w.fail("moves: %v; only those from %v are allowed", w.Moves, from)
			return
		}
	}
}

// servedWithin checks that a new client is served after some time.
func (w *world) servedWithin(limit time.Duration, ip netip.Addr) {
	for end := w.Now() + limit; !w.Served(ip); {
		if w.Now() > end {
			w.fail("at %v, %v was not served within %v", w.Now(), ip, limit)
			return
		}
	}
}

// servedFor checks that new clients are served all the time.
func (w *world) servedFor(d time.Duration, ip netip.Addr) {
	for end := w.Now() + d; w.Now() < end; w.Run(50 * ms) {
		w.servedWithin(0, ip)
	}
}

// change changes the group of an address.
func (w *world) change(ip netip.Addr, edit func(*announce.Group)) {
	groups := w.Groups()
	g := &groups[slices.IndexFunc(groups, func(g announce.Group) bool { return g.Key == ip })]
	g.Candidates = slices.Clone(g.Candidates)
	edit(g)
	w.SetGroups(groups...)
}

// endpointsOn leaves an address only these candidates.
func (w *world) endpointsOn(ip netip.Addr, nodes ...model.NodeName) {
	w.change(ip, func(g *announce.Group) {
		g.Candidates = slices.DeleteFunc(g.Candidates, func(c announce.Candidate) bool { return !slices.Contains(nodes, c.Node) })
	})
}

func (w *world) other(than ...model.NodeName) model.NodeName {
	return slices.DeleteFunc(w.Nodes(), func(n model.NodeName) bool { return slices.Contains(than, n) })[0]
}

func (w *world) wantOwner(ip netip.Addr, want model.NodeName) {
	if got := w.Owner(ip); got != want {
		w.fail("at %v, %v is at %q, want %q", w.Now(), ip, got, want)
	}
}

// rule runs a story for clusters of these sizes, with both families and some seeds. The owner is that of world.ip. Afterwards
// the cluster must come to rest, and only the nodes that the story returns may have lost addresses.
func rule(t *testing.T, cfg sim.Config, sizes []int, story func(w *world, owner model.NodeName) (losers []model.NodeName)) {
	t.Helper()
	seeds := uint64(4)
	if testing.Short() {
		seeds, sizes = 1, sizes[:1]
	}
	for _, cfg.Nodes = range sizes {
		for cfg.Seed = range seeds {
			cfg.IPv6 = cfg.Seed%2 == 1
			t.Run(fmt.Sprintf("%d nodes, seed %d", cfg.Nodes, cfg.Seed), func(t *testing.T) {
				w := newWorld(cfg, t.Fatalf)
				w.start()
				losers := story(w, w.Owner(w.ip))
				w.Run(5 * time.Second)
				w.atRest()
				recordFingerprint(t.Name(), w.Cluster)
				if !slices.Contains(losers, anyMoves) {
					w.movedOnly(losers...)
				}
			})
		}
	}
}

// anyMoves among the losers means that the story checks the moves itself.
const anyMoves model.NodeName = "*"

var sizes = []int{2, 3, 7}

func only(nodes ...model.NodeName) []model.NodeName { return nodes }

func TestPortFails(t *testing.T) {
	t.Parallel()
	for name, state := range map[string]sim.Port{"blocked": sim.Blocked, "unplugged": sim.Unplugged} {
		for _, d := range []time.Duration{500 * ms, 1200 * ms, 20 * time.Second} {
			t.Run(fmt.Sprint(name, " for ", d), func(t *testing.T) {
				t.Parallel()
				rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
					w.SetPort(owner, sim.LAN, state)
					w.After(d, func() { w.SetPort(owner, sim.LAN, sim.Forwarding) })
					w.servedWithin(failover, w.ip)
					w.Run(d)
					return only(owner)
				})
			})
		}
	}
}

// After the carrier is back, spanning tree keeps the port from forwarding.
func TestSlowPort(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		for _, state := range []sim.Port{sim.Unplugged, sim.Blocked, sim.Forwarding} {
			w.SetPort(owner, sim.LAN, state)
			w.Run(3 * time.Second)
		}
		return only(owner)
	})
}

func TestSwitchStops(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		for _, d := range []time.Duration{300 * ms, 1200 * ms, 10 * time.Second} {
			w.SetSwitch(sim.LAN, false)
			w.Run(d)
			w.SetSwitch(sim.LAN, true)
			w.servedWithin(500*ms, w.ip)
			w.Run(2 * time.Second)
		}
		return nil
	})
}

// All links of a network go down, and come back within a moment of each other.
func TestSwitchRestarts(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		for _, net := range []sim.Network{sim.LAN, sim.Second} {
			for i, n := range w.Nodes() {
				w.SetPort(n, net, sim.Unplugged)
				w.After(5*time.Second+time.Duration(i)*15*ms, func() { w.SetPort(n, net, sim.Forwarding) })
			}
			w.Run(8 * time.Second)
		}
		return nil
	})
}

func TestSpeakerStandsStill(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		for _, d := range []time.Duration{700 * ms, 10 * time.Second} {
			w.SetPaused(owner, true, false)
			w.Run(failover)
			w.servedFor(d-failover, w.ip)
			w.SetPaused(owner, false, false)
			w.Run(time.Second)
		}
		return nil
	})
}

func TestRollout(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		for _, n := range w.Nodes() {
			w.Stop(n, false)
			w.Run(10 * ms)
			w.servedFor(time.Second, w.ip)
			w.Start(n)
			w.servedFor(time.Second, w.ip)
		}
		return nil
	})
}

// Without a table, the Services say who their owners are. One speaker is back much later than the others.
func TestAllSpeakersReplaced(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.PowerOff(owner)
		w.Run(3 * time.Second)
		w.Start(owner)
		w.Run(3 * time.Second)
		late := w.Owner(w.ip)
		for _, n := range w.Nodes() {
			w.Kill(n)
		}
		w.Start(slices.DeleteFunc(w.Nodes(), func(n model.NodeName) bool { return n == late })...)
		w.Run(3500 * ms)
		w.servedFor(10*time.Second, w.ip)
		w.Start(late)
		w.Run(10 * time.Second)
		return only(owner)
	})
}

func TestNodeDiesDuringStandIn(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.Kill(owner)
		w.Run(5 * time.Second)
		w.movedOnly()
		w.PowerOff(owner)
		w.servedWithin(failover, w.ip)
		return only(owner)
	})
}

func TestStandInLimit(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{ProxyTimeout: 10 * time.Second}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.SetPaused(owner, true, false)
		w.Run(10 * time.Second)
		w.movedOnly()
		w.Run(3 * time.Second)
		if w.Owner(w.ip) == owner {
			w.fail("the address has not moved")
		}
		w.SetPaused(owner, false, false)
		return only(owner)
	})
}

func TestMachinePauses(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.SetPaused(owner, true, true)
		w.servedWithin(failover, w.ip)
		w.Run(time.Second)
		w.SetPaused(owner, false, true)
		return only(owner)
	})
}

// Two virtual machines on one host stand still. They have the same old table, which proves nothing.
func TestTwoStandStill(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) []model.NodeName {
		second := w.other(owner)
		w.SetPaused(owner, true, true)
		w.SetPaused(second, true, true)
		w.Run(2 * time.Second)
		w.SetFirewalled(w.other(owner, second), true) // the node that knows better is heard last
		w.SetPaused(owner, false, true)
		w.SetPaused(second, false, true)
		w.servedFor(300*ms, w.ip)
		w.SetFirewalled(w.other(owner, second), false)
		return only(owner, second)
	})
}

// While speakers keep coming at a cold start, none takes the addresses of the next ones.
func TestSlowColdStart(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Nodes: 7}, t.Fatalf)
	for _, n := range w.Nodes() {
		w.Start(n)
		w.Run(time.Second)
	}
	w.Run(15 * time.Second)
	w.atRest()
	w.movedOnly()
}

// If all have stood still, nobody knows better, and nobody waits.
func TestAllStandStill(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		for _, frozen := range []bool{true, false} {
			w.Run(time.Second)
			for _, n := range w.Nodes() {
				w.SetPaused(n, frozen, true)
			}
		}
		w.servedWithin(250*ms, w.ip)
		return nil
	})
}

func TestPatience(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{DeadInterval: 3 * time.Second}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.SetPort(owner, sim.LAN, sim.Unplugged)
		w.Run(2400 * ms)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Run(5 * time.Second)
		w.movedOnly()
		w.PowerOff(owner)
		w.servedWithin(3*time.Second+150*ms, w.ip)
		return only(owner)
	})
}

func TestNodeGoes(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.Stop(owner, true)
		w.servedFor(200*ms, w.ip)
		if w.Owner(w.ip) == owner {
			w.fail("the address has not moved")
		}
		return only(anyMoves)
	})
}

// A node that goes watches more addresses than it can look at in one step, and its own address is the last one.
func TestBusyNodeGoes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: the race detector only makes it slow")
	}
	c := sim.New(sim.Config{Nodes: 2, Large: true, ProxyTimeout: election.DefaultProxyTimeout})
	groups := make([]announce.Group, 11_000)
	for i := range groups {
		groups[i] = c.Group(sim.LAN, uint16(256+i))
		groups[i].Owner, groups[i].Tentative = "n1", nil
	}
	last := &groups[len(groups)-1]
	last.Owner = "n2"
	c.SetGroups(groups...)
	c.Start(c.Nodes()...)
	c.Run(time.Second)
	before := c.Answering(last.Key)
	c.Stop("n2", true)
	c.Run(200 * ms)
	if after := c.Answering(last.Key); !slices.Equal(before, only("n2")) || !slices.Equal(after, only("n1")) {
		t.Errorf("%v answered before, and %v afterwards", before, after)
	}
}

// The owner and all that watch it fail together.
func TestRackFails(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{3, 9}, func(w *world, owner model.NodeName) []model.NodeName {
		dead := slices.DeleteFunc(w.Nodes(), func(n model.NodeName) bool { return n == w.other(owner) })
		for _, n := range dead {
			w.PowerOff(n)
		}
		w.servedWithin(7*time.Second, w.ip)
		return dead
	})
}

// The owner fails with three of its four heirs. The last one does not know of all of them, and waits for its turn.
func TestLastHeir(t *testing.T) {
	t.Parallel()
	for last := range 4 {
		rule(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) []model.NodeName {
			dead := append(slices.Delete(w.Monitored(owner), last, last+1), owner)
			for _, n := range dead {
				w.PowerOff(n)
			}
			w.servedWithin(failover+500*ms, w.ip)
			return dead
		})
	}
}

// An heir that loses all of its neighbours at once does not take that for a firewall, so it needs no probes.
func TestOnlyNodeLeft(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{5}, func(w *world, owner model.NodeName) []model.NodeName {
		dead := slices.DeleteFunc(w.Nodes(), func(n model.NodeName) bool { return n == w.other(owner) })
		for _, n := range dead {
			w.PowerOff(n)
		}
		w.servedWithin(time.Second, w.ip)
		return dead
	})
}

// The owner and all that watch it lose their cables of the LAN. The nodes that take over have never asked it there, and it answers
// on its second card.
func TestRackLosesOneNetwork(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) []model.NodeName {
		cut := append(w.Monitored(owner), owner)
		for _, n := range cut {
			w.SetPort(n, sim.LAN, sim.Unplugged)
		}
		w.servedWithin(2*time.Second, w.ip)
		w.Run(5 * time.Second)
		for _, n := range cut {
			w.SetPort(n, sim.LAN, sim.Forwarding)
		}
		return cut
	})
}

func TestNoGateway(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{NoGateway: true}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.PowerOff(owner)
		w.servedWithin(failover, w.ip)
		return only(owner)
	})
}

// The last node hears nobody but a client.
func TestOnlyClientIsHeard(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{NoGateway: true}, []int{3}, func(w *world, owner model.NodeName) []model.NodeName {
		dead := only(owner, w.other(owner))
		w.PowerOff(dead[0])
		w.PowerOff(dead[1])
		w.servedWithin(4*time.Second, w.ip)
		return dead
	})
}

// No kernel ever answers, so the heartbeats decide.
func TestIsolatedPorts(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{Isolated: true}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.Run(20 * time.Second)
		w.movedOnly()
		w.PowerOff(owner)
		w.servedWithin(failover, w.ip)
		return only(owner)
	})
}

func TestPartition(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{5, 9}, func(w *world, owner model.NodeName) []model.NodeName {
		for _, d := range []time.Duration{2 * time.Second, 20 * time.Second} {
			small := only(owner, w.other(owner))
			for _, n := range small {
				w.SetPort(n, sim.LAN, sim.Partitioned)
			}
			w.Run(d)
			var owners []model.NodeName
			for _, g := range w.Groups() {
				owners = append(owners, w.Owner(g.Key))
			}
			for _, n := range small {
				w.SetPort(n, sim.LAN, sim.Forwarding)
			}
			w.Run(12 * time.Second)
			for i, g := range w.Groups() {
				w.wantOwner(g.Key, owners[i])
			}
			owner = w.Owner(w.ip)
		}
		return only(anyMoves)
	})
}

// The only other node with endpoints is cut off with one more node, for less time than memberlist needs. The owner may not watch it.
func TestShortPartition(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) []model.NodeName {
		near := append(w.Monitored(owner), owner)
		small := only(w.other(near...), w.other(append(near, w.other(near...))...))
		w.endpointsOn(w.ip, owner, small[0])
		for _, state := range []sim.Port{sim.Forwarding, sim.Partitioned, sim.Forwarding} {
			for _, n := range small {
				w.SetPort(n, sim.LAN, state)
			}
			w.Run(1500 * ms)
		}
		w.wantOwner(w.ip, owner)
		return only(anyMoves)
	})
}

// The owner can receive, but not send. It does not notice that, and must not take its addresses back.
func TestOwnerCannotSend(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.Run(liveness.PartitionMemory)
		w.Drops = func(from, _ model.NodeName) bool { return from == owner }
		w.Run(600 * ms)
		heir := w.Owner(w.ip)
		w.Drops = nil
		w.Run(time.Second)
		if w.wantOwner(w.ip, heir); heir == owner {
			w.fail("nobody has taken over")
		}
		return only(anyMoves) // it answers until it has heard of the move
	})
}

// All packets between the owner and its only heir are lost, and they are no neighbours. They stop taking the address from each other.
func TestTwoCannotTalk(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) []model.NodeName {
		pair := only(owner, w.other(append(w.Monitored(owner), owner)...))
		w.endpointsOn(w.ip, pair...)
		w.Run(time.Second)
		w.Drops = func(from, to model.NodeName) bool { return slices.Contains(pair, from) && slices.Contains(pair, to) }
		w.Run(2 * time.Second)
		w.Moves = nil
		w.Run(liveness.PartitionMemory)
		return nil
	})
}

// The owner has an old plan, in which another address is the key of the group. It and its heir must not fight without a pause.
func TestPlansWithOtherKeys(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{3, 9}, func(w *world, owner model.NodeName) []model.NodeName {
		next := w.Group(sim.LAN, 150).Key
		w.change(w.ip, func(g *announce.Group) { g.Addresses = []netip.Addr{w.ip, next} })
		w.Run(2 * time.Second)
		w.SetAPI(owner, false)
		w.endpointsOn(w.ip, w.other(append(w.Monitored(owner)[1:], owner)...))
		w.change(w.ip, func(g *announce.Group) { g.Key, g.Addresses = next, []netip.Addr{next} })
		sent := 0
		w.Sent = func(_ model.NodeName, datagrams int) { sent += datagrams }
		w.Run(5 * time.Second)
		if each := sent / 5 / len(w.Nodes()); each > 200 {
			w.fail("%d datagrams for each node and second", each)
		}
		w.SetAPI(owner, true)
		return only(anyMoves)
	})
}

// A node loses the network of the speakers, and keeps the one of its clients.
func TestManagementNetworkLost(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{ProxyTimeout: 5 * time.Second}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		owner := w.Owner(w.second)
		for _, n := range only(w.other(owner), owner) {
			w.SetPort(n, sim.LAN, sim.Blocked)
			w.servedFor(15*time.Second, w.second)
			w.SetPort(n, sim.LAN, sim.Forwarding)
			w.servedFor(5*time.Second, w.second)
		}
		if slices.ContainsFunc(w.Moves, func(m sim.Move) bool { return m.VIP == w.second }) {
			w.fail("moves: %v", w.Moves)
		}
		return only(anyMoves)
	})
}

func TestSecondCard(t *testing.T) {
	t.Parallel()
	for state, limit := range map[sim.Port]time.Duration{sim.Unplugged: failover, sim.Blocked: 3 * time.Second} {
		t.Run(fmt.Sprint(state), func(t *testing.T) {
			t.Parallel()
			rule(t, sim.Config{}, []int{3, 7}, func(w *world, _ model.NodeName) []model.NodeName {
				owner := w.Owner(w.second)
				w.SetPort(owner, sim.Second, state)
				w.servedWithin(limit, w.second)
				w.Run(3 * time.Second)
				w.SetPort(owner, sim.Second, sim.Forwarding)
				if len(w.Moves) != 1 {
					w.fail("moves: %v", w.Moves)
				}
				return only(owner)
			})
		})
	}
}

func TestPortClosed(t *testing.T) {
	t.Parallel()
	for name, all := range map[string]bool{"on the owner": false, "on all nodes": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rule(t, sim.Config{ProxyTimeout: 5 * time.Second}, []int{2, 3, 4}, func(w *world, owner model.NodeName) []model.NodeName {
				set := func(closed bool) {
					for _, n := range w.Nodes() {
						w.SetFirewalled(n, closed && (all || n == owner))
					}
				}
				set(true)
				w.SetGroups(append(w.Groups(), w.Group(sim.LAN, 140), w.Group(sim.LAN, 141))...)
				w.servedFor(15*time.Second, w.ip)
				w.atRest()
				w.Start(w.Nodes()...) // they are replaced
				w.Run(15 * time.Second)
				w.atRest()
				set(false)
				for range 20 {
					w.Run(100 * ms)
					w.atRest()
				}
				return nil
			})
		})
	}
}

func TestNodeDiesWhilePortClosed(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{3, 4}, func(w *world, owner model.NodeName) []model.NodeName {
		for _, n := range w.Nodes() {
			w.SetFirewalled(n, true)
		}
		w.Run(5 * time.Second)
		w.PowerOff(owner)
		w.servedWithin(5*time.Second, w.ip)
		return only(owner)
	})
}

func TestColdStart(t *testing.T) {
	t.Parallel()
	together, late := newWorld(sim.Config{Nodes: 6}, t.Fatalf), newWorld(sim.Config{Nodes: 6}, t.Fatalf)
	together.start()
	together.movedOnly()
	for _, n := range late.Nodes() {
		late.Start(n)
		late.Run(4 * time.Second)
	}
	late.Run(2 * time.Second)
	moves := len(late.Moves)
	late.Run(time.Minute)
	for _, g := range late.Groups() {
		late.wantOwner(g.Key, together.Owner(g.Key))
	}
	if moves == 0 || len(late.Moves) != moves {
		t.Errorf("%d moves within 6 s of the last start; all: %v", moves, late.Moves)
	}
}

func TestNewNodeGetsNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Nodes: 4}, t.Fatalf)
	for _, n := range w.Nodes()[1:] {
		w.Stop(n, true)
	}
	w.Start("n1")
	w.Run(5 * time.Second)
	w.Start(w.Nodes()[1:]...)
	w.Run(time.Minute)
	w.atRest()
	w.movedOnly()
}

func TestNoEndpointsForAMoment(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.change(w.ip, func(g *announce.Group) { g.Move = model.Move{To: w.other(owner), At: w.Time()} })
		w.Run(time.Second)
		w.wantOwner(w.ip, w.other(owner))
		w.Moves = nil
		w.change(w.ip, func(g *announce.Group) { g.Candidates, g.Move, g.Owner = nil, model.Move{}, "" })
		w.Run(5 * time.Second)
		if got := w.Answering(w.ip); got != nil {
			w.fail("%v answer without endpoints", got)
		}
		w.change(w.ip, func(g *announce.Group) { g.Candidates = w.Group(sim.LAN, 0).Candidates })
		return nil
	})
}

func TestPreference(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		best := w.other(owner)
		w.change(w.ip, func(g *announce.Group) { g.Candidates[slices.Index(w.Nodes(), best)].Score = 10 })
		w.servedFor(200*ms, w.ip)
		w.wantOwner(w.ip, best)
		w.PowerOff(best)
		w.Run(time.Second)
		second := w.Owner(w.ip)
		w.Start(best)
		w.Run(1900 * ms) // the node may not reach all Pods yet
		w.wantOwner(w.ip, second)
		w.Run(time.Second)
		w.wantOwner(w.ip, best)
		return only(anyMoves)
	})
}

func TestOwnerWithoutAPIServer(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*announce.Group, model.NodeName){
		"the Service is created again": func(g *announce.Group, _ model.NodeName) { g.IDs, g.Tentative, g.Owner = []uint64{1}, g.Addresses, "" },
		"its endpoints leave": func(g *announce.Group, owner model.NodeName) {
			g.Candidates = slices.DeleteFunc(g.Candidates, func(c announce.Candidate) bool { return c.Node == owner })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
				w.SetAPI(owner, false)
				w.change(w.ip, func(g *announce.Group) { edit(g, owner) })
				w.Run(4 * time.Second)
				if w.Owner(w.ip) == owner {
					w.fail("the address has not moved")
				}
				w.Run(70 * time.Second)
				return only(owner)
			})
		})
	}
}

// An address is given to another Service long after the one that its owner knows was deleted.
func TestOwnerWithoutAPIServerForLong(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{3, 9}, func(w *world, owner model.NodeName) []model.NodeName {
		w.SetAPI(owner, false)
		w.SetGroups(w.Groups()[1:]...)
		w.Run(5 * time.Minute)
		w.SetGroups(append(w.Groups(), w.Group(sim.LAN, 128))...)
		w.Run(4 * time.Second)
		if w.Owner(w.ip) == owner {
			w.fail("the address has not moved")
		}
		return only(owner)
	})
}

func TestSickProxy(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		groups := w.Groups()
		for i := range uint16(20) {
			groups = append(groups, w.Group(sim.LAN, 140+i))
		}
		w.SetGroups(groups...)
		w.Run(time.Second) // it is found out while the addresses are probed
		w.SetUnhealthy(owner, true)
		w.Run(4 * time.Second)
		for _, g := range groups[len(groups)-20:] {
			if slices.Contains(w.Answering(g.Key), owner) {
				w.fail("the sick node answers for %v", g.Key)
			}
		}
		return nil
	})
}

// The first client has come just after the probes ended. The address stays, although the node would not get it now.
func TestSickJustAfterProbes(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		g := w.Group(sim.LAN, 140)
		w.SetGroups(append(w.Groups(), g)...)
		w.servedWithin(2*time.Second, g.Key)
		w.SetUnhealthy(w.Owner(g.Key), true)
		return nil
	})
}

// The node goes just after the probes of an address have ended. It hands over this address, too.
func TestNodeGoesJustAfterProbes(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, _ model.NodeName) []model.NodeName {
		g := w.Group(sim.LAN, 140)
		w.SetGroups(g)
		w.servedWithin(2*time.Second, g.Key)
		owner := w.Owner(g.Key)
		w.Stop(owner, true)
		w.Run(1500 * ms)
		if w.Owner(g.Key) == owner {
			w.fail("%v is still at %s", g.Key, owner)
		}
		return only(owner)
	})
}

// The successor is no neighbour, and dies just after the hand-over. The former owner takes the address back.
func TestSuccessorDies(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) []model.NodeName {
		next := w.other(append(w.Monitored(owner), owner)...)
		w.endpointsOn(w.ip, owner, next)
		w.change(w.ip, func(g *announce.Group) { g.Move = model.Move{To: next, At: w.Time()} })
		w.Run(100 * ms)
		w.wantOwner(w.ip, next)
		w.PowerOff(next)
		w.servedWithin(time.Second, w.ip)
		return only(anyMoves)
	})
}

// A second address joins the group of the first one, and later leaves it.
func TestRegroup(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		apart, loser := w.Groups(), w.Owner(w.ip.Next())
		joined := slices.Delete(w.Groups(), 1, 2)
		joined[0].Addresses, joined[0].IDs = []netip.Addr{w.ip, w.ip.Next()}, slices.Concat(apart[0].IDs, apart[1].IDs)
		for _, groups := range [][]announce.Group{joined, apart} {
			w.SetGroups(groups...)
			w.Run(3 * time.Second)
			w.wantOwner(w.ip.Next(), owner)
		}
		return only(loser)
	})
}

func TestStatus(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{2, 3}, func(w *world, owner model.NodeName) []model.NodeName {
		w.Kill(owner)
		w.Run(2 * time.Second)
		if got := w.Status(w.other(owner)); len(got.Unreachable)+len(got.ProxyingFor) > 0 {
			w.fail("a speaker that may only be late is reported: %+v", got)
		}
		w.Run(1300 * ms)
		var standing []model.NodeName
		for _, n := range w.Nodes() {
			if n != owner {
				standing = append(standing, w.Status(n).ProxyingFor...)
			}
		}
		if got := w.Status(w.other(owner)).Unreachable; !slices.Equal(got, only(owner)) || !slices.Contains(standing, owner) {
			w.fail("unreachable: %v; stood in for: %v", got, standing)
		}
		w.Start(owner)
		w.Run(time.Second)
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.Run(5 * time.Second)
		if got := w.Status(owner); len(got.Unreachable) > 0 || !slices.Equal(got.DownInterfaces, []string{"eth0"}) {
			w.fail("a node that hears nobody says %+v", got)
		}
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Run(time.Second)
		if got := w.Status(owner).DownInterfaces; got != nil {
			w.fail("%v are still down", got)
		}
		return only(owner)
	})
}

// Without a gateway on the second network, only a client can tell two nodes whose port is bad.
func TestSecondCardOfTwoNodes(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{2}, func(w *world, _ model.NodeName) []model.NodeName {
		owner := w.Owner(w.second)
		w.SetPort(w.other(owner), sim.Second, sim.Blocked)
		w.Run(5 * time.Second)
		w.Kill(owner)
		w.Run(2 * time.Second)
		w.Start(owner)
		w.Run(2 * time.Second)
		w.SetPort(w.other(owner), sim.Second, sim.Forwarding)
		w.servedFor(5*time.Second, w.second)
		w.movedOnly()
		w.SetPort(owner, sim.Second, sim.Blocked)
		w.servedWithin(3*time.Second, w.second)
		w.SetPort(owner, sim.Second, sim.Forwarding)
		return only(owner)
	})
}

// The network of the clients splits, and the speakers hear each other. No side knows better than the other.
func TestSecondNetworkSplits(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, []int{4, 5}, func(w *world, _ model.NodeName) []model.NodeName {
		owner := w.Owner(w.second)
		apart := only(w.other(owner), w.other(owner, w.other(owner)))
		for _, state := range []sim.Port{sim.Partitioned, sim.Forwarding} {
			w.SetPort(apart[0], sim.Second, state)
			w.SetPort(apart[1], sim.Second, state)
			w.servedFor(10*time.Second, w.second)
		}
		return nil
	})
}

func TestStartWhileCutOff(t *testing.T) {
	t.Parallel()
	for _, noGateway := range []bool{false, true} {
		t.Run(fmt.Sprint("no gateway: ", noGateway), func(t *testing.T) {
			t.Parallel()
			rule(t, sim.Config{NoGateway: noGateway}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
				cut := w.other(owner)
				w.Start(cut)
				w.Run(50 * ms) // it has its plan
				w.SetPort(cut, sim.LAN, sim.Blocked)
				w.Run(10 * time.Second)
				w.SetPort(cut, sim.LAN, sim.Forwarding)
				w.Run(3 * time.Second)
				w.wantOwner(w.ip, owner)
				return only(anyMoves)
			})
		})
	}
}

// With the port closed for longer than the limit of a stand-in, the speakers are replaced one by one. Then the owner is cut off for a while.
func TestPortClosedForLong(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{ProxyTimeout: 20 * time.Second}, []int{2, 3}, func(w *world, owner model.NodeName) []model.NodeName {
		for _, n := range w.Nodes() {
			w.SetFirewalled(n, true)
		}
		w.Run(26 * time.Second)
		w.Start(owner)
		w.servedFor(6*time.Second, w.ip)
		w.movedOnly()
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.Run(5 * time.Second)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Run(5 * time.Second)
		return only(owner)
	})
}

// A user has switched probes off, because a router answers for all addresses. A node that takes over still asks for the owner.
func TestPortClosedWithoutProbes(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{ProxyTimeout: 2 * time.Second, NoProbe: true}, []int{2, 3}, func(w *world, owner model.NodeName) []model.NodeName {
		w.SetFirewalled(owner, true)
		w.servedFor(8*time.Second, w.ip)
		w.SetFirewalled(owner, false)
		return nil
	})
}

// The Service has one Pod, and externalTrafficPolicy Local.
func TestStandInWithoutHeir(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{ProxyTimeout: 5 * time.Second}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.change(w.ip, func(g *announce.Group) { g.Candidates = []announce.Candidate{{Node: owner}} })
		w.Run(time.Second)
		w.Kill(owner)
		w.Run(failover)
		w.servedFor(4*time.Second, w.ip)
		w.Start(owner)
		return nil
	})
}

// The Pod of a speaker that does not start is replaced.
func TestSpeakerReplacedLate(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.Kill(owner)
		w.Run(30 * time.Second)
		w.Stop(owner, true)
		w.servedFor(3*time.Second, w.ip)
		w.Start(owner)
		return nil
	})
}

func TestEndpointsReturnUnseen(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.change(w.ip, func(g *announce.Group) { g.Candidates = nil })
		w.Run(time.Second)
		w.SetAPI(owner, false)
		w.change(w.ip, func(g *announce.Group) { g.Candidates = w.Group(sim.LAN, 0).Candidates })
		w.servedWithin(2*time.Second, w.ip)
		return only(owner)
	})
}

// The older of two Services that share an address is deleted, and the owner does not learn it.
func TestSharerLeavesUnseen(t *testing.T) {
	t.Parallel()
	rule(t, sim.Config{}, sizes, func(w *world, owner model.NodeName) []model.NodeName {
		w.change(w.ip, func(g *announce.Group) { g.IDs = []uint64{g.IDs[0], 1} })
		w.Run(time.Second)
		w.SetAPI(owner, false)
		w.change(w.ip, func(g *announce.Group) { g.IDs = g.IDs[1:] })
		return nil
	})
}

// An address joins a group with a lower key, and its own group ends in the same plan. The speakers do not forget its claim.
func TestAddressJoinsEarlierGroup(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Seed: 1, Nodes: 3}, t.Errorf)
	w.start()
	g, joins := w.Groups()[0], w.Groups()[1].Key
	g.Addresses = []netip.Addr{g.Key, joins}
	w.SetGroups(g)
	w.Run(70 * time.Second)
	for _, n := range w.Nodes() {
		if got := w.Believes(n, joins); got != g.Owner {
			t.Errorf("%s believes that %q has %v, want %s", n, got, joins, g.Owner)
		}
	}
}
