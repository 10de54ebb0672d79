// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"testing"
	"time"
)

func TestProxy(t *testing.T) {
	t.Parallel()
	owner := MAC{2, 0, 0, 0, 0, 9}
	m := New(DefaultConfig())
	w := desired(VIP{IP: ip4, Interface: eth0, ProxyFor: owner}, VIP{IP: ip6, Interface: eth0, ProxyFor: owner})
	w.PeerMACs = []MAC{owner, otherMAC}
	m.set(start, w)
	if out := m.Tick(start.Add(time.Hour), nil); len(out)+len(m.State().Addresses) > 0 {
		t.Errorf("it announces %v, and reports %v", out, m.State())
	}
	for _, in := range []Packet{arpRequest(ip4), solicitation(ip6)} {
		out, ok := m.Step(start, in)
		proxied := out.Src == ourMAC && out.SenderMAC == owner && !out.Override
		if !ok || !proxied {
			t.Errorf("answer %+v, %v", out, ok)
		}
	}
	if _, ok := m.Step(start, NewRequest(Interface{Index: 2, MAC: otherMAC}, netip.Addr{}, ip4, MAC{})); ok {
		t.Error("it answers a probe")
	}
	for _, mac := range []MAC{owner, clientMAC, otherMAC} { // only a third node ends the proxying
		m.Step(start, NewRequest(Interface{Index: 2, MAC: mac}, ip4, ip4, MAC{}))
		if _, ok := m.Step(start, arpRequest(ip4)); ok != (mac != otherMAC) {
			t.Errorf("after an announcement of %v, it answers: %v", mac, ok)
		}
	}
}

func TestProxyWhileProbing(t *testing.T) {
	t.Parallel()
	owner := MAC{2, 0, 0, 0, 0, 9}
	newProber := func() *Machine {
		m := New(DefaultConfig())
		w := desired(VIP{IP: ip4, Interface: eth0, Probe: ProbeNodes, ProxyWhileProbing: owner})
		w.PeerMACs = []MAC{owner, otherMAC}
		m.set(start, w)
		return m
	}
	m := newProber()
	if out, _ := m.Step(start, arpRequest(ip4)); out.SenderMAC != owner {
		t.Errorf("while it probes, it answers with %v", out.SenderMAC)
	}
	now := start
	for ; now.Sub(start) < 2*time.Second; now = now.Add(100 * time.Millisecond) {
		m.Tick(now, nil)
	}
	if out, _ := m.Step(now, arpRequest(ip4)); out.SenderMAC != ourMAC {
		t.Errorf("after the probes, it answers with %v", out.SenderMAC)
	}

	m = newProber()
	m.Step(start, NewRequest(Interface{Index: 2, MAC: otherMAC}, ip4, ip4, MAC{}))
	if out, ok := m.Step(start, arpRequest(ip4)); ok {
		t.Errorf("after the announcement of a third node, it answers with %v", out.SenderMAC)
	}
}

// With ProbeNodes, only a node of the cluster blocks a VIP. A conflict on one interface counts for all.
func TestProbeNodes(t *testing.T) {
	t.Parallel()
	for mac, want := range map[MAC]int{otherMAC: 2, clientMAC: 0} {
		w := desired(VIP{IP: ip4, Interface: eth0, Probe: ProbeNodes}, VIP{IP: ip4, Interface: eth1, Probe: ProbeNodes})
		w.PeerMACs = []MAC{clientMAC}
		m := New(DefaultConfig())
		m.set(start, w)
		for d := time.Duration(0); d < 10*time.Second; d += 100 * time.Millisecond {
			for _, p := range m.Tick(start.Add(d), nil) {
				if p.Interface == eth0.Index && p.SenderIP.IsUnspecified() {
					m.Step(
						start.Add(d),
						Packet{
							Kind:      ARPReply,
							Interface: p.Interface,
							Src:       mac,
							Dst:       ourMAC,
							SenderMAC: mac,
							SenderIP:  ip4,
						},
					)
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
	for n, within := range map[int]time.Duration{1000: 0, 10_000: 10 * time.Second} {
		if testing.Short() && n > 1000 {
			continue
		}
		checkBudget(t, n, within)
	}
}

// checkBudget takes over manyVIPs(n), and checks the rate, and that all are announced within the given time.
func checkBudget(t *testing.T, n int, within time.Duration) {
	t.Helper()
	cfg := DefaultConfig()
	m := New(cfg)
	m.set(start, manyVIPs(n))
	const families = 2 // each has its own budget
	announced := map[netip.Addr]bool{}
	var packets, late int
	for d := time.Duration(0); d < 4*time.Minute; d += 100 * time.Millisecond {
		due := tickAll(m, start.Add(d))
		packets += len(due)
		if d >= 3*time.Minute {
			late += len(due)
		}
		for _, p := range due {
			announced[p.TargetIP] = true
		}
		limit := families * float64(cfg.Rate) * (1 + d.Seconds())
		tooSlow := d >= within && len(announced) < families*n
		if float64(packets) > limit || tooSlow {
			t.Fatalf("%d VIPs, after %v: %d packets, %d VIPs announced", n, d, packets, len(announced))
		}
	}
	if late == 0 || late > families*61*cfg.Rate/20 {
		t.Errorf("%d VIPs: %d packets in a minute at rest", n, late)
	}
}

// tickAll returns all packets that are due now. The state machine must have a refresh interval.
func tickAll(m *Machine, now time.Time) []Packet {
	var out []Packet
	for !m.Next().After(now) {
		out = m.Tick(now, out)
	}
	return out
}
