// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"testing"
	"time"
)

func TestStandIn(t *testing.T) {
	t.Parallel()
	owner := MAC{2, 0, 0, 0, 0, 9}
	m := New(DefaultConfig())
	w := wanted(VIP{IP: ip4, Interface: eth0, ProxyFor: owner}, VIP{IP: ip6, Interface: eth0, ProxyFor: owner})
	w.PeerMACs = []MAC{owner, otherMAC}
	m.Set(start, w)
	if out := m.Tick(start.Add(time.Hour), nil); len(out)+len(m.State().Addresses) > 0 {
		t.Errorf("it announces %v, and reports %v", out, m.State())
	}
	for _, in := range []Packet{arpRequest(ip4), solicitation(ip6)} {
		if out, ok := m.Step(start, in); !ok || out.Src != ourMAC || out.SenderMAC != owner || out.Override {
			t.Errorf("answer %+v, %v", out, ok)
		}
	}
	if _, ok := m.Step(start, NewRequest(Interface{Index: 2, MAC: otherMAC}, netip.Addr{}, ip4, MAC{})); ok {
		t.Error("it answers a probe")
	}
	for _, mac := range []MAC{owner, clientMAC, otherMAC} { // only another node relieves it
		m.Step(start, NewRequest(Interface{Index: 2, MAC: mac}, ip4, ip4, MAC{}))
		if _, ok := m.Step(start, arpRequest(ip4)); ok != (mac != otherMAC) {
			t.Errorf("after an announcement of %v, it answers: %v", mac, ok)
		}
	}
}

// Only a node of the cluster keeps an address from a Service that it was announced for. A conflict on one link counts for all.
func TestProbeNodes(t *testing.T) {
	t.Parallel()
	for mac, want := range map[MAC]int{otherMAC: 2, clientMAC: 0} {
		w := wanted(VIP{IP: ip4, Interface: eth0, Probe: ProbeNodes}, VIP{IP: ip4, Interface: eth1, Probe: ProbeNodes})
		w.PeerMACs = []MAC{clientMAC}
		m := New(DefaultConfig())
		m.Set(start, w)
		for d := time.Duration(0); d < 10*time.Second; d += 100 * time.Millisecond {
			for _, p := range m.Tick(start.Add(d), nil) {
				if p.Interface == eth0.Index && p.SenderIP.IsUnspecified() {
					m.Step(start.Add(d), Packet{Kind: ARPReply, Interface: p.Interface, Src: mac, Dst: ourMAC, SenderMAC: mac, SenderIP: ip4})
				}
			}
		}
		if got := m.State().Addresses[0].Interfaces; len(got) != want {
			t.Errorf("%v answers: announced on %v", mac, got)
		}
	}
}

// First announcements go first, and all packets together stay within the budget.
func TestBudget(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	for n, within := range map[int]time.Duration{1000: 0, 10_000: 18200 * time.Millisecond} {
		if testing.Short() && n > 1000 {
			continue
		}
		m := New(cfg)
		m.Set(start, manyAddresses(n))
		announced, packets, late := map[netip.Addr]bool{}, 0, 0
		for d := time.Duration(0); d < 4*time.Minute; d += 100 * time.Millisecond {
			for now := start.Add(d); !m.Next().After(now); {
				for _, p := range m.Tick(now, nil) {
					if packets++; d >= 3*time.Minute {
						late++
					}
					announced[p.TargetIP] = true
				}
			}
			if limit := float64(cfg.Rate)*(savings+d.Seconds()) + 2; float64(packets) > limit || d >= within && len(announced) < n {
				t.Fatalf("%d addresses, after %v: %d packets, %d addresses announced", n, d, packets, len(announced))
			}
		}
		if late == 0 || late > 61*cfg.Rate/10 {
			t.Errorf("%d addresses: %d packets in a minute at rest", n, late)
		}
	}
}
