// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

const frrPlain = frrGlobal + `
 neighbor 10.0.%[1]d.1 remote-as 64512
 neighbor 10.0.%[1]d.1 passive
 address-family ipv4 unicast
  neighbor 10.0.%[1]d.1 activate
`

// TestRouterReboots: the speaker does not back off from a router that was up
// before. It tries again and again, and has the session when the router is back.
func TestRouterReboots(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		name   string
		silent bool // nothing answers meanwhile; else the port is closed
	}{{"port is closed", false}, {"nothing answers", true}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := 50 + i
			w := newWorld(t, n)
			config := numbered(
				birdGlobal+`
protocol bgp node {
  local as 64600; neighbor 10.0.%[1]d.1 as 64512;
  ipv4 { import all; export none; };
}
`,
				n,
			)
			b := startBIRD(t, w.router, config)
			d := speak(t)
			d.Set(desired(session(w.router4(n), route(prefix4))))
			awaitState(t, d, "tor", established)
			b.Stop()
			awaitState(t, d, "tor", func(s bgp.SessionState) bool { return s.State != bgp.Established })
			attempts := resets(t, w.router)
			if tt.silent {
				w.router.Down(t, "eth0")
				attempts = dials(t, w.node, w.router4(n))
			}
			// With the usual back-off, the eighth attempt would come after more than 45 s.
			await(t, "eight attempts", func() bool { return attempts() >= 8 })
			b.Start()
			w.router.Up(t, "eth0")
			awaitState(t, d, "tor", established)
		})
	}
}

// resets returns a function that counts the connections that a namespace has refused.
func resets(t *testing.T, ns *netns.NS) func() int {
	t.Helper()
	return func() (n int) {
		ns.Do(t, func() error {
			text, err := os.ReadFile("/proc/thread-self/net/snmp")
			if err != nil {
				return err
			}
			rows := strings.Split(string(text), "\nTcp:") // names, then values
			n, err = strconv.Atoi(strings.Fields(rows[2])[slices.Index(strings.Fields(rows[1]), "OutRsts")])
			return err
		})
		return n
	}
}

// dials returns a function that counts the sockets that it has seen waiting for an answer of a router.
func dials(t *testing.T, ns *netns.NS, router netip.Addr) func() int {
	t.Helper()
	seen := map[uint32]bool{}
	return func() int {
		ns.Do(t, func() error {
			sockets, err := netlink.SocketDiagTCP(unix.AF_INET)
			for _, s := range sockets {
				if s.State == netlink.TCP_SYN_SENT && s.ID.Destination.Equal(router.AsSlice()) {
					seen[s.INode] = true
				}
			}
			return err
		})
		return len(seen)
	}
}

// TestSpeakerRestarts: with graceful restart the router keeps the routes while
// the speaker is away, and has the right ones afterwards; without, it drops
// them.
func TestSpeakerRestarts(t *testing.T) {
	t.Parallel()
	for i, daemon := range []string{"FRR", "BIRD"} {
		t.Run(daemon, func(t *testing.T) {
			t.Parallel()
			n := 52 + i
			w := newWorld(t, n)
			var view func() string
			if daemon == "FRR" {
				f := startFRR(
					t,
					w.router,
					numbered(strings.Replace(frrPlain, " neighbor", " bgp graceful-restart\n neighbor", 1), n),
				)
				view = func() string { return f.Show("show bgp ipv4 unicast") }
			} else {
				b := startBIRD(t, w.router, numbered(birdGlobal+`
protocol bgp node {
  local as 64600; neighbor 10.0.%[1]d.1 as 64512; graceful restart on;
  ipv4 { import all; export none; };
}
`, n))
				view = func() string { return b.Show("show", "route", "all", "protocol", "node") }
			}
			has := func(p string) bool { return strings.Contains(view(), p) }
			s := session(w.router4(n), route("198.51.100.1/32"), route("198.51.100.2/32"))
			s.Key.GracefulRestart = true
			first, stop := speakUntil(t)
			first.Set(desired(s))
			awaitState(t, first, "tor", established)
			await(t, "routes at the router", func() bool { return has("198.51.100.2") })
			time.Sleep(100 * time.Millisecond) // End-of-RIB has arrived
			stop()
			for range 5 {
				time.Sleep(200 * time.Millisecond)
				if text := view(); !strings.Contains(text, "198.51.100.1") || !strings.Contains(text, "198.51.100.2") {
					t.Fatalf("the router lost a route while the speaker was away:\n%s", text)
				}
			}
			s.Routes = s.Routes.With(netip.MustParsePrefix("198.51.100.2/32"), nil) // one is gone meanwhile
			second := speak(t)
			second.Set(desired(s))
			awaitState(t, second, "tor", established)
			await(t, "the router drops the route that is gone", func() bool {
				text := view()
				if !strings.Contains(text, "198.51.100.1") {
					t.Fatalf("the router lost the route that stays:\n%s", text)
				}
				return !strings.Contains(text, "198.51.100.2")
			})
		})
	}
}

// TestNoResets: whatever happens to routes, timers and other peers, a session
// stays; only a change of its own key or of the negotiated hold time ends it.
func TestNoResets(t *testing.T) {
	t.Parallel()
	const n, events = 56, 10_000
	const frrHold = 180 * time.Second // FRR's default, which wins against any longer one
	w := newWorld(t, n)
	f := startFRR(t, w.router, numbered(frrPlain, n))
	wb := newWorld(t, n+1)
	b := startBIRD(
		t,
		wb.router,
		numbered(
			birdGlobal+`
protocol bgp node {
  local as 64600; neighbor 10.0.%[1]d.1 as 64512;
  ipv4 { import all; export none; };
}
`,
			n+1,
		),
	)
	d := speak(t)
	one := session(w.router4(n))
	two := session(wb.router4(n + 1))
	three := session(netip.MustParseAddr("127.0.0.77"))
	one.Peer = "frr"
	one.Timers.Hold = frrHold
	two.Peer = "bird"
	three.Peer = "other"
	d.Set(desired(two, one, three))
	awaitState(t, d, "frr", established)
	awaitState(t, d, "bird", established)
	// Message counts would miss a reset, because a session that replaces another one counts from zero.
	upSince := map[string]time.Time{"frr": stateOf(d, "frr").Since, "bird": stateOf(d, "bird").Since}

	seed := seeds.First(t)
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 1))
	for range events {
		for _, s := range []*bgp.Session{&one, &two} {
			at := netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 51, 100, byte(r.IntN(40))}), 32)
			next := &bgp.Route{Prefix: at, Attributes: bgp.Attributes{LocalPref: 100}}
			switch {
			case s.Routes.Get(at) == nil:
			case r.IntN(2) == 0:
				next = nil
			default:
				next.Communities = []uint32{r.Uint32N(1 << 20)}
			}
			s.Routes = s.Routes.With(at, next)
		}
		switch r.IntN(10) {
		case 0:
			one.Timers.Hold = frrHold + time.Duration(r.IntN(200))*time.Second
			two.Timers.Connect = time.Duration(r.IntN(100)) * time.Second
		case 1:
			three.Key.RouterID = netip.AddrFrom4([4]byte{1, 1, 1, byte(r.IntN(256))})
		}
		list := []bgp.Session{two, one}
		if r.IntN(5) > 0 {
			list = append(list, three)
		}
		d.Set(desired(list...))
		if r.IntN(20) == 0 {
			time.Sleep(time.Millisecond)
		}
	}
	want := one.Routes.Len()
	await(t, "FRR has what is desired", func() bool {
		return strings.Contains(f.Show("show bgp ipv4 unicast"), fmt.Sprintf("Displayed  %d routes", want))
	})
	await(t, "BIRD has what is desired", func() bool {
		return strings.Contains(b.Show("show", "route", "count"), fmt.Sprintf("%d of ", two.Routes.Len())) ||
			strings.Count(b.Show("show", "route", "protocol", "node"), "unicast") == two.Routes.Len()
	})
	for peer, since := range upSince {
		if s := stateOf(d, peer); !s.Since.Equal(since) || !established(s) {
			t.Errorf("session %+v: want it established and never closed", s)
		}
	}
	if text := f.Show("show bgp neighbors 10.0.56.1"); !strings.Contains(text, "dropped 0") {
		t.Errorf("FRR lost the session:\n%s", text)
	}

	one.Key.RouterID = netip.MustParseAddr("10.9.9.77") // its own key
	d.Set(desired(two, one))
	await(t, "the session is made anew", func() bool {
		return strings.Contains(f.Show("show bgp neighbors 10.0.56.1"), "remote router ID 10.9.9.77")
	})
	awaitState(t, d, "frr", established)
	if s := stateOf(d, "bird"); !s.Since.Equal(upSince["bird"]) || !established(s) {
		t.Errorf("the other session was also reset: %+v", s)
	}
}
