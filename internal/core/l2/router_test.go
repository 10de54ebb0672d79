// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

// neighbor is another host on the segment.
type neighbor struct {
	mac MAC
	// own are its IPs. With proxy, it answers for all others too.
	own   []netip.Addr
	proxy bool
}

// reply returns the answer of the host to a packet, if it has one.
func (n neighbor) reply(p Packet) (Packet, bool) {
	isRequest := p.Kind == Solicitation || (p.Kind == ARPRequest && !p.isGratuitous())
	receives := !p.Dst.IsUnicast() || p.Dst == n.mac
	owns := slices.Contains(n.own, p.TargetIP)
	out := Packet{Interface: p.Interface, Src: n.mac, Dst: p.Src, SenderMAC: n.mac}
	if p.Kind == ARPRequest {
		out.Kind = ARPReply
		out.SenderIP = p.TargetIP
	} else {
		out.Kind = Advertisement
		out.TargetIP = p.TargetIP
		out.Override = owns
	}
	answers := owns || n.proxy
	return out, isRequest && receives && answers
}

// exchange delivers a packet of the machine to the hosts, and their replies to the machine.
func exchange(m *Machine, now time.Time, p Packet, hosts []neighbor) {
	for _, host := range hosts {
		in, ok := host.reply(p)
		if !ok {
			continue
		}
		if out, ok := m.Step(now, in); ok {
			exchange(m, now, out, hosts)
		}
	}
}

// conflictingMAC returns the MAC of the first conflict, or zero if there is none.
func conflictingMAC(s State) MAC {
	if len(s.Conflicts) == 0 {
		return MAC{}
	}
	return s.Conflicts[0].MAC
}

func TestRouterWithProxy(t *testing.T) {
	t.Parallel()
	gateway4 := netip.MustParseAddr("192.0.2.254")
	gateway6 := netip.MustParseAddr("fe80::1")
	proxy := neighbor{mac: otherMAC, own: []netip.Addr{gateway4, gateway6}, proxy: true}
	router := neighbor{mac: otherMAC, own: []netip.Addr{gateway4, gateway6, ip6}}
	host := neighbor{mac: MAC{2, 0, 0, 0, 0, 0x77}, own: []netip.Addr{ip4, ip6}}
	for name, tt := range map[string]struct {
		vip      VIP
		gateway  netip.Addr
		hosts    []neighbor
		conflict MAC // zero if the VIP is announced
	}{
		"proxy ARP":                  {fresh(ip4), gateway4, []neighbor{proxy}, MAC{}},
		"proxy ARP after a failover": {on(ip4, eth0), gateway4, []neighbor{proxy}, MAC{}},
		"proxy NDP":                  {fresh(ip6), gateway4, []neighbor{proxy}, MAC{}},
		"proxy NDP without IPv4":     {fresh(ip6), gateway6, []neighbor{proxy}, MAC{}},
		"a host":                     {fresh(ip4), gateway4, []neighbor{router, host}, host.mac},
		"proxy ARP, and a host":      {fresh(ip4), gateway4, []neighbor{proxy, host}, host.mac},
		"a host, and proxy NDP":      {fresh(ip6), gateway6, []neighbor{host, proxy}, host.mac},
		"the IP of the gateway":      {fresh(gateway4), gateway4, []neighbor{proxy}, proxy.mac},
		"an IPv6 address of its own": {fresh(ip6), gateway6, []neighbor{router}, router.mac},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := New(DefaultConfig())
			want := desired(tt.vip)
			want.Gateways = map[int]netip.Addr{eth0.Index: tt.gateway}
			m.set(start, want)
			for now := start; now.Sub(start) < 2*time.Minute; now = now.Add(10 * ms) {
				for _, p := range m.Tick(now, nil) {
					exchange(m, now, p, tt.hosts)
				}
				if now.Sub(start) < 1500*ms {
					continue
				}
				s := m.State()
				announced := phaseOf(s.Addresses[0]) == phaseAnnouncing
				if conflictingMAC(s) != tt.conflict || announced != tt.conflict.isZero() {
					t.Fatalf("after %v: %+v, want a conflict with %v", now.Sub(start), s, tt.conflict)
				}
			}
		})
	}
}

// A proxy only replies. So a router that announces an IP uses it.
func TestRouterAnnouncesVIP(t *testing.T) {
	t.Parallel()
	gateway := netip.MustParseAddr("192.0.2.254")
	m := New(prober())
	want := probeDesired(ip4)
	want.Gateways = map[int]netip.Addr{eth0.Index: gateway}
	m.set(start, want)
	for _, ip := range []netip.Addr{gateway, ip4} {
		m.Step(start, Packet{
			Kind: ARPRequest, Interface: eth0.Index, Src: otherMAC, Dst: broadcastMAC(),
			SenderMAC: otherMAC, SenderIP: ip, TargetIP: ip,
		})
	}
	if s := m.State(); len(s.Conflicts) != 1 {
		t.Errorf("no conflict: %+v", s)
	}
}
