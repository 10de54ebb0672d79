// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// waitLimit bounds every wait for something that must happen.
const waitLimit = 30 * time.Second

// patience keeps a member alive that a busy machine does not let run. Exact times are tested in core/members.
const patience = 1500 * time.Millisecond

// member is a running driver, and all that it told.
type member struct {
	*gossip.Driver
	name lb.NodeName
	stop func()

	mu     sync.Mutex // guards table and events
	table  string
	events []gossip.Event
	news   chan struct{}
}

type option func(*gossip.Config)

// testLog writes to the test's output until the test ends: memberlist may log
// once more after that.
type testLog struct {
	mu  sync.Mutex // guards out
	out io.Writer
}

func newTestLog(t *testing.T) *testLog {
	l := &testLog{out: t.Output()}
	t.Cleanup(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.out = io.Discard
	})
	return l
}

func (l *testLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out.Write(b)
}

func run(t *testing.T, name lb.NodeName, options ...option) *member {
	t.Helper()
	m := &member{name: name, table: "table of " + string(name), news: make(chan struct{}, 1)}
	cfg := gossip.Config{
		NodeName: name,
		Patience: patience,
		BindAddr: netip.MustParseAddr("127.0.0.1"),
		Table:    m.readTable,
		Secret:   []byte("secret of the group"),
		Logger:   slog.New(slog.NewTextHandler(newTestLog(t), &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	for _, o := range options {
		o(&cfg)
	}
	d, err := gossip.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	m.Driver = d
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	collected := make(chan struct{})
	go func() {
		defer close(collected)
		for {
			select {
			case e := <-d.Events():
				m.mu.Lock()
				m.events = append(m.events, e)
				m.mu.Unlock()
				select {
				case m.news <- struct{}{}:
				default:
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	m.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run %s: %v", name, err)
		}
		<-collected
	})
	t.Cleanup(m.stop)
	m.until(t, "listening", func() bool { return d.Addr().IsValid() })
	return m
}

func (m *member) readTable() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return []byte(m.table)
}

// until waits until ok, or fails the test.
func (m *member) until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(waitLimit)
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for !ok() {
		select {
		case <-m.news:
		case <-poll.C:
		case <-deadline:
			t.Fatalf("%s: waited in vain for: %s; state %+v", m.name, what, m.Members())
		}
	}
}

func (m *member) has(is func(gossip.Event) bool) func() bool {
	return func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return slices.ContainsFunc(m.events, is)
	}
}

func (m *member) count(is func(gossip.Event) bool) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := 0
	for _, e := range m.events {
		if is(e) {
			n++
		}
	}
	return n
}

func (m *member) want(peers ...*member) {
	var addrs []netip.AddrPort
	for _, p := range peers {
		addrs = append(addrs, p.Addr())
	}
	m.SetPeers(addrs)
}

func (m *member) sees(others ...*member) func() bool {
	return func() bool {
		all := m.Members()
		for _, o := range others {
			if all[o.name] != o.Addr() {
				return false
			}
		}
		return len(all) == len(others)
	}
}

func up(name lb.NodeName) func(gossip.Event) bool {
	return func(e gossip.Event) bool { return e.Kind == gossip.Up && e.Node == name }
}

func downC(left bool) func(gossip.Event) bool {
	return func(e gossip.Event) bool {
		return e.Kind == gossip.Down && e.Node == "c" && e.Left == left
	}
}

func message(text string) func(gossip.Event) bool {
	return func(e gossip.Event) bool { return e.Kind == gossip.Message && string(e.Data) == text }
}

// trio starts three members that know each other.
func trio(t *testing.T) (a, b, c *member) {
	t.Helper()
	a, b, c = run(t, "a"), run(t, "b"), run(t, "c")
	a.want(b, c)
	b.want(a, c)
	c.want(a, b)
	a.until(t, "b and c", a.sees(b, c))
	b.until(t, "a and c", b.sees(a, c))
	c.until(t, "a and b", c.sees(a, b))
	return a, b, c
}

// TestGroup follows a group of three through joining, news, and leaving.
func TestGroup(t *testing.T) {
	t.Parallel()
	a, b, c := trio(t)
	for _, m := range []*member{a, b, c} {
		for _, o := range []*member{a, b, c} {
			if m != o {
				m.until(t, "up of "+string(o.name), m.has(up(o.name)))
				m.until(t, "table of "+string(o.name), m.has(message("table of "+string(o.name))))
			}
		}
	}

	start := time.Now()
	a.Send("", []byte("hello"))
	long := strings.Repeat("long ", 1000)
	a.Send("", []byte(long))
	for _, m := range []*member{b, c} {
		m.until(t, "hello", m.has(message("hello")))
		m.until(t, "a message longer than a packet", m.has(message(long)))
	}
	t.Logf("two messages took %v", time.Since(start).Round(time.Millisecond))

	c.stop()
	a.until(t, "c having left", a.has(downC(true)))
	b.until(t, "c having left", b.has(downC(true)))

	for _, m := range []*member{b, c} {
		if n := m.count(message("hello")); n != 1 {
			t.Errorf("%s got the message %d times", m.name, n)
		}
	}
	if n := a.count(message("hello")); n != 0 {
		t.Errorf("a got its own message")
	}
}

// A node comes back with another address before memberlist has given up the old one. Here memberlist never does.
func TestNewAddressBeforeOldIsDead(t *testing.T) {
	t.Parallel()
	a, old := run(t, "a"), run(t, "b")
	a.want(old)
	a.until(t, "b", a.has(up("b")))
	b := run(t, "b")
	a.want(b)
	b.want(a)
	b.until(t, "a heartbeat of a", func() bool {
		nodes := b.State().Nodes
		return len(nodes) == 1 && !nodes[0].Heard.IsZero()
	})
	a.Send("b", []byte("offer"))
	b.until(t, "the message of a", b.has(message("offer")))
}

// TestRejoin lets a member come back under its name with another address.
func TestRejoin(t *testing.T) {
	t.Parallel()
	a, b, c := trio(t)
	c.stop()
	a.until(t, "c having left", a.has(downC(true)))
	again := run(t, "c")
	again.want(a, b)
	a.until(t, "the new c", a.sees(b, again))
	b.until(t, "the new c", b.sees(a, again))
	again.until(t, "the others", again.sees(a, b))
	again.Send("", []byte("back"))
	a.until(t, "back", a.has(message("back")))
}

// joinFailed is a log that tells when memberlist could not join somebody.
type joinFailed chan struct{}

func (l joinFailed) Write(b []byte) (int, error) {
	if strings.Contains(strings.ToLower(string(b)), "failed to join") {
		select {
		case l <- struct{}{}:
		default:
		}
	}
	return len(b), nil
}

func (l joinFailed) use(c *gossip.Config) {
	c.Logger = slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// TestPeerComesLater keeps trying a wanted peer that does not run yet.
func TestPeerComesLater(t *testing.T) {
	t.Parallel()
	failed := make(joinFailed)
	a := run(t, "a", failed.use)
	late := run(t, "b")
	addr := late.Addr()
	late.stop()
	a.SetPeers([]netip.AddrPort{addr})
	<-failed
	b := run(t, "b", func(c *gossip.Config) { c.BindPort = addr.Port() })
	a.until(t, "b", a.sees(b))
	b.until(t, "the table of a", b.has(message("table of a")))
}

// TestSync exchanges tables on demand.
func TestSync(t *testing.T) {
	t.Parallel()
	a, b, _ := trio(t)
	b.mu.Lock()
	b.table = "newer table of b"
	b.mu.Unlock()
	a.Sync("b")
	a.until(t, "the newer table", a.has(message("newer table of b")))
}

// TestFlood: more heartbeats than anybody takes are dropped, and gossip goes on.
func TestFlood(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	conn, err := net.Dial("udp", b.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for range 3000 {
		if _, err := conn.Write([]byte{members.Magic, 1, 2, 3}); err != nil {
			t.Fatal(err)
		}
	}
	a.Send("", []byte("hello"))
	b.until(t, "hello", b.has(message("hello")))
	if n := b.count(func(e gossip.Event) bool { return e.Kind == gossip.Down }); n != 0 {
		t.Errorf("%d members were lost", n)
	}
}

// TestIPv6 joins with the other family.
func TestIPv6(t *testing.T) {
	t.Parallel()
	six := func(c *gossip.Config) { c.BindAddr = netip.IPv6Loopback() }
	a, b := run(t, "a", six), run(t, "b", six)
	a.want(b)
	a.until(t, "b", a.sees(b))
}

// TestStrangers keeps out who has another secret.
func TestStrangers(t *testing.T) {
	t.Parallel()
	a, b := run(t, "a"), run(t, "b")
	a.want(b)
	a.until(t, "b", a.sees(b))
	failed := make(joinFailed)
	x := run(t, "x", failed.use, func(c *gossip.Config) { c.Secret = []byte("guessed") })
	x.want(a, b)
	<-failed
	<-failed
	x.Send("", []byte("let me in"))
	if s := x.Members(); len(s) != 0 {
		t.Errorf("x is in: %+v", s)
	}
	if !a.sees(b)() || !b.sees(a)() || a.has(message("let me in"))() {
		t.Errorf("strangers are in: %+v", a.Members())
	}
}

func TestNew(t *testing.T) {
	t.Parallel()
	good := gossip.Config{NodeName: "a", Secret: []byte("s"), Table: func() []byte { return nil }, Logger: slog.New(slog.DiscardHandler)}
	tests := []struct {
		name   string
		change func(*gossip.Config)
		want   string
	}{
		{"good", func(*gossip.Config) {}, ""},
		{"no secret", func(c *gossip.Config) { c.Secret = nil }, "refuse to run without a secret"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := good
			tt.change(&cfg)
			_, err := gossip.New(cfg)
			got := ""
			if err != nil {
				got = err.Error()
			}
			if (tt.want == "") != (got == "") || !strings.Contains(got, tt.want) {
				t.Errorf("New: %q, want %q", got, tt.want)
			}
		})
	}
}

// TestPortTaken reports a port that is in use.
func TestPortTaken(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	d, err := gossip.New(gossip.Config{
		NodeName: "b", BindAddr: a.Addr().Addr(), BindPort: a.Addr().Port(), Secret: []byte("s"),
		Table: func() []byte { return nil }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	err = d.Run(t.Context())
	if want := fmt.Sprint("start gossip on ", a.Addr()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Run: %v, want %q in it", err, want)
	}
}
