// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// The simulation in testing/sim tests most rules of this package, in whole clusters. These tests have the rest.

var (
	gatewayAddr = netip.MustParseAddr("192.0.2.1")
	peerAddr    = netip.MustParseAddr("192.0.2.12")
)

// testNode is a Detector in a network of hosts that answer probes, and send no heartbeats.
type testNode struct {
	*Detector
	clock time.Time
	hosts map[netip.Addr]l2.MAC
}

func newTestNode(cfg Config, hosts map[netip.Addr]l2.MAC) *testNode {
	cfg.Clock = 1
	n := &testNode{Detector: New(cfg, emptyDirectory{}), clock: time.Unix(1_800_000_000, 0), hosts: hosts}
	n.nics.vipInterfaces = []string{"eth0"}
	n.Tick(n.clock)
	return n
}

// monitoringB returns a node that monitors the node b, with the gateway as its only reference host.
func monitoringB(t *testing.T) *testNode {
	t.Helper()
	n := newTestNode(Config{}, map[netip.Addr]l2.MAC{gatewayAddr: {2, 1}, peerAddr: {2, 12}})
	n.setCarrier(true)
	n.monitorPaths(map[model.NodeName][]pathSpec{"b": {{target: target{nic: "eth0", addr: peerAddr}}}})
	if n.failsWithin(time.Second) {
		t.Fatal("a node that answers has failed")
	}
	return n
}

func (n *testNode) monitorPaths(paths map[model.NodeName][]pathSpec) {
	selected := selection{}
	for node := range paths {
		selected[node] = normalPriority
	}
	n.selector.monitor(selected, func(node model.NodeName) []pathSpec { return paths[node] })
}

func eth0(carrier bool) MonitoredNIC {
	return MonitoredNIC{NICRecord: replication.NICRecord{Name: "eth0", Up: carrier}, Index: 1, Gateway: gatewayAddr}
}

func (n *testNode) setCarrier(up bool) { n.SetInterfaces([]MonitoredNIC{eth0(up)}) }

// run lets time pass, and answers the probes.
func (n *testNode) run(d time.Duration) {
	for end := n.clock.Add(d); n.clock.Before(end); n.clock = n.clock.Add(time.Millisecond) {
		n.Tick(n.clock)
		probes := n.Ready().Probes
		n.Tick(n.clock.Add(time.Microsecond))
		for _, p := range probes {
			mac, exists := n.hosts[p.TargetIP]
			if exists && (!p.Dst.IsUnicast() || p.Dst == mac) {
				n.ReceivePacket(l2.Packet{
					Kind: l2.ARPReply, Interface: p.Interface, Dst: l2.MAC{2}, SenderIP: p.TargetIP, SenderMAC: mac,
				})
			}
		}
	}
}

// failsWithin lets time pass, and reports whether b has failed by then.
func (n *testNode) failsWithin(d time.Duration) bool {
	n.run(d)
	_, failed := n.FailedSince("b", []string{"eth0"})
	return failed
}

func TestGatewayChangesItsMAC(t *testing.T) {
	t.Parallel()
	n := monitoringB(t)
	n.hosts = map[netip.Addr]l2.MAC{gatewayAddr: {2, 99}}
	if !n.failsWithin(500 * time.Millisecond) {
		t.Errorf("a node that does not answer has not failed: %+v", n.View())
	}
}

// What a node has found before it lost its carrier proves nothing afterwards: the peer may be back, too.
func TestCarrierReturns(t *testing.T) {
	t.Parallel()
	n := monitoringB(t)
	delete(n.hosts, peerAddr)
	if !n.failsWithin(500 * time.Millisecond) {
		t.Fatal("a node that does not answer has not failed")
	}
	n.setCarrier(false)
	n.run(time.Second)
	n.setCarrier(true)
	if n.failsWithin(100 * time.Millisecond) {
		t.Error("the node has failed before it had the time to answer")
	}
	if !n.failsWithin(500 * time.Millisecond) {
		t.Error("a node that still does not answer has not failed")
	}
}

// The node c answers on its second NIC, and has never answered on the first one, which carries its heartbeats.
func TestNeverAnswered(t *testing.T) {
	t.Parallel()
	first := netip.MustParseAddr("192.0.2.13")
	second := netip.MustParseAddr("198.51.100.13")
	for _, filtered := range []bool{false, true} {
		n := newTestNode(Config{}, map[netip.Addr]l2.MAC{gatewayAddr: {2, 1}, second: {2, 13}})
		if !filtered {
			n.hosts[peerAddr] = l2.MAC{2, 12}
		}
		n.SetInterfaces([]MonitoredNIC{eth0(true), {NICRecord: replication.NICRecord{Name: "pub0", Up: true}, Index: 2}})
		n.monitorPaths(map[model.NodeName][]pathSpec{
			"b": {{target: target{nic: "eth0", addr: peerAddr}, carriesHeartbeats: true}},
			"c": {
				{target: target{nic: "eth0", addr: first}, carriesHeartbeats: true},
				{target: target{nic: "pub0", addr: second}},
			},
		})
		n.run(time.Second)
		if _, failed := n.FailedSince("c", []string{"eth0"}); failed == filtered {
			t.Errorf("no node answers on eth0: %v; c has failed there: %v", filtered, failed)
		}
	}
}

// Low-priority peers that are down share two heartbeats per interval. Any other monitored peer gets one.
func TestLowPriorityPeersShareHeartbeats(t *testing.T) {
	t.Parallel()
	n := monitoringB(t)
	want := map[model.NodeName]int{"b": 3, "c": 1, "d": 1, "e": 1, "f": 1, "g": 1, "h": 1}
	selected := selection{}
	for name := range want {
		selected[name] = lowPriority
	}
	selected["b"] = normalPriority
	n.selector.monitor(selected, func(model.NodeName) []pathSpec { return nil })
	n.Ready()
	got := map[model.NodeName]int{}
	for range 3 {
		n.clock = n.clock.Add(MinHeartbeatInterval)
		n.Tick(n.clock)
		for _, h := range n.Ready().Heartbeats {
			got[h.Node]++
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("heartbeats in three intervals: %v, want %v", got, want)
	}
}

func TestSpeakerStates(t *testing.T) {
	t.Parallel()
	n := newTestNode(Config{DeadInterval: DefaultDeadInterval}, nil)
	expect := func(when string, want SpeakerState) {
		t.Helper()
		if got := n.Speaker("b"); got != want {
			t.Errorf("%s: state %d, want %d", when, got, want)
		}
	}
	expect("unknown", Down)
	n.SetMember("b", true)
	n.run(2 * time.Second)
	expect("listed by memberlist", Up)
	n.monitorPaths(map[model.NodeName][]pathSpec{"b": nil})
	n.run(700 * time.Millisecond)
	expect("after one lost heartbeat", Up)
	n.run(100 * time.Millisecond)
	expect("after two lost heartbeats", Suspect)
	n.run(1500 * time.Millisecond)
	expect("within the dead interval of the first lost heartbeat", Suspect)
	n.run(100 * time.Millisecond)
	expect("after the dead interval", Down)
	n.ReceiveHeartbeat(Heartbeat{Node: "b", Clock: 1, Echo: n.heartbeats.clock() - uint64(n.timing.maxEchoAge())})
	expect("after a replayed heartbeat", Down)
	n.ReceiveHeartbeat(Heartbeat{Node: "b", Clock: 2, Echo: n.heartbeats.clock()})
	expect("after a fresh heartbeat", Up)
}

func TestBlockedUserSpaceChecks(t *testing.T) {
	t.Parallel()
	n := newTestNode(Config{CheckUserSpace: true}, nil)
	n.monitorPaths(map[model.NodeName][]pathSpec{"b": nil})
	b := n.peers.byName["b"]
	blockedAfter := func(state SpeakerState, result UserSpaceResult, checks int) bool {
		b.state = state
		for range checks {
			n.ReceiveUserSpaceResult("b", result)
			n.hangs.checkUserSpace(b)
		}
		return len(n.BlockedPeers()) > 0
	}
	if blockedAfter(Down, UserSpaceUnreachable, 10) || blockedAfter(Up, UserSpaceUnreachable, blockedAfterChecks-1) {
		t.Error("checks that failed while the node was down count as blocked")
	}
	if !blockedAfter(Up, UserSpaceSilent, 1) {
		t.Error("the checks of a node whose speaker runs keep failing, and do not count as blocked")
	}
	if blockedAfter(Up, UserSpaceResponds, 1) {
		t.Error("a check has passed, and they still count as blocked")
	}
}

// With a subnet for each rack, the eth0 of a node in another rack never answers.
func TestOtherSubnetIsNotUnmonitored(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{"192.0.2.12": true, "198.51.100.12": false} {
		n := newTestNode(Config{}, nil)
		nic := eth0(true)
		nic.Addrs = []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24")}
		n.SetInterfaces([]MonitoredNIC{nic})
		spec := pathSpec{target: target{nic: "eth0", addr: netip.MustParseAddr(addr), mac: l2.MAC{2, 12}}}
		silentPath := &path{pathSpec: spec, unanswered: unmonitoredAfterProbes}
		n.nics.noteUnmonitored(n.nics.interfaces[0], &peer{lastHeartbeat: n.clock}, silentPath)
		if got := len(n.UnmonitoredInterfaces()) > 0; got != want {
			t.Errorf("no answer from %s: unmonitored is %v", addr, got)
		}
	}
}

// emptyDirectory knows no node. The tests give the Detector its probe paths themselves.
type emptyDirectory struct{}

func (emptyDirectory) Record(model.NodeName) replication.NodeRecord { return replication.NodeRecord{} }
func (emptyDirectory) SpeakerAddr(model.NodeName) netip.Addr        { return netip.Addr{} }

// A second NIC without a cable gets no probes, so it must not keep a dead node from failing.
func TestUnpluggedSecondNIC(t *testing.T) {
	t.Parallel()
	n := monitoringB(t)
	n.monitorPaths(map[model.NodeName][]pathSpec{"b": {
		{target: target{nic: "eth0", addr: peerAddr}},
		{target: target{nic: "eth1", addr: peerAddr}, remoteDown: true},
	}})
	delete(n.hosts, peerAddr)
	n.run(500 * time.Millisecond)
	if _, failed := n.FailedSince("b", []string{"eth0", "eth1"}); !failed {
		t.Error("a node that does not answer has not failed")
	}
}
