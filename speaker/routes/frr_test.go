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

// TestRoutersBFD checks that the first session survives BFD coming up, that BFD detects a cable cut and recovers, and
// that an administrative BFD shutdown does not affect BGP.
func TestRoutersBFD(t *testing.T) { //nolint:paralleltest // its interfaces have the names of another test's
	node := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, node, "bfd0", far, "eth0")
	node.AddAddr(t, "bfd0", netip.MustParsePrefix("10.0.95.1/24"))
	far.AddAddr(t, "eth0", netip.MustParsePrefix("10.0.95.254/24"))
	const config = `router bgp 64600
 bgp router-id 10.9.9.1
 no bgp ebgp-requires-policy
 neighbor 10.0.95.1 remote-as 64512
 neighbor 10.0.95.1 passive
 neighbor 10.0.95.1 bfd 20 100 100
`
	f := router.StartFRR(t, far, config, "bfdd")
	o := newObjects(netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), 1))
	clear(o.peers)
	o.peers["frr"] = churnPeer("frr", "10.0.95.254", 179)
	o.peers["frr"].Spec.BFDProfile = "fast"
	o.profiles["fast"] = &v1beta1.BFDProfile{ObjectMeta: churnMeta("fast"), Spec: v1beta1.BFDProfileSpec{
		TransmitInterval: new(int32(100)), ReceiveInterval: new(int32(100)), DetectMultiplier: new(int32(20)),
	}}
	s := runBGPStack(t, o)
	s.plan()
	bfdUp := func(what string) {
		t.Helper()
		router.Await(t, what, func() bool { return s.routes.State().BFD["frr"].State == "Up" })
	}
	firstStays := func(what string) {
		t.Helper()
		s.awaitUp(t, "frr")
		bfdUp(what)
		time.Sleep(time.Second) // FRR would have dropped the session by now
		if text := f.Show("show bgp neighbors 10.0.95.1"); !strings.Contains(
			text,
			"Connections established 1; dropped 0",
		) {
			t.Errorf("%s: FRR lost the first session:\n%s", what, text)
		}
	}
	firstStays("BFD comes up")

	far.Down(t, "eth0")
	// Well below the hold time. The benchmarks measure the exact delay.
	router.Await(t, "the cut cable is noticed", func() bool { return s.state("frr").State != bgp.Established })
	far.Up(t, "eth0")
	s.awaitUp(t, "frr")
	bfdUp("BFD is back")

	f.StopBGP()
	router.Await(t, "the end of bgpd is noticed", func() bool { return s.state("frr").State != bgp.Established })
	// Until bgpd has its configuration, it closes each connection. After three, the speaker would start BFD first.
	far.Down(t, "eth0")
	f.StartBGP(config)
	far.Up(t, "eth0")
	firstStays("BFD comes up with another bgpd")

	before := s.state("frr")
	f.Configure("bfd\n peer 10.0.95.1 local-address 10.0.95.254 interface eth0\n  shutdown\n")
	router.Await(t, "BFD is shut down", func() bool { return s.routes.State().BFD["frr"].State != "Up" })
	time.Sleep(time.Second)
	if st := s.state("frr"); !stayedUp(before, st) {
		t.Errorf("BGP did not outlive BFD that was shut down on purpose: %+v\n%s", st, f.Show("show bfd peers"))
	}
}
