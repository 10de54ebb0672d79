// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bfd

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// wire is a BFD port in another namespace, without a BFD daemon.
type wire struct {
	t testing.TB
	l *port
}

func newWire(tb testing.TB, ns *netns.NS, at netip.Addr, port int) *wire {
	tb.Helper()
	w := &wire{t: tb}
	ns.Do(tb, func() (err error) {
		w.l, err = openPort(tb.Context(), portKey{number: port, v6: at.Is6()}, false)
		return err
	})
	tb.Cleanup(w.l.close)
	return w
}

// next waits for a packet.
func (w *wire) next() bfd.Arrival {
	w.t.Helper()
	var in bfd.Arrival
	netns.Eventually(w.t, func() error {
		var err error
		outer := w.l.raw.Control(func(fd uintptr) { in, err = receive(int(fd)) })
		return errors.Join(outer, err)
	})
	return in
}

// send sends a payload to a port of this host with a TTL.
func (w *wire) send(to netip.Addr, port, ttl int, payload []byte) {
	w.t.Helper()
	hops := option{unix.IPPROTO_IP, unix.IP_TTL, ttl}
	if to.Is6() {
		hops = option{unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl}
	}
	if err := configure(w.l.raw, "", hops); err != nil {
		w.t.Fatal(err)
	}
	if _, err := w.l.in.WriteToUDPAddrPort(payload, netip.AddrPortFrom(to, uint16(port))); err != nil {
		w.t.Fatal(err)
	}
}

func down() *bfd.Packet {
	return &bfd.Packet{
		State:           bfd.Down,
		Multiplier:      multiplier,
		MyDiscriminator: 7,
		DesiredMinTx:    1e6,
		RequiredMinRx:   1e6,
	}
}

// TestPackets looks at what goes out: RFC 5881 sections 4 and 5.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestPackets(t *testing.T) {
	for _, tt := range []struct {
		name, link string
		key        bfd.Key
		from       netip.Addr
		port       int
	}{
		{"IPv4", "wire4", bfd.Key{Peer: far4.Addr()}, host4.Addr(), 3784},
		{"IPv6", "wire6", bfd.Key{Peer: far6.Addr()}, host6.Addr(), 3784},
		{"multihop", "wirem", bfd.Key{Peer: far4.Addr(), Multihop: true}, host4.Addr(), 4784},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, far := vethPair(t, tt.link)
			w := newWire(t, far, far4.Addr(), tt.port)
			if tt.key.Peer.Is6() {
				w = newWire(t, far, far6.Addr(), tt.port)
			}
			d := running(t)
			d.Set([]bfd.Session{{Key: tt.key, Settings: settings(50 * ms)}})
			in := w.next()
			first := in.Packet
			checkFirstPacket(t, in, tt.from)

			// Answered, it comes up.
			answer := down()
			answer.State = bfd.Init
			answer.YourDiscriminator = first.MyDiscriminator
			answer.RequiredMinRx = 50_000
			w.send(tt.from, tt.port, 255, answer.Append(nil))
			d.awaitState(t, tt.key, bfd.Up)
			p := w.next().Packet
			for p.State == bfd.Down { // sent before the answer came
				p = w.next().Packet
			}
			pollsForFastInterval := p.Poll && p.DesiredMinTx == 50_000
			if p.State != bfd.Up || p.YourDiscriminator != 7 || !pollsForFastInterval {
				t.Errorf("packet %+v", p)
			}
			one := w.sourcePort()
			two := w.sourcePort()
			if one < 49152 || two != one {
				t.Errorf("source ports %d and %d", one, two)
			}
		})
	}
}

// checkFirstPacket checks the first packet of a session with settings(50 * ms), which must come from the given address.
func checkFirstPacket(t *testing.T, in bfd.Arrival, from netip.Addr) {
	t.Helper()
	p := in.Packet
	slowStart := p.DesiredMinTx == 1_000_000 && p.RequiredMinRx == 50_000
	if p.State != bfd.Down || !slowStart || p.Multiplier != multiplier {
		t.Errorf("packet %+v", p)
	}
	if in.TTL != 255 || in.Source != from {
		t.Errorf("from %v with TTL %d, want %v with 255", in.Source, in.TTL, from)
	}
}

func (w *wire) sourcePort() uint16 {
	w.t.Helper()
	_, from, err := w.l.in.ReadFromUDPAddrPort(make([]byte, 256))
	if err != nil {
		w.t.Fatal(err)
	}
	return from.Port()
}

// TestDropsInvalidPackets checks that packets from an unknown source, with the wrong TTL or with an invalid payload are
// ignored.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestDropsInvalidPackets(t *testing.T) {
	_, far := vethPair(t, "drop0")
	w := newWire(t, far, far4.Addr(), 3784)
	d := running(t)
	key := bfd.Key{Peer: far4.Addr()}
	other := bfd.Key{Peer: netip.MustParseAddr("192.0.2.3")}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}, {Key: other, Settings: settings(50 * ms)}})
	w.next() // the sockets are open

	w.send(host4.Addr(), 3784, 255, []byte("hello"))
	w.send(host4.Addr(), 3784, 255, nil)
	w.send(host4.Addr(), 3784, 255, make([]byte, 1400))
	w.send(host4.Addr(), 3784, 254, down().Append(nil))
	s := d.await(t, key, "dropping", func(s bfd.Status) bool { return s.Problem != "" })
	if s.State != bfd.Down || s.Received != 0 || !strings.Contains(s.Problem, "TTL 254") {
		t.Errorf("session %+v", s)
	}
	w.send(host4.Addr(), 3784, 255, down().Append(nil))
	d.awaitState(t, key, bfd.Init)
	if s := d.awaitState(t, other, bfd.Down); s.Received != 0 || s.Problem != "" {
		t.Errorf("session with another router: %+v", s)
	}
}

// TestProblems: what keeps packets from being sent or received is reported until it ends.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestProblems(t *testing.T) {
	host, far := vethPair(t, "prob0")
	other, err := openPort(t.Context(), portKey{number: 3784}, false)
	if err != nil {
		t.Fatal(err)
	}
	d := running(t)
	failing := func(key bfd.Key, want string) {
		t.Helper()
		d.await(t, key, "failing: "+want, func(s bfd.Status) bool { return strings.Contains(s.Problem, want) })
	}
	working := func(key bfd.Key) {
		t.Helper()
		d.await(t, key, "working", func(s bfd.Status) bool {
			return s.Sent > 0 && s.Problem == ""
		})
	}
	keys := map[string]bfd.Key{
		"another daemon": {Peer: far4.Addr()},
		"no route":       {Peer: netip.MustParseAddr("203.0.113.1"), Multihop: true},
		"no address":     {Peer: far4.Addr(), Source: netip.MustParseAddr("192.0.2.77"), Multihop: true},
		"no interface":   {Peer: netip.MustParseAddr("fe80::9%prob1"), Device: "prob1"},
		"no device":      {Peer: far6.Addr(), Device: "prob1"},
	}
	var desired []bfd.Session
	for _, key := range keys {
		desired = append(desired, bfd.Session{Key: key, Settings: settings(50 * ms)})
	}
	d.Set(desired)
	failing(keys["another daemon"], "is another BFD daemon running on this node?")
	failing(keys["no route"], "network is unreachable")
	failing(keys["no address"], "network is unreachable")
	failing(keys["no interface"], "use device prob1: no such device")
	failing(keys["no device"], "use device prob1: no such device")

	other.close()
	host.AddAddr(t, "prob0", netip.MustParsePrefix("203.0.113.2/24"))
	host.AddAddr(t, "prob0", netip.MustParsePrefix("192.0.2.77/24"))
	netns.Veth(t, host, "prob1", far, "eth1")
	host.AddAddr(t, "prob1", netip.MustParsePrefix("fe80::8/64"))
	host.AddAddr(t, "prob1", netip.MustParsePrefix("2001:db8::3/64"))
	for _, key := range keys {
		working(key)
	}
	d.Set(nil)
	netns.Eventually(t, func() error {
		if s := d.State(); len(s) != 0 {
			return fmt.Errorf("state %+v", s)
		}
		return nil
	})
}

// TestInterfaceRecreated checks that a link-local session survives the recreation of its interface.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestInterfaceRecreated(t *testing.T) {
	host := netns.Host(t)
	d := running(t)
	key := bfd.Key{Peer: farL.Addr().WithZone("again0"), Device: "again0"}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}})
	for range 2 {
		_, far := vethPair(t, "again0")
		w := newWire(t, far, farL.Addr(), 3784)
		w.next()
		host.Delete(t, "again0")
		d.await(t, key, "failing", func(s bfd.Status) bool { return s.Problem != "" })
	}
}

// TestLinkLocalSessionSharesInterface checks that the interface-bound sockets of a link-local session do not disturb
// another session on that interface.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestLinkLocalSessionSharesInterface(t *testing.T) {
	_, far := vethPair(t, "both0")
	w := newWire(t, far, far6.Addr(), 3784)
	d := running(t)
	key := bfd.Key{Peer: far6.Addr()}
	d.Set([]bfd.Session{
		{Key: key, Settings: settings(50 * ms)},
		{Key: bfd.Key{Peer: farL.Addr().WithZone("both0"), Device: "both0"}, Settings: settings(50 * ms)},
	})
	seen := map[netip.Addr]bfd.Packet{}
	for len(seen) < 2 {
		in := w.next()
		seen[in.Source] = in.Packet
	}
	answer := down()
	answer.State = bfd.Init
	answer.YourDiscriminator = seen[host6.Addr()].MyDiscriminator
	w.send(host6.Addr(), 3784, 255, answer.Append(nil))
	d.awaitState(t, key, bfd.Up)
}

// TestSendFailureIsIsolated: a session that cannot send leaves the others of its device alone.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestSendFailureIsIsolated(t *testing.T) {
	vethPair(t, "one0")
	d := running(t)
	good := bfd.Key{Peer: far4.Addr(), Device: "one0"}
	bad := bfd.Key{Peer: far4.Addr(), Device: "one0", Source: netip.MustParseAddr("192.0.2.77")}
	d.Set([]bfd.Session{{Key: good, Settings: settings(50 * ms)}, {Key: bad, Settings: settings(50 * ms)}})
	sockets := func() *port {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.ports[portOf(good)]
	}
	d.await(t, good, "sending", func(s bfd.Status) bool { return s.Sent > 0 })
	before := sockets()
	sent := d.await(t, bad, "failing", func(s bfd.Status) bool { return s.Problem != "" }).Sent
	d.await(t, bad, "failing again", func(s bfd.Status) bool { return s.Sent > sent+1 })
	if before == nil || sockets() != before {
		t.Error("the sockets that both sessions share were closed")
	}
}

// TestAddressAdded: the kernel prefers an address that is more like that of the router. A session that is up keeps the
// address that the router knows.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestAddressAdded(t *testing.T) {
	host, far := vethPair(t, "add0")
	w := newWire(t, far, far6.Addr(), 3784)
	d := running(t)
	key := bfd.Key{Peer: far6.Addr()}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}})
	answer := down()
	answer.State = bfd.Init
	answer.YourDiscriminator = w.next().Packet.MyDiscriminator
	answer.RequiredMinRx = 50_000
	w.send(host6.Addr(), 3784, 255, answer.Append(nil))
	d.awaitState(t, key, bfd.Up)
	host.AddAddr(t, "add0", netip.MustParsePrefix("2001:db8::3/128"))
	for range 10 {
		if in := w.next(); in.Source != host6.Addr() {
			t.Fatalf("packet from %v, want %v", in.Source, host6.Addr())
		}
	}
}
