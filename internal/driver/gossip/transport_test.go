// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/members"
)

// listen opens a transport that passes on the urgent heartbeats.
func listen(t *testing.T, ip string) (*transport, <-chan members.Datagram) {
	t.Helper()
	heard := make(chan members.Datagram, 10)
	at := netip.AddrPortFrom(netip.MustParseAddr(ip), 0)
	tr, err := newTransport(t.Context(), at, []byte("s"), func(_ *polledSocket, urgent ...members.Datagram) { heard <- urgent[0] })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Shutdown() })
	return tr, heard
}

// TestQuiet: heartbeats that nobody waits for wake nobody up, and tell when they
// came.
func TestQuiet(t *testing.T) {
	t.Parallel()
	for _, ip := range []string{"127.0.0.1", "::1"} {
		t.Run(ip, func(t *testing.T) {
			t.Parallel()
			a, _ := listen(t, ip)
			b, heard := listen(t, ip)
			quiet, loud := []byte{members.MagicRoutine, 1}, []byte{members.Magic, 2}
			b.polled.poll()
			for _, data := range [][]byte{quiet, loud} {
				a.polled.write(data, b.addr)
			}
			if diff := cmp.Diff(members.Datagram{Data: loud}, <-heard); diff != "" {
				t.Errorf("datagram (-want +got):\n%s", diff)
			}
			const pause = 50 * time.Millisecond
			time.Sleep(pause)
			got := b.polled.poll()
			if len(got) != 1 || got[0].Age < pause || got[0].Age > time.Minute {
				t.Fatalf("got %+v, want one that is %v old", got, pause)
			}
			want := members.Datagram{Data: quiet, Age: got[0].Age}
			if diff := cmp.Diff(want, got[0]); diff != "" {
				t.Errorf("datagram (-want +got):\n%s", diff)
			}
			if again := b.polled.poll(); len(again) != 0 {
				t.Errorf("the same again: %+v", again)
			}
		})
	}
}

// TestSendAfterRefusal: a datagram to a dead speaker must not cost the next datagram to a living one. A socket that
// asks for ICMP errors (IP_RECVERR) reports such an error at the next send, and drops that datagram.
func TestSendAfterRefusal(t *testing.T) {
	t.Parallel()
	a, _ := listen(t, "127.0.0.1")
	b, heard := listen(t, "127.0.0.1")
	data := []byte{members.Magic}
	// The kernel gives the error to one of the two sockets, by a hash of the dead address. Many addresses reach both.
	for i := range byte(64) {
		dead := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 9, 1 + i}), b.addr.Port())
		a.polled.write(data, dead)
		a.polled.write(data, b.addr)
		if _, err := a.WriteTo(data, b.addr.String()); err != nil {
			t.Fatalf("after a refusal from %s: %v", dead, err)
		}
		for range 2 {
			select {
			case <-heard:
			case <-time.After(10 * time.Second):
				t.Fatalf("after a refusal from %s: a datagram is lost", dead)
			}
		}
	}
}
