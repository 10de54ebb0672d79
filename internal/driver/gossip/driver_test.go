// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip_test

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// waitLimit bounds every wait for something that must happen.
const waitLimit = 30 * time.Second

// member is a running driver, and the descriptions of its events.
type member struct {
	*gossip.Driver
	name model.NodeName
	stop func()
	seen []string
}

func config(name model.NodeName) gossip.Config {
	return gossip.Config{
		NodeName: name, Bind: netip.MustParseAddrPort("127.0.0.1:0"), Secret: []byte("secret of the group"),
		DeadInterval: 2 * time.Second, Logger: slog.New(slog.DiscardHandler),
	}
}

func run(t *testing.T, name model.NodeName, options ...func(*gossip.Config)) *member {
	t.Helper()
	cfg := config(name)
	for _, o := range options {
		o(&cfg)
	}
	d, err := gossip.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	m := &member{Driver: d, name: name, stop: sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run %s: %v", name, err)
		}
	})}
	t.Cleanup(m.stop)
	m.setPeers()
	return m
}

func (m *member) setPeers(peers ...*member) {
	all := map[model.NodeName]netip.AddrPort{}
	for _, p := range peers {
		all[p.name] = p.Addr()
	}
	m.SetPeers(all)
}

// send sends a message. The receiver's event is described by the text, which takes the place of the sender.
func (m *member) send(to, text model.NodeName) {
	m.Send([]model.NodeName{to}, &replication.Message{Sender: text})
}

// describe returns "+b" when b has joined, "-b" when it has left, and the sender of a message.
func describe(e gossip.Event) string {
	switch {
	case e.Message != nil:
		return string(e.Message.Sender)
	case e.Alive:
		return "+" + string(e.Node)
	default:
		return "-" + string(e.Node)
	}
}

// largestRecords returns one record of more than 10,000 bytes.
func largestRecords() []replication.NodeRecord {
	iface := replication.NICRecord{
		Name:  "fifteen-letters",
		Up:    true,
		Addrs: slices.Repeat([]netip.Prefix{netip.MustParsePrefix("2001:db8::1/64")}, replication.MaxAddrs),
	}
	interfaces := slices.Repeat([]replication.NICRecord{iface}, replication.MaxInterfaces)
	return []replication.NodeRecord{{Node: "b", Version: 1, Interfaces: interfaces}}
}

// await waits for an event with a description, and takes that from the list.
func (m *member) await(t *testing.T, what string) {
	t.Helper()
	for deadline := time.After(waitLimit); !slices.Contains(m.seen, what); {
		select {
		case e := <-m.Events():
			m.seen = append(m.seen, describe(e))
		case <-deadline:
			t.Fatalf("%s has no event %.20q, but %.20q", m.name, what, m.seen)
		}
	}
	i := slices.Index(m.seen, what)
	m.seen = slices.Delete(m.seen, i, i+1)
}

// Members meet through a third one, reach each other, leave, and come back with another address.
func TestMembership(t *testing.T) {
	t.Parallel()
	for _, bind := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(bind, func(t *testing.T) {
			t.Parallel()
			at := func(c *gossip.Config) { c.Bind = netip.MustParseAddrPort(bind) }
			a := run(t, "a", at)
			b := run(t, "b", at)
			c := run(t, "c", at)
			b.setPeers(a)
			c.setPeers(a)
			b.await(t, "+c")
			b.Send([]model.NodeName{"a", "c"}, &replication.Message{Sender: "long", Records: largestRecords()})
			a.await(t, "long")
			c.await(t, "long")
			c.stop()
			b.await(t, "-c")
			run(t, "c", at).setPeers(b)
			b.await(t, "+c")
		})
	}
}

// A node comes back with another address before memberlist has given up the old one. Here memberlist never does.
func TestNewAddressBeforeOldIsDead(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	a.setPeers(run(t, "b"))
	a.await(t, "+b")
	b := run(t, "b")
	a.setPeers(b)
	a.send("b", "offer")
	b.await(t, "offer")
}

// listen returns a UDP socket that stands for a peer.
func listen(t *testing.T) (*net.UDPConn, netip.AddrPort) {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn, conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

// The first try to join fails.
func TestPeerStartsLate(t *testing.T) {
	t.Parallel()
	first, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 77)})
	if err != nil {
		t.Fatal(err)
	}
	a := run(t, "a")
	addr := first.Addr().(*net.TCPAddr).AddrPort()
	a.SetPeers(map[model.NodeName]netip.AddrPort{"b": addr})
	conn, err := first.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	_ = first.Close()
	run(t, "b", func(c *gossip.Config) { c.Bind = addr })
	a.await(t, "+b")
}

// A message that meets a closed port must not cost the next one.
func TestSendAfterRefusal(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	b := run(t, "b")
	conn, closed := listen(t)
	_ = conn.Close()
	a.SetPeers(map[model.NodeName]netip.AddrPort{"b": b.Addr(), "dead": closed})
	a.send("dead", "lost")
	a.send("b", "claim")
	b.await(t, "claim")
}

func TestDSCP(t *testing.T) {
	t.Parallel()
	conn, addr := listen(t)
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_RECVTOS, 1) })
	a := run(t, "a")
	a.SetPeers(map[model.NodeName]netip.AddrPort{"b": addr})
	a.send("b", "heartbeat")
	oob := make([]byte, 64)
	_ = conn.SetDeadline(time.Now().Add(waitLimit))
	_, n, _, _, _ := conn.ReadMsgUDP(make([]byte, 100), oob)
	if got, _ := unix.ParseSocketControlMessage(oob[:n]); len(got) != 1 || got[0].Data[0]>>2 != 48 {
		t.Errorf("got %v (error %v), want DSCP 48", got, err)
	}
}

// A speaker with another secret is ignored.
func TestWrongSecret(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	b := run(t, "b")
	outsider := run(t, "x", func(c *gossip.Config) { c.Secret = []byte("another") })
	outsider.setPeers(a)
	outsider.send("a", "forged")
	b.setPeers(a)
	b.send("a", "true")
	a.await(t, "true")
	a.await(t, "+b")
	if len(a.seen) > 0 {
		t.Errorf("a has further events: %q", a.seen)
	}
}

// A consumer that lags loses messages, but still learns who comes and goes.
func TestBacklog(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	b := run(t, "b")
	b.setPeers(a)
	for range 3 * cap(a.Events()) {
		b.send("a", "message")
		time.Sleep(time.Microsecond) // so that a can read it
	}
	b.await(t, "+a")
	b.stop()
	a.await(t, "-b")
}

func TestNewRejectsInvalidConfig(t *testing.T) {
	t.Parallel()
	open := config("a")
	taken := config("a")
	open.Secret = nil
	taken.Bind = run(t, "b").Addr()
	for want, cfg := range map[string]gossip.Config{"without a secret": open, taken.Bind.String(): taken} {
		if _, err := gossip.New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// A peer that never answers is tried less and less often.
func TestJoinBacksOff(t *testing.T) {
	t.Parallel()
	dead, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	run(t, "a").SetPeers(map[model.NodeName]netip.AddrPort{"b": dead.Addr().(*net.TCPAddr).AddrPort()})
	_ = dead.SetDeadline(time.Now().Add(3 * time.Second))
	tries := 0
	for conn, err := dead.Accept(); err == nil; conn, err = dead.Accept() {
		_ = conn.Close()
		tries++
	}
	if tries > 6 { // without back-off: 12
		t.Errorf("%d tries in 3 s", tries)
	}
}

// Messages of an unknown type, and those that are not valid, cost no other message.
func TestUndecodableMessages(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	b := run(t, "b")
	b.setPeers(a)
	b.SendPayload([]byte{0x82, 0x18, 99, 0xa0}, "a") // [99, {}]
	b.SendPayload([]byte("nonsense"), "a")
	b.send("a", "valid")
	a.await(t, "valid")
	a.await(t, "+b")
	if len(a.seen) > 0 {
		t.Errorf("a has further events: %q", a.seen)
	}
}

// A routine heartbeat causes no event, and tells how long it was queued.
func TestRoutineHeartbeat(t *testing.T) {
	t.Parallel()
	for _, bind := range []string{"127.0.0.1:0", "[::1]:0"} {
		at := func(c *gossip.Config) { c.Bind = netip.MustParseAddrPort(bind) }
		a := run(t, "a", at)
		b := run(t, "b", at)
		outsider := run(t, "x", at, func(c *gossip.Config) { c.Secret = []byte("another") })
		b.setPeers(a)
		outsider.setPeers(a)
		a.await(t, "+b")
		start := time.Now()
		for _, sender := range []*member{outsider, b} {
			sender.Send([]model.NodeName{"a"}, &replication.Message{Sender: sender.name, Clock: 1, Routine: true})
		}
		b.send("a", "claim")
		a.await(t, "claim")
		got := a.RoutineHeartbeats()
		if len(a.seen) > 0 || len(got) != 1 || got[0].Sender != "b" {
			t.Fatalf("%s: got the events %q and the heartbeats %v, want only b's heartbeat", bind, a.seen, got)
		}
		if queued := got[0].Queued; queued <= 0 || queued > time.Since(start) {
			t.Errorf("%s: queued for %v", bind, queued)
		}
	}
}
