// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/status"
)

// fakeBFD records its calls.
type fakeBFD struct {
	events chan bfd.Event

	mu      sync.Mutex // guards the rest
	desired []bfd.Session
	state   []bfd.Status
}

func (f *fakeBFD) Run(ctx context.Context, notify func(bfd.Event)) error {
	for {
		select {
		case e := <-f.events:
			notify(e)
		case <-ctx.Done():
			return nil
		}
	}
}

func (f *fakeBFD) Set(s []bfd.Session) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.desired = s
}

func (f *fakeBFD) State() []bfd.Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

func (f *fakeBFD) configured() []bfd.Session {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.desired
}

func (f *fakeBFD) show(s []bfd.Status) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = s
}

func TestDetector(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		driver := &fakeBFD{events: make(chan bfd.Event)}
		var lost []string
		interfaces := func() []netlink.Device {
			return []netlink.Device{
				{Name: "eth0", Up: true, Addrs: []netip.Prefix{netip.MustParsePrefix("192.0.2.101/24")}},
			}
		}
		b := newDetector(
			driver,
			interfaces,
			func(p string) { lost = append(lost, p) },
			func() {},
			slog.New(slog.DiscardHandler),
		)
		profile := &model.BFDProfile{
			Name:             "fast",
			ReceiveInterval:  100 * time.Millisecond,
			TransmitInterval: 100 * time.Millisecond,
			DetectMultiplier: 3,
		}
		session := func(peer, address string, as uint32) bgp.Session {
			s := bgp.Session{Peer: peer, BFD: profile, Key: bgp.Key{LocalAS: 64512, PeerAS: as}}
			if address != "" {
				s.Key.Address = netip.MustParseAddr(address)
			} else {
				s.Key.Interface = "eth0"
			}
			return s
		}
		far := session("far", "203.0.113.1", 64600)
		far.MultiHop = true
		ignored := session("ignored", "192.0.2.3", 0) // as in FRR, ebgpMultiHop has no effect on iBGP
		ignored.Key.Dynamic = "internal"
		ignored.MultiHop = true
		plain := session("plain", "192.0.2.9", 64600)
		plain.BFD = nil
		broken := session("broken", "192.0.2.8", 64600)
		broken.Problem = "no Secret"
		w := bgp.Desired{Sessions: []bgp.Session{
			session("near", "192.0.2.1", 64600), session("again", "192.0.2.1", 64600), far, ignored, plain, broken,
			session("inside", "192.0.2.2", 64512),
			session("reflector", "203.0.113.2", 64512),
			session("link", "", 64600),
			session("unknown", "", 64600),
		}}
		b.set(w, []bgp.SessionState{{Peer: "link", Address: netip.MustParseAddr("fe80::1%eth0")}})

		want := map[string]bool{
			"192.0.2.1":    false,
			"203.0.113.1":  true,
			"192.0.2.2":    false,
			"192.0.2.3":    false,
			"203.0.113.2":  true,
			"fe80::1%eth0": false,
		}
		got := map[string]bool{}
		for _, s := range driver.desired {
			got[s.Key.Peer.String()] = s.Key.Multihop
			if s.TransmitInterval != 100*time.Millisecond {
				t.Errorf("settings %+v", s.Settings)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("routers, and whether they are several hops away (-want +got):\n%s", diff)
		}

		checkAdminDown(t, b, driver, w)

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- driver.Run(ctx, b.handle) }()
		near := bfd.Key{Peer: netip.MustParseAddr("192.0.2.1")}
		driver.events <- bfd.Event{Key: near, Kind: bfd.CameUp}
		driver.events <- bfd.Event{Key: near, Kind: bfd.Released} // RFC 5882, section 4.2: nothing is wrong
		driver.events <- bfd.Event{Key: near, Kind: bfd.Failed}
		synctest.Wait()
		if diff := cmp.Diff([]string{"near", "again"}, lost); diff != "" {
			t.Errorf("sessions ended (-want +got):\n%s", diff)
		}
		checkStatus(t, b, driver, near)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// checkStatus checks the status of the BGP sessions "near" and "again" for each state of their BFD session.
func checkStatus(t *testing.T, b *detector, driver *fakeBFD, key bfd.Key) {
	t.Helper()
	driver.state = []bfd.Status{{Key: key, State: bfd.Up}}
	if diff := cmp.Diff(map[string]status.BFD{"near": {State: "Up"}, "again": {State: "Up"}}, b.state()); diff != "" {
		t.Errorf("states (-want +got):\n%s", diff)
	}
	for state, wantProblem := range map[bfd.State]bool{bfd.AdminDown: false, bfd.Down: true} {
		driver.state[0].State = state
		if got := b.state()["near"].Problem; (got != "") != wantProblem {
			t.Errorf("%s, and the router sends nothing: problem %q", state, got)
		}
	}
	driver.state[0].State = bfd.Down
	driver.state[0].Problem = "packet with TTL 254"
	if got := b.state()["near"]; got != (status.BFD{State: "Down", Problem: "packet with TTL 254"}) {
		t.Errorf("state %+v", got)
	}
}

// checkAdminDown takes the BGP sessions with the router 192.0.2.1 through their states, and checks when BFD is held in
// AdminDown.
func checkAdminDown(t *testing.T, b *detector, driver *fakeBFD, w bgp.Desired) {
	t.Helper()
	for _, step := range []struct {
		what   string
		states []bgp.SessionState
		held   bool
	}{
		{"nothing was tried", nil, true},
		{"BGP is being tried", []bgp.SessionState{{Peer: "near", State: bgp.Active, Since: time.Now()}}, true},
		{"BGP has just come up", []bgp.SessionState{{Peer: "near", State: bgp.Established, Since: time.Now()}}, true},
		{
			"BGP is up",
			[]bgp.SessionState{{Peer: "near", State: bgp.Established, Since: time.Now().Add(-bfdStartDelay)}}, false,
		},
		{"BGP is down", []bgp.SessionState{{Peer: "near", State: bgp.Active, Since: time.Now()}}, true},
		{
			"that of another peer with the same router is up",
			[]bgp.SessionState{
				{Peer: "near"},
				{Peer: "again", State: bgp.Established, Since: time.Now().Add(-bfdStartDelay)},
			},
			false,
		},
		{
			"the router refuses all connections",
			[]bgp.SessionState{{Peer: "near", State: bgp.Active, Since: time.Now().Add(-strictRefusal)}}, false,
		},
		{
			"the router has closed two connections",
			[]bgp.SessionState{{Peer: "near", State: bgp.Active, Since: time.Now(), Closed: 2}}, true,
		},
		{
			"it has closed three", []bgp.SessionState{{Peer: "near", State: bgp.Active, Since: time.Now(), Closed: 3}},
			false,
		},
		{
			"that router has accepted BGP",
			[]bgp.SessionState{{Peer: "near", State: bgp.Established, Since: time.Now()}}, false,
		},
	} {
		b.set(w, step.states)
		for _, s := range driver.desired {
			if s.Key.Peer == netip.MustParseAddr("192.0.2.1") && s.AdminDown != step.held {
				t.Errorf("%s: BFD is held down: %t, want %t", step.what, s.AdminDown, step.held)
			}
		}
	}
}
