// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip_test

import (
	"context"
	"fmt"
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
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// waitLimit bounds every wait for something that must happen.
const waitLimit = 30 * time.Second

// member is a running driver, and all that it told: "+b" when b came, "-b" when it went, and its messages.
type member struct {
	*gossip.Driver
	name model.NodeName
	stop func()
	told []string
}

func config(name model.NodeName) gossip.Config {
	return gossip.Config{
		NodeName: name, Bind: netip.MustParseAddrPort("127.0.0.1:0"), Secret: []byte("secret of the group"),
		GracePeriod: 2 * time.Second, Logger: slog.New(slog.DiscardHandler),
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
	m.want()
	return m
}

func (m *member) want(peers ...*member) {
	all := map[model.NodeName]netip.AddrPort{}
	for _, p := range peers {
		all[p.name] = p.Addr()
	}
	m.SetPeers(all)
}

// await waits until the member has told something, and takes that from the list.
func (m *member) await(t *testing.T, what string) {
	t.Helper()
	for deadline := time.After(waitLimit); !slices.Contains(m.told, what); {
		select {
		case e := <-m.Events():
			if e.Data == nil {
				e.Data = fmt.Append(nil, map[bool]string{true: "+", false: "-"}[e.Alive], e.Node)
			}
			m.told = append(m.told, string(e.Data))
		case <-deadline:
			t.Fatalf("%s has not told %.20q, but %.20q", m.name, what, m.told)
		}
	}
	i := slices.Index(m.told, what)
	m.told = slices.Delete(m.told, i, i+1)
}

// Members meet through a third one, reach each other, say goodbye, and come back with another address.
func TestGroup(t *testing.T) {
	t.Parallel()
	for _, bind := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(bind, func(t *testing.T) {
			t.Parallel()
			at := func(c *gossip.Config) { c.Bind = netip.MustParseAddrPort(bind) }
			a, b, c := run(t, "a", at), run(t, "b", at), run(t, "c", at)
			b.want(a)
			c.want(a)
			b.await(t, "+c")
			long := strings.Repeat("long ", 2000)
			b.Send("c", []byte(long))
			c.await(t, long)
			c.stop()
			b.await(t, "-c")
			run(t, "c", at).want(b)
			b.await(t, "+c")
		})
	}
}

// A node comes back with another address before memberlist has given up the old one. Here memberlist never does.
func TestNewAddressBeforeOldIsDead(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	a.want(run(t, "b"))
	a.await(t, "+b")
	b := run(t, "b")
	a.want(b)
	a.Send("b", []byte("offer"))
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
func TestPeerComesLater(t *testing.T) {
	t.Parallel()
	first, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 77)})
	if err != nil {
		t.Fatal(err)
	}
	a, addr := run(t, "a"), first.Addr().(*net.TCPAddr).AddrPort()
	a.SetPeers(map[model.NodeName]netip.AddrPort{"b": addr})
	conn, err := first.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = conn.Close(), first.Close()
	run(t, "b", func(c *gossip.Config) { c.Bind = addr })
	a.await(t, "+b")
}

// A message that meets a closed port must not cost the next one.
func TestSendAfterRefusal(t *testing.T) {
	t.Parallel()
	a, b := run(t, "a"), run(t, "b")
	conn, closed := listen(t)
	_ = conn.Close()
	a.SetPeers(map[model.NodeName]netip.AddrPort{"b": b.Addr(), "dead": closed})
	a.Send("dead", []byte("lost"))
	a.Send("b", []byte("claim"))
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
	a.Send("b", []byte("heartbeat"))
	oob := make([]byte, 64)
	_ = conn.SetDeadline(time.Now().Add(waitLimit))
	_, n, _, _, _ := conn.ReadMsgUDP(make([]byte, 100), oob)
	if got, _ := unix.ParseSocketControlMessage(oob[:n]); len(got) != 1 || got[0].Data[0]>>2 != 48 {
		t.Errorf("got %v (error %v), want DSCP 48", got, err)
	}
}

// Who has another secret is not heard.
func TestStrangers(t *testing.T) {
	t.Parallel()
	a, b, stranger := run(t, "a"), run(t, "b"), run(t, "x", func(c *gossip.Config) { c.Secret = []byte("another") })
	stranger.want(a)
	stranger.Send("a", []byte("forged"))
	b.want(a)
	b.Send("a", []byte("true"))
	a.await(t, "true")
	if a.await(t, "+b"); len(a.told) > 0 {
		t.Errorf("a has told %q", a.told)
	}
}

// A consumer that lags loses messages, but still learns who comes and goes.
func TestBacklog(t *testing.T) {
	t.Parallel()
	a, b := run(t, "a"), run(t, "b")
	b.want(a)
	for range 3 * cap(a.Events()) {
		b.Send("a", []byte("message"))
		time.Sleep(time.Microsecond) // so that a can read it
	}
	b.await(t, "+a")
	b.stop()
	a.await(t, "-b")
}

func TestNewRefuses(t *testing.T) {
	t.Parallel()
	open, taken := config("a"), config("a")
	open.Secret, taken.Bind = nil, run(t, "b").Addr()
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
