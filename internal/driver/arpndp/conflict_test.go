// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// TestConflict: the far kernel has the address too and shows that only in replies, as with IPVS.
func TestConflict(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "conflict0")
	far.AddAddr(t, "lo", netip.PrefixFrom(vip4, 32)) // ARP answers for addresses of any interface
	far.AddAddr(t, "eth0", netip.PrefixFrom(vip6, 64))
	cfg := l2.DefaultConfig()
	cfg.Check = 0
	d := running(t, cfg)
	d.set(own(localInterface(t, "conflict0"), vip4, vip6))
	select {
	case <-d.Changed():
	case <-time.After(netns.Timeout):
		t.Error("no signal")
	}
	s := awaitState(t, d, func(s l2.State) bool { return len(s.Conflicts) == 2 })
	mac := l2.MAC(far.Link(t, "eth0").Attrs().HardwareAddr)
	for i, ip := range []netip.Addr{vip4, vip6} {
		if c := s.Conflicts[i]; !isConflict(c, ip, "conflict0", mac) || time.Since(c.LastSeen) > time.Minute {
			t.Errorf("conflict: %+v", c)
		}
	}
}

// TestProbe gives the remote kernel one IP of each family, which only its replies reveal. The driver must neither
// announce nor answer for these until they are released, but must announce the unused IPs.
func TestProbe(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "probe0")
	far.AddAddr(t, "lo", netip.PrefixFrom(vip4, 32))
	far.AddAddr(t, "eth0", netip.PrefixFrom(vip6, 64))
	free4 := vip4.Next()
	free6 := vip6.Next()
	cfg := l2.DefaultConfig()
	cfg.MaxProbeBackoff = time.Second
	d := running(t, cfg)
	l := localInterface(t, "probe0")
	desired := own(l, vip4, free4, vip6, free6)
	for i := range desired.VIPs {
		desired.VIPs[i].Probe = l2.ProbeAll
	}
	d.set(desired)
	s := awaitState(t, d, func(s l2.State) bool {
		return len(s.Addresses[1].Interfaces) > 0 && len(s.Addresses[3].Interfaces) > 0
	})
	mac := l2.MAC(far.Link(t, "eth0").Attrs().HardwareAddr)
	for i, a := range []l2.VIPState{s.Addresses[0], s.Addresses[2]} {
		if !a.Contested || len(a.Interfaces) > 0 || a.GratuitousSent+a.ResponsesSent > 0 {
			t.Errorf("address that the far end has: %+v", a)
		}
		if len(s.Conflicts) != 2 || !isConflict(s.Conflicts[i], a.IP, "probe0", mac) {
			t.Errorf("conflicts: %+v", s.Conflicts)
		}
	}
	select {
	case <-d.Changed():
	default:
		t.Error("no signal")
	}
	far.DelAddr(t, "lo", netip.PrefixFrom(vip4, 32))
	far.DelAddr(t, "eth0", netip.PrefixFrom(vip6, 64))
	s = awaitState(t, d, func(s l2.State) bool {
		return len(s.Addresses[0].Interfaces) > 0 && len(s.Addresses[2].Interfaces) > 0
	})
	if len(s.Conflicts) > 0 {
		t.Errorf("stale conflicts: %+v", s.Conflicts)
	}
	for _, ip := range []netip.Addr{vip4, free4, vip6, free6} {
		triggerResolution(t, far, ip)
		awaitNeighbor(t, far, ip, l.MAC)
	}
}

// TestProbeMany checks that no reply is lost when another host owns 1,000 probed IPs.
func TestProbeMany(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "probes0")
	far.AddLocal(t, "lo", netip.MustParsePrefix("198.51.0.0/16"))
	d := running(t, l2.DefaultConfig())
	ips := make([]netip.Addr, 1000)
	for i := range ips {
		ips[i] = netip.AddrFrom4([4]byte{198, 51, byte(i / 250), byte(i%250 + 1)})
	}
	desired := own(localInterface(t, "probes0"), ips...)
	for i := range desired.VIPs {
		desired.VIPs[i].Probe = l2.ProbeAll
	}
	d.set(desired)
	awaitState(t, d, func(s l2.State) bool {
		return !slices.ContainsFunc(
			s.Addresses,
			func(a l2.VIPState) bool { return len(a.Interfaces) == 0 && !a.Contested },
		)
	})
	s := d.State()
	for _, a := range s.Addresses {
		if !a.Contested || len(a.Interfaces) > 0 || a.GratuitousSent > 0 {
			t.Errorf("address that the far end has: %+v", a)
		}
	}
	if len(s.Conflicts) != len(ips) {
		t.Errorf("%d conflicts", len(s.Conflicts))
	}
}

// TestProbeDAD configures an IP on another host while it is being probed. At most one side may end up with it.
func TestProbeDAD(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "rival0")
	cfg := l2.DefaultConfig()
	cfg.MaxProbeBackoff = time.Second
	d := running(t, cfg)
	desired := own(localInterface(t, "rival0"), vip6)
	desired.VIPs[0].Probe = l2.ProbeAll
	d.set(desired)
	far.AddAddrDAD(t, "eth0", netip.PrefixFrom(vip6, 64))
	netns.Eventually(t, func() error {
		ours := len(d.State().Addresses[0].Interfaces) > 0
		theirs := far.DADDone(t, "eth0", vip6)
		if ours == theirs {
			return fmt.Errorf("announced here: %v, there: %v", ours, theirs)
		}
		return nil
	})
}

// TestDefend checks that clients return immediately after another host broadcasts a claim to a VIP.
func TestDefend(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "defend0")
	cfg := silent()
	cfg.Defend = time.Hour
	d := running(t, cfg)
	l := localInterface(t, "defend0")
	d.set(own(l, vip4, vip6))
	w4 := newWire(t, far, arp)
	w6 := newWire(t, far, ip6)
	w4.ready(t, vip4)
	w6.ready(t, vip6)
	claim := w4.request(vip4)
	claim.SenderIP = vip4
	claim.SenderMAC = otherMAC
	w4.send(t, claim)
	for _, kind := range []l2.Kind{l2.ARPRequest, l2.ARPReply} {
		p := w4.receiveUnsolicited(t, kind)
		gratuitous := p.SenderIP == vip4 && p.TargetIP == vip4
		if !gratuitous || p.SenderMAC != l.MAC || p.Dst != broadcast() {
			t.Errorf("defended by %+v", p)
		}
	}
	all := netip.IPv6LinkLocalAllNodes()
	advertised := w6.solicitation(vip6)
	advertised.Kind = l2.Advertisement
	advertised.SenderIP = vip6
	advertised.SenderMAC = otherMAC
	advertised.Override = true
	advertised.Dst = l2.MAC{0x33, 0x33, 0, 0, 0, 1}
	advertised.DestIP = all
	w6.send(t, advertised)
	p := w6.receiveUnsolicited(t, l2.Advertisement)
	overridesAll := p.DestIP == all && p.Override
	if p.TargetIP != vip6 || p.SenderMAC != l.MAC || !overridesAll {
		t.Errorf("defended by %+v", p)
	}
}

// isConflict reports whether a conflict is about this VIP, interface and MAC.
func isConflict(c l2.Conflict, ip netip.Addr, iface string, mac l2.MAC) bool {
	return c.Address == ip && c.Interface == iface && c.MAC == mac
}

// TestTwoInterfacesOnOneSegment checks that receiving our own packets on another interface is not a conflict.
func TestTwoInterfacesOnOneSegment(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, host, "two0", far, "a")
	netns.Veth(t, host, "two1", far, "b")
	netns.Veth(t, far, "c", far, "eth0")
	far.Bridge(t, "br0", "a", "b", "c")
	cfg := l2.DefaultConfig()
	cfg.Check = 0
	d := running(t, cfg)
	l0 := localInterface(t, "two0")
	l1 := localInterface(t, "two1")
	d.Set(l2.Desired{
		LocalMACs: []l2.MAC{l0.MAC, l1.MAC},
		VIPs:      l2.VIPsOf(l2.VIP{IP: vip4, Interface: l0}, l2.VIP{IP: vip4, Interface: l1}),
	})
	// Each interface sends requests, and the other one answers.
	s := awaitState(
		t,
		d,
		func(s l2.State) bool { return s.Addresses[0].ResponsesSent >= 2 && s.Addresses[0].GratuitousSent >= 8 },
	)
	if len(s.Conflicts) > 0 {
		t.Errorf("conflicts: %+v", s.Conflicts)
	}
}
