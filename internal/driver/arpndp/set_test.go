// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// await receives packets until the answer to a request about an address is among them.
func (w *wire) await(t *testing.T, kind l2.Kind, ip netip.Addr) {
	t.Helper()
	for {
		if p, _ := w.receive(t, kind); p.Dst == w.mac && p.SenderIP == ip {
			return
		}
	}
}

// TestSetTakesEffectImmediately: when Set returns, the very next request gets an answer: the filter lets it through.
func TestSetTakesEffectImmediately(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "started0")
	w4 := newWire(t, far, arp)
	w6 := newWire(t, far, ip6)
	netns.Eventually(t, func() error { // the kernel drops what is sent before
		if ifi, err := net.InterfaceByName("started0"); err != nil || ifi.Flags&net.FlagRunning == 0 {
			return fmt.Errorf("the interface does not run yet (error: %w)", err)
		}
		return nil
	})
	d := running(t, l2.DefaultConfig())
	l := localInterface(t, "started0")
	d.set(own(l, vip4))
	w4.ready(t, vip4) // the sockets are open
	var ips []netip.Addr
	for i := range 100 {
		// Far from each other, so that each of them changes the filter.
		ip4 := netip.AddrFrom4([4]byte{198, byte(i), 1, 1})
		ip6 := netip.AddrFrom16([16]byte{0: 0x20, 1: 1, 13: byte(i), 14: 1, 15: 1})
		ips = append(ips, ip4, ip6)
		d.set(own(l, ips...))
		w4.send(t, w4.request(ip4)) // once
		w4.await(t, l2.ARPReply, ip4)
		w6.send(t, w6.solicitation(ip6))
		w6.await(t, l2.Advertisement, ip6)
		if len(ips) > 20 {
			ips = ips[2:]
		}
	}
}
