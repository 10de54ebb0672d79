// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about switches that inspect, police or filter ARP and NDP.

// switchLimit is the number of ARP packets in a second above which Dynamic ARP Inspection disables a port by default.
const switchLimit = 15

// arpMeter counts the ARP packets that each node sends, with those of its kernel, in a sliding second.
type arpMeter struct {
	recent map[model.NodeName][]time.Duration
	// peak is the highest count of any node since the last check, and busiest is that node.
	peak    int
	busiest model.NodeName
}

func (w *world) meterARP() *arpMeter {
	m := &arpMeter{recent: map[model.NodeName][]time.Duration{}}
	w.FilterNeighbourPacket = func(from model.NodeName, p *l2.Packet) bool {
		if p.TargetIP.Is4() {
			m.count(w.Now(), from)
		}
		return false
	}
	return m
}

func (m *arpMeter) count(now time.Duration, from model.NodeName) {
	times := m.recent[from]
	times = append(times, now)
	for now-times[0] > time.Second {
		times = times[1:]
	}
	m.recent[from] = times
	if len(times) > m.peak {
		m.peak = len(times)
		m.busiest = from
	}
}

// wantAtMost checks the peak since the last check.
func (m *arpMeter) wantAtMost(t *testing.T, limit int, when string) {
	t.Helper()
	t.Logf("%s: %d", when, m.peak)
	if m.peak > limit {
		t.Errorf("%s: %s sent %d ARP packets in a second, want at most %d", when, m.busiest, m.peak, limit)
	}
	m.peak = 0
}

// newQuietWorld returns a cluster without Services whose clients send requests only in Served.
func newQuietWorld(t *testing.T, cfg sim.Config) *world {
	t.Helper()
	cfg.Large = true
	cfg.ProxyTimeout = election.DefaultProxyTimeout
	return &world{Cluster: sim.New(cfg), fail: t.Fatalf}
}

// addOwnedGroup creates a Service whose VIP was announced by a node before, and returns the VIP.
func (w *world) addOwnedGroup(seg sim.Segment, host uint16, owner model.NodeName) netip.Addr {
	g := w.NewGroup(seg, host)
	g.Owner = owner
	g.Tentative = nil
	w.addGroups(g)
	return g.Key
}

func TestARPRate(t *testing.T) {
	t.Parallel()
	for _, cfg := range []sim.Config{
		{Nodes: 3},
		{Nodes: 3, IPv6Disabled: true},
		{Nodes: 3, VLANs: 8},
		{Nodes: 3, VLANs: 8, IPv6Disabled: true},
		{Nodes: 50, VLANs: 8},
		{Nodes: 50, VLANs: 8, IPv6Disabled: true},
	} {
		t.Run(fmt.Sprintf("%d nodes, %d VLANs, IPv6 disabled: %v", cfg.Nodes, cfg.VLANs, cfg.IPv6Disabled),
			func(t *testing.T) {
				t.Parallel()
				checkARPRate(t, cfg)
			})
	}
}

// checkARPRate gives n1 five VIPs, and spreads one more for each VLAN over the other nodes.
func checkARPRate(t *testing.T, cfg sim.Config) {
	t.Helper()
	if testing.Short() && cfg.Nodes > 3 {
		t.Skip("a large cluster takes seconds")
	}
	w := newQuietWorld(t, cfg)
	var vips []netip.Addr
	for i := range 5 {
		seg := sim.LAN
		if i > 0 && cfg.VLANs > 0 {
			seg = sim.VLAN(i)
		}
		vips = append(vips, w.addOwnedGroup(seg, 128+uint16(i), "n1"))
	}
	others := w.allExcept("n1")
	for i := range cfg.VLANs {
		w.addOwnedGroup(sim.VLAN(i), 200, others[i%len(others)])
	}
	w.Start(w.Nodes()...)
	w.Run(12 * time.Second)
	for _, vip := range vips {
		w.wantServedWithin(0, vip)
		w.wantOwner(vip, "n1")
	}

	meter := w.meterARP()
	w.Run(11 * time.Second)
	meter.wantAtMost(t, switchLimit, "at rest")

	for _, node := range w.Nodes()[:3] {
		w.Stop(node, false)
		w.Run(3 * time.Second)
		w.Start(node)
		w.Run(2 * time.Second)
	}
	meter.wantAtMost(t, switchLimit, "in a rollout")

	w.PauseSpeaker("n1", true)
	w.Run(3 * time.Second)
	w.PauseSpeaker("n1", false)
	w.Run(7 * time.Second)
	meter.wantAtMost(t, switchLimit, "while a speaker stalls")
	w.wantNoMoves()

	if cfg.Nodes == 3 { // larger clusters exceed the limit here (docs/l2.md)
		for _, pause := range []time.Duration{1200 * ms, 5 * time.Second} {
			w.SetSwitch(sim.LAN, false)
			w.Run(pause)
			w.SetSwitch(sim.LAN, true)
			w.Run(8 * time.Second)
		}
		meter.wantAtMost(t, switchLimit, "when the switch forwards nothing")
		w.wantNoMoves()
	}

	// The worst case is one backup that takes all five VIPs.
	for _, vip := range vips {
		w.keepCandidates(vip, "n1", "n2")
	}
	w.Run(time.Second)
	w.PowerOff("n1")
	w.Run(failoverTime)
	for _, vip := range vips {
		w.wantOwner(vip, "n2")
	}
	w.Run(8 * time.Second)
	meter.wantAtMost(t, switchLimit, "when a node dies")
}

// A cluster that uses only BGP has no groups. It sends no ARP, and still reports a dead node without delay.
func TestNoARPWithoutVIPs(t *testing.T) {
	t.Parallel()
	w := newQuietWorld(t, sim.Config{Nodes: 3, VLANs: 2})
	meter := w.meterARP()
	w.Start(w.Nodes()...)
	w.Run(12 * time.Second)
	w.PauseSpeaker("n1", true)
	w.Run(time.Second)
	if got := w.Status("n2").Unreachable; len(got) > 0 {
		t.Errorf("a speaker is late, and %v are unreachable", got)
	}
	w.PauseSpeaker("n1", false)
	w.Run(time.Second)
	w.PowerOff("n1")
	w.Run(w.MemberlistDelay() + failoverTime) // all nodes are idle
	if got := w.Status("n2").Unreachable; len(got) != 1 {
		t.Errorf("a node is dead, and %v are unreachable", got)
	}
	w.Run(3 * time.Second)
	meter.wantAtMost(t, 0, "without VIPs")
}

// Speakers send no ARP until the first VIP exists. They must then resolve the gateway, so that the owner can use it as
// a reference host and detect its own isolation.
func TestGatewayIsKnownAfterFirstVIP(t *testing.T) {
	t.Parallel()
	w := newQuietWorld(t, sim.Config{Nodes: 2})
	w.Start(w.Nodes()...)
	w.Run(4 * time.Second)
	w.addOwnedGroup(sim.LAN, 128, "n1")
	w.Run(time.Second)
	w.SetPort("n1", sim.LAN, sim.Blocked)
	w.SetPort("n1", sim.Second, sim.Blocked)
	w.Run(time.Second)
	if down := w.Status("n1").DownInterfaces; len(down) == 0 {
		t.Error("the owner blames its peer")
	}
}

func TestNoProbesOnSegmentWithoutVIP(t *testing.T) {
	t.Parallel()
	w := newQuietWorld(t, sim.Config{Nodes: 3, VLANs: 2})
	w.addOwnedGroup(sim.VLAN(0), 128, "n1")
	probed := map[sim.Segment]bool{}
	w.Start(w.Nodes()...)
	w.Run(5 * time.Second)
	w.FilterNeighbourPacket = func(_ model.NodeName, p *l2.Packet) bool {
		probed[sim.Segment(p.Interface-1)] = true
		return false
	}
	w.PowerOff("n1")
	w.Run(12 * time.Second)
	if !probed[sim.VLAN(0)] || probed[sim.VLAN(1)] || probed[sim.Second] {
		t.Errorf("segments with packets: %v; want only the speakers' and %d", probed, sim.VLAN(0))
	}
}

// With a rate limit, a node with many VIPs stays within it, even while clients ask for all of them.
func TestRateLimit(t *testing.T) {
	t.Parallel()
	w := newQuietWorld(t, sim.Config{Nodes: 3, RateLimit: switchLimit})
	for i := range uint16(40) {
		w.addOwnedGroup(sim.LAN, 128+i, "n1")
	}
	meter := w.meterARP()
	w.Start(w.Nodes()...)
	w.Run(5 * time.Second)
	for _, g := range w.Groups() {
		w.wantServedWithin(2*time.Second, g.Key)
	}
	w.PowerOff("n1")
	w.Run(9 * time.Second)
	for _, g := range w.Groups() {
		w.wantMovedFrom(g.Key, "n1")
	}
	meter.wantAtMost(t, switchLimit, "with 40 VIPs")
}

// A switch begins to drop all IPv6 frames. That moves nothing, and failover still works.
func TestSwitchFiltersIPv6(t *testing.T) {
	t.Parallel()
	for _, size := range usualSizes {
		w := newWorld(sim.Config{Nodes: size}, t.Fatalf)
		w.start()
		owner := w.Owner(w.vip)
		w.FilterNeighbourPacket = func(_ model.NodeName, p *l2.Packet) bool { return p.TargetIP.Is6() }
		w.wantNoneIsolated(12*time.Second, w.Nodes()...)
		w.Kill(owner)
		w.Run(3 * time.Second)
		w.Start(owner)
		w.Run(3 * time.Second)
		w.wantNoMoves()
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.vip)
	}
}

// A switch drops ARP packets whose sender differs from the source of the frame. Those are the replies of a proxy, so
// new clients wait for the owner's speaker. Nothing moves, and a failover is not affected.
func TestSwitchValidatesSourceMAC(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Nodes: 3}, t.Fatalf)
	w.FilterNeighbourPacket = func(_ model.NodeName, p *l2.Packet) bool {
		return p.TargetIP.Is4() && p.SenderMAC != p.Src
	}
	w.start()
	owner := w.Owner(w.vip)
	w.Kill(owner)
	w.Run(3 * time.Second)
	if w.Served(w.vip) {
		t.Error("the reply of a proxy has passed the switch")
	}
	w.Start(owner)
	w.wantServedWithin(500*ms, w.vip)
	w.wantNoMoves()
	w.PowerOff(owner)
	w.wantServedWithin(failoverTime, w.vip)
}

// The gateway fails together with another node. The owner keeps answering if any node is left. Otherwise it cannot tell
// that from its own isolation, until a client asks for a VIP.
func TestGatewayAndPeerFail(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		peer := w.other(owner)
		w.GatewayDown = true
		w.PowerOff(peer)
		if len(w.Nodes()) == 2 {
			w.Run(time.Second)
			w.wantServedWithin(1500*ms, w.vip)
		}
		w.wantServedFor(10*time.Second, w.vip)
		return nodeList{peer}
	})
}
