// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// TestRoutersWithFRROnNode: FRR on this node has the session with the router, as MetalLB's frr-k8s has it. The speaker
// does it no harm, and has the session after FRR ends. Graceful restart and BFD must not get in the way: with the
// first, a router prefers the newer connection, and the second closes the speaker's session when FRR's BFD is missed.
func TestRoutersWithFRROnNode(t *testing.T) { //nolint:paralleltest // its interfaces have the names of another test's
	node := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, node, "beside0", far, "eth0")
	node.AddAddr(t, "beside0", netip.MustParsePrefix("10.0.96.1/24"))
	far.AddAddr(t, "eth0", netip.MustParsePrefix("10.0.96.254/24"))
	frr := router.StartFRR(t, far, `router bgp 64600
 bgp router-id 10.9.9.1
 bgp graceful-restart
 no bgp ebgp-requires-policy
 neighbor 10.0.96.1 remote-as 64512
 neighbor 10.0.96.1 passive
 neighbor 10.0.96.1 bfd 6 300 300
`, "bfdd")
	other := router.StartFRR(t, node, `router bgp 64512
 bgp router-id 10.9.9.9
 bgp graceful-restart preserve-fw-state
 no bgp ebgp-requires-policy
 no bgp network import-check
 neighbor 10.0.96.254 remote-as 64600
 neighbor 10.0.96.254 timers connect 1
 neighbor 10.0.96.254 graceful-restart
 neighbor 10.0.96.254 bfd 6 300 300
 address-family ipv4 unicast
  network 198.51.100.1/32
`, "bfdd")
	hasRoute := func() bool { return far.HasRoute(t, netip.MustParsePrefix("198.51.100.1/32")) }
	router.Await(t, "route of FRR", hasRoute)
	router.Await(t, "BFD of FRR", func() bool { return strings.Contains(frr.Show("show bfd peers"), "Status: up") })
	// Connections established 1; dropped 0
	connections := func() string {
		_, text, _ := strings.Cut(frr.Show("show bgp neighbors 10.0.96.1"), "Connections established")
		text, _, _ = strings.Cut(text, "\n")
		return text
	}
	before := connections()

	o := newObjects(netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), 1))
	clear(o.peers)
	o.peers["frr"] = churnPeer("frr", "10.0.96.254", 179)
	o.peers["frr"].Spec.EnableGracefulRestart = new(true)
	o.peers["frr"].Spec.BFDProfile = "default"
	o.profiles["default"] = &v1beta1.BFDProfile{
		ObjectMeta: churnMeta("default"),
		Spec:       v1beta1.BFDProfileSpec{DetectMultiplier: new(int32(6))},
	}
	s := runSideWithHoldDown(t, o, 0) // as in a migration
	s.plan()
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if !hasRoute() {
			t.Fatal("beside FRR, the router has lost the route")
		}
	}
	if after := connections(); after != before {
		t.Errorf("beside FRR: connections of the router%s, before%s", after, before)
	}
	router.Await(t, "the session says why it is down", func() bool {
		return strings.Contains(s.state("frr").LastError, "another program on this node")
	})

	other.Stop()
	ended := time.Now()
	const missed = 2500 * time.Millisecond // the router misses FRR's BFD after 1.8 s
	router.Await(t, "session, BFD and route of the speaker", func() bool {
		up := s.state("frr").State == bgp.Established && s.routes.State().BFD["frr"].State == "Up"
		return time.Since(ended) > missed && up && hasRoute()
	})
}
