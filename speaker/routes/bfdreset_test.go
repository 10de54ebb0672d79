// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// TestRoutersBFDAfterReset checks that BFD is up again after each kind of reset, if FRR accepts the nodes from a listen
// range. FRR loses BFD by chance, so there are several sessions, each from its own IP.
func TestRoutersBFDAfterReset(t *testing.T) { //nolint:paralleltest // only one speaker can bind the BFD port
	const sessions = 6
	node := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, node, "reset0", far, "eth0")
	far.AddAddr(t, "eth0", netip.MustParsePrefix("10.0.97.254/24"))
	f := router.StartFRR(t, far, `router bgp 64600
 bgp router-id 10.9.9.1
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 neighbor nodes bfd 20 300 300
 bgp listen range 10.0.97.0/24 peer-group nodes
`, "bfdd")
	o := newObjects(netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), 1))
	clear(o.peers)
	o.profiles["slow"] = &v1beta1.BFDProfile{
		ObjectMeta: churnMeta("slow"),
		Spec:       v1beta1.BFDProfileSpec{DetectMultiplier: new(int32(20))},
	}
	for i := 1; i <= sessions; i++ {
		source := fmt.Sprintf("10.0.97.%d", i)
		node.AddAddr(t, "reset0", netip.MustParsePrefix(source+"/24"))
		peer := churnPeer(fmt.Sprint("frr", i), "10.0.97.254", 179)
		peer.Spec.SourceAddress = source
		peer.Spec.BFDProfile = "slow"
		o.peers[peer.Name] = peer
	}
	s := runBGPStack(t, o)
	edit := func(change func(*metav1.ObjectMeta, *v1beta1.BGPPeerSpec)) func() {
		return func() {
			for name, peer := range o.peers {
				o.peers[name] = peer.DeepCopy()
				change(&o.peers[name].ObjectMeta, &o.peers[name].Spec)
			}
			s.plan()
		}
	}
	// allUpSince reports whether all sessions were established after a time, and have been up for a duration.
	allUpSince := func(start time.Time, age time.Duration) bool {
		states := s.routes.Sessions()
		return len(states) == sessions && !slices.ContainsFunc(states, func(state bgp.SessionState) bool {
			return state.State != bgp.Established || state.Since.Before(start) || time.Since(state.Since) < age
		})
	}
	for _, step := range []struct {
		name string
		// age is how long the sessions must have been up. A stable session reconnects soonest.
		age   time.Duration
		reset func()
	}{
		{"the start", 0, s.plan},
		{"a new router ID", 0, edit(func(_ *metav1.ObjectMeta, p *v1beta1.BGPPeerSpec) { p.RouterID = "10.9.9.8" })},
		{"a new name", 0, edit(func(m *metav1.ObjectMeta, _ *v1beta1.BGPPeerSpec) { m.Name += "-new" })},
		{"a reset by the router", bgp.StableAfter, func() { f.Show("clear bgp *") }},
		{"a new hold time", bgp.StableAfter, edit(func(_ *metav1.ObjectMeta, p *v1beta1.BGPPeerSpec) {
			p.HoldTime = &metav1.Duration{Duration: 40 * time.Second}
		})},
	} {
		if step.age > 0 {
			router.Await(t, "stable sessions", func() bool { return allUpSince(time.Time{}, step.age) })
		}
		start := time.Now()
		step.reset()
		router.Await(t, "BGP and BFD after "+step.name, func() bool {
			return allUpSince(start, bfdStartDelay) && strings.Count(f.Show("show bfd peers"), "Status: up") == sessions
		})
	}
}
