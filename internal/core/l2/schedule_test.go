// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// sent runs the state machine's timers until end and writes one line per packet.
func sent(m *Machine, end time.Time) []string {
	var lines []string
	for now := m.Next(); !now.IsZero() && !now.After(end); now = m.Next() {
		for _, p := range m.Tick(now, nil) {
			lines = append(lines, fmt.Sprintf("%v %s", now.Sub(start), describe(p)))
		}
	}
	return lines
}

func describe(p Packet) string {
	unsolicited := !p.Solicited && p.DestIP == allNodes
	switch {
	case p.Kind == ARPRequest && p.SenderIP.IsUnspecified():
		return fmt.Sprintf("probe %v from %v", p.TargetIP, p.SenderMAC)
	case p.Kind == Solicitation && p.SenderIP.IsUnspecified() && p.SenderMAC == (MAC{}):
		return fmt.Sprintf("detect %v", p.TargetIP)
	case p.Kind == Solicitation:
		return fmt.Sprintf("ask %v by %v from %v", p.TargetIP, p.SenderIP, p.SenderMAC)
	case p.Kind == Advertisement && p.Override && unsolicited:
		return fmt.Sprintf("advertise %v at %v", p.TargetIP, p.SenderMAC)
	case p.isGratuitous() && p.Dst == broadcastMAC() && p.Src == p.SenderMAC:
		form := map[Kind]string{ARPRequest: "request", ARPReply: "reply"}[p.Kind]
		return fmt.Sprintf("%s %v at %v", form, p.TargetIP, p.SenderMAC)
	}
	return fmt.Sprintf("%+v", p)
}

func TestBurstIPv4(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	m.set(start, desired(on(ip4, eth0)))
	want := []string{
		"0s request 192.0.2.1 at 02:00:00:00:00:01", "0s reply 192.0.2.1 at 02:00:00:00:00:01",
		"200ms request 192.0.2.1 at 02:00:00:00:00:01", "200ms reply 192.0.2.1 at 02:00:00:00:00:01",
		"1s request 192.0.2.1 at 02:00:00:00:00:01", "1s reply 192.0.2.1 at 02:00:00:00:00:01",
		"1s probe 192.0.2.1 from 02:00:00:00:00:01",
		"2s request 192.0.2.1 at 02:00:00:00:00:01", "2s reply 192.0.2.1 at 02:00:00:00:00:01",
		"2s probe 192.0.2.1 from 02:00:00:00:00:01",
		"3.5s request 192.0.2.1 at 02:00:00:00:00:01", "3.5s reply 192.0.2.1 at 02:00:00:00:00:01",
		"3.5s probe 192.0.2.1 from 02:00:00:00:00:01",
		"5s request 192.0.2.1 at 02:00:00:00:00:01", "5s reply 192.0.2.1 at 02:00:00:00:00:01",
		"5s probe 192.0.2.1 from 02:00:00:00:00:01",
	}
	if diff := cmp.Diff(want, sent(m, start.Add(5*time.Second))); diff != "" {
		t.Errorf("sent (-want +got):\n%s", diff)
	}
	if got := m.State().Addresses[0].GratuitousSent; got != 12 {
		t.Errorf("gratuitous counted: %d, want 12", got)
	}
}

func TestBurstIPv6(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Refresh = 0
	m := New(cfg)
	m.set(start, desired(on(ip6, eth0)))
	want := []string{
		"0s advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
		"200ms advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
		"1s advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
		"1s ask 2001:db8::1:2:3 by fe80::ff:fe00:1 from 02:00:00:00:00:01",
		"2s advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
		"2s ask 2001:db8::1:2:3 by fe80::ff:fe00:1 from 02:00:00:00:00:01",
		"3.5s advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
		"3.5s ask 2001:db8::1:2:3 by fe80::ff:fe00:1 from 02:00:00:00:00:01",
		"5s advertise 2001:db8::1:2:3 at 02:00:00:00:00:01",
		"5s ask 2001:db8::1:2:3 by fe80::ff:fe00:1 from 02:00:00:00:00:01",
	}
	if diff := cmp.Diff(want, sent(m, start.Add(time.Hour))); diff != "" {
		t.Errorf("sent without refresh (-want +got):\n%s", diff)
	}
}

func TestBurstRestarts(t *testing.T) {
	t.Parallel()
	moved := eth0
	renewed := eth0
	moved.MAC = secondMAC
	renewed.Index = 9
	tests := []struct {
		name   string
		change func(m *Machine, now time.Time, set func(...Interface))
		want   []string // sent in the first 100 ms after the change
	}{
		{"nothing changed", func(_ *Machine, _ time.Time, set func(...Interface)) { set(eth0) }, nil},
		{"link down", func(_ *Machine, _ time.Time, set func(...Interface)) { set() }, nil},
		{"another interface came", func(_ *Machine, _ time.Time, set func(...Interface)) { set(eth0, eth1) },
			[]string{"10s request 192.0.2.1 at 02:00:00:00:00:02", "10s reply 192.0.2.1 at 02:00:00:00:00:02"}},
		{"link up again", func(_ *Machine, _ time.Time, set func(...Interface)) { set(); set(eth0) },
			[]string{"10s request 192.0.2.1 at 02:00:00:00:00:01", "10s reply 192.0.2.1 at 02:00:00:00:00:01"}},
		{"new mac", func(_ *Machine, _ time.Time, set func(...Interface)) { set(moved) },
			[]string{"10s request 192.0.2.1 at 02:00:00:00:00:02", "10s reply 192.0.2.1 at 02:00:00:00:00:02"}},
		{"made anew", func(_ *Machine, _ time.Time, set func(...Interface)) { set(renewed) },
			[]string{"10s request 192.0.2.1 at 02:00:00:00:00:01", "10s reply 192.0.2.1 at 02:00:00:00:00:01"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := DefaultConfig()
			cfg.Refresh = 0
			m := New(cfg)
			now := start
			set := func(interfaces ...Interface) {
				w := desired()
				for _, l := range interfaces {
					w.VIPs = append(w.VIPs, on(ip4, l))
				}
				m.set(now, w)
			}
			set(eth0)
			now = start.Add(10 * time.Second)
			sent(m, now)
			tt.change(m, now, set)
			if diff := cmp.Diff(tt.want, sent(m, now.Add(100*time.Millisecond))); diff != "" {
				t.Errorf("sent (-want +got):\n%s", diff)
			}
		})
	}
}

// TestRefreshSpread: in one interval each address is refreshed once, and not all at the same time.
func TestRefreshSpread(t *testing.T) {
	t.Parallel()
	const addresses = 600
	cfg := DefaultConfig()
	m := New(cfg)
	m.set(start, manyVIPs(addresses/2))
	begin := start.Add(time.Minute)
	for now := m.Next(); now.Before(begin); now = m.Next() {
		m.Tick(now, nil)
	}
	times := map[netip.Addr][]time.Duration{}
	probes := 0
	perSecond := make([]int, 60)
	for now := m.Next(); now.Before(begin.Add(cfg.Refresh)); now = m.Next() {
		for _, p := range m.Tick(now, nil) {
			if p.claimed() == p.SenderIP {
				times[p.TargetIP] = append(times[p.TargetIP], now.Sub(begin))
				perSecond[now.Sub(begin)/time.Second]++
			} else {
				probes++
			}
		}
	}
	if len(times) != addresses || probes != addresses {
		t.Errorf("%d addresses refreshed and %d asked for, want %d", len(times), probes, addresses)
	}
	for ip, at := range times {
		if len(at) != 1 {
			t.Errorf("%v refreshed at %v", ip, at)
		}
	}
	if most := slices.Max(perSecond); most > 3*addresses/60 {
		t.Errorf("up to %d refreshes in one second: %v", most, perSecond)
	}
}

// TestNoCatchUpAfterPause: a process that was stopped does not send everything it missed.
func TestNoCatchUpAfterPause(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Refresh = 0
	m := New(cfg)
	m.set(start, desired(on(ip6, eth0)))
	m.Tick(start, nil)
	got := m.Tick(start.Add(4*time.Second), nil)
	if len(got) != 2 || got[0].Kind != Advertisement || got[1].Kind != Solicitation {
		t.Errorf("sent after the pause: %+v", got)
	}
	if got := m.Next(); !got.Equal(start.Add(5 * time.Second)) {
		t.Errorf("next at %v", got.Sub(start))
	}
}

// TestTickInBatches checks that a large takeover is sent in batches. Each IP gets its first packet before any gets a
// second, even if repeats become due meanwhile.
func TestTickInBatches(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	w := manyVIPs(8 * tickBatch)
	m.set(start, w)
	var got []netip.Addr
	for now := start; len(got) < len(w.VIPs); now = now.Add(50 * time.Millisecond) {
		part := m.Tick(now, nil)
		if len(part) == 0 || len(part) > 2*tickBatch {
			t.Fatalf("%d packets in one batch", len(part))
		}
		for _, p := range part {
			got = append(got, p.TargetIP)
		}
	}
	var want []netip.Addr
	for _, a := range w.VIPs {
		want = append(want, a.IP)
	}
	got = got[:len(want)]
	byFamily := func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() } // the protocols take turns in batches
	slices.SortStableFunc(want, byFamily)
	slices.SortStableFunc(got, byFamily)
	if diff := cmp.Diff(want, got, cmpAddr()); diff != "" {
		t.Errorf("announced (-want +got):\n%s", diff)
	}
}

// TestDefendInBurst: a defence starts with the request form, even if the address was about to send a reply.
func TestDefendInBurst(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	m.set(start, manyVIPs(tickBatch))
	first := m.Tick(start, nil)[0]
	m.defend(start, m.target(first.TargetIP, first.Interface))
	later := m.Tick(start, m.Tick(start, nil))
	i := slices.IndexFunc(later, func(p Packet) bool { return p.TargetIP == first.TargetIP })
	if i < 0 || later[i].Kind != ARPRequest {
		t.Errorf("the defence of %v does not start with a request", first.TargetIP)
	}
}

func TestIdleSchedule(t *testing.T) {
	t.Parallel()
	m := New(Config{})
	m.set(start, desired(on(ip4, eth0)))
	if got := m.Next(); !got.IsZero() {
		t.Errorf("without repeats and refresh there is work at %v", got)
	}
	if got, ok := m.Step(start, arpRequest(ip4)); !ok {
		t.Errorf("no answer: %+v", got)
	}
}

// setAnswerOnly gives a state machine ip4 and ip6 on eth0, with or without VIP.AnswerOnly.
func setAnswerOnly(m *Machine, now time.Time, answerOnly bool) {
	w := desired()
	for _, ip := range []netip.Addr{ip4, ip6} {
		w.VIPs = append(w.VIPs, VIP{IP: ip, Interface: eth0, AnswerOnly: answerOnly})
	}
	m.set(now, w)
}

// countAnnouncements returns how many of the packets are announcements.
func countAnnouncements(packets []Packet) (n int) {
	for i := range packets {
		if packets[i].isGratuitous() {
			n++
		}
	}
	return n
}

// TestAnswerOnlyEndsWithTakeover: only another node's announcement of an offered VIP ends the replies, and only until
// the offer is withdrawn.
func TestAnswerOnlyEndsWithTakeover(t *testing.T) {
	t.Parallel()
	announcement := func(ip netip.Addr, mac MAC) Packet {
		other := New(DefaultConfig())
		other.set(start, desired(on(ip, Interface{Index: eth0.Index, MAC: mac})))
		return other.Tick(start, nil)[0]
	}
	for _, request := range []Packet{arpRequest(ip4), solicitation(ip6)} {
		ip := request.TargetIP
		m := New(DefaultConfig())
		for _, step := range []struct {
			name        string
			offered     bool
			received    Packet
			wantReplies bool
		}{
			{name: "a node announces it without an offer", received: announcement(ip, otherMAC), wantReplies: true},
			{name: "another host announces it", offered: true, received: announcement(ip, clientMAC), wantReplies: true},
			{name: "a node announces it", offered: true, received: announcement(ip, otherMAC)},
			{name: "the offer is repeated", offered: true},
			{name: "the offer is withdrawn", wantReplies: true},
			{name: "it is offered again", offered: true, wantReplies: true},
		} {
			w := desired(VIP{IP: ip, Interface: eth0, AnswerOnly: step.offered})
			w.PeerMACs = []MAC{otherMAC}
			m.set(start, w)
			m.Step(start, step.received)
			if _, replies := m.Step(start, request); replies != step.wantReplies {
				t.Errorf("%v: after %s, it replies: %v, want %v", ip, step.name, replies, step.wantReplies)
			}
		}
	}
}

// TestAnswerOnly: a VIP that is offered to another node is answered for but not announced, not even by packets that
// were due just before. If it stays on this node, its burst restarts.
func TestAnswerOnly(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	setAnswerOnly(m, start, false)
	due := m.Tick(start, nil)
	if n := countAnnouncements(due); n != 3 {
		t.Fatalf("%d announcements at first, want 2 of IPv4 and one of IPv6: %+v", n, due)
	}
	setAnswerOnly(m, start, true)
	for i := range due {
		if m.ShouldSend(&due[i]) {
			t.Errorf("still to be sent: %+v", due[i])
		}
	}
	now := start
	for ; now.Before(start.Add(3 * time.Minute)); now = m.Next() {
		if ps := m.Tick(now, nil); countAnnouncements(ps) > 0 {
			t.Fatalf("after %v it announces %+v", now.Sub(start), ps)
		}
	}
	for _, q := range []Packet{arpRequest(ip4), solicitation(ip6)} {
		if _, ok := m.Step(now, q); !ok {
			t.Errorf("no answer about %v", q.TargetIP)
		}
	}
	setAnswerOnly(m, now, false)
	for _, at := range DefaultConfig().Repeats {
		ps := m.Tick(now.Add(at), nil)
		if n := countAnnouncements(ps); n != 3 {
			t.Errorf("%v after the end of AnswerOnly there are %d announcements, want 3", at, n)
		}
		for i := range ps {
			if !m.ShouldSend(&ps[i]) {
				t.Errorf("not to be sent: %+v", ps[i])
			}
		}
	}
}

// Where the network drops NDP, liveness probes are ARP, and never pause. Refreshes go on anyway.
func TestRefreshDuringLivenessProbes(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	m.set(start, manyVIPs(1))
	refreshes := 0
	for elapsed := time.Duration(0); elapsed < 3*time.Minute; elapsed += 200 * time.Millisecond {
		now := start.Add(elapsed)
		m.AdmitProbe(now, &Packet{TargetIP: netip.MustParseAddr("192.0.2.254")})
		for _, p := range m.Tick(now, nil) {
			if elapsed > time.Minute && p.TargetIP.Is4() {
				refreshes++
			}
		}
	}
	if refreshes == 0 {
		t.Error("no ARP packet in two minutes")
	}
}

// On a node with thousands of VIPs, refreshes use up their budget all the time. A new VIP must still send its burst.
func TestBurstAmongRefreshes(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	w := manyVIPs(4000)
	m.set(start, w)
	now := start.Add(5*time.Minute + 300*time.Millisecond)
	sent(m, now)

	w.VIPs = append(w.VIPs, on(netip.MustParseAddr("198.51.100.1"), eth0))
	m.set(now, w)
	announcements := slices.DeleteFunc(sent(m, now.Add(6*time.Second)), func(line string) bool {
		return !strings.Contains(line, "reply 198.51.100.1 ")
	})
	if len(announcements) != len(m.cfg.Repeats) {
		t.Errorf("got %q, want one for each of %v", announcements, m.cfg.Repeats)
	}
}

// Refreshes that wait for the budget wake the node about once a second, and use all of it.
func TestWakeupsForRefreshes(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	m.set(start, manyVIPs(10_000))
	from := start.Add(5 * time.Minute)
	sent(m, from)

	const seconds = 60
	wakeups := map[time.Time]bool{}
	packets := 0
	for now := m.Next(); now.Before(from.Add(seconds * time.Second)); now = m.Next() {
		wakeups[now] = true
		packets += len(m.Tick(now, nil))
	}
	bothProtocols := 2 * m.cfg.Rate / 20
	if len(wakeups) > 2*seconds || packets < bothProtocols*(seconds-1) {
		t.Errorf("%d wakeups sent %d packets in %d seconds", len(wakeups), packets, seconds)
	}
}

// Proxied VIPs send no refreshes, so they must not raise the limit for repeats.
func TestProxiesLeaveRepeatsQuiet(t *testing.T) {
	t.Parallel()
	m := New(DefaultConfig())
	w := manyVIPs(1000)
	for i := range w.VIPs {
		w.VIPs[i].ProxyFor = MAC{2, 0, 0, 0, 0, 99}
	}
	for i := range byte(4) {
		w.VIPs = append(w.VIPs, on(netip.AddrFrom4([4]byte{198, 51, 100, i + 1}), eth0))
	}
	m.set(start, w)
	if packets := sent(m, start.Add(time.Second)); len(packets) != quietRate {
		t.Errorf("got %d packets in the first second, want %d", len(packets), quietRate)
	}
}
