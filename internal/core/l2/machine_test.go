// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/testing/seeds"
)

var (
	ourMAC    = MAC{2, 0, 0, 0, 0, 1}
	secondMAC = MAC{2, 0, 0, 0, 0, 2}
	clientMAC = MAC{2, 0, 0, 0, 0, 0xc}
	otherMAC  = MAC{2, 0, 0, 0, 0, 0xf}

	ip4      = netip.MustParseAddr("192.0.2.1")
	ip6      = netip.MustParseAddr("2001:db8::1:2:3")
	client4  = netip.MustParseAddr("192.0.2.200")
	client6  = netip.MustParseAddr("fe80::c")
	allNodes = netip.MustParseAddr("ff02::1")

	start = time.Unix(1_000_000, 0)
	eth0  = Interface{Name: "eth0", Index: 2, MAC: ourMAC}
	eth1  = Interface{Name: "eth1", Index: 3, MAC: secondMAC}
)

func on(ip netip.Addr, l Interface) VIP { return VIP{IP: ip, Interface: l} }

// draft is a Desired whose VIPs a test can edit.
type draft struct {
	Desired
	VIPs []VIP
}

func (m *Machine) set(now time.Time, d draft) bool {
	d.Desired.VIPs = VIPsOf(d.VIPs...)
	return m.Set(now, d.Desired)
}

func desired(addresses ...VIP) draft {
	return draft{Desired: Desired{LocalMACs: []MAC{ourMAC, secondMAC}}, VIPs: addresses}
}

// owning returns a state machine that announces ip4 and ip6 on eth0 only, with eth1 present.
func owning(cfg Config) *Machine {
	m := New(cfg)
	m.set(start, desired(on(ip4, eth0), on(ip6, eth0)))
	return m
}

func arpRequest(target netip.Addr) Packet {
	return Packet{
		Kind: ARPRequest, Interface: 2, Src: clientMAC, Dst: broadcastMAC(),
		SenderMAC: clientMAC, SenderIP: client4, TargetIP: target,
	}
}

func solicitation(target netip.Addr) Packet {
	group := SolicitedNode(target)
	return Packet{
		Kind: Solicitation, Interface: 2, Src: clientMAC, Dst: groupMAC(group),
		SenderMAC: clientMAC, SenderIP: client6, TargetIP: target, DestIP: group,
	}
}

func with(p Packet, change func(*Packet)) Packet {
	change(&p)
	return p
}

func TestAnswers(t *testing.T) {
	t.Parallel()
	arp := Packet{
		Kind: ARPReply, Interface: 2, Src: ourMAC, Dst: clientMAC,
		SenderMAC: ourMAC, SenderIP: ip4, TargetMAC: clientMAC, TargetIP: client4,
	}
	ndp := Packet{
		Kind: Advertisement, Interface: 2, Src: ourMAC, Dst: clientMAC,
		SenderMAC: ourMAC, SenderIP: ip6, TargetIP: ip6, DestIP: client6, Solicited: true, Override: true,
	}
	tests := []struct {
		name string
		in   Packet
		want Packet // zero: no reply
	}{
		{"arp broadcast", arpRequest(ip4), arp},
		{"arp to our mac", with(arpRequest(ip4), func(p *Packet) { p.Dst = ourMAC }), arp},
		{"arp to another mac", with(arpRequest(ip4), func(p *Packet) { p.Dst = otherMAC }), Packet{}},
		{"arp probe", with(arpRequest(ip4), func(p *Packet) { p.SenderIP = netip.IPv4Unspecified() }),
			with(arp, func(p *Packet) { p.TargetIP = netip.IPv4Unspecified() })},
		{"arp gratuitous request", with(arpRequest(ip4), func(p *Packet) { p.SenderIP = ip4 }), Packet{}},
		{"arp reply", with(arpRequest(ip4), func(p *Packet) { p.Kind = ARPReply }), Packet{}},
		{"arp for somebody else", arpRequest(client4), Packet{}},
		{"arp on another interface", with(arpRequest(ip4), func(p *Packet) { p.Interface = 3 }), Packet{}},
		{"ndp to the group", solicitation(ip6), ndp},
		{"ndp to our mac", with(solicitation(ip6), func(p *Packet) {
			p.Dst = ourMAC
			p.DestIP = ip6
		}), ndp},
		{"ndp to another mac", with(solicitation(ip6), func(p *Packet) {
			p.Dst = otherMAC
			p.DestIP = ip6
		}), Packet{}},
		{"ndp without source option", with(solicitation(ip6), func(p *Packet) { p.SenderMAC = MAC{} }), ndp},
		{"ndp answer goes to the option", with(solicitation(ip6), func(p *Packet) { p.Src = otherMAC }), ndp},
		{"ndp duplicate address detection",
			with(solicitation(ip6), func(p *Packet) {
				p.SenderIP = netip.IPv6Unspecified()
				p.SenderMAC = MAC{}
			}),
			with(ndp, func(p *Packet) {
				p.DestIP = allNodes
				p.Dst = MAC{0x33, 0x33, 0, 0, 0, 1}
				p.Solicited = false
			})},
		{"ndp advertisement", with(solicitation(ip6), func(p *Packet) { p.Kind = Advertisement }), Packet{}},
		{"ndp for somebody else", solicitation(netip.MustParseAddr("2001:db8::9")), Packet{}},
		{"ndp on another interface", with(solicitation(ip6), func(p *Packet) { p.Interface = 3 }), Packet{}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m := owning(DefaultConfig())
			got, ok := m.Step(start, tt.in)
			if diff := cmp.Diff(tt.want, got, cmpAddr()); diff != "" {
				t.Errorf("answer (-want +got):\n%s", diff)
			}
			if ok != (tt.want != Packet{}) {
				t.Errorf("answered = %v", ok)
			}
			var responses uint64
			for _, a := range m.State().Addresses {
				responses += a.ResponsesSent
			}
			if (responses == 1) != ok {
				t.Errorf("responses counted = %d, answered = %v", responses, ok)
			}
		})
	}
}

func cmpAddr() cmp.Option {
	return cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
}

// TestSetAgainstModel compares random sequences of Set with the obvious rule: a VIP is answered on exactly the
// interfaces that are desired for it, with their MACs.
func TestSetAgainstModel(t *testing.T) {
	t.Parallel()
	seed := seeds.First(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	m := New(DefaultConfig())
	now := start
	for round := range 2000 {
		where := fmt.Sprintf("seed %d round %d", seed, round)
		w := randomDesired(rng)
		now = now.Add(time.Duration(rng.IntN(3000)) * time.Millisecond)
		before := reaches(m)
		if changed := m.set(now, w); changed == maps.Equal(before, reaches(m)) {
			t.Fatalf("%s: Set reported changed = %v", where, changed)
		}
		checkReplies(t, where, m, now, w)
		for _, p := range m.Tick(now, nil) {
			if model(w, p.claimed(), p.Interface) != p.SenderMAC {
				t.Fatalf("%s: sent %+v, desired %+v", where, p, w)
			}
		}
		if next := m.Next(); !next.IsZero() {
			m.set(now, w)
			if m.Next() != next {
				t.Fatalf("%s: the same Set again moved the schedule", where)
			}
		}
	}
}

// randomDesired places each of six VIPs on some of up to three interfaces, whose indices are from 1 to 6.
func randomDesired(rng *rand.Rand) draft {
	var interfaces []Interface
	for _, index := range rng.Perm(6)[:rng.IntN(4)] {
		interfaces = append(interfaces, Interface{
			Name:  fmt.Sprint("eth", rng.IntN(3)),
			Index: 1 + index,
			MAC:   MAC{2, byte(rng.IntN(2)), 0, 0, 0, byte(rng.IntN(2))},
		})
	}
	var w draft
	for i := range 6 {
		ip := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
		for _, iface := range interfaces {
			if rng.IntN(3) > 0 {
				w.VIPs = append(w.VIPs, on(ip, iface))
			}
		}
	}
	return w
}

// checkReplies requests each VIP of randomDesired on each interface, and compares the replies with the model.
func checkReplies(t *testing.T, where string, m *Machine, now time.Time, w draft) {
	t.Helper()
	for i := range 6 {
		for index := 1; index <= 6; index++ {
			ip := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
			got, _ := m.Step(now, with(arpRequest(ip), func(p *Packet) { p.Interface = index }))
			want := model(w, ip, index)
			if send := m.ShouldSend(&Packet{TargetIP: ip, Interface: index}); send != (want != MAC{}) {
				t.Fatalf("%s: ShouldSend for %v on interface %d = %v", where, ip, index, send)
			}
			if got.SenderMAC != want {
				t.Fatalf("%s: %v on interface %d answered with %v, want %v\n%+v",
					where, ip, index, got.SenderMAC, want, w)
			}
		}
	}
}

// reaches returns the interface of each target.
func reaches(m *Machine) map[targetKey]Interface {
	set := map[targetKey]Interface{}
	for key, t := range m.targets {
		set[key] = t.Interface
	}
	return set
}

// claimed is the address a sent packet is about.
func (p Packet) claimed() netip.Addr { return p.TargetIP }

func model(w draft, ip netip.Addr, index int) MAC {
	for _, a := range w.VIPs {
		if a.IP == ip && a.Interface.Index == index {
			return a.Interface.MAC
		}
	}
	return MAC{}
}

func TestState(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	m.set(start, desired(on(ip6, eth0), on(ip6, eth1), on(ip4, eth1)))
	m.Step(start, solicitation(ip6))
	m.Step(start, with(solicitation(ip6), func(p *Packet) { p.Interface = eth1.Index }))
	want := State{
		Addresses: []VIPState{
			{IP: ip4, Interfaces: []string{"eth1"}},
			{IP: ip6, Interfaces: []string{"eth0", "eth1"}, RequestsReceived: 2, ResponsesSent: 2},
		},
		Conflicts: []Conflict{},
	}
	if diff := cmp.Diff(want, m.State(), cmpAddr()); diff != "" {
		t.Errorf("state (-want +got):\n%s", diff)
	}
	m.set(start, desired())
	if diff := cmp.Diff(State{Addresses: []VIPState{}, Conflicts: []Conflict{}}, m.State()); diff != "" {
		t.Errorf("state without addresses (-want +got):\n%s", diff)
	}
}

// TestEqualSetChangesNothing also makes sure that a caller may reuse its list of MACs.
func TestEqualSetChangesNothing(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	w := desired(on(ip4, eth0))
	m.set(start, w)
	w.LocalMACs[0] = otherMAC
	m.set(start, desired(on(ip4, eth0)))
	if got, _ := m.Step(start, arpRequest(ip4)); got.SenderMAC != ourMAC {
		t.Errorf("answer from %v", got.SenderMAC)
	}
	if got := m.Tick(start, nil); len(got) != 2 {
		t.Errorf("first announcements: %v", got)
	}
	if got := m.Next(); !got.Equal(start.Add(200 * time.Millisecond)) {
		t.Errorf("an equal Set restarted the burst: next at %v", got.Sub(start))
	}
}

func manyVIPs(n int) draft {
	w := desired()
	for i := range n {
		w.VIPs = append(w.VIPs, on(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), eth0))
		w.VIPs = append(w.VIPs, on(netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i+1)), eth0))
	}
	return w
}

func BenchmarkStep(b *testing.B) {
	for _, n := range []int{10, 10_000} {
		w := manyVIPs(n / 2)
		m := New(DefaultConfig())
		m.set(start, w)
		for _, in := range []Packet{arpRequest(w.VIPs[0].IP), solicitation(w.VIPs[n-1].IP)} {
			protocol := map[Kind]string{ARPRequest: "arp", Solicitation: "ndp"}[in.Kind]
			b.Run(fmt.Sprintf("%s/addresses=%d", protocol, n), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if _, ok := m.Step(start, in); !ok {
						b.Fatal("no answer")
					}
				}
			})
		}
	}
}

func TestNoAllocationPerReply(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts those of all goroutines
	w := manyVIPs(500)
	m := New(DefaultConfig())
	m.set(start, w)
	for _, in := range []Packet{arpRequest(w.VIPs[0].IP), solicitation(w.VIPs[1].IP), arpRequest(client4)} {
		if n := testing.AllocsPerRun(1000, func() { m.Step(start, in) }); n != 0 {
			t.Errorf("%v allocations for %+v", n, in)
		}
	}

}

func BenchmarkSetUnchanged10k(b *testing.B) {
	w := manyVIPs(5000)
	m := New(DefaultConfig())
	m.set(start, w)
	b.ReportAllocs()
	for b.Loop() {
		m.set(start, w)
	}
}

func BenchmarkState10k(b *testing.B) {
	m := New(DefaultConfig())
	m.set(start, manyVIPs(5000))
	b.ReportAllocs()
	for b.Loop() {
		m.State()
	}
}
