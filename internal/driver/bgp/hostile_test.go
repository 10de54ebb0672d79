// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// message returns a BGP message of a type.
func message(kind byte, body []byte) []byte {
	b := append(bytes.Repeat([]byte{0xff}, 16), 0, 0, kind)
	b = append(b, body...)
	binary.BigEndian.PutUint16(b[16:], uint16(len(b)))
	return b
}

// open returns an OPEN of AS 64600 for IPv4.
func open(hold uint16, capabilities ...byte) []byte {
	body := []byte{4, 64600 >> 8, 64600 & 0xff, byte(hold >> 8), byte(hold), 10, 9, 9, 1}
	caps := append([]byte{1, 4, 0, 1, 0, 1, 2, 0}, capabilities...)
	body = append(body, byte(len(caps)+2), 2, byte(len(caps)))
	return message(1, append(body, caps...))
}

func keepalive() []byte { return message(4, nil) }

// listen lets a fake router accept connections on loopback, and gives each to
// serve, one after the other.
func listen(t *testing.T, serve func(c *net.TCPConn)) netip.AddrPort {
	t.Helper()
	netns.Host(t) // loopback is up
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serve(c.(*net.TCPConn))
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done })
	return l.Addr().(*net.TCPAddr).AddrPort()
}

// handshake establishes a session from the router's side.
func handshake(c net.Conn, hold uint16) error {
	if _, err := c.Write(open(hold)); err != nil {
		return err
	}
	if _, err := c.Write(keepalive()); err != nil {
		return err
	}
	return skip(c, 1, 4)
}

// skip reads messages until it has seen these types, in this order.
func skip(c net.Conn, types ...byte) error {
	_ = c.SetReadDeadline(time.Now().Add(netns.Timeout))
	header := make([]byte, 19)
	for len(types) > 0 {
		if _, err := io.ReadFull(c, header); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, c, int64(binary.BigEndian.Uint16(header[16:]))-19); err != nil {
			return err
		}
		if header[18] == types[0] {
			types = types[1:]
		}
	}
	return c.SetReadDeadline(time.Time{})
}

func sessionAt(name string, at netip.AddrPort, routes ...bgp.Route) bgp.Session {
	s := session(at.Addr(), routes...)
	s.Peer = name
	s.Key.Port = at.Port()
	return s
}

// hostileRouter is a router that violates the protocol.
type hostileRouter struct {
	name  string
	serve func(c *net.TCPConn)
	want  string // part of the error; empty: it is established
}

func hostileRouters() []hostileRouter {
	return []hostileRouter{
		{"closes at once", func(*net.TCPConn) {}, "is an address family activated"},
		{
			"says nothing that is BGP",
			func(c *net.TCPConn) { _, _ = c.Write(bytes.Repeat([]byte("hello"), 100)); _ = skip(c, 3) },
			"not BGP",
		},
		{"too long a message", func(c *net.TCPConn) {
			b := message(2, nil)
			b[16] = 0xff
			b[17] = 0xff
			_, _ = c.Write(b)
			_ = skip(c, 3)
		}, "65535 bytes"},
		{"half an OPEN", func(c *net.TCPConn) { _, _ = c.Write(open(90)[:25]) }, "closed it immediately"},
		{"a broken OPEN", func(c *net.TCPConn) {
			b := open(90)
			b[28] = 200 // length of the parameters
			_, _ = c.Write(b)
			_ = skip(c, 3)
		}, "OPEN that cannot be parsed"},
		{"a capability that overruns its parameter", func(c *net.TCPConn) {
			_, _ = c.Write(open(90, 73, 9, 0))
			_ = skip(c, 3)
		}, "OPEN that cannot be parsed"},
		{
			"an unknown type",
			func(c *net.TCPConn) { _, _ = c.Write(open(90)); _, _ = c.Write(message(77, nil)); _ = skip(c, 3) },
			"type 77",
		},
		{"a short hold time", func(c *net.TCPConn) { _, _ = c.Write(open(1)); _ = skip(c, 3) }, "hold time of 1s"},
		{"routes before KEEPALIVE", func(c *net.TCPConn) {
			_, _ = c.Write(open(90))
			_, _ = c.Write(message(2, []byte{0, 0, 0, 0}))
			_ = skip(c, 3)
		}, "UPDATE unexpectedly"},
		{"AS4_PATH before AS_PATH", func(c *net.TCPConn) {
			_ = handshake(c, 90)
			attributes := []byte{0x40, 1, 1, 0, 0xc0, 17, 6, 2, 1, 0, 0, 0xfc, 0x58, 0x40, 2, 4, 2, 1, 0xfc, 0x58}
			body := append([]byte{0, 0, 0, byte(len(attributes))}, attributes...)
			_, _ = c.Write(message(2, append(body, 24, 203, 0, 113)))
			_, _ = io.Copy(io.Discard, c)
		}, ""},
		{"malformed UPDATEs", func(c *net.TCPConn) {
			_ = handshake(c, 90)
			for n := range 2000 {
				_, _ = c.Write(message(2, bytes.Repeat([]byte{byte(n), byte(n >> 3), 0xff}, 2+n%1300)))
			}
			_, _ = io.Copy(io.Discard, c)
		}, ""},
		{"a notification with a message", func(c *net.TCPConn) {
			_ = handshake(c, 90)
			_, _ = c.Write(message(3, append([]byte{6, 2, 11}, "maintenance"...)))
		}, `shut the session down administratively with the message "maintenance"`},
		{
			"says our AS is wrong",
			func(c *net.TCPConn) { _, _ = c.Write(message(3, []byte{2, 2, 0xfc, 0x01})) },
			"router rejected our AS 64512 and expects 64513",
		},
		{
			"requires a role",
			func(c *net.TCPConn) { _, _ = c.Write(message(3, []byte{2, 11})) },
			"turn off strict role checking",
		},
		{"random UPDATEs", func(c *net.TCPConn) {
			_ = handshake(c, 90)
			r := rand.New(rand.NewPCG(1, 2))
			for range 2000 {
				body := make([]byte, 4+r.IntN(4000))
				for i := range body {
					body[i] = byte(r.Uint32())
				}
				_, _ = c.Write(message(2, body))
			}
			_, _ = io.Copy(io.Discard, c)
		}, ""},
	}
}

// TestHostileRouters checks that the speaker survives each violation and reports it, and that its other session is
// unaffected.
func TestHostileRouters(t *testing.T) {
	t.Parallel()
	for _, tt := range hostileRouters() {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			good := listen(t, func(c *net.TCPConn) { _ = handshake(c, 90); _, _ = io.Copy(io.Discard, c) })
			bad := listen(t, tt.serve)
			d := speak(t)
			d.Set(
				desired(
					sessionAt("bad", bad, route("198.51.100.1/32")),
					sessionAt("good", good, route("198.51.100.1/32")),
				),
			)
			awaitState(t, d, "good", established)
			awaitState(t, d, "bad", func(s bgp.SessionState) bool {
				if tt.want == "" {
					return established(s)
				}
				return strings.Contains(s.LastError, tt.want)
			})
			if tt.want == "" {
				await(
					t,
					"UPDATEs are received and dropped",
					func() bool { return stateOf(d, "bad").Received[bgp.TypeUpdate] > 0 },
				)
				time.Sleep(50 * time.Millisecond)
				if s := stateOf(d, "bad"); !established(s) {
					t.Errorf("the session is %+v, want it to stay", s)
				}
			}
			if s := stateOf(d, "good"); !established(s) || s.LastError != "" {
				t.Errorf("the session with the other router is %+v", s)
			}
		})
	}
}

// TestConcurrentHostileRouters runs all hostile routers at once. Memory stays bounded, reconnects back off, and a
// well-behaved router is unaffected. It is not parallel, because it measures the heap.
func TestConcurrentHostileRouters(t *testing.T) { //nolint:paralleltest // measures the memory of the process
	good := listen(t, func(c *net.TCPConn) { _ = handshake(c, 90); _, _ = io.Copy(io.Discard, c) })
	list := []bgp.Session{sessionAt("good", good, route("198.51.100.1/32"))}
	var attempts [64]atomic.Int64
	bad := append(
		hostileRouters(),
		hostileRouter{"a million routes", millionRoutes, ""},
		hostileRouter{"never says anything", func(c *net.TCPConn) { _, _ = io.Copy(io.Discard, c) }, ""},
		hostileRouter{
			"OPEN and then nothing",
			func(c *net.TCPConn) { _, _ = c.Write(open(90)); _, _ = io.Copy(io.Discard, c) },
			"",
		},
		hostileRouter{"does not read", func(c *net.TCPConn) { _ = handshake(c, 90); <-t.Context().Done() }, ""},
	)
	for i, h := range bad {
		at := listen(t, func(c *net.TCPConn) { attempts[i].Add(1); h.serve(c) })
		list = append(list, sessionAt(fmt.Sprintf("%02d", i), at, route("198.51.100.1/32")))
	}
	slices.SortFunc(list, func(a, b bgp.Session) int { return strings.Compare(a.Peer, b.Peer) })
	before := heap()
	begun := time.Now()
	d := speak(t)
	d.Set(desired(list...))
	awaitState(t, d, "good", established)
	// By the fourth attempt, more than two and a half seconds have passed.
	await(t, "four attempts with the first router, and all routes of a full table", func() bool {
		return attempts[0].Load() >= 4 &&
			stateOf(d, fmt.Sprintf("%02d", len(hostileRouters()))).Received[bgp.TypeUpdate] >= 1000
	})
	if grown := int64(heap()) - int64(before); grown > 10<<20 {
		t.Errorf("the heap grew by %d bytes", grown)
	} else {
		t.Logf("the heap grew by %d kB with %d hostile routers", grown/1024, len(bad))
	}
	if s := stateOf(d, "good"); !established(s) || s.Sent[bgp.TypeOpen] != 1 {
		t.Errorf("the session with the good router is %+v", s)
	}
	for i, h := range bad {
		// At once, then after 0.5, 1, 2 s and so on, less a quarter.
		n := attempts[i].Load()
		took := time.Since(begun)
		if most := 1 + int64(math.Log2(1+took.Seconds()/0.375)); n < 1 || n > most {
			t.Errorf("%s: %d connections in %v, want 1 to %d", h.name, n, took, most)
		}
	}
}

func millionRoutes(c *net.TCPConn) {
	_ = handshake(c, 90)
	for n := range 1000 { // 1,000 messages of 1,000 prefixes
		body := []byte{0, 0, 0, 20, 0x40, 1, 1, 0, 0x40, 2, 6, 2, 1, 0, 0, 0xfc, 0x58, 0x40, 3, 4, 10, 9, 9, 1}
		for p := range 1000 {
			body = append(body, 24, byte(1+n>>8), byte(n), byte(p))
		}
		if _, err := c.Write(message(2, body)); err != nil {
			return
		}
	}
	_, _ = io.Copy(io.Discard, c)
}

// TestMillionRoutes: a router that sends a full table costs no memory. It runs
// alone: it measures the heap.
func TestMillionRoutes(t *testing.T) { //nolint:paralleltest // measures the memory of the process
	at := listen(t, millionRoutes)
	before := heap()
	d := speak(t)
	d.Set(desired(sessionAt("bad", at)))
	awaitState(t, d, "bad", func(s bgp.SessionState) bool { return s.Received[bgp.TypeUpdate] >= 1000 })
	if grown := int64(heap()) - int64(before); grown > 2<<20 {
		t.Errorf("the heap grew by %d bytes", grown)
	}
	if s := stateOf(d, "bad"); !established(s) {
		t.Errorf("the session is %+v, want it established", s)
	}
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// manyRoutes are more than the buffers of two sockets hold: each is in a message of its own.
func manyRoutes(t *testing.T) []bgp.Route {
	t.Helper()
	netns.Host(t).Sysctl(t, "net/ipv4/tcp_wmem", "4096 16384 65536") // it does the other tests no harm
	many := make([]uint32, 250)
	for i := range many {
		many[i] = uint32(i)
	}
	var out []bgp.Route
	for i := range 600 { // 600 kB
		r := route("198.18.0.0/32")
		r.Prefix = netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}), 32)
		r.Communities = append([]uint32{uint32(i) << 8}, many[1:]...)
		out = append(out, r)
	}
	return out
}

// TestTooManyRoutes: a router says why it closes the session while routes are still being sent.
func TestTooManyRoutes(t *testing.T) {
	t.Parallel()
	at := listen(t, func(c *net.TCPConn) {
		_ = handshake(c, 90)
		_ = skip(c, 2)
		_, _ = c.Write(message(3, []byte{6, 1}))
	})
	d := speak(t)
	d.Set(desired(sessionAt("bad", at, manyRoutes(t)...)))
	awaitState(t, d, "bad", func(s bgp.SessionState) bool { return s.LastError != "" })
	const want = "router closed the session: its prefix limit was exceeded"
	if got := stateOf(d, "bad").LastError; got != want {
		t.Errorf("last error %q, want %q", got, want)
	}
}

// TestSilentRouter: one that never sends KEEPALIVE is given up after the hold
// time, one that stops reading costs no more than one batch of routes.
func TestSilentRouter(t *testing.T) {
	t.Parallel()
	t.Run("no KEEPALIVE", func(t *testing.T) {
		t.Parallel()
		at := listen(t, func(c *net.TCPConn) { _ = handshake(c, 3); _, _ = io.Copy(io.Discard, c) })
		d := speak(t)
		d.Set(desired(sessionAt("bad", at)))
		awaitState(t, d, "bad", established)
		awaitState(t, d, "bad", func(s bgp.SessionState) bool {
			return strings.Contains(s.LastError, "hold timer expired: nothing received from the router for 3s")
		})
	})
	t.Run("dies while it gets routes", func(t *testing.T) {
		t.Parallel()
		at := listen(t, func(c *net.TCPConn) {
			_ = c.SetReadBuffer(4096)
			_ = handshake(c, 3)
			<-t.Context().Done()
		})
		d := speak(t)
		d.Set(desired(sessionAt("bad", at, manyRoutes(t)...)))
		awaitState(t, d, "bad", func(s bgp.SessionState) bool { return s.LastError != "" })
		const want = "hold timer expired: nothing received from the router for 3s"
		if got := stateOf(d, "bad").LastError; got != want {
			t.Errorf("last error %q, want %q", got, want)
		}
	})
	notReading := func(t *testing.T) *bgpdriver.Driver {
		t.Helper()
		at := listen(t, func(c *net.TCPConn) {
			_ = c.SetReadBuffer(4096)
			_ = handshake(c, 3)
			for t.Context().Err() == nil { // alive, but it reads nothing
				if _, err := c.Write(keepalive()); err != nil {
					return
				}
				time.Sleep(500 * time.Millisecond)
			}
		})
		d := speak(t)
		s := sessionAt("bad", at)
		s.Timers.Hold = 3 * time.Second
		s.Routes = routesOf(manyRoutes(t)...)
		d.Set(desired(s))
		awaitState(t, d, "bad", established)
		return d
	}
	t.Run("does not read", func(t *testing.T) {
		t.Parallel()
		awaitState(t, notReading(t), "bad", func(s bgp.SessionState) bool {
			return strings.Contains(s.LastError, "cannot send to the router: it has not read anything for 10s")
		})
	})
	t.Run("does not read when BFD loses it", func(t *testing.T) {
		t.Parallel()
		d := notReading(t)
		// it is writing them
		awaitState(t, d, "bad", func(s bgp.SessionState) bool { return s.Sent[bgp.TypeUpdate] >= 600 })
		lost := time.Now()
		d.BFDDown("bad")
		awaitState(t, d, "bad", func(s bgp.SessionState) bool { return s.LastError == "BFD detected that the router is down" })
		if took := time.Since(lost); took > 6*time.Second {
			t.Errorf("the session ended after %v: it has waited for the write, which takes 10 s", took)
		}
	})
}
