// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/speaker/failover/fake"
)

var vip = netip.MustParseAddr("192.0.2.1")

// testNode is an engine with its fakes.
type testNode struct {
	name      lb.NodeName
	engine    *Engine
	responder *fake.Responder
	links     *fake.Links
	changes   atomic.Int32 // calls of Changed
	takeovers atomic.Int32 // calls of TookOver
	stop      context.CancelFunc
	done      chan struct{}
}

// newEngine makes an engine of a member and other fakes.
func newEngine(m Gossip, cfg ownership.Config, r Responder, l Links, excluded Exclusions) *Engine {
	return New(Config{
		Ownership: cfg, Responder: r, Gossip: m, Links: l,
		Excluded: excluded, Changed: func() {}, Members: func() {}, Logger: slog.New(slog.DiscardHandler),
	})
}

// cluster is a network, and the story of the engines on it.
type cluster struct {
	*fake.Network
	story
}

// startNode starts an engine. Its plan has one address, which the given nodes may own.
func (c *cluster) startNode(t *testing.T, name lb.NodeName, all []lb.NodeName) *testNode {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	n := &testNode{
		name:      name,
		responder: fake.NewResponder(),
		links:     fake.NewLinks(fake.Ethernet("eth0", true, "192.0.2.101/24"), fake.Ethernet("docker0", true, "172.17.0.1/16")),
		stop:      stop,
		done:      make(chan struct{}),
	}
	ex, err := LoadExclusions("")
	if err != nil {
		t.Fatal(err)
	}
	member := c.NewMember(name)
	w := &witness{Responder: n.responder, Member: member, story: &c.story, node: name}
	n.engine = newEngine(w, ownership.Config{Self: name, Patience: c.Patience}, w, n.links, ex)
	n.engine.Changed = func() { n.changes.Add(1) }
	n.engine.TookOver = func() { n.takeovers.Add(1) }
	member.Join(n.engine.Table)
	go func() {
		defer close(n.done)
		defer member.Leave()
		if err := n.engine.Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	var candidates []announce.Candidate
	var others []lb.NodeName
	for _, node := range all {
		candidates = append(candidates, announce.Candidate{Node: node})
		if node != name {
			others = append(others, node)
		}
	}
	n.engine.SetPlan(Plan{
		Groups: []announce.Group{{Key: vip, Addresses: []netip.Addr{vip}, Candidates: candidates}},
		Nodes:  others,
	})
	return n
}

func startCluster(t *testing.T, size int) (*cluster, []*testNode) {
	t.Helper()
	c := &cluster{Network: &fake.Network{}}
	return c, c.start(t, size)
}

// start starts node1, node2 and so on, and waits until they are at rest.
func (c *cluster) start(t *testing.T, size int) []*testNode {
	t.Helper()
	var names []lb.NodeName
	for i := range size {
		names = append(names, lb.NodeName(fmt.Sprintf("node%d", i+1)))
	}
	var nodes []*testNode
	for _, name := range names {
		nodes = append(nodes, c.startNode(t, name, names))
	}
	settle(10 * time.Second)
	return nodes
}

func settle(d time.Duration) {
	time.Sleep(d) // of the bubble's clock
	synctest.Wait()
}

// owners returns the nodes that answer for the address.
func owners(nodes []*testNode) []lb.NodeName {
	var out []lb.NodeName
	for _, n := range nodes {
		if len(n.responder.Address(vip).Interfaces) > 0 {
			out = append(out, n.name)
		}
	}
	return out
}

func theOwner(t *testing.T, nodes []*testNode) *testNode {
	t.Helper()
	names := owners(nodes)
	if len(names) != 1 {
		t.Fatalf("owners %v, want exactly one", names)
	}
	return nodes[slices.IndexFunc(nodes, func(n *testNode) bool { return n.name == names[0] })]
}

func stopAll(nodes []*testNode) {
	for _, n := range nodes {
		n.stop()
		<-n.done
	}
}

func TestEngineOneOwnerOnItsUsableInterfaces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startCluster(t, 3)
		defer stopAll(nodes)
		owner := theOwner(t, nodes)
		if diff := cmp.Diff([]string{"eth0"}, owner.responder.Address(vip).Interfaces); diff != "" {
			t.Errorf("interfaces; docker0 is excluded (-want +got):\n%s", diff)
		}
	})
}

func TestEngineSuccessorAfterDeath(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network, nodes := startCluster(t, 3)
		defer stopAll(nodes)
		dead := theOwner(t, nodes)
		dead.responder.SetState(l2.State{Addresses: []l2.AddressState{{IP: vip, Interfaces: []string{"eth0"}}}})
		settle(2 * time.Second) // all know that it is announced
		network.Cut(dead.name)
		settle(time.Second)
		var alive []*testNode
		for _, n := range nodes {
			if n != dead {
				alive = append(alive, n)
			}
		}
		next := theOwner(t, alive)
		if dead.takeovers.Load() != 0 || next.takeovers.Load() != 1 {
			t.Errorf("take-overs: %d by the first owner and %d by the second, want 0 and 1", dead.takeovers.Load(), next.takeovers.Load())
		}
	})
}

// TestEngineLeaveAlone ends soon though nobody takes what it has.
func TestEngineLeaveAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network, nodes := startCluster(t, 2)
		leaver := theOwner(t, nodes)
		for _, n := range nodes {
			if n != leaver {
				network.Cut(n.name)
			}
		}
		before := time.Now()
		leaver.stop()
		<-leaver.done
		if took := time.Since(before); took > time.Second {
			t.Errorf("it ended after %v", took)
		}
		if got := leaver.responder.Address(vip).Interfaces; got != nil {
			t.Errorf("it still answers, on %v", got)
		}
		stopAll(nodes)
	})
}

func TestEngineInterfaceDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startCluster(t, 3)
		defer stopAll(nodes)
		before := theOwner(t, nodes)
		before.links.Set(fake.Ethernet("eth0", false, "192.0.2.101/24"))
		settle(time.Second)
		after := theOwner(t, nodes)
		if after == before {
			t.Fatalf("%s answers without a usable interface", after.name)
		}
		before.links.Set(fake.Ethernet("eth0", true, "192.0.2.101/24"))
		settle(10 * time.Second)
		if theOwner(t, nodes) != after {
			t.Error("the address moved back when the interface came up again")
		}
	})
}

// TestEngineTellsOfInterfaces: a report says which interfaces can answer, also of a
// node that answers for nothing.
func TestEngineTellsOfInterfaces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startCluster(t, 3)
		defer stopAll(nodes)
		owner := theOwner(t, nodes)
		idle := nodes[slices.IndexFunc(nodes, func(n *testNode) bool { return n != owner })]
		for _, up := range []bool{false, true} {
			before := idle.changes.Load()
			idle.links.Set(fake.Ethernet("eth0", up, "192.0.2.101/24"))
			settle(time.Second)
			if idle.changes.Load() == before {
				t.Errorf("nobody is told that the interface is up: %v", up)
			}
		}
	})
}

// TestEngineTellsThatItSettled: a report also says whether the node has settled.
func TestEngineTellsThatItSettled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Network: &fake.Network{}}
		n := c.startNode(t, "node1", []lb.NodeName{"node2"}) // which never comes
		defer stopAll([]*testNode{n})
		settle(2 * time.Second)
		before := n.changes.Load()
		settle(2 * time.Second) // it waits for 3 s
		if n.changes.Load() == before {
			t.Error("nobody is told")
		}
	})
}

func TestEngineJoinMovesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network, nodes := startCluster(t, 2)
		before := theOwner(t, nodes)
		all := []lb.NodeName{"node1", "node2", "node3", "node4", "node5", "node6"}
		for _, name := range all[2:] {
			nodes = append(nodes, network.startNode(t, name, all))
		}
		defer func() { stopAll(nodes) }()
		settle(10 * time.Second)
		if after := theOwner(t, nodes); after != before {
			t.Errorf("the address moved from %s to %s when nodes joined", before.name, after.name)
		}
	})
}

func TestEngineQueryAfterTheEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startCluster(t, 1)
		ran := false
		if !nodes[0].engine.Query(func(*ownership.Machine) { ran = true }) || !ran {
			t.Error("query did not run")
		}
		stopAll(nodes)
		if nodes[0].engine.Query(func(*ownership.Machine) { t.Error("ran after the end") }) {
			t.Error("query claims to have run without an engine")
		}
	})
}

func TestEngineAnnouncesAgain(t *testing.T) {
	t.Parallel()
	r := fake.NewResponder()
	eth0 := fake.Ethernet("eth0", true, "192.0.2.101/24")
	e := newEngine((&fake.Network{}).NewMember("node1"), ownership.Config{Self: "node1"}, r, fake.NewLinks(eth0), nil)
	e.machine.Tick(time.Now())
	e.readLinks()
	_, before := r.Wanted()
	wanted := func() []l2.Address { w, _ := r.Wanted(); return w.Addresses }
	other := netip.MustParseAddr("192.0.2.2")
	e.change(&ownership.Ready{Start: []ownership.Answer{{IP: vip, Interfaces: []string{"eth0"}}, {IP: other, Interfaces: []string{"eth0"}}}})
	e.change(&ownership.Ready{Announce: []netip.Addr{vip, netip.MustParseAddr("192.0.2.9")}}) // .9 was given away meanwhile
	if _, sets := r.Wanted(); sets != before+2 {
		t.Errorf("the responder was told %d times, want 2: it must answer all the time", sets-before)
	}
	on := l2.Link{Name: eth0.Name, Index: eth0.Index, MAC: eth0.MAC}
	want := []l2.Address{{IP: vip, Link: on, Round: 1}, {IP: other, Link: on}}
	if diff := cmp.Diff(want, wanted(), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("addresses (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"eth0"}, r.Address(vip).Interfaces); diff != "" {
		t.Errorf("interfaces (-want +got):\n%s", diff)
	}
	e.change(&ownership.Ready{Start: []ownership.Answer{{IP: vip, Interfaces: []string{"eth0"}, Silent: true}}})
	want[0].Silent = true
	if diff := cmp.Diff(want, wanted(), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("while it is offered to another node (-want +got):\n%s", diff)
	}
}

// TestEngineAnswersOnTheNetworkOfTheAddress: with two cards, the one in whose network the
// address lies answers, unless an advertisement names interfaces.
func TestEngineAnswersOnTheNetworkOfTheAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startCluster(t, 1)
		defer stopAll(nodes)
		n := nodes[0]
		want := func(what string, interfaces ...string) {
			t.Helper()
			settle(time.Second)
			if diff := cmp.Diff(interfaces, n.responder.Address(vip).Interfaces); diff != "" {
				t.Errorf("%s (-want +got):\n%s", what, diff)
			}
		}
		lan, storage, single := fake.Ethernet("eth0", true, "192.0.2.101/24"), fake.Ethernet("stor0", true, "10.20.0.1/24"), fake.Ethernet("one0", true, "192.0.2.102/32")
		n.links.Set(lan, storage, single)
		want("a card in another network", "eth0")
		n.links.Set(fake.Ethernet("eth0", true, "198.51.100.1/24"), storage)
		want("the address is in no network", "eth0", "stor0")
		n.links.Set(lan, storage)
		want("the network is back", "eth0")
		n.engine.SetPlan(Plan{Groups: []announce.Group{{Key: vip, Addresses: []netip.Addr{vip},
			Candidates: []announce.Candidate{{Node: n.name, Interfaces: []string{"eth0", "stor0"}}}}}})
		want("an advertisement names both", "eth0", "stor0")
		n.engine.SetPlan(Plan{Groups: []announce.Group{{Key: vip, Addresses: []netip.Addr{vip},
			Candidates: []announce.Candidate{{Node: n.name}}}}})
		want("it names none any more", "eth0")
	})
}

// TestOtherVersion: during an upgrade, a speaker of another version sends many messages. One line in the log is enough.
func TestOtherVersion(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	network := &fake.Network{}
	e := newEngine(network.NewMember("a"), ownership.Config{Self: "a"}, fake.NewResponder(), fake.NewLinks(), Exclusions{})
	e.Logger = slog.New(slog.NewTextHandler(&log, nil))
	for range 100 {
		e.hear(gossip.Event{Kind: gossip.Message, Data: []byte{99}})
	}
	if n := strings.Count(log.String(), "another version of Herald runs on that node"); n != 1 {
		t.Errorf("%d lines, want 1:\n%s", n, log.String())
	}
}
