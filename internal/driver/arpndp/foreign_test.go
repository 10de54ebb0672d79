// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/net/bpf"

	"github.com/heraldlb/herald/internal/core/l2"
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
		arp := newVM(t, append(dropForeignARP(&foreign), pass))
		ndp := newVM(t, append(dropForeignNDP(&foreign), pass))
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
	if want := (bitmap{1 << 7}); counts.used != want {
		t.Errorf("the used slots are %x", counts.used)
	}
}
