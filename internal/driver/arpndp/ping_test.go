// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/icmp"
	netipv4 "golang.org/x/net/ipv4"
	netipv6 "golang.org/x/net/ipv6"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// echoRequest returns an ICMP message with an odd length. The kernel adds the checksum for IPv6.
func echoRequest(tb testing.TB, kind icmp.Type) []byte {
	tb.Helper()
	message, err := (&icmp.Message{Type: kind, Body: &icmp.Echo{ID: 1, Seq: 2, Data: []byte("odd")}}).Marshal(nil)
	if err != nil {
		tb.Fatal(err)
	}
	return message
}

// The far kernel verifies the IP header of the reply, and for IPv6 also its ICMP checksum.
func TestPingOnTheWire(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "ping0")
	d := running(t, silent())
	d.set(own(localInterface(t, "ping0"), vip4, vip6))
	p := NewPing(d)
	p.Set(table.Of(map[netip.Addr]bool{vip6: true, vip4: true}))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- p.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	}()

	for _, c := range []struct {
		network        string
		vip            netip.Addr
		request, reply icmp.Type
	}{
		{"ip4:icmp", vip4, netipv4.ICMPTypeEcho, netipv4.ICMPTypeEchoReply},
		{"ip6:ipv6-icmp", vip6, netipv6.ICMPTypeEchoRequest, netipv6.ICMPTypeEchoReply},
	} {
		var conn net.PacketConn
		far.Do(t, func() (err error) {
			conn, err = net.ListenPacket(c.network, "")
			return err
		})
		t.Cleanup(func() { _ = conn.Close() })
		want := echoRequest(t, c.reply)
		netns.Eventually(t, func() error {
			_, _ = conn.WriteTo(echoRequest(t, c.request), &net.IPAddr{IP: c.vip.AsSlice()})
			_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
			got := make([]byte, wholeFrame)
			n, from, err := conn.ReadFrom(got)
			if c.vip.Is6() {
				clear(got[2:4]) // the checksum
			}
			if err != nil || from.String() != c.vip.String() || !bytes.Equal(got[:n], want) {
				return fmt.Errorf("got %x from %v and the error %w, want %x from %v", got[:n], from, err, want, c.vip)
			}
			return nil
		})
	}
}

// pingFrame returns a frame with an echo request. Its IP header has no checksum, which Ping does not verify.
func pingFrame(tb testing.TB, from, to netip.Addr) []byte {
	tb.Helper()
	message := echoRequest(tb, netipv4.ICMPTypeEcho)
	header := []byte{0x45, 0, 0, byte(20 + len(message)), 0, 0, 0, 0, 64, tcpip.ProtocolICMP, 0, 0}
	return slices.Concat(make([]byte, offsetIP), header, from.AsSlice(), to.AsSlice(), message)
}

func TestPingFiltersRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		iface := l2.Interface{Name: "eth0", Index: 1, MAC: l2.MAC{2, 0, 0, 0, 0, 1}}
		unlisted := vip4.Next()
		proxied := unlisted.Next()
		foreign := proxied.Next()
		desired := own(iface, vip4, unlisted)
		desired.VIPs = append(desired.VIPs, l2.VIP{IP: proxied, Interface: iface, ProxyFor: otherMAC})
		d := New(silent(), slog.New(slog.DiscardHandler))
		d.set(desired)
		p := NewPing(d)
		p.Set(table.Of(map[netip.Addr]bool{vip4: true, proxied: true, foreign: true}))

		good := pingFrame(t, far4.Addr(), vip4)
		changed := func(offset int) []byte {
			frame := slices.Clone(good)
			frame[offset] ^= 0x20
			return frame
		}
		ignored := map[string][]byte{
			"a VIP that is not listed": pingFrame(t, far4.Addr(), unlisted),
			"a proxied VIP":            pingFrame(t, far4.Addr(), proxied),
			"the VIP of another node":  pingFrame(t, far4.Addr(), foreign),
			"a multicast source":       pingFrame(t, netip.MustParseAddr("224.0.0.1"), vip4),
			"a fragment":               changed(offsetIP + 6),
			"a wrong checksum":         changed(len(good) - 1),
		}
		for n := range len(good) {
			ignored[fmt.Sprintf("the first %d bytes", n)] = good[:n]
		}
		for name, frame := range ignored {
			if p.answer(iface.Index, frame) != nil {
				t.Errorf("it answers %s", name)
			}
		}

		time.Sleep(time.Minute) // the bucket is full again
		replies := 0
		for range 3 * pingRate {
			if p.answer(iface.Index, good) != nil {
				replies++
			}
		}
		if replies != pingRate {
			t.Errorf("a flood gets %d replies, want %d", replies, pingRate)
		}

		d.Lease(time.Now())
		time.Sleep(time.Minute)
		if p.answer(iface.Index, good) != nil {
			t.Error("it answers after a pause, when another node may own the VIP")
		}
	})
}
