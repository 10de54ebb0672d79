// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

var (
	begin   = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	compare = cmp.Options{
		cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
		cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }),
	}
)

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

func pfx(s string) netip.Prefix { return netip.MustParsePrefix(s) }

func config() bgp.Config {
	return bgp.Config{
		Session: bgp.Session{
			Key: bgp.Key{
				Endpoint: bgp.Endpoint{Address: addr("192.0.2.254"), Port: 179},
				LocalAS:  64512, PeerAS: 64600, RouterID: addr("192.0.2.1"), V4: true,
			},
			Timers: bgp.Timers{Hold: 90 * time.Second},
		},
		Local: bgp.Local{Address: addr("192.0.2.1"), Remote: addr("192.0.2.254")},
	}
}

func peerOpen() bgp.Open {
	return bgp.Open{
		Version:    4,
		AS:         64600,
		Hold:       30 * time.Second,
		RouterID:   addr("192.0.2.254"),
		V4:         true,
		V6:         true,
		FourByteAS: true,
	}
}

// up returns a state machine that is established, with its first messages taken.
func up(t *testing.T, cfg bgp.Config, o bgp.Open, routes ...bgp.Route) (*bgp.Machine, []bgp.Message) {
	t.Helper()
	m := bgp.NewMachine(cfg, begin)
	m.Set(routesOf(routes...))
	m.Ready()
	m.Receive(o, begin)
	m.Ready()
	m.Receive(bgp.Keepalive{}, begin)
	if m.State() != bgp.Established {
		t.Fatalf("state %s: %+v", m.State(), m.Ready().End)
	}
	return m, m.Ready().Send
}

func TestMachineEstablishes(t *testing.T) {
	t.Parallel()
	m := bgp.NewMachine(config(), begin)
	want := []bgp.Message{bgp.Open{AS: 64512, Hold: 90 * time.Second, RouterID: addr("192.0.2.1"), V4: true}}
	if diff := cmp.Diff(want, m.Ready().Send, compare); diff != "" {
		t.Errorf("first (-want +got):\n%s", diff)
	}
	m.Set(routesOf(bgp.Route{Prefix: pfx("198.51.100.1/32")}))
	m.Receive(peerOpen(), begin)
	if diff := cmp.Diff([]bgp.Message{bgp.Keepalive{}}, m.Ready().Send); diff != "" || m.State() != bgp.OpenConfirm {
		t.Errorf("after OPEN in %s (-want +got):\n%s", m.State(), diff)
	}
	m.Receive(bgp.Keepalive{}, begin)
	want = []bgp.Message{
		bgp.Update{Family: model.IPv4, NextHop: addr("192.0.2.1"), Prefixes: []netip.Prefix{pfx("198.51.100.1/32")}},
		bgp.Update{Family: model.IPv4},
	}
	if diff := cmp.Diff(want, m.Ready().Send, compare); diff != "" || m.State() != bgp.Established {
		t.Errorf("after KEEPALIVE in %s (-want +got):\n%s", m.State(), diff)
	}
	if got := m.Ready(); len(got.Send) != 0 || got.End != nil {
		t.Errorf("unexpected output without a change: %+v", got)
	}
}

// The restart time is the one in the OPEN, and counts only if the router has the capability.
func TestMachineRestartTime(t *testing.T) {
	t.Parallel()
	for helper, want := range map[bool]time.Duration{true: time.Minute, false: 0} {
		cfg := config()
		cfg.Key.GracefulRestart = true
		cfg.Timers.Restart = time.Minute
		o := peerOpen()
		o.RestartHelper = helper
		m, _ := up(t, cfg, o)
		cfg.Timers.Restart = time.Hour
		m.SetTimers(cfg.Timers)
		if got := m.RestartTime(); got != want {
			t.Errorf("router with the capability: %t: restart time %v, want %v", helper, got, want)
		}
	}
}

// TestMachineTimers checks that a KEEPALIVE is sent every third of the negotiated hold time, and that the session
// closes when the hold timer expires.
func TestMachineTimers(t *testing.T) {
	t.Parallel()
	m, _ := up(t, config(), peerOpen())
	for i := 1; i <= 2; i++ {
		at := begin.Add(time.Duration(i) * 10 * time.Second)
		if got := m.Next(); !got.Equal(at) {
			t.Fatalf("next tick at %v, want %v", got, at)
		}
		m.Tick(at.Add(-time.Millisecond))
		if got := m.Ready().Send; len(got) != 0 {
			t.Fatalf("too early: %v", got)
		}
		m.Tick(at)
		if diff := cmp.Diff([]bgp.Message{bgp.Keepalive{}}, m.Ready().Send); diff != "" {
			t.Fatalf("(-want +got):\n%s", diff)
		}
	}
	m.Receive(bgp.Update{}, begin.Add(25*time.Second)) // a sign of life like any other
	m.Tick(begin.Add(54 * time.Second))
	if m.Ready().End != nil {
		t.Fatal("ended before the hold time")
	}
	m.Tick(begin.Add(55 * time.Second))
	end := m.Ready().End
	if !sendsCode(end, 4) || !strings.Contains(end.Text, "from the router for 30s") {
		t.Errorf("end %+v, want NOTIFICATION 4", end)
	}
}

func TestMachineChangesTimersInPlace(t *testing.T) {
	t.Parallel()
	m, _ := up(t, config(), peerOpen())
	m.SetTimers(bgp.Timers{Hold: 90 * time.Second, Keepalive: 2 * time.Second})
	want := begin.Add(2 * time.Second)
	if got := m.Next(); !got.Equal(want) {
		t.Errorf("next KEEPALIVE at %v, want %v", got, want)
	}
	if m.State() != bgp.Established {
		t.Errorf("state %s", m.State())
	}
}

// An edit resets the session if, and only if, a new connection would negotiate another hold time.
func TestHoldTimeEdit(t *testing.T) {
	t.Parallel()
	const s = time.Second
	tests := map[string]struct {
		router, before, after time.Duration
		wantReset             bool
	}{
		"lower":                       {router: 180 * s, before: 90 * s, after: 9 * s, wantReset: true},
		"higher":                      {router: 180 * s, before: 9 * s, after: 90 * s, wantReset: true},
		"below the router's":          {router: 30 * s, before: 90 * s, after: 9 * s, wantReset: true},
		"above the router's":          {router: 30 * s, before: 9 * s, after: 90 * s, wantReset: true},
		"timer disabled":              {router: 30 * s, before: 90 * s, after: 0, wantReset: true},
		"timer enabled":               {router: 30 * s, before: 0, after: 90 * s, wantReset: true},
		"unchanged":                   {router: 180 * s, before: 90 * s, after: 90 * s},
		"a fraction of a second":      {router: 180 * s, before: 90 * s, after: 90*s + s/2},
		"the router's is still lower": {router: 30 * s, before: 90 * s, after: 60 * s},
		"down to the router's":        {router: 30 * s, before: 90 * s, after: 30 * s},
		"the router has no timer":     {router: 0, before: 90 * s, after: 9 * s},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := config()
			cfg.Timers.Hold = tt.before
			open := peerOpen()
			open.Hold = tt.router
			// The edit may come at any time after this node has sent its OPEN.
			handshake := []bgp.Message{open, bgp.Keepalive{}}
			for received := range len(handshake) + 1 {
				m := bgp.NewMachine(cfg, begin)
				receiveAll(m, handshake[:received])
				m.SetTimers(bgp.Timers{Hold: tt.after})
				receiveAll(m, handshake[received:])
				end := m.Ready().End
				if reset := end != nil; reset != tt.wantReset {
					t.Fatalf("edit after %d messages: end %v, want a reset: %t", received, end, tt.wantReset)
				}
				if tt.wantReset && !cmp.Equal(bgp.Reconfigured(), end.Send) {
					t.Errorf("edit after %d messages: sent %+v, want NOTIFICATION 6/6", received, end.Send)
				}
			}
		})
	}
}

func receiveAll(m *bgp.Machine, messages []bgp.Message) {
	for _, msg := range messages {
		m.Receive(msg, begin)
	}
}

func TestHoldTimeEditBeforeDelayedOpen(t *testing.T) {
	t.Parallel()
	cfg := config()
	cfg.DelayOpen = true
	m := bgp.NewMachine(cfg, begin)
	m.SetTimers(bgp.Timers{Hold: 9 * time.Second})
	m.Receive(peerOpen(), begin)
	if m.State() != bgp.OpenConfirm || m.HoldTime() != 9*time.Second {
		t.Errorf("state %s with hold time %s, want OpenConfirm with 9s", m.State(), m.HoldTime())
	}
}

// A NOTIFICATION would make the router drop the routes.
func TestHoldTimeEditWithGracefulRestart(t *testing.T) {
	t.Parallel()
	cfg := config()
	cfg.Key.GracefulRestart = true
	m, _ := up(t, cfg, peerOpen())
	m.SetTimers(bgp.Timers{Hold: 9 * time.Second})
	want := &bgp.End{Text: "session was reset to change its hold time from 30s to 9s"}
	if diff := cmp.Diff(want, m.Ready().End); diff != "" {
		t.Errorf("end (-want +got):\n%s", diff)
	}
}

func TestMachineWithoutHoldTime(t *testing.T) {
	t.Parallel()
	o := peerOpen()
	o.Hold = 0
	m, _ := up(t, config(), o)
	if !m.Next().IsZero() {
		t.Errorf("next tick at %v, want none", m.Next())
	}
	m.Tick(begin.Add(1000 * time.Hour))
	if r := m.Ready(); len(r.Send) != 0 || r.End != nil {
		t.Errorf("unexpected output: %+v", r)
	}
}

// TestMachineRejectsOpen covers unacceptable OPEN messages.
func TestMachineRejectsOpen(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		change  func(*bgp.Config, *bgp.Open)
		subcode uint8
		text    string
	}{
		{"version", func(_ *bgp.Config, o *bgp.Open) { o.Version = 3 }, 1, "version 3"},
		{
			"AS",
			func(_ *bgp.Config, o *bgp.Open) { o.AS = 64601 },
			2,
			"router reports AS 64601, but the BGPPeer's peerASN is 64600",
		},
		{"internal", func(c *bgp.Config, _ *bgp.Open) {
			c.Key.PeerAS = 0
			c.Key.Dynamic = "internal"
		}, 2, "dynamicASN internal"},
		{"external", func(c *bgp.Config, o *bgp.Open) {
			c.Key.PeerAS = 0
			c.Key.Dynamic = "external"
			o.AS = 64512
		}, 2, "dynamicASN is external"},
		{"no router ID", func(_ *bgp.Config, o *bgp.Open) { o.RouterID = addr("0.0.0.0") }, 3, "no router ID"},
		{
			"our router ID",
			func(c *bgp.Config, o *bgp.Open) { c.Key.LocalAS = 64600; o.RouterID = addr("192.0.2.1") },
			3,
			"same router ID",
		},
		{"hold time", func(_ *bgp.Config, o *bgp.Open) { o.Hold = 2 * time.Second }, 6, "hold time of 2s"},
		{"family", func(c *bgp.Config, o *bgp.Open) {
			c.Key.V4 = false
			c.Key.V6 = true
			o.V6 = false
		}, 7, "router supports only IPv4 on this session, but Herald needs only IPv6"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := config()
			o := peerOpen()
			tt.change(&cfg, &o)
			m := bgp.NewMachine(cfg, begin)
			m.Ready()
			m.Receive(o, begin)
			end := m.Ready().End
			if !sendsCode(end, 2) || end.Send.Subcode != tt.subcode || !strings.Contains(end.Text, tt.text) {
				t.Errorf("end %+v, want NOTIFICATION 2/%d and %q", end, tt.subcode, tt.text)
			}
		})
	}
}

// TestMachineStates covers messages that are unexpected in the current state.
func TestMachineStates(t *testing.T) {
	t.Parallel()
	tests := []struct {
		state   bgp.State
		message bgp.Message
		subcode uint8 // RFC 6608; 0: it belongs there
	}{
		{bgp.OpenSent, bgp.Keepalive{}, 1},
		{bgp.OpenSent, bgp.Update{}, 1},
		{bgp.OpenSent, bgp.Refresh{}, 1},
		{bgp.OpenConfirm, peerOpen(), 2},
		{bgp.OpenConfirm, bgp.Update{}, 2},
		{bgp.OpenConfirm, bgp.Refresh{}, 2},
		{bgp.Established, peerOpen(), 3},
		{bgp.Established, bgp.Update{}, 0},
		{bgp.Established, bgp.Refresh{Family: model.IPv6}, 0},
	}
	for _, tt := range tests {
		m := inState(t, tt.state)
		m.Receive(tt.message, begin)
		end := m.Ready().End
		switch {
		case tt.subcode == 0 && end != nil:
			t.Errorf("%T in %s: %+v", tt.message, tt.state, end)
		case tt.subcode != 0 && (!sendsCode(end, 5) || end.Send.Subcode != tt.subcode):
			t.Errorf("%T in %s: %+v, want NOTIFICATION 5/%d", tt.message, tt.state, end, tt.subcode)
		}
	}
}

// TestMachineClosesConnection: in each state, a NOTIFICATION and an expired hold timer end the connection.
func TestMachineClosesConnection(t *testing.T) {
	t.Parallel()
	for _, s := range []bgp.State{bgp.OpenSent, bgp.OpenConfirm, bgp.Established} {
		m := inState(t, s)
		m.Receive(bgp.Notification{Code: 6, Subcode: 4}, begin)
		if end := m.Ready().End; end == nil || end.Send != nil || !strings.Contains(end.Text, "reset the session") {
			t.Errorf("NOTIFICATION in %s: %+v, want the end without an answer", s, end)
		}
		m.Receive(bgp.Keepalive{}, begin) // too late: nothing happens
		m = inState(t, s)
		for range 10 { // KEEPALIVEs come before the end
			m.Tick(m.Next())
		}
		if end := m.Ready().End; !sendsCode(end, 4) {
			t.Errorf("hold timer in %s: %+v, want NOTIFICATION 4", s, end)
		}
	}
}

// inState returns a state machine that has reached OpenSent, OpenConfirm or Established.
func inState(t *testing.T, s bgp.State) *bgp.Machine {
	t.Helper()
	m := bgp.NewMachine(config(), begin)
	if s != bgp.OpenSent {
		m.Receive(peerOpen(), begin)
	}
	if s == bgp.Established {
		m.Receive(bgp.Keepalive{}, begin)
	}
	if m.State() != s {
		t.Fatalf("state %s", m.State())
	}
	return m
}

// sendsCode reports whether a connection ends with a NOTIFICATION of this error code.
func sendsCode(end *bgp.End, code uint8) bool {
	return end != nil && end.Send != nil && end.Send.Code == code
}

// nextHopsIn returns the next hops that the messages announce. Those that they do not have are empty.
func nextHopsIn(messages []bgp.Message) (v4, v6, linkLocal string) {
	for _, msg := range messages {
		update, ok := msg.(bgp.Update)
		if !ok || !update.NextHop.IsValid() {
			continue
		}
		if update.Family == model.IPv4 {
			v4 = update.NextHop.String()
			continue
		}
		v6 = update.NextHop.String()
		if update.LinkLocal.IsValid() {
			linkLocal = update.LinkLocal.String()
		}
	}
	return v4, v6, linkLocal
}

// TestRouteRefresh checks that the family is readvertised, and that pending withdrawals are still sent.
func TestRouteRefresh(t *testing.T) {
	t.Parallel()
	cfg := config()
	cfg.Key.V6 = true
	cfg.Local.Interface6 = addr("2001:db8::1")
	a := bgp.Route{Prefix: pfx("198.51.100.1/32")}
	b := bgp.Route{Prefix: pfx("198.51.100.2/32")}
	c := bgp.Route{Prefix: pfx("2001:db8:ff::1/128")}
	m, _ := up(t, cfg, peerOpen(), a, b, c)
	m.Set(routesOf(b, c))
	m.Receive(bgp.Refresh{Family: model.IPv4}, begin)
	want := []bgp.Message{
		bgp.Update{Family: model.IPv4, NextHop: addr("192.0.2.1"), Prefixes: []netip.Prefix{a.Prefix, b.Prefix}},
		bgp.Update{Family: model.IPv4},
		bgp.Update{Family: model.IPv4, Prefixes: []netip.Prefix{a.Prefix}},
	}
	if diff := cmp.Diff(want, m.Ready().Send, compare); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if m.Prefixes() != 2 {
		t.Errorf("the router has %d prefixes, want 2", m.Prefixes())
	}
}

// TestNextHops is about routes of each family over sessions of each family.
func TestNextHops(t *testing.T) {
	t.Parallel()
	v4 := pfx("198.51.100.1/32")
	v6 := pfx("2001:db8:ff::1/128")
	local4 := bgp.Local{Address: addr("192.0.2.1")}
	local6 := bgp.Local{Address: addr("2001:db8::1")}
	linkLocal := bgp.Local{Address: addr("fe80::1%eth0")}
	with := func(l bgp.Local, change func(*bgp.Local)) bgp.Local { change(&l); return l }
	tests := []struct {
		name     string
		local    bgp.Local
		extended bool
		only4    bool   // the router does not take IPv6
		want4    string // next hop of the IPv4 route; empty: not sent
		want6    string
		wantLL   string
		notice   string
	}{
		{
			"IPv4 session, IPv6 on the interface",
			with(local4, func(l *bgp.Local) { l.Interface6 = addr("2001:db8::1") }),
			false,
			false,
			"192.0.2.1",
			"2001:db8::1",
			"",
			"",
		},
		{"IPv4 session, the node's IPv6", local4, false, false, "192.0.2.1", "2001:db8::99", "", ""},
		{"IPv6 session, RFC 8950", local6, true, false, "2001:db8::1", "2001:db8::1", "", ""},
		{
			"IPv6 session, IPv4 on the interface",
			with(local6, func(l *bgp.Local) { l.Interface4 = addr("192.0.2.1") }),
			false,
			false,
			"192.0.2.1",
			"2001:db8::1",
			"",
			"",
		},
		{"IPv6 session, the node's IPv4", local6, false, false, "192.0.2.99", "2001:db8::1", "", ""},
		{"link-local", linkLocal, true, false, "fe80::1", "fe80::1", "", ""},
		{
			"link-local and global",
			with(linkLocal, func(l *bgp.Local) { l.Interface6 = addr("2001:db8::1") }),
			true,
			false,
			"2001:db8::1",
			"2001:db8::1",
			"fe80::1",
			"",
		},
		{
			"router on the same host",
			bgp.Local{Address: addr("127.0.0.1")},
			false,
			false,
			"192.0.2.99",
			"2001:db8::99",
			"",
			"",
		},
		{
			"router on the same host, other addresses on lo",
			bgp.Local{Address: addr("127.0.0.1"), Interface4: addr("192.0.2.50"), Interface6: addr("2001:db8::50")},
			false,
			false,
			"192.0.2.99",
			"2001:db8::99",
			"",
			"",
		},
		{
			"router on the same host, IPv6",
			bgp.Local{Address: addr("::1")},
			true,
			false,
			"192.0.2.99",
			"2001:db8::99",
			"",
			"",
		},
		{
			"router without IPv6",
			local4,
			false,
			true,
			"192.0.2.1",
			"",
			"",
			"router does not accept IPv6 routes on this session",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := config()
			o := peerOpen()
			cfg.Local = tt.local
			cfg.Key.V6 = true
			cfg.NextHop4 = addr("192.0.2.99")
			cfg.NextHop6 = addr("2001:db8::99")
			o.ExtendedNextHop = tt.extended
			o.V6 = !tt.only4
			m, sent := up(t, cfg, o, bgp.Route{Prefix: v4}, bgp.Route{Prefix: v6})
			got4, got6, gotLL := nextHopsIn(sent)
			hopsMatch := got4 == tt.want4 && got6 == tt.want6 && gotLL == tt.wantLL
			if !hopsMatch || m.Notice() != tt.notice {
				t.Errorf("next hops %q, %q, %q, notice %q; want %q, %q, %q, %q",
					got4, got6, gotLL, m.Notice(), tt.want4, tt.want6, tt.wantLL, tt.notice)
			}
			if got := m.Unsent(); got != [2]bool{model.IPv6: tt.only4} {
				t.Errorf("unsent families: %v", got)
			}
		})
	}
	cfg := config()
	o := peerOpen()
	cfg.Local = local6
	cfg.Key.V6 = true
	m, _ := up(t, cfg, o, bgp.Route{Prefix: v4})
	if !strings.Contains(m.Notice(), "RFC 8950") || m.Prefixes() != 0 {
		t.Errorf("without any IPv4 next hop: %d prefixes, notice %q", m.Prefixes(), m.Notice())
	}
}

// Each negotiated family gets End-of-RIB, even one that has no next hop. No other family does.
func TestEndOfRIBWithoutNextHop(t *testing.T) {
	t.Parallel()
	cfg := config()
	cfg.Key.V6 = true
	for routerHasIPv6, want := range map[bool][]bgp.Message{
		true:  {bgp.Update{Family: model.IPv4}, bgp.Update{Family: model.IPv6}},
		false: {bgp.Update{Family: model.IPv4}},
	} {
		o := peerOpen()
		o.V6 = routerHasIPv6
		_, sent := up(t, cfg, o, bgp.Route{Prefix: pfx("2001:db8:ff::1/128")})
		if diff := cmp.Diff(want, sent, compare); diff != "" {
			t.Errorf("router has IPv6: %t (-want +got):\n%s", routerHasIPv6, diff)
		}
	}
}

func TestProbe(t *testing.T) {
	t.Parallel()
	m, _ := up(t, config(), peerOpen())
	m.Probe()
	if got := m.Next().Sub(begin); got != time.Second {
		t.Errorf("the probe is due %v after the last KEEPALIVE, want 1s", got)
	}
	m.Tick(m.Next())
	if diff := cmp.Diff([]bgp.Message{bgp.Keepalive{}}, m.Ready().Send); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := m.Next().Sub(begin); got != 11*time.Second {
		t.Errorf("the next KEEPALIVE is due after %v, want 11s", got)
	}

	m = inState(t, bgp.OpenSent)
	m.Ready()
	m.Probe()
	m.Tick(begin.Add(2 * time.Second))
	if sent := m.Ready().Send; len(sent) != 0 {
		t.Errorf("sent %v before the router's OPEN", sent)
	}
}

// routesOf returns a table with copies of the routes.
func routesOf(routes ...bgp.Route) (t bgp.Routes) {
	for _, r := range routes {
		t = t.With(r.Prefix, &r)
	}
	return t
}
