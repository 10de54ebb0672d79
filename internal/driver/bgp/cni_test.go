// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// In these tests, BIRD on the node stands for a CNI. It announces podRoute, with graceful restart.
const podRoute = "10.244.1.0/24"

// cniWorld is a world in which the CNI and the speaker want the same session.
type cniWorld struct {
	*world
	t           *testing.T
	local, peer netip.Addr // of the node and of the router, without a zone
	routerDials bool       // the CNI is passive; else the router is
}

// newCNIWorld returns a cniWorld whose addresses are of a kind: "IPv4", "IPv6" or "link-local".
func newCNIWorld(t *testing.T, n int, kind string) *cniWorld {
	t.Helper()
	w := &cniWorld{world: newWorld(t, n), t: t}
	switch kind {
	case "IPv4":
		w.local = w.node4(n)
		w.peer = w.router4(n)
	case "IPv6":
		w.local = w.node6(n)
		w.peer = w.router6(n)
	default:
		w.local = netip.MustParseAddr("fe80::1")
		w.peer = netip.MustParseAddr("fe80::254")
		w.node.AddAddr(t, w.nic, netip.PrefixFrom(w.local, 64))
		w.router.AddAddr(t, "eth0", netip.PrefixFrom(w.peer, 64))
	}
	return w
}

// birdSession returns the configuration of a BIRD with one session that carries IPv4 routes.
func birdSession(local, neighbor netip.Addr, localAS, neighborAS int, nic string, passive bool) string {
	options := "passive off;"
	if passive {
		options = "passive on;"
	}
	if local.IsLinkLocalUnicast() {
		options += fmt.Sprintf(" interface %q;", nic)
	}
	return fmt.Sprintf(`protocol device {}
protocol bgp session {
  local %s as %d; neighbor %s as %d; strict bind; %s
  graceful restart on; connect delay time 1; connect retry time 1; error wait time 1, 1;
  ipv4 { import all; export where source = RTS_STATIC; extended next hop; };
}
`, local, localAS, neighbor, neighborAS, options)
}

// frrSession returns the configuration of an FRR with one session over IPv4.
func frrSession(neighbor netip.Addr, localAS, neighborAS int, passive bool) string {
	config := fmt.Sprintf(`router bgp %[2]d
 bgp router-id 10.9.9.%[4]d
 bgp graceful-restart
 bgp graceful-restart preserve-fw-state
 no bgp ebgp-requires-policy
 no bgp network import-check
 neighbor %[1]s remote-as %[3]d
 neighbor %[1]s timers connect 1
`, neighbor, localAS, neighborAS, localAS%100+1)
	if passive {
		config += fmt.Sprintf(" neighbor %s passive\n", neighbor)
	}
	return config
}

// startRouter starts "FRR" or "BIRD". The result reports whether the router has podRoute.
func (w *cniWorld) startRouter(daemon string) (hasPodRoute func() bool) {
	w.t.Helper()
	if daemon == "FRR" {
		f := startFRR(w.t, w.router, frrSession(w.local, 64600, 64512, !w.routerDials))
		return func() bool { return strings.Contains(f.Show("show bgp ipv4 unicast"), podRoute) }
	}
	config := birdSession(w.peer, w.local, 64600, 64512, "eth0", !w.routerDials)
	b := startBIRD(w.t, w.router, "router id 10.9.9.1;\n"+config)
	return func() bool { return strings.Contains(b.Show("show", "route"), podRoute) }
}

// startCNI starts BIRD on the node, and returns a function that kills it.
func (w *cniWorld) startCNI() (kill func()) {
	w.t.Helper()
	static := "router id 10.9.9.13;\nprotocol static { ipv4; route " + podRoute + " blackhole; }\n"
	return startBIRD(w.t, w.node, static+birdSession(w.local, w.peer, 64512, 64600, w.nic, w.routerDials)).Stop
}

// session returns the speaker's session. It looks for the CNI ten times a second.
func (w *cniWorld) session() bgp.Session {
	s := session(w.peer, route(prefix4))
	s.Key.V4 = true
	s.Timers.Connect = 100 * time.Millisecond
	if w.peer.IsLinkLocalUnicast() {
		s.Key.Address = w.peer.WithZone(w.nic)
		s.Key.Source = w.local
	}
	return s
}

func inConflict(s bgp.SessionState) bool { return s.Conflict }

// expectOpens checks how many connections the session "tor" has made.
func expectOpens(t *testing.T, d *bgpdriver.Driver, want uint64) {
	t.Helper()
	if s := stateOf(d, "tor"); s.Sent[bgp.TypeOpen] != want {
		t.Fatalf("the speaker has connected %d times, want %d: %+v", s.Sent[bgp.TypeOpen], want, s)
	}
}

// TestCNIConnectsFirst: the speaker does not connect while the CNI has the session, nor for the hold-down after that.
func TestCNIConnectsFirst(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		router, addresses string
		routerDials       bool
	}{
		{"FRR", "IPv4", false}, {"FRR", "IPv4", true},
		{"BIRD", "IPv4", false}, {"BIRD", "IPv6", false}, {"BIRD", "IPv6", true},
		{"BIRD", "link-local", false}, {"BIRD", "link-local", true},
	} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			t.Parallel()
			w := newCNIWorld(t, 120+i, tt.addresses)
			w.routerDials = tt.routerDials
			hasPodRoute := w.startRouter(tt.router)
			kill := w.startCNI()
			await(t, "the router has the Pod route", hasPodRoute)

			const holdDown = 2 * time.Second
			d, _ := speakWith(t, bgpdriver.Config{HoldDown: holdDown})
			beforeFirstCheck := time.Now()
			d.Set(desired(w.session()))
			s := awaitState(t, d, "tor", func(s bgp.SessionState) bool { return s.Conflict || established(s) })
			expectOpens(t, d, 0)
			if want := fmt.Sprintf("peers with %s from %s", w.peer, w.local); !strings.Contains(s.LastError, want) {
				t.Errorf("error %q, want %q", s.LastError, want)
			}

			kill()
			s = awaitState(t, d, "tor", established)
			if waited := s.Since.Sub(beforeFirstCheck); waited < holdDown || s.Conflict {
				t.Errorf("%s after the speaker saw the CNI, the session is %+v", waited, s)
			}
		})
	}
}

// TestNodeReboots: a speaker that starts before the CNI remembers it. Nothing else would tell it of a passive CNI.
func TestNodeReboots(t *testing.T) {
	t.Parallel()
	w := newCNIWorld(t, 140, "IPv4")
	w.routerDials = true
	hasPodRoute := w.startRouter("BIRD")
	kill := w.startCNI()
	await(t, "the router has the Pod route", hasPodRoute)
	cfg := bgpdriver.Config{HoldDown: bgp.DefaultHoldDown, ConflictsFile: filepath.Join(t.TempDir(), "conflicts")}
	before, stop := speakWith(t, cfg)
	before.Set(desired(w.session()))
	awaitState(t, before, "tor", inConflict)
	stop()
	kill()

	after, _ := speakWith(t, cfg)
	after.Set(desired(w.session()))
	awaitState(t, after, "tor", func(s bgp.SessionState) bool { return s.Conflict || established(s) })
	expectOpens(t, after, 0)
}

// connect makes a connection in a namespace, sends some bytes, and returns it.
func connect(t *testing.T, ns *netns.NS, from netip.Addr, to netip.AddrPort, send []byte) (c net.Conn) {
	t.Helper()
	ns.Do(t, func() (err error) {
		c, err = net.DialTCP("tcp", &net.TCPAddr{IP: from.AsSlice()}, net.TCPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		_, err = c.Write(send)
		return err
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// acceptAll plays a router that accepts any number of sessions at a port.
func acceptAll(t *testing.T, ns *netns.NS, port int) {
	t.Helper()
	var listener net.Listener
	ns.Do(t, func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprintf(":%d", port))
		return err
	})
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = c.Close() }) // the veth pair may go before the speaker closes
			go func() {
				_ = handshake(c, 90)
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}()
		}
	}()
}

// TestMappedSocket: the CNI listens for both families with one socket, and the router has connected with IPv4.
func TestMappedSocket(t *testing.T) {
	t.Parallel()
	const port = 1793
	w := newCNIWorld(t, 141, "IPv4")
	acceptAll(t, w.node, port)
	if err := skip(connect(t, w.router, w.peer, netip.AddrPortFrom(w.local, port), open(90)), 1); err != nil {
		t.Fatal(err)
	}
	s := w.session()
	s.Key.Port = port
	d := speak(t)
	d.Set(desired(s))
	awaitState(t, d, "tor", inConflict)
}

// TestPreviousSpeaker: a speaker that ends after the new one has started causes no hold-down.
func TestPreviousSpeaker(t *testing.T) {
	t.Parallel()
	w := newCNIWorld(t, 142, "IPv4")
	acceptAll(t, w.router, bgp.WellKnownPort)
	previous, stopPrevious := speakUntil(t)
	previous.Set(desired(w.session()))
	awaitState(t, previous, "tor", established)
	d := speak(t)
	d.Set(desired(w.session()))
	awaitState(t, d, "tor", inConflict)
	stopPrevious()
	awaitState(t, d, "tor", established)
	expectOpens(t, d, 1)
}
