// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"testing"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// The announcements and conflict checks of other nodes must be dropped, but never a packet about one of our VIPs.
func TestDropForeign(t *testing.T) {
	t.Parallel()
	const first = 0x0a000123
	pass := bpf.RetConstant{Val: wholeFrame}
	linkLocal := l2.LinkLocal(otherMAC)
	rng := rand.New(rand.NewPCG(1, 1))
	for _, changes := range []int{0, 1, 40, 10_000} {
		var counts slotCounts
		ours := map[uint32]bool{}
		for range changes {
			tail := first + rng.Uint32N(slots)
			ours[tail] = !ours[tail]
			counts.update(ipv4(tail), ours[tail])
		}
		foreign := counts.unused()
		arp := newVM(t, append(dropForeignARP(foreign), pass))
		ndp := newVM(t, append(dropForeignNDP(foreign), pass))
		for tail := uint32(first); tail < first+slots; tail++ {
			got := []bool{
				passes(t, arp, arpFrame(ipv4(tail), ipv4(tail))),
				passes(t, arp, arpFrame(ipv4(tail), netip.IPv4Unspecified())),
				passes(t, ndp, ndpFrame(ipv6(tail), ipv6(tail))),
				passes(t, ndp, ndpFrame(ipv6(tail), linkLocal)),
			}
			if slices.Contains(got, !ours[tail]) {
				t.Fatalf("after %d changes, %v is ours: %t, passes: %v", changes, ipv4(tail), ours[tail], got)
			}
			// The sender of any other packet may be claiming a VIP.
			if !passes(t, arp, arpFrame(ipv4(tail), ipv4(1))) || !passes(t, ndp, ndpFrame(ipv6(tail), ipv6(1))) {
				t.Fatalf("after %d changes, a request for %v is dropped", changes, ipv4(tail))
			}
		}
	}
}

func TestSlotStaysUsedUntilItsLastVIPLeaves(t *testing.T) {
	t.Parallel()
	var counts slotCounts
	counts.update(ipv4(7), true)
	counts.update(ipv4(7+slots), true)
	counts.update(ipv4(7), false)
	if want := [len(counts.used)]uint32{1 << 7}; counts.used != want {
		t.Errorf("the used slots are %x", counts.used)
	}
}

// A smaller bitmap may pass more, but must not drop a packet about one of our VIPs.
func TestHalvedBitmap(t *testing.T) {
	t.Parallel()
	var counts slotCounts
	ours := []uint32{7, slots/2 + 100}
	for _, tail := range ours {
		counts.update(ipv4(tail), true)
	}
	for foreign := counts.unused(); ; foreign = foreign.halved() {
		arp := newVM(t, append(dropForeignARP(foreign), bpf.RetConstant{Val: wholeFrame}))
		for _, tail := range append(ours, 8) {
			want := tail != 8 || len(foreign) == 0
			if got := passes(t, arp, arpFrame(ipv4(tail), ipv4(tail))); got != want {
				t.Errorf("with %d words, the announcement of %v passes: %t", len(foreign), ipv4(tail), got)
			}
		}
		if len(foreign) == 0 {
			return
		}
	}
}

// The largest bitmap must fit twice into the default net.core.optmem_max, and half of it into that of older kernels.
// With less room, as with net.core.bpf_jit_harden, the socket must still get a filter.
func TestLargestFilterInKernel(t *testing.T) {
	t.Parallel()
	for limit, wantSlots := range map[string]int{"131072": slots, "20480": slots / 2, "4096": wordBits} {
		ns := netns.New(t)
		var err error
		ns.Do(t, func() error {
			_, err = os.Stat("/proc/sys/net/core/optmem_max")
			return nil
		})
		if err != nil {
			t.Skip("it needs a kernel on which each network namespace has its own net.core.optmem_max")
		}
		ns.Sysctl(t, "net/core/optmem_max", limit)
		var s *socket
		ns.Do(t, func() (err error) {
			s, err = openSocket(unix.ETH_P_IPV6)
			return err
		})
		go s.serve(func(int, []byte) []byte { return nil })
		for round := range uint32(4) {
			l := &passList{interfaces: []int{2}, spans: []ipspan.Span{{}}, foreign: make(bitmap, slots/wordBits)}
			for i := range l.foreign {
				l.foreign[i] = ^(uint32(i)<<2 | round) // no two neighbors are equal, even after halving
			}
			if err := s.setFilter(l); err != nil || len(s.passing.foreign)*wordBits < wantSlots {
				t.Errorf("optmem_max %s, filter %d: %v; halved %d times", limit, round, err, s.halvings)
			}
		}
		s.close()
	}
}
