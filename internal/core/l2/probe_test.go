// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const ms = time.Millisecond

// prober probes for 300 ms and announces once.
func prober() Config {
	return Config{
		Probe:           300 * ms,
		MaxProbeBackoff: 30 * time.Second,
		Repeats:         []time.Duration{0},
		Check:           time.Hour,
		Confirm:         2 * time.Second,
	}
}

func fresh(ip netip.Addr) VIP { return VIP{IP: ip, Interface: eth0, Probe: ProbeAll} }

// phase is that of an address on one interface.
type phase string

const (
	phaseAnnouncing phase = "announcing"
	phaseProbing    phase = "probing"
	phaseContested  phase = "contested"
)

func phaseOf(a VIPState) phase {
	switch {
	case len(a.Interfaces) > 0:
		return phaseAnnouncing
	case a.Contested:
		return phaseContested
	}
	return phaseProbing
}

// probed returns a state machine that has just been given addresses nobody had before.
func probed(cfg Config, ips ...netip.Addr) *Machine {
	m := New(cfg)
	m.set(start, probeDesired(ips...))
	return m
}

func probeDesired(ips ...netip.Addr) draft {
	w := desired()
	for _, ip := range ips {
		w.VIPs = append(w.VIPs, fresh(ip))
	}
	return w
}

func TestProbe(t *testing.T) {
	t.Parallel()
	m := probed(prober(), ip4, ip6)
	want := []string{
		"0s probe 192.0.2.1 from 02:00:00:00:00:01", "0s detect 2001:db8::1:2:3",
		"100ms probe 192.0.2.1 from 02:00:00:00:00:01", "100ms detect 2001:db8::1:2:3",
		"200ms probe 192.0.2.1 from 02:00:00:00:00:01", "200ms detect 2001:db8::1:2:3",
	}
	if diff := cmp.Diff(want, sent(m, start.Add(299*ms))); diff != "" {
		t.Errorf("sent while probing (-want +got):\n%s", diff)
	}
	for _, in := range []Packet{arpRequest(ip4), solicitation(ip6)} {
		if got, ok := m.Step(start, in); ok {
			t.Errorf("answered while probing: %+v", got)
		}
	}
	state := State{Addresses: []VIPState{
		{IP: ip4}, {IP: ip6},
	}, Conflicts: []Conflict{}}
	if diff := cmp.Diff(state, m.State(), cmpAddr()); diff != "" {
		t.Errorf("state while probing (-want +got):\n%s", diff)
	}
	before := m.Revision()
	want = []string{
		"300ms request 192.0.2.1 at 02:00:00:00:00:01", "300ms reply 192.0.2.1 at 02:00:00:00:00:01",
		"300ms advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
	}
	if diff := cmp.Diff(want, sent(m, start.Add(time.Hour))); diff != "" {
		t.Errorf("sent after probing (-want +got):\n%s", diff)
	}
	s := m.State()
	bothAnnounced := phaseOf(s.Addresses[0]) == phaseAnnouncing && phaseOf(s.Addresses[1]) == phaseAnnouncing
	if !bothAnnounced || m.Revision() == before {
		t.Errorf("state after probing: %+v", s)
	}
	if _, ok := m.Step(start, arpRequest(ip4)); !ok {
		t.Error("not answered after probing")
	}
}

// TestProbeReceives covers each packet that another host may send while a VIP is probed.
func TestProbeReceives(t *testing.T) {
	t.Parallel()
	from := func(mac MAC) func(Packet) Packet {
		return func(p Packet) Packet {
			p.Src = mac
			p.SenderMAC = mac
			return p
		}
	}
	outsider := from(otherMAC)
	peer := from(clientMAC)
	own := from(secondMAC)
	reply := with(arpRequest(netip.IPv4Unspecified()), func(p *Packet) {
		p.Kind = ARPReply
		p.Dst = ourMAC
		p.TargetMAC = ourMAC
		p.SenderIP = ip4
	})
	gratuitous := with(arpRequest(ip4), func(p *Packet) { p.SenderIP = ip4 })
	gratuitousReply := with(gratuitous, func(p *Packet) { p.Kind = ARPReply })
	arpProbe := with(arpRequest(ip4), func(p *Packet) { p.SenderIP = netip.IPv4Unspecified() })
	advertised := with(solicitation(ip6), func(p *Packet) {
		p.Kind = Advertisement
		p.Dst = groupMAC(allNodes)
		p.DestIP = allNodes
	})
	lowMAC := MAC{0, 0, 0, 0, 0, 1}
	detect := func(mac MAC) Packet {
		return with(solicitation(ip6), func(p *Packet) {
			p.Src = mac
			p.SenderMAC = MAC{}
			p.SenderIP = netip.IPv6Unspecified()
		})
	}
	tests := []struct {
		name     string
		in       Packet
		phase    phase
		reported bool
	}{
		{"an outsider answers", outsider(reply), phaseContested, true},
		{"an outsider announces", outsider(gratuitous), phaseContested, true},
		{"an outsider with a higher MAC address probes too", outsider(arpProbe), phaseProbing, false},
		{"an outsider with a lower MAC address probes too", with(arpProbe, func(p *Packet) {
			p.Src = lowMAC
			p.SenderMAC = lowMAC
		}), phaseContested, true},
		{
			"an outsider asks from the address",
			outsider(with(arpRequest(client4), func(p *Packet) { p.SenderIP = ip4 })),
			phaseContested,
			true,
		},
		{"an outsider asks for the address", outsider(arpRequest(ip4)), phaseProbing, false},
		{
			"an outsider answers for another address",
			outsider(with(reply, func(p *Packet) { p.SenderIP = client4 })),
			phaseProbing,
			false,
		},
		{"a peer answers", peer(reply), phaseContested, false}, // from its kernel, or it does not know the owner yet
		{"a peer announces", peer(gratuitous), phaseProbing, false},
		{"a peer announces by reply", peer(gratuitousReply), phaseProbing, false},
		{"a peer probes too", peer(arpProbe), phaseProbing, false},
		{"our other interface probes", own(arpProbe), phaseProbing, false},
		{"ndp: an outsider answers", outsider(advertised), phaseContested, true},
		{"ndp: an outsider probes too", detect(lowMAC), phaseContested, true},
		{
			"ndp: an outsider asks from the address",
			outsider(with(solicitation(client6), func(p *Packet) { p.SenderIP = ip6 })),
			phaseContested,
			true,
		},
		{"ndp: an outsider asks for the address", outsider(solicitation(ip6)), phaseProbing, false},
		{"ndp: a peer answers", peer(advertised), phaseContested, false},
		{"ndp: a peer probes too", detect(clientMAC), phaseProbing, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ip := ip4
			if tt.in.Kind == Solicitation || tt.in.Kind == Advertisement {
				ip = ip6
			}
			w := probeDesired(ip)
			w.PeerMACs = []MAC{clientMAC}
			m := New(prober())
			m.set(start, w)
			m.Tick(start, nil)
			if got, ok := m.Step(start, tt.in); ok {
				t.Errorf("answered: %+v", got)
			}
			s := m.State()
			if phaseOf(s.Addresses[0]) != tt.phase || (len(s.Conflicts) > 0) != tt.reported {
				t.Errorf("phase %s, conflicts %v; want %s, reported %v",
					phaseOf(s.Addresses[0]), s.Conflicts, tt.phase, tt.reported)
			}
		})
	}
}

// occupied answers every probe for ip4 as a host that has it, and returns when runs of probes began.
func occupied(m *Machine, from, to time.Duration, mac MAC) (runs []time.Duration) {
	for now := m.Next(); !now.IsZero() && !now.After(start.Add(to)); now = m.Next() {
		for _, p := range m.Tick(now, nil) {
			at := now.Sub(start)
			if p.isGratuitous() {
				panic(fmt.Sprintf("l2: announced at %v", at))
			}
			if len(runs) == 0 || at-runs[len(runs)-1] > 500*ms {
				runs = append(runs, at)
			}
			m.Step(now, Packet{
				Kind: ARPReply, Interface: 2, Src: mac, Dst: ourMAC, SenderMAC: mac, SenderIP: ip4, TargetMAC: ourMAC,
				TargetIP: netip.IPv4Unspecified(),
			})
		}
	}
	return runs
}

// TestContested: another host has the VIP. It is probed again and again, but less and less often, and announced once it
// is free. Meanwhile the state is always the same.
func TestContested(t *testing.T) {
	t.Parallel()
	m := probed(prober(), ip4)
	m.Tick(start, nil)
	m.Step(start, claim())
	revision := m.Revision()
	runs := occupied(m, 0, 3*time.Minute, otherMAC)
	last := time.Duration(0)
	for i, seconds := range []int{1, 2, 4, 8, 16, 30, 30, 30, 30} {
		want := time.Duration(seconds) * time.Second
		if pause := runs[i] - last; pause > want || pause < want*3/4 {
			t.Errorf("run %d after %v, want at most %v and little less", i, pause, want)
		}
		last = runs[i]
	}
	if m.Revision() != revision {
		t.Error("a change was reported although the state is the same")
	}
	s := m.State()
	reported := len(s.Conflicts) == 1 && s.Conflicts[0].MAC == otherMAC
	if phaseOf(s.Addresses[0]) != phaseContested || !reported || start.Add(last).After(s.Conflicts[0].LastSeen) {
		t.Errorf("state: %+v", s)
	}
	free := m.Next()
	got := sent(m, free.Add(299*ms))
	if len(got) != 3 || phaseOf(m.State().Addresses[0]) != phaseContested || len(m.State().Conflicts) != 1 {
		t.Errorf("probing again: %v, %+v", got, m.State())
	}
	got = sent(m, free.Add(time.Second))
	if len(got) != 2 || phaseOf(m.State().Addresses[0]) != phaseAnnouncing || len(m.State().Conflicts) != 0 {
		t.Errorf("announced once it is free: %v, %+v", got, m.State())
	}
}

// TestContestedByPeer checks that a conflict with a cluster node is reported only if it persists, because that node may
// be about to stop answering.
func TestContestedByPeer(t *testing.T) {
	t.Parallel()
	w := probeDesired(ip4)
	w.PeerMACs = []MAC{otherMAC}
	m := New(prober())
	m.set(start, w)
	occupied(m, 0, 1500*ms, otherMAC)
	if s := m.State(); phaseOf(s.Addresses[0]) != phaseContested || len(s.Conflicts) != 0 {
		t.Errorf("state after a moment: %+v", s)
	}
	occupied(m, 0, 4*time.Second, otherMAC)
	if s := m.State(); len(s.Conflicts) != 1 {
		t.Errorf("state after a while: %+v", s)
	}
}

// TestProbeOnlyWhenFresh: what was announced once is announced again immediately.
func TestProbeOnlyWhenFresh(t *testing.T) {
	t.Parallel()
	moved := eth0
	moved.MAC = MAC{2, 0, 0, 0, 0, 7}
	on := func(l Interface, probe bool) draft {
		return desired(VIP{IP: ip4, Interface: l, Probe: map[bool]ProbeMode{true: ProbeAll}[probe]})
	}
	again := on(eth0, true)
	again.VIPs[0].Generation = 1
	// The caller sets Probe until the VIP has been announced.
	tests := []struct {
		name    string
		checked bool
		sets    []draft
		probing bool
	}{
		{"new MAC", true, []draft{on(moved, false)}, false},
		{"new MAC while contested", false, []draft{on(moved, true)}, true},
		{"down and up", true, []draft{{}, on(eth0, false)}, false},
		{"down and up while contested", false, []draft{{}, on(eth0, true)}, true},
		{"another generation", true, []draft{again}, false},
		{"another generation while contested", false, []draft{again}, true},
		{"not fresh any more", true, []draft{on(eth0, false)}, false},
		{"not fresh any more while contested", false, []draft{on(eth0, false)}, false},
		{"given back and taken again", true, []draft{{}, on(eth0, true)}, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m := New(prober())
			m.set(start, on(eth0, true))
			if tt.checked {
				sent(m, start.Add(9*time.Second))
			} else {
				occupied(m, 0, 9*time.Second, otherMAC)
			}
			for _, w := range tt.sets {
				m.set(start.Add(10*time.Second), w)
			}
			if _, answered := m.Step(start, arpRequest(ip4)); answered == tt.probing {
				t.Errorf("answered: %v", answered)
			}
		})
	}
}

// TestProbeOff checks that nothing is probed if the probe time is zero, or if the VIP is not new.
func TestProbeOff(t *testing.T) {
	t.Parallel()
	cfg := prober()
	cfg.Probe = 0
	if _, ok := probed(cfg, ip4).Step(start, arpRequest(ip4)); !ok {
		t.Error("not answered although probing is off")
	}
	if _, ok := owning(prober()).Step(start, arpRequest(ip4)); !ok {
		t.Error("not answered although the cluster had it before")
	}
}

// TestProbePreviouslyAnnounced: with probes off, an address that a node had before is probed. A router that answers for
// everything does not hold it up.
func TestProbePreviouslyAnnounced(t *testing.T) {
	t.Parallel()
	cfg := prober()
	cfg.Probe = 0
	w := manyVIPs(1)
	w.VIPs[0].Probe = ProbeAll
	w.VIPs[0].PreviouslyAnnounced = true
	m := New(cfg)
	ip := w.VIPs[0].IP
	m.set(start, w)
	if len(m.State().Addresses[0].Interfaces) > 0 {
		t.Fatal("answered without a probe")
	}
	router := MAC{2, 0, 0, 0, 0, 0x99}
	for now := start; now.Before(start.Add(2 * time.Second)); now = now.Add(100 * time.Millisecond) {
		m.Tick(now, nil)
		m.Step(
			now,
			Packet{Kind: ARPReply, Interface: w.VIPs[0].Interface.Index, Src: router, SenderMAC: router, SenderIP: ip},
		)
	}
	if len(m.State().Addresses[0].Interfaces) == 0 {
		t.Error("the address was left to the router")
	}
}

// TestProbeMany: the probes for many addresses are spread, so that the answers fit into the buffer of a socket.
func TestProbeMany(t *testing.T) {
	t.Parallel()
	w := manyVIPs(500)
	for i := range w.VIPs {
		w.VIPs[i].Probe = ProbeAll
	}
	m := New(prober())
	m.set(start, w)
	var last time.Time
	recent := map[time.Duration]int{} // probes by hundredths of a second
	for now := m.Next(); !now.IsZero(); now = m.Next() {
		for _, p := range m.Tick(now, nil) {
			if p.SenderIP.IsUnspecified() {
				recent[now.Sub(start).Truncate(10*ms)]++
				last = now
			}
		}
	}
	for at, n := range recent {
		if n > 3*probeBatchLimit {
			t.Errorf("%d probes from %v on", n, at)
		}
	}
	if took := last.Sub(start); took > 400*ms {
		t.Errorf("the last probe after %v", took)
	}
	if s := m.State(); phaseOf(s.Addresses[999]) != phaseAnnouncing || len(recent) == 0 {
		t.Errorf("state of the last: %+v", s.Addresses[999])
	}
}

// TestProbeAfterPause: a process that was paused gives the others time to answer nevertheless.
func TestProbeAfterPause(t *testing.T) {
	t.Parallel()
	m := probed(prober(), ip4)
	m.Tick(start, nil)
	late := start.Add(10 * time.Second)
	if got := m.Tick(late, nil); len(got) != 1 {
		t.Errorf("sent after the pause: %+v", got)
	}
	if got := m.Next().Sub(late); got != 100*ms {
		t.Errorf("next after %v", got)
	}
}

// TestSimultaneousProbes: two hosts that are not peers probe for one VIP, until exactly one of them announces it.
func TestSimultaneousProbes(t *testing.T) {
	t.Parallel()
	rounds := uint64(200)
	if testing.Short() {
		rounds = 10
	}
	for seed := range rounds {
		rng := rand.New(rand.NewPCG(seed, 1))
		r := newRivals(time.Duration(rng.IntN(5)) * ms)
		now := start
		for ; now.Before(start.Add(20*time.Second)) && r.announcing() == 0; now = now.Add(time.Millisecond) {
			r.step(now)
		}
		if r.announcing() != 1 {
			t.Fatalf("seed %d: %d announce after %v", seed, r.announcing(), now.Sub(start))
		}
	}
}

// rivals are two state machines with the same VIP. Each receives the packets of the other after a delay.
type rivals struct {
	machines [2]*Machine
	delay    time.Duration
	inFlight []inFlightPacket
}

// inFlightPacket is a packet that arrives at the state machine with the index to.
type inFlightPacket struct {
	at     time.Time
	to     int
	packet Packet
}

func newRivals(delay time.Duration) *rivals {
	r := &rivals{delay: delay}
	for i, mac := range []MAC{ourMAC, otherMAC} {
		vip := VIP{IP: ip4, Interface: Interface{Name: "eth0", Index: 2, MAC: mac}, Probe: ProbeAll}
		r.machines[i] = New(prober())
		r.machines[i].set(start, draft{VIPs: []VIP{vip}, Desired: Desired{LocalMACs: []MAC{mac}}})
	}
	return r
}

// announcing returns how many of the two announce the VIP.
func (r *rivals) announcing() (n int) {
	for _, m := range r.machines {
		if phaseOf(m.State().Addresses[0]) == phaseAnnouncing {
			n++
		}
	}
	return n
}

// step sends the packets that are due, and delivers those that arrive. Replies arrive immediately.
func (r *rivals) step(now time.Time) {
	for i, m := range r.machines {
		for _, p := range m.Tick(now, nil) {
			r.inFlight = append(r.inFlight, inFlightPacket{at: now.Add(r.delay), to: 1 - i, packet: p})
		}
	}
	r.inFlight = slices.DeleteFunc(r.inFlight, func(f inFlightPacket) bool {
		if f.at.After(now) {
			return false
		}
		if reply, ok := r.machines[f.to].Step(now, f.packet); ok {
			r.machines[1-f.to].Step(now, reply)
		}
		return true
	})
}

// With the default timers, a VIP is announced soon after a long conflict, so that the Service's status follows within
// 30 seconds.
func TestConflictEndsSoon(t *testing.T) {
	t.Parallel()
	m := probed(DefaultConfig(), ip4)
	var lastConflict time.Time
	for now := start; now.Sub(start) < time.Hour; now = now.Add(100 * ms) {
		for _, p := range m.Tick(now, nil) {
			if !lastConflict.IsZero() && now.Sub(lastConflict)+defaultProbe > 25*time.Second {
				t.Fatalf("no probe for %v", now.Sub(lastConflict))
			}
			lastConflict = now
			m.Step(now, Packet{
				Kind: ARPReply, Interface: p.Interface, Src: otherMAC, Dst: p.SenderMAC, SenderMAC: otherMAC,
				SenderIP: p.TargetIP, TargetMAC: p.SenderMAC, TargetIP: p.SenderIP,
			})
		}
	}
	if len(m.State().Conflicts) != 1 {
		t.Errorf("state: %+v", m.State())
	}
}

// A held VIP is announced when both its probes and the hold have ended.
func TestHeldVIP(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ probe, release, want time.Duration }{
		{probe: 300 * ms, release: 150 * ms, want: 300 * ms},
		{probe: 300 * ms, release: 5 * time.Second, want: 5 * time.Second},
		{probe: 0, release: 150 * ms, want: 150 * ms},
	} {
		cfg := prober()
		cfg.Probe = tt.probe
		m := New(cfg)
		held := probeDesired(ip6)
		held.VIPs[0].Held = true
		m.set(start, held)
		sent(m, start.Add(tt.release))
		if m.Announces(ip6, eth0.Index) {
			t.Errorf("%+v: announced while held", tt)
		}
		m.set(start.Add(tt.release), probeDesired(ip6))
		lines := sent(m, start.Add(time.Minute))
		if want := fmt.Sprintf("%v advertise %v at %v", tt.want, ip6, eth0.MAC); !slices.Contains(lines, want) {
			t.Errorf("%+v: sent %q, want %q", tt, lines, want)
		}
	}
}
