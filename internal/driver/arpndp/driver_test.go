// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestKernelResolves(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "resolve0")
	d := running(t, silent())
	l := localInterface(t, "resolve0")
	d.set(own(l, vip4, vip6))
	for _, ip := range []netip.Addr{vip4, vip6} {
		triggerResolution(t, far, ip)
		awaitNeighbor(t, far, ip, l.MAC)
	}
	s := d.State()
	if len(s.Conflicts) > 0 {
		t.Errorf("state: %+v", s)
	}
	for _, a := range s.Addresses {
		allAnswered := a.RequestsReceived > 0 && a.RequestsReceived == a.ResponsesSent
		if !allAnswered || a.GratuitousSent != 0 || len(a.Interfaces) == 0 {
			t.Errorf("state of an address: %+v", a)
		}
	}
}

// TestTakeOver checks that announcements alone update a stale neighbour entry in the remote kernel.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "takeover0")
	d := running(t, l2.DefaultConfig())
	l := localInterface(t, "takeover0")
	for _, ip := range []netip.Addr{vip4, vip6} {
		far.SetNeighbor(t, "eth0", ip, otherMAC)
	}
	begin := time.Now()
	d.set(own(l, vip4, vip6))
	for _, ip := range []netip.Addr{vip4, vip6} {
		awaitNeighbor(t, far, ip, l.MAC)
	}
	t.Logf("turned after %v", time.Since(begin))
	for _, a := range d.State().Addresses {
		if a.GratuitousSent == 0 {
			t.Errorf("not counted: %+v", a)
		}
	}
}

// TestSetBeforeRun: what was set first is announced when Run starts.
func TestSetBeforeRun(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "before0")
	w := newWire(t, far, arp)
	l := localInterface(t, "before0")
	d := New(l2.DefaultConfig(), slog.New(slog.DiscardHandler))
	d.set(own(l, vip4))
	run(t, d)
	if p, _ := w.receive(t, l2.ARPRequest); p.SenderIP != vip4 || p.SenderMAC != l.MAC || p.Dst != broadcast() {
		t.Errorf("announced: %+v", p)
	}
}

// TestKernelDAD: a host that tries to take our address finds out that it is taken.
func TestKernelDAD(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "dad0")
	d := running(t, silent())
	d.set(own(localInterface(t, "dad0"), vip6))
	newWire(t, far, ip6).ready(t, vip6)
	far.AddAddrDAD(t, "eth0", netip.PrefixFrom(vip6, 64))
	netns.Eventually(t, func() error {
		if !far.DADFailed(t, "eth0", vip6) {
			return fmt.Errorf("the far kernel keeps %v", vip6)
		}
		return nil
	})
}

// TestInterfaceChanges: whatever happens to the interface, the far kernel ends up with its present MAC.
func TestInterfaceChanges(t *testing.T) {
	t.Parallel()
	host, far := vethPair(t, "change0")
	d := running(t, l2.DefaultConfig())
	check := func(what string) {
		t.Helper()
		l := localInterface(t, "change0")
		d.set(own(l, vip4, vip6))
		w4 := newWire(t, far, arp)
		w6 := newWire(t, far, ip6)
		w4.ready(t, vip4)
		w6.ready(t, vip6)
		for _, ip := range []netip.Addr{vip4, vip6} {
			triggerResolution(t, far, ip)
			awaitNeighbor(t, far, ip, l.MAC)
		}
		// A packet socket receives the group regardless, but a switch with MLD snooping forwards it only to members.
		netns.Eventually(t, func() error {
			if !joined(t, "change0", l2.SolicitedNode(vip6)) {
				return fmt.Errorf("%s: not in the group of %v", what, vip6)
			}
			return nil
		})
	}
	check("first")

	mac := l2.MAC{2, 0, 0, 0, 0, 0x77}
	host.SetMAC(t, "change0", mac)
	d.set(own(localInterface(t, "change0"), vip4, vip6))
	for _, ip := range []netip.Addr{vip4, vip6} {
		awaitNeighbor(t, far, ip, mac) // by the announcements, nobody asked
	}
	check("new MAC")

	host.Delete(t, "change0")
	d.Set(l2.Desired{})
	connect(t, host, "change0", far)
	check("made anew")

	host.Down(t, "change0")
	host.Up(t, "change0")
	check("down and up")
}

// TestRelease checks that a removed VIP is no longer answered once Set returns, and that the others still are.
func TestRelease(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "release0")
	d := running(t, silent())
	l := localInterface(t, "release0")
	second := vip4.Next()
	d.set(own(l, vip4, second))
	w := newWire(t, far, arp)
	w.ready(t, vip4, second)
	d.set(own(l, second))
	gone := w.request(vip4)
	kept := w.request(second)
	gone.SenderIP = netip.MustParseAddr("192.0.2.222")
	kept.SenderIP = gone.SenderIP
	w.send(t, gone)
	w.send(t, kept)
	for {
		p, _ := w.receive(t, l2.ARPReply)
		if p.TargetIP != gone.SenderIP {
			continue // to an earlier request
		}
		if p.SenderIP != second {
			t.Errorf("answered after Set: %+v", p)
		}
		return
	}
}

// TestBridge checks that the driver answers on the bridge device, which is the host's interface.
func TestBridge(t *testing.T) {
	t.Parallel()
	host, far := vethPair(t, "port0")
	host.Bridge(t, "master0", "port0")
	t.Cleanup(func() { host.Delete(t, "master0") })
	d := running(t, l2.DefaultConfig())
	l := localInterface(t, "master0")
	desired := own(l, vip4, vip6)
	for i := range desired.VIPs {
		desired.VIPs[i].Probe = l2.ProbeAll
	}
	d.set(desired)
	awaitState(t, d, func(s l2.State) bool {
		return len(s.Addresses[0].Interfaces) > 0 && len(s.Addresses[1].Interfaces) > 0
	})
	for _, ip := range []netip.Addr{vip4, vip6} {
		triggerResolution(t, far, ip)
		awaitNeighbor(t, far, ip, l.MAC)
	}
	if s := d.State(); len(s.Conflicts) > 0 {
		t.Errorf("state: %+v", s)
	}
}
