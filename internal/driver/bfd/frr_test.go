// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bfd

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// frrConfig is a bfdd configuration with one peer.
func frrConfig(peer, more string) string {
	return fmt.Sprintf(`
bfd
 peer %s
  detect-multiplier %d
  transmit-interval 50
  receive-interval 50
  %s
  no shutdown
`, peer, multiplier, more)
}

func settings(interval time.Duration) bfd.Settings {
	return bfd.Settings{
		BFDProfile: model.BFDProfile{
			TransmitInterval: interval,
			ReceiveInterval:  interval,
			DetectMultiplier: multiplier,
			MinimumTTL:       254,
		},
	}
}

//nolint:paralleltest // the ports belong to one driver at a time
func TestFRRSingleHop(t *testing.T) {
	for _, tt := range []struct {
		name, link, peer string
		key              bfd.Key
	}{
		{"IPv4", "frr4", "192.0.2.1 local-address 192.0.2.2", bfd.Key{Peer: far4.Addr()}},
		{"IPv6", "frr6", "2001:db8::1 local-address 2001:db8::2", bfd.Key{Peer: far6.Addr(), Source: host6.Addr()}},
		{
			"link-local", "frrl", "fe80::1 local-address fe80::2 interface eth0",
			bfd.Key{Peer: farL.Addr().WithZone("frrl"), Device: "frrl"},
		},
		{"device", "frrd", "192.0.2.1 interface eth0", bfd.Key{Peer: far4.Addr(), Device: "frrd"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, far := vethPair(t, tt.link)
			d := running(t)
			d.Set([]bfd.Session{{Key: tt.key, Settings: settings(50 * ms)}})
			r := newFRR(t, far, frrConfig(tt.peer, ""))
			d.awaitState(t, tt.key, bfd.Up)
			local := netip.MustParsePrefix(hostAddress(tt.key)).Addr()
			r.awaitPeer(
				local,
				"up at 50 ms",
				func(p frrPeer) bool { return p.Status == "up" && p.Tx == 50 && p.Rx == 50 },
			)
			s := d.await(t, tt.key, "at 50 ms", func(s bfd.Status) bool {
				return s.TransmitInterval == 50*ms && s.DetectionTime == multiplier*50*ms
			})
			if s.Problem != "" || s.Received == 0 || s.Sent == 0 {
				t.Errorf("session %+v", s)
			}
			steady(t, d, tt.key, 50*ms)
		})
	}
}

// TestFRRKilled: a router that stops sending is noticed.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestFRRKilled(t *testing.T) {
	_, far := vethPair(t, "frrk")
	d := running(t)
	key := bfd.Key{Peer: far4.Addr()}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}})
	r := newFRR(t, far, frrConfig("192.0.2.1", ""))
	steady(t, d, key, 50*ms)
	detects(t, d, r.Stop, key)
	if e := d.seen(); len(e) != 2 {
		t.Errorf("events %v", e)
	}
}

func hostAddress(key bfd.Key) string {
	switch {
	case key.Peer.Is4():
		return host4.String()
	case key.Peer.IsLinkLocalUnicast():
		return hostL.String()
	default:
		return host6.String()
	}
}

// steady checks that a session stays up while packets go in both directions. The router's packets are the clock that
// shows a driver that sends too seldom.
func steady(t *testing.T, d *watched, key bfd.Key, interval time.Duration) {
	t.Helper()
	d.await(t, key, "up with quick packets", func(s bfd.Status) bool {
		return s.State == bfd.Up && s.TransmitInterval == interval && s.DetectionTime == multiplier*interval
	})
	begun := time.Now()
	before := d.awaitState(t, key, bfd.Up)
	events := len(d.seen())
	const packets = 10
	after := d.await(t, key, "sending and receiving", func(s bfd.Status) bool {
		return s.Sent >= before.Sent+packets && s.Received >= before.Received+packets
	})
	sent := after.Sent - before.Sent
	received := after.Received - before.Received
	took := time.Since(begun)
	if most := uint64(took*4/3/interval) + 4; sent > most || received > 5*sent {
		t.Errorf("sent %d packets in %v and received %d, want about as many and at most %d", sent, took, received, most)
	}
	if all := d.seen(); len(all) != events {
		t.Errorf("flapped: %v", all[events:])
	}
}

// TestFRRMultihop has a router between this host and FRR.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestFRRMultihop(t *testing.T) {
	host := netns.Host(t)
	mid := netns.New(t)
	far := netns.New(t)
	netns.Veth(t, host, "frrm", mid, "left")
	netns.Veth(t, mid, "right", far, "eth0")
	for _, a := range []struct {
		ns     *netns.NS
		name   string
		prefix string
	}{
		{host, "frrm", "192.0.2.1/24"}, {mid, "left", "192.0.2.254/24"},
		{mid, "right", "198.51.100.254/24"}, {far, "eth0", "198.51.100.2/24"},
	} {
		a.ns.AddAddr(t, a.name, netip.MustParsePrefix(a.prefix))
	}
	mid.Sysctl(t, "net/ipv4/ip_forward", "1")
	host.AddRoute(t, "frrm", netip.MustParsePrefix("198.51.100.0/24"), netip.MustParseAddr("192.0.2.254"))
	far.AddRoute(t, "eth0", netip.MustParsePrefix("192.0.2.0/24"), netip.MustParseAddr("198.51.100.254"))

	d := running(t)
	key := bfd.Key{Peer: netip.MustParseAddr("198.51.100.2"), Source: host4.Addr(), Multihop: true}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}})
	newFRR(t, far, frrConfig("192.0.2.1 multihop local-address 198.51.100.2", "minimum-ttl 254"))
	steady(t, d, key, 50*ms)

	// A hop more than allowed.
	strict := settings(50 * ms)
	strict.MinimumTTL = 255
	d.Set([]bfd.Session{{Key: key, Settings: strict}})
	s := d.awaitState(t, key, bfd.Down)
	if want := "packet with TTL 254, at least 255 (minimumTtl) is required"; s.Problem != want {
		t.Errorf("last drop %q, want %q", s.Problem, want)
	}
}

// TestFRRAdminDown: both ways of holding a session down, neither of which is a failure.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestFRRAdminDown(t *testing.T) {
	_, far := vethPair(t, "frra")
	d := running(t)
	key := bfd.Key{Peer: far4.Addr()}
	desired := bfd.Session{Key: key, Settings: settings(50 * ms)}
	d.Set([]bfd.Session{desired})
	r := newFRR(t, far, frrConfig("192.0.2.1", ""))
	d.awaitState(t, key, bfd.Up)

	r.Configure("bfd\n peer 192.0.2.1\n  shutdown\n")
	d.await(
		t,
		key,
		"held down by FRR",
		func(s bfd.Status) bool { return s.State == bfd.Down && s.Remote == bfd.AdminDown },
	)
	d.awaitEvents(t, 1, bfd.Released)
	if e := d.seen(); len(e) != 2 {
		t.Errorf("events %v", e)
	}
	r.Configure("bfd\n peer 192.0.2.1\n  no shutdown\n")
	d.awaitState(t, key, bfd.Up)

	down := desired
	down.AdminDown = true
	d.Set([]bfd.Session{down})
	r.awaitPeer(host4.Addr(), "down", func(p frrPeer) bool {
		return p.Status == "down" && p.Remote == "administratively down"
	})
	d.Set([]bfd.Session{desired})
	d.awaitState(t, key, bfd.Up)
	r.awaitPeer(host4.Addr(), "up", func(p frrPeer) bool { return p.Status == "up" })

	// A session that is no longer desired, and a driver that ends, send AdminDown.
	d.Set(nil)
	r.awaitPeer(host4.Addr(), "down", func(p frrPeer) bool {
		return p.Status == "down" && p.Remote == "administratively down"
	})
	d.Set([]bfd.Session{desired})
	r.awaitPeer(host4.Addr(), "up", func(p frrPeer) bool { return p.Status == "up" })
	d.stop()
	r.awaitPeer(host4.Addr(), "down", func(p frrPeer) bool {
		return p.Status == "down" && p.Remote == "administratively down"
	})
}

// TestFRRIntervals changes the intervals of a session that is up, on either side.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestFRRIntervals(t *testing.T) {
	_, far := vethPair(t, "frri")
	d := running(t)
	key := bfd.Key{Peer: far4.Addr()}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}})
	r := newFRR(t, far, frrConfig("192.0.2.1", ""))
	d.awaitState(t, key, bfd.Up)
	for _, interval := range []time.Duration{200 * ms, 60 * ms, time.Second, 50 * ms} {
		d.Set(
			[]bfd.Session{
				{
					Key: key,
					Settings: bfd.Settings{
						BFDProfile: model.BFDProfile{
							TransmitInterval: interval,
							ReceiveInterval:  interval,
							DetectMultiplier: multiplier + 1,
						},
					},
				},
			},
		)
		d.await(t, key, interval.String(), func(s bfd.Status) bool {
			return s.TransmitInterval == interval && s.DetectionTime == multiplier*interval
		})
		r.awaitPeer(host4.Addr(), interval.String(), func(p frrPeer) bool {
			return p.Tx == int(interval/ms) && p.Rx == int(interval/ms) && p.Multiplier == multiplier+1
		})
	}
	r.Configure("bfd\n peer 192.0.2.1\n  transmit-interval 400\n  receive-interval 150\n  detect-multiplier 50\n")
	d.await(t, key, "150 ms and 20 s", func(s bfd.Status) bool {
		return s.TransmitInterval == 150*ms && s.DetectionTime == 50*400*ms
	})
	if e := d.seen(); len(e) != 1 {
		t.Errorf("flapped: %v", e)
	}
}

// TestFRREcho: FRR, which may send echo packets, is asked not to, and the session holds without.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestFRREcho(t *testing.T) {
	_, far := vethPair(t, "frre")
	d := running(t)
	key := bfd.Key{Peer: far4.Addr()}
	d.Set([]bfd.Session{{Key: key, Settings: settings(50 * ms)}})
	r := newFRR(t, far, frrConfig("192.0.2.1", "echo-mode"))
	d.awaitState(t, key, bfd.Up)
	r.awaitPeer(
		host4.Addr(),
		"without echo",
		func(p frrPeer) bool { return p.Status == "up" && p.Tx == 50 && p.Echo == 0 },
	)
	steady(t, d, key, 50*ms)
	text := r.Show("show bfd peer 192.0.2.1 counters")
	if !strings.Contains(text, "Echo packet output: 0 packets") {
		t.Errorf("FRR sends echo packets:\n%s", text)
	}
}
