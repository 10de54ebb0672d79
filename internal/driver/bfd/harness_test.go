// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bfd

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// The tests run one after the other: the ports of BFD belong to one driver at a time.

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

const (
	ms = time.Millisecond
	// multiplier lets a session at 50 ms outlive a host that is paused. Exact times are tested in core/bgp/bfd.
	multiplier = 40
)

var (
	host4 = netip.MustParsePrefix("192.0.2.1/24")
	far4  = netip.MustParsePrefix("192.0.2.2/24")
	host6 = netip.MustParsePrefix("2001:db8::1/64")
	far6  = netip.MustParsePrefix("2001:db8::2/64")
	hostL = netip.MustParsePrefix("fe80::1/64")
	farL  = netip.MustParsePrefix("fe80::2/64")
)

// vethPair connects an interface of this host with eth0 of a new namespace. Both have all addresses above.
func vethPair(tb testing.TB, name string) (host, far *netns.NS) {
	tb.Helper()
	host = netns.Host(tb)
	far = netns.New(tb)
	netns.Veth(tb, host, name, far, "eth0")
	for _, p := range []netip.Prefix{host4, host6, hostL} {
		host.AddAddr(tb, name, p)
	}
	for _, p := range []netip.Prefix{far4, far6, farL} {
		far.AddAddr(tb, "eth0", p)
	}
	return host, far
}

// watched is a driver that runs until the end of the test, and all its events.
type watched struct {
	*Driver
	stop func()

	mu     sync.Mutex // guards events
	events []timedEvent
}

type timedEvent struct {
	at time.Time
	bfd.Event
}

func running(tb testing.TB) *watched {
	tb.Helper()
	d := &watched{Driver: New(slog.New(slog.DiscardHandler))}
	ctx, cancel := context.WithCancel(tb.Context())
	done := make(chan error, 1)
	go func() {
		done <- d.Run(ctx, func(e bfd.Event) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.events = append(d.events, timedEvent{time.Now(), e})
		})
	}()
	d.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			tb.Errorf("Run: %v", err)
		}
	})
	tb.Cleanup(d.stop)
	return d
}

func (d *watched) seen() []timedEvent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]timedEvent(nil), d.events...)
}

// awaitEvents returns the events of a kind once there are n or more: a state can be read before its event arrives.
func (d *watched) awaitEvents(tb testing.TB, n int, kind bfd.Kind) []timedEvent {
	tb.Helper()
	var events []timedEvent
	netns.Eventually(tb, func() error {
		all := d.seen()
		events = slices.DeleteFunc(slices.Clone(all), func(e timedEvent) bool { return e.Kind != kind })
		if len(events) < n {
			return fmt.Errorf("%d events of kind %v, want %d: %v", len(events), kind, n, all)
		}
		return nil
	})
	return events
}

// await waits until the session with a router is as expected.
func (d *watched) await(tb testing.TB, key bfd.Key, want string, check func(bfd.Status) bool) bfd.Status {
	tb.Helper()
	var last bfd.Status
	netns.Eventually(tb, func() error {
		for _, s := range d.State() {
			if s.Key == key {
				last = s
			}
		}
		if !check(last) {
			return fmt.Errorf("session is not %s: %+v", want, last)
		}
		return nil
	})
	return last
}

func (d *watched) awaitState(tb testing.TB, key bfd.Key, want bfd.State) bfd.Status {
	tb.Helper()
	return d.await(tb, key, want.String(), func(s bfd.Status) bool { return s.State == want })
}

// frr is a router that runs FRR's bfdd.
type frr struct {
	*router.FRR
	t testing.TB
}

func newFRR(tb testing.TB, ns *netns.NS, config string) *frr {
	tb.Helper()
	return &frr{router.StartBFDD(tb, ns, config), tb}
}

// frrPeer is what FRR says about a session.
type frrPeer struct {
	Peer       string
	Status     string
	Diagnostic string
	Remote     string `json:"remote-diagnostic"`
	Multiplier int    `json:"remote-detect-multiplier"`
	Tx         int    `json:"remote-transmit-interval"`
	Rx         int    `json:"remote-receive-interval"`
	Echo       int    `json:"remote-echo-receive-interval"`
	MyTx       int    `json:"transmit-interval"`
}

func (r *frr) peer(addr netip.Addr) (frrPeer, error) {
	out := r.Show("show bfd peers json")
	var peers []frrPeer
	if err := json.Unmarshal([]byte(out), &peers); err != nil {
		return frrPeer{}, fmt.Errorf("%w: %s", err, out)
	}
	for _, p := range peers {
		if p.Peer == addr.WithZone("").String() {
			return p, nil
		}
	}
	return frrPeer{}, fmt.Errorf("no peer %v: %s", addr, out)
}

func (r *frr) awaitPeer(addr netip.Addr, want string, check func(frrPeer) bool) {
	r.t.Helper()
	netns.Eventually(r.t, func() error {
		p, err := r.peer(addr)
		if err == nil && !check(p) {
			err = fmt.Errorf("FRR's session is not %s: %+v", want, p)
		}
		return err
	})
}

// bird is a router that runs BIRD.
type bird struct {
	*router.Daemon
	t testing.TB
}

func newBird(tb testing.TB, ns *netns.NS, config string) *bird {
	tb.Helper()
	return &bird{router.StartBIRD(tb, ns, "router id 192.0.2.2;\nprotocol device {}\n"+config), tb}
}

func (b *bird) sessions() string { return b.Show("show", "bfd", "sessions") }

// awaitPeer waits for a line of "show bfd sessions" with the address and the state.
func (b *bird) awaitPeer(addr netip.Addr, state string) {
	b.t.Helper()
	netns.Eventually(b.t, func() error {
		out := b.sessions()
		for line := range strings.Lines(out) {
			if f := strings.Fields(line); len(f) > 2 && f[0] == addr.WithZone("").String() && f[2] == state {
				return nil
			}
		}
		return fmt.Errorf("BIRD's session with %v is not %s:\n%s", addr, state, out)
	})
}

// detects stops a router, and checks that all sessions fail, each not before its detection time.
func detects(t *testing.T, d *watched, stop func(), keys ...bfd.Key) {
	t.Helper()
	before := time.Now()
	detection := map[bfd.Key]time.Duration{}
	for _, key := range keys { // each gets a packet after that time
		received := d.awaitState(t, key, bfd.Up).Received
		detection[key] = d.await(
			t,
			key,
			"receiving",
			func(s bfd.Status) bool { return s.Received > received },
		).DetectionTime
	}
	stop()
	failed := d.awaitEvents(t, len(keys), bfd.Failed)
	for _, e := range failed {
		if took := e.at.Sub(before); e.Diagnostic != bfd.DetectionExpired || took < detection[e.Key] {
			t.Errorf("event %+v after %v, want the end of the detection time %v", e, took, detection[e.Key])
		}
		d.awaitState(t, e.Key, bfd.Down)
	}
	if len(failed) != len(keys) {
		t.Errorf("%d sessions failed: %v", len(failed), d.seen())
	}
}
