// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/table"
)

// randomEntry returns an entry of VIPs, or none.
func randomEntry(rng *rand.Rand, ip netip.Addr) *[]VIP {
	vip := VIP{IP: ip, Probe: ProbeMode(rng.IntN(3)), Generation: rng.Uint64N(2), Held: rng.IntN(8) == 0}
	if rng.IntN(8) == 0 {
		vip = VIP{IP: ip, ProxyFor: otherMAC}
	}
	var vips []VIP
	for _, vip.Interface = range []Interface{eth0, eth1} {
		if rng.IntN(2) == 0 {
			vips = append(vips, vip)
		}
	}
	return VIPsOf(vips...).Get(ip)
}

// checkAgainstFullPass compares what a Machine maintains with a pass over all desired VIPs.
func checkAgainstFullPass(m *Machine, now time.Time, d *Desired) error {
	targets := 0
	conflicts := 0
	proxies := 0
	statuses := map[netip.Addr]*VIPStatus{}
	for vip := range d.AllVIPs {
		t := m.target(vip.IP, vip.Interface.Index)
		if t == nil || t.VIP != vip {
			return fmt.Errorf("%v has the target %v", vip, t)
		}
		if !t.due.IsZero() && (!t.due.After(now) || m.Next().IsZero() || t.due.Before(m.Next())) {
			return fmt.Errorf("%v is due at %v, and Next is %v", vip.IP, t.due, m.Next())
		}
		targets++
		if t.isProxy() {
			proxies++
		}
		if t.rival.confirmed {
			conflicts++
		}
		statuses[vip.IP] = m.statusOf(vip.IP)
	}
	if counted := m.arp.vips + m.ndp.vips + proxies; counted != targets || len(m.targets) != targets {
		return fmt.Errorf("%d targets, counted as %d, want %d", len(m.targets), counted, targets)
	}
	status := m.Status()
	if wrong := status.VIPs.Differing(table.Of(statuses)); len(wrong) > 0 || len(status.Conflicts) != conflicts {
		return fmt.Errorf("outdated statuses: %v; conflicts: %v, want %d", wrong, status.Conflicts, conflicts)
	}
	return nil
}

func TestDifferencesEqualFullPass(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Rate = 0 // so that nothing is overdue after a Tick
	cfg.Refresh = 3 * time.Second
	cfg.Confirm = 0
	ips := []netip.Addr{ip4, ip4.Next(), ip4.Next().Next(), ip6, ip6.Next()}
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		cfg.Defend = time.Duration(seed%2) * time.Second // a defence would activate each claimed VIP
		m := New(cfg)
		now := start
		var d Desired
		for step := range 500 {
			ip := ips[rng.IntN(len(ips))]
			switch rng.IntN(8) {
			case 0:
				d.VIPs = d.VIPs.With(ip, randomEntry(rng, ip))
				continue // the Machine may skip this version
			case 1:
				claim := Packet{Kind: ARPReply, Interface: eth0.Index, Src: otherMAC, SenderMAC: otherMAC, SenderIP: ip}
				m.Step(now, claim)
			}
			m.Set(now, d)
			now = now.Add(time.Duration(rng.IntN(2000)) * time.Millisecond)
			for !m.Next().IsZero() && !m.Next().After(now) {
				m.Tick(now, nil)
			}
			if err := checkAgainstFullPass(m, now, &d); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
	}
}

// With more VIPs than the rate limit can refresh in one interval, each must still get its turn.
func TestBackloggedRefreshes(t *testing.T) {
	t.Parallel()
	const count = 3000
	var vips []VIP
	for i := range count {
		vips = append(vips, on(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), eth0))
	}
	m := New(DefaultConfig())
	m.set(start, desired(vips...))
	refreshed := map[netip.Addr]bool{}
	for now := start; now.Before(start.Add(5 * time.Minute)); now = m.Next() {
		for _, p := range m.Tick(now, nil) {
			refreshed[p.TargetIP] = now.Sub(start) > time.Minute
		}
	}
	maps.DeleteFunc(refreshed, func(_ netip.Addr, lately bool) bool { return !lately })
	if active := len(m.arpQueue.active); len(refreshed) != count || active > 0 {
		t.Errorf("%d of %d VIPs were refreshed, and %d are active", len(refreshed), count, active)
	}
}
