// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"log/slog"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
)

// TestLease answers only while the lease is renewed.
func TestLease(t *testing.T) {
	t.Parallel()
	d := New(silent(), slog.New(slog.DiscardHandler))
	l := l2.Interface{Name: "eth0", Index: 7, MAC: l2.MAC{2, 0, 0, 0, 0, 1}}
	d.set(own(l, vip4))
	q := l2.Packet{
		Kind: l2.ARPRequest, Src: l2.MAC{2, 0, 0, 0, 0, 9}, Dst: broadcast(),
		SenderMAC: l2.MAC{2, 0, 0, 0, 0, 9}, SenderIP: far4.Addr(), TargetIP: vip4,
	}
	answers := func() bool { return len(d.answer(l.Index, frameOf(&q))) > 0 }
	if !answers() {
		t.Fatal("no answer without a limit")
	}
	d.Lease(time.Now().Add(-time.Millisecond))
	if answers() {
		t.Error("it answers after the end of the lease")
	}
	d.announce()
	if d.scheduleWakeup() < time.Minute {
		t.Errorf("without a lease it is busy: %v", d.scheduleWakeup())
	}
	d.Lease(time.Now().Add(time.Hour))
	if !answers() {
		t.Error("no answer with a new lease")
	}
	select {
	case <-d.wake:
	default:
		t.Error("no notification after the lease was renewed")
	}
}

// A request that arrives just before a pause is not answered after it, when the VIP may have failed over.
func TestLeaseEndsDuringAnswer(t *testing.T) {
	t.Parallel()
	d, requests := answering(1)
	end := time.Now().Add(200 * time.Millisecond)
	d.Lease(end)
	d.mu.Lock()
	time.AfterFunc(time.Until(end)+time.Millisecond, d.mu.Unlock)
	if reply := d.answer(7, requests[0]); reply != nil {
		t.Error("it answers after the end of the lease")
	}
}
