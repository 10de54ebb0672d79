// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// TestRoutersPasswords checks that a rotated Secret applies without a restart, and that a wrong password is reported.
// If the Secret is missing, the speaker must not connect without a password, even to a router that would accept that.
func TestRoutersPasswords(t *testing.T) { //nolint:paralleltest // its routers have the names of another test's
	node := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, node, "pass0", far, "eth0")
	node.AddAddr(t, "pass0", netip.MustParsePrefix("10.0.94.1/24"))
	far.AddAddr(t, "eth0", netip.MustParsePrefix("10.0.94.254/24"))
	f := router.StartFRR(
		t,
		far,
		`router bgp 64600
 bgp router-id 10.9.9.1
 no bgp ebgp-requires-policy
 neighbor 10.0.94.1 remote-as 64512
 neighbor 10.0.94.1 passive
 neighbor 10.0.94.1 password first
`,
	)
	permissive := newPermissiveRouter(t, "127.0.0.1")

	o := newObjects(permissive.at)
	clear(o.peers)
	o.peers["frr"] = churnPeer("frr", "10.0.94.254", 179)
	o.peers["easy"] = churnPeer("easy", permissive.at.Addr().String(), permissive.at.Port())
	for _, name := range []string{"frr", "easy"} {
		o.peers[name].Spec.PasswordSecret = v1beta1.SecretReference{Name: "shared"}
	}
	s := runBGPStack(t, o)
	expect := func(what, peer string, check func(bgp.SessionState) bool) {
		t.Helper()
		router.Await(t, what, func() bool { return check(s.state(peer)) })
	}
	hasError := func(text string) func(bgp.SessionState) bool {
		return func(st bgp.SessionState) bool {
			return st.State != bgp.Established && strings.Contains(st.LastError, text)
		}
	}
	s.plan()
	expect("no Secret", "easy", hasError(`the password Secret "shared" does not exist`))
	time.Sleep(700 * time.Millisecond) // more than the first wait between attempts
	if n := permissive.accepted.Load(); n != 0 {
		t.Fatalf("%d connections without the desired password", n)
	}

	o.secrets.set("shared", "first")
	s.awaitUp(t, "frr")
	o.secrets.set("shared", "second") // before the router
	expect("the router has another one", "frr", hasError("MD5 mismatch suspected"))
	f.Configure("router bgp 64600\n neighbor 10.0.94.1 password second\n")
	s.awaitUp(t, "frr")

	before := s.state("frr")
	o.secrets.remove("shared")
	router.Await(t, "the Secret is gone, and BGPSession says so", func() bool {
		return slices.ContainsFunc(s.routes.State().Sessions, func(st bgp.SessionState) bool {
			return st.Peer == "frr" && strings.Contains(st.Notice, "does not exist")
		})
	})
	if st := s.state("frr"); !stayedUp(before, st) {
		t.Errorf("the session is %+v, want it to go on as before: %+v", st, before)
	}
}
