// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bfd

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
)

// TestBIRD: three sessions with one router, of both families and both kinds.
//
//nolint:paralleltest // the ports belong to one driver at a time
func TestBIRD(t *testing.T) {
	_, far := vethPair(t, "bird0")
	d := running(t)
	v4 := bfd.Key{Peer: far4.Addr()}
	v6 := bfd.Key{Peer: far6.Addr()}
	hops := bfd.Key{Peer: far4.Addr(), Source: host4.Addr(), Multihop: true}
	all := []bfd.Key{v4, v6, hops}
	var desired []bfd.Session
	for _, key := range all {
		desired = append(desired, bfd.Session{Key: key, Settings: settings(50 * ms)})
	}
	desired[2].Settings = settings(60 * ms)
	d.Set(desired)
	b := newBird(t, far, `
protocol bfd {
	interface "eth0" { interval 50 ms; multiplier 40; };
	multihop { interval 60 ms; multiplier 40; };
	neighbor 192.0.2.1 dev "eth0";
	neighbor 2001:db8::1 dev "eth0";
	neighbor 192.0.2.1 local 192.0.2.2 multihop on;
}
`)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(b.sessions())
		}
	})
	// BIRD's packets to routers further away have a TTL of 64.
	s := d.await(t, hops, "dropping", func(s bfd.Status) bool { return s.Problem != "" })
	if want := "packet with TTL 64, at least 254 (minimumTtl) is required"; s.Problem != want {
		t.Errorf("last drop %q, want %q", s.Problem, want)
	}
	desired[2].MinimumTTL = 60
	d.Set(desired)
	for _, key := range all {
		d.awaitState(t, key, bfd.Up)
	}
	b.awaitPeer(host4.Addr(), "Up")
	b.awaitPeer(host6.Addr(), "Up")
	for i, key := range all {
		steady(t, d, key, desired[i].TransmitInterval)
	}
	if e := d.seen(); len(e) != len(all) {
		t.Errorf("flapped: %v", e)
	}

	down := desired[0]
	down.AdminDown = true
	d.Set([]bfd.Session{down, desired[1], desired[2]})
	b.awaitPeer(host4.Addr(), "Down")
	d.Set(desired)
	// A router that is just up still sends each second (RFC 5880, section 6.8.3).
	d.await(
		t,
		v4,
		"up with quick packets",
		func(s bfd.Status) bool { return s.State == bfd.Up && s.DetectionTime == multiplier*50*ms },
	)

	detects(t, d, b.Stop, all...)
}
