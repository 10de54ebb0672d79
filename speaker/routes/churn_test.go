// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

var (
	churn     = flag.Int("churn", 10_000, "random events of TestRoutersChurn")
	churnSeed = flag.Uint64("churn-seed", 1, "seed of TestRoutersChurn")
)

// churnNode is the node whose speaker TestRoutersChurn runs.
const churnNode = model.NodeName("n1")

// bgpStack is the BGP code of a speaker, from objects to sockets, without an API server.
type bgpStack struct {
	routes  *Routes
	objects *objects
}

// runBGPStack runs a bgpStack until the test ends.
func runBGPStack(t *testing.T, o *objects) *bgpStack {
	t.Helper()
	return runSideWithHoldDown(t, o, bgp.DefaultHoldDown)
}

func runSideWithHoldDown(t *testing.T, o *objects, holdDown time.Duration) *bgpStack {
	t.Helper()
	s := &bgpStack{objects: o}
	s.routes = New(Config{
		Node: churnNode, ConflictHoldDown: holdDown,
		Secrets:    o.secrets,
		Interfaces: func() []netlink.Device { return nil }, Changed: func() {},
		Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
	})
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- s.routes.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

// plan does what a reconcile of the speaker does, and waits until the router has
// taken it: each event is to count.
func (s *bgpStack) plan() {
	snap, _ := snapshot.Build(s.objects.read(), snapshot.Options{Namespace: churnNamespace})
	plan := announce.Plan(&snap, churnNode)
	s.routes.Set(Plan{Config: &snap, VIPs: bgp.VIPsOf(plan.BGP)})
	for len(s.routes.plans) > 0 {
		time.Sleep(20 * time.Microsecond)
	}
}

func (s *bgpStack) state(peer string) bgp.SessionState {
	for _, st := range s.routes.sessions.State() {
		if st.Peer == peer {
			return st
		}
	}
	return bgp.SessionState{}
}

func (s *bgpStack) awaitUp(t *testing.T, peer string) {
	t.Helper()
	router.Await(t, "session with "+peer, func() bool { return s.state(peer).State == bgp.Established })
}

// stayedUp reports whether a session still has the connection that it had earlier. The count of OPEN messages would not
// tell, because a session that replaces another one counts from zero.
func stayedUp(was, is bgp.SessionState) bool {
	return is.State == bgp.Established && is.Since.Equal(was.Since)
}

// resetControl changes the router ID of the "control" peer, and waits for it to reconnect. That shows that stayedUp
// detects a reset. The wait also lets the other peers connect: they usually change again within bgp.MinWait.
func (s *bgpStack) resetControl(t *testing.T) {
	t.Helper()
	was := s.state("control")
	peer := s.objects.peers["control"].DeepCopy()
	peer.Spec.RouterID = netip.MustParseAddr(peer.Spec.RouterID).Next().String()
	s.objects.peers["control"] = peer
	s.plan()
	router.Await(t, "a new connection after the router ID has changed", func() bool {
		is := s.state("control")
		return is.State == bgp.Established && !stayedUp(was, is)
	})
}

// churnRouters are FRR and BIRD, each behind a cable of its own, with BFD and a password.
func churnRouters(t *testing.T) (f *router.FRR, b *router.Daemon) {
	t.Helper()
	node := netns.Host(t)
	var far [2]*netns.NS
	for i := range far {
		far[i] = netns.New(t)
		nic := fmt.Sprintf("churn%d", i)
		netns.Veth(t, node, nic, far[i], "eth0")
		node.AddAddr(t, nic, netip.MustParsePrefix(fmt.Sprintf("10.0.%d.1/24", 90+i)))
		far[i].AddAddr(t, "eth0", netip.MustParsePrefix(fmt.Sprintf("10.0.%d.254/24", 90+i)))
	}
	f = router.StartFRR(t, far[0], `router bgp 64600
 bgp router-id 10.9.9.1
 no bgp ebgp-requires-policy
 neighbor 10.0.90.1 remote-as 64512
 neighbor 10.0.90.1 passive
 neighbor 10.0.90.1 password of-frr
 neighbor 10.0.90.1 timers 30 90
 neighbor 10.0.90.1 bfd 10 300 300
 address-family ipv4 unicast
  neighbor 10.0.90.1 activate
`, "bfdd")
	b = router.StartBIRD(t, far[1], `router id 10.9.9.2;
protocol device {}
protocol bfd { interface "eth0" { interval 300 ms; multiplier 10; }; }
protocol bgp node { local as 64600; neighbor 10.0.91.1 as 64512; password "of-bird"; hold time 90; bfd on; ipv4 { import all; export none; }; }
`)
	return f, b
}

// permissiveRouter accepts any session, without a password.
type permissiveRouter struct {
	at       netip.AddrPort
	accepted atomic.Int64
}

func newPermissiveRouter(t *testing.T, ip string) *permissiveRouter {
	t.Helper()
	l, err := net.Listen("tcp", ip+":11790") // the namespace is the test's; a BGPPeer has no port above 16384
	if err != nil {
		t.Fatal(err)
	}
	e := &permissiveRouter{at: l.Addr().(*net.TCPAddr).AddrPort()}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			e.accepted.Add(1)
			go acceptSession(c)
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done })
	return e
}

func acceptSession(c net.Conn) {
	defer func() { _ = c.Close() }()
	marker := strings.Repeat("\xff", 16)
	// OPEN of AS 64600, hold time 90, then KEEPALIVE.
	_, _ = c.Write([]byte(marker + "\x00\x1d\x01\x04\xfc\x58\x00\x5a\x0a\x09\x09\x03\x00" + marker + "\x00\x13\x04"))
	// Like a real router, it closes the connection after a NOTIFICATION (RFC 4271, section 4.5).
	header := make([]byte, 19)
	for {
		if _, err := io.ReadFull(c, header); err != nil || header[18] == byte(bgp.TypeNotification) {
			return
		}
		_, _ = io.CopyN(io.Discard, c, int64(binary.BigEndian.Uint16(header[16:]))-int64(len(header)))
	}
}

var routeLine = regexp.MustCompile(`198\.51\.100\.\d+(/\d+)?`)

// prefixesIn finds the prefixes in what a router says, sorted.
func prefixesIn(text string) []string {
	out := []string{}
	for _, p := range routeLine.FindAllString(text, -1) {
		if !strings.Contains(p, "/") {
			p += "/32" // as FRR leaves it out
		}
		out = append(out, p)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// TestRoutersChurn: whatever happens to Services, endpoints, labels of nodes and the
// configuration of others, the sessions with FRR and BIRD stay, and in the end
// both have what is desired. Objects go in, as a user writes them, and packets
// come out.
func TestRoutersChurn(t *testing.T) { //nolint:paralleltest // it keeps the host busy, others measure time
	f, b := churnRouters(t)
	other := newPermissiveRouter(t, "127.0.0.1")
	control := newPermissiveRouter(t, "127.0.0.2")
	o := newObjects(other.at)
	o.peers["control"] = churnPeer("control", control.at.Addr().String(), control.at.Port())
	s := runBGPStack(t, o)
	s.plan()
	for _, peer := range []string{"bird", "frr", "other-a", "control"} {
		s.awaitUp(t, peer)
	}
	router.Await(t, "BFD with both", func() bool {
		st := s.routes.State().BFD
		return st["frr"].State == "Up" && st["bird"].State == "Up"
	})
	before := map[string]bgp.SessionState{"frr": s.state("frr"), "bird": s.state("bird")}
	others := other.accepted.Load()

	r := rand.New(rand.NewPCG(*churnSeed, 1))
	counts := map[string]int{}
	last := make([]string, 0, 20) // what happened last, for whoever has to find out why
	for n := range *churn {
		what := o.event(r)
		counts[strings.Fields(what)[0]]++
		last = append(last[max(0, len(last)-19):], what)
		s.plan()
		if n%10 == 0 { // what is new gets out
			time.Sleep(2 * time.Millisecond)
		}
		if n%50 > 0 {
			continue
		}
		s.resetControl(t)
		for peer, was := range before {
			if is := s.state(peer); !stayedUp(was, is) {
				t.Fatalf("event %d: the session with %s is %+v, the last events were:\n%s",
					n, peer, is, strings.Join(last, "\n"))
			}
		}
	}
	updates := s.state("frr").Sent[bgp.TypeUpdate] - before["frr"].Sent[bgp.TypeUpdate]
	t.Logf("events: %v, UPDATEs to FRR: %d, connections of others: %d", counts, updates, other.accepted.Load()-others)
	if updates < uint64(*churn)/50 {
		t.Errorf("insufficient coverage: %d events caused only %d UPDATEs", *churn, updates)
	}
	o.announceMost()
	s.plan()
	s.checkRouters(t, f, b, before)
	if n := other.accepted.Load() - others; n < int64(*churn)/200 {
		t.Errorf("sessions whose keys change all the time were made %d times: the test does not see resets", n)
	}
}

// checkRouters: the routers have what is desired, and lost no session.
func (s *bgpStack) checkRouters(t *testing.T, f *router.FRR, b *router.Daemon, before map[string]bgp.SessionState) {
	t.Helper()
	s.checkRoutes(t, "frr", func() string { return f.Show("show bgp ipv4 unicast") })
	s.checkRoutes(t, "bird", func() string { return b.Show("show", "route", "protocol", "node") })
	for peer, was := range before {
		if is := s.state(peer); !stayedUp(was, is) || is.LastError != was.LastError {
			t.Errorf("session with %s: %+v, it was %+v", peer, is, was)
		}
	}
	if text := f.Show("show bgp neighbors 10.0.90.1"); !strings.Contains(text, "Connections established 1; dropped 0") {
		t.Errorf("FRR lost the session:\n%s", text)
	}
	if states := s.routes.State().BFD; states["frr"].State != "Up" || states["bird"].State != "Up" {
		t.Errorf("BFD is %v", states)
	}
}

func (s *bgpStack) checkRoutes(t *testing.T, peer string, view func() string) {
	t.Helper()
	var want, got []string
	deadline := time.Now().Add(netns.Timeout)
	for {
		want = []string{}
		for _, session := range s.routes.State().Desired.Sessions {
			for r := range session.Routes.Values() {
				if session.Peer == peer {
					want = append(want, r.Prefix.String())
				}
			}
		}
		slices.Sort(want)
		got = prefixesIn(view())
		if len(want) > 5 && slices.Equal(want, got) {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("%s (-want +got):\n%s", peer, cmp.Diff(want, got))
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}
