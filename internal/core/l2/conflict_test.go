// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestConflicts(t *testing.T) {
	t.Parallel()
	foreign := func(p *Packet) {
		p.Src = otherMAC
		p.SenderMAC = otherMAC
	}
	advertised := with(solicitation(ip6), func(p *Packet) {
		foreign(p)
		p.Kind = Advertisement
		p.Dst = groupMAC(allNodes)
		p.DestIP = allNodes
		p.Override = true
	})
	tests := []struct {
		name string
		in   Packet
		want []Conflict
	}{
		{"gratuitous arp", with(arpRequest(ip4), func(p *Packet) { foreign(p); p.SenderIP = ip4 }),
			[]Conflict{conflictOn(ip4)}},
		{
			"arp request of a host with the address",
			with(arpRequest(client4), func(p *Packet) { foreign(p); p.SenderIP = ip4 }),
			[]Conflict{conflictOn(ip4)},
		},
		{"answer to our probe", with(arpRequest(netip.IPv4Unspecified()), func(p *Packet) {
			foreign(p)
			p.Kind = ARPReply
			p.Dst = ourMAC
			p.TargetMAC = ourMAC
			p.SenderIP = ip4
		}), []Conflict{conflictOn(ip4)}},
		{"the same from another of our interfaces", with(arpRequest(ip4), func(p *Packet) {
			p.SenderMAC = secondMAC
			p.SenderIP = ip4
		}), nil},
		{"probe", with(arpRequest(ip4), func(p *Packet) { foreign(p); p.SenderIP = netip.IPv4Unspecified() }), nil},
		{"ordinary request", arpRequest(ip4), nil},
		{"claim of another address", with(arpRequest(client4), func(p *Packet) { p.SenderIP = client4 }), nil},
		{"claim on an interface without the address", with(arpRequest(ip4), func(p *Packet) {
			foreign(p)
			p.SenderIP = ip4
			p.Interface = 3
		}), nil},
		{"advertisement", advertised, []Conflict{conflictOn(ip6)}},
		{"advertisement without option", with(advertised, func(p *Packet) { p.SenderMAC = MAC{} }),
			[]Conflict{conflictOn(ip6)}},
		{"our own advertisement", with(advertised, func(p *Packet) { p.SenderMAC = ourMAC }), nil},
		{"solicitation from the address", with(solicitation(client6), func(p *Packet) { foreign(p); p.SenderIP = ip6 }),
			[]Conflict{conflictOn(ip6)}},
		{"duplicate address detection", with(solicitation(ip6), func(p *Packet) {
			p.Src = otherMAC
			p.SenderIP = netip.IPv6Unspecified()
			p.SenderMAC = MAC{}
		}), nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m := owning(Config{})
			before := m.Revision()
			m.Step(start, tt.in)
			m.Step(start, tt.in)
			got := m.State().Conflicts
			if diff := cmp.Diff(tt.want, got, cmpAddr(), emptyIsNil()); diff != "" {
				t.Errorf("conflicts (-want +got):\n%s", diff)
			}
			// It appears, and is a conflict: Config{} confirms it at once.
			if moved := m.Revision() - before; moved != uint64(2*len(tt.want)) {
				t.Errorf("revision moved by %d", moved)
			}
		})
	}
}

func emptyIsNil() cmp.Option {
	return cmp.Transformer("empty", func(c []Conflict) []Conflict { return append([]Conflict(nil), c...) })
}

// claim is somebody else's gratuitous ARP for ip4.
func claim() Packet {
	return with(arpRequest(ip4), func(p *Packet) {
		p.SenderMAC = otherMAC
		p.SenderIP = ip4
	})
}

// conflictChecks runs the state machine from one time to another, and returns when it sent conflict checks for ip4.
func conflictChecks(m *Machine, from, to time.Duration) []time.Duration {
	var out []time.Duration
	for at := from; at <= to; at += 100 * time.Millisecond {
		for _, p := range m.Tick(start.Add(at), nil) {
			if p.Kind == ARPRequest && p.SenderIP.IsUnspecified() && p.TargetIP == ip4 {
				out = append(out, at)
			}
		}
	}
	return out
}

func TestConflictMustBeSeenAgain(t *testing.T) {
	t.Parallel()
	const s = time.Second
	cfg := Config{Confirm: 2 * s, Recheck: s}

	// Seen once, while a VIP moved: checked twice, and then dropped without being reported.
	m := owning(cfg)
	m.Step(start, claim())
	if diff := cmp.Diff([]time.Duration{1 * s, 2 * s}, conflictChecks(m, 0, 10*s)); diff != "" {
		t.Errorf("conflict checks after a passing claim (-want +got):\n%s", diff)
	}
	if s := m.target(ip4, eth0.Index).rival; s != (rivalClaim{}) {
		t.Errorf("still known: %+v", s)
	}

	// Seen again within Confirm: no conflict yet. After it: one.
	m = owning(cfg)
	m.Step(start, claim())
	m.Step(start.Add(1900*time.Millisecond), claim())
	if got := m.State().Conflicts; len(got) != 0 {
		t.Errorf("a conflict too early: %+v", got)
	}
	before := m.Revision()
	m.Step(start.Add(2*s), claim())
	if got := m.State().Conflicts; len(got) != 1 || m.Revision() == before {
		t.Errorf("no conflict after Confirm: %+v", got)
	}
}

func TestConflictEnds(t *testing.T) {
	t.Parallel()
	const s = time.Second
	m := owning(Config{Recheck: s})
	m.Step(start, claim())
	if got := m.Next(); !got.Equal(start.Add(s)) {
		t.Errorf("asks first after %v", got.Sub(start))
	}
	if diff := cmp.Diff([]time.Duration{1 * s, 6 * s, 11 * s}, conflictChecks(m, 0, 14*s)); diff != "" {
		t.Errorf("conflict checks (-want +got):\n%s", diff)
	}
	m.Step(start.Add(14*s), claim())
	conflictChecks(m, 14*s, 28*s)
	if got := m.State().Conflicts; len(got) != 1 || !got[0].LastSeen.Equal(start.Add(14*s)) {
		t.Errorf("conflicts before the end: %+v", got)
	}
	revision := m.Revision()
	m.Tick(start.Add(29*s), nil)
	if got := m.State().Conflicts; len(got) != 0 || m.Revision() == revision {
		t.Errorf("conflicts after the end: %+v", got)
	}

	m = owning(Config{Recheck: s})
	m.Step(start, claim())
	m.set(start, desired(on(ip6, eth0)))
	if got := m.State().Conflicts; len(got) != 0 {
		t.Errorf("conflicts of an address that went: %+v", got)
	}
}

// TestDefence: a claim from outside the cluster is answered by an announcement, at most once per Config.Defend, and the
// schedule is not affected. There is no defence against a node of the cluster, which may be about to get the VIP.
func TestDefence(t *testing.T) {
	t.Parallel()
	const s = time.Second
	cfg := Config{Defend: 10 * s, Check: time.Hour, Repeats: []time.Duration{0, 20 * s}}
	m := New(cfg)
	w := desired(on(ip4, eth0), on(ip6, eth0))
	m.set(start, w)
	sent(m, start)
	advertised := with(solicitation(ip6), func(p *Packet) {
		p.SenderMAC = otherMAC
		p.Kind = Advertisement
		p.Dst = groupMAC(allNodes)
		p.DestIP = allNodes
	})
	var got []string
	for _, at := range []time.Duration{1 * s, 2 * s, 10 * s, 12 * s} {
		m.Step(start.Add(at), claim())
		m.Step(start.Add(at), advertised)
		got = append(got, sent(m, start.Add(at))...)
	}
	announcement := func(at string) []string {
		return []string{
			at + " advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
			at + " reply 192.0.2.1 at 02:00:00:00:00:01", at + " request 192.0.2.1 at 02:00:00:00:00:01",
		}
	}
	sorted := cmpopts.SortSlices(strings.Compare)
	if diff := cmp.Diff(append(announcement("1s"), announcement("12s")...), got, sorted); diff != "" {
		t.Errorf("defended (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(announcement("20s"), sent(m, start.Add(20*s)), sorted); diff != "" {
		t.Errorf("the next repeat (-want +got):\n%s", diff)
	}
	w.PeerMACs = []MAC{otherMAC}
	m.set(start.Add(30*s), w)
	m.Step(start.Add(30*s), claim())
	if got := sent(m, start.Add(30*s)); got != nil {
		t.Errorf("defended against a peer: %v", got)
	}
	if got := m.State(); len(got.Conflicts) != 2 || got.Addresses[0].GratuitousSent != 8 {
		t.Errorf("state: %+v", got)
	}
}

// conflictOn returns the conflict with otherMAC for a VIP on eth0, last seen at start.
func conflictOn(ip netip.Addr) Conflict {
	return Conflict{Address: ip, Interface: "eth0", MAC: otherMAC, LastSeen: start}
}
