// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// tapFixture is a server with a VIP and another IP of one family, and a client.
type tapFixture struct {
	client, server *netns.NS
	vip, other     netip.Addr
	tap            *Tap
}

func newTapFixture(t *testing.T, subnet netip.Prefix) *tapFixture {
	t.Helper()
	b := &tapFixture{client: netns.New(t), server: netns.New(t), tap: NewTap(slog.Default())}
	netns.Veth(t, b.client, "eth0", b.server, "eth0")
	b.other = subnet.Addr().Next()
	b.vip = b.other.Next()
	b.client.AddAddr(t, "eth0", subnet)
	b.server.AddAddr(t, "eth0", netip.PrefixFrom(b.other, subnet.Bits()))
	b.server.AddAddr(t, "eth0", netip.PrefixFrom(b.vip, subnet.Bits()))
	t.Cleanup(func() {
		b.tap.apply(TapConfig{})
		b.tap.readers.Wait()
	})
	return b
}

func (b *tapFixture) set(t *testing.T) {
	t.Helper()
	cfg := TapConfig{NICs: []int{b.server.Link(t, "eth0").Attrs().Index}, VIPs: []netip.Addr{b.vip}}
	b.server.Do(t, func() error {
		b.tap.apply(cfg)
		return nil
	})
}

// exchange opens a connection to an IP of the server, which sends one byte.
func (b *tapFixture) exchange(t *testing.T, ip netip.Addr) {
	t.Helper()
	var listener net.Listener
	b.server.Do(t, func() (err error) {
		listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
		return err
	})
	defer listener.Close()
	b.client.Do(t, func() error {
		outgoing, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
		if err != nil {
			return err
		}
		defer outgoing.Close()
		incoming, err := listener.Accept()
		if err != nil {
			return err
		}
		defer incoming.Close()
		_, err = incoming.Write([]byte{1})
		return err
	})
}

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

func TestTap(t *testing.T) {
	t.Parallel()
	for _, subnet := range []string{"192.0.2.1/24", "2001:db8::1/64"} {
		t.Run(subnet, func(t *testing.T) {
			t.Parallel()
			b := newTapFixture(t, netip.MustParsePrefix(subnet))
			b.set(t)
			b.exchange(t, b.other)
			b.exchange(t, b.vip)
			var seen []health.SYN
			netns.Eventually(t, func() error {
				seen = append(seen, b.tap.Take().SYNs...)
				if len(seen) != 1 || seen[0].Destination.Addr() != b.vip || seen[0].Flags != tcpip.SYN {
					return fmt.Errorf("seen %+v, want one SYN for the VIP", seen)
				}
				return nil
			})
		})
	}
}

// However many SYNs arrive, the Tap reads 1,000 a second. It counts the others as skipped.
func TestTapUnderFlood(t *testing.T) {
	t.Parallel()
	subnet := netip.MustParsePrefix("192.0.2.1/24")
	b := newTapFixture(t, subnet)
	b.set(t)
	const flood = 50_000
	var read, skipped int
	take := func() {
		traffic := b.tap.Take()
		read += len(traffic.SYNs)
		skipped += int(traffic.Skipped)
	}
	began := time.Now()
	b.client.Do(t, func() error {
		conn, err := net.DialIP("ip4:tcp", nil, &net.IPAddr{IP: b.vip.AsSlice()})
		if err != nil {
			return err
		}
		defer conn.Close()
		source := netip.AddrPortFrom(subnet.Addr(), 1)
		syn := tcpip.Segment{Source: source, Destination: netip.AddrPortFrom(b.vip, 80), Flags: tcpip.SYN}
		const ipHeaderSize = 20
		for range flood {
			_, _ = conn.Write(syn.Packet()[ipHeaderSize:])
			take()
		}
		return nil
	})
	if limit := batchSize * int(1+time.Since(began)/batchInterval); read == 0 || read > limit {
		t.Errorf("read %d of %d SYNs, want at most %d", read, flood, limit)
	}
	netns.Eventually(t, func() error {
		take()
		if skipped == 0 || read+skipped > flood {
			return fmt.Errorf("read %d and skipped %d of %d SYNs", read, skipped, flood)
		}
		return nil
	})
}

func TestRangesOfManyVIPs(t *testing.T) {
	t.Parallel()
	var vips []netip.Addr
	for i := range 10_000 {
		vips = append(vips, netip.AddrFrom4([4]byte{10, byte(i / 100), byte(i % 100), 1}))
	}
	ranges := rangesOf(vips)
	if want := (addrRange{first: 0x0a000001, last: 0x0a006301}); len(ranges) != 100 || ranges[0] != want {
		t.Errorf("%d ranges, of which the first is %x", len(ranges), ranges[0])
	}
}
