// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

func spansOf(tails []uint32) []ipspan.Span {
	cover := ipspan.Cover{Limit: maxSpans}
	for _, tail := range tails {
		cover.Add(tail)
	}
	return cover.Spans()
}

func TestSpans(t *testing.T) {
	t.Parallel()
	const top = math.MaxUint32
	tests := []struct {
		name   string
		values []uint32
		want   [][2]uint32
	}{
		{"none", nil, nil},
		{"one", []uint32{7}, [][2]uint32{{7, 7}}},
		{"one, twice", []uint32{7, 7}, [][2]uint32{{7, 7}}},
		{"as many as may be", []uint32{1, 3, 5, 7}, [][2]uint32{{1, 1}, {3, 3}, {5, 5}, {7, 7}}},
		{"the widest gaps stay", []uint32{33, 1, 3, 10, 12, 30, 50}, [][2]uint32{{1, 3}, {10, 12}, {30, 33}, {50, 50}}},
		{"gaps of one width", []uint32{1, 3, 5, 7, 9}, [][2]uint32{{1, 1}, {3, 3}, {5, 5}, {7, 9}}},
		{"the ends", []uint32{0, top}, [][2]uint32{{0, 0}, {top, top}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var got [][2]uint32
			for _, s := range spansOf(tt.values) {
				got = append(got, [2]uint32{s.Low, s.High})
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("spans (-want +got):\n%s", diff)
			}
		})
	}
}

// newVM loads a program, without what the interpreter does not know: the kind of receiver, which it takes to be us.
func newVM(t *testing.T, program []bpf.Instruction) *bpf.VM {
	t.Helper()
	for i, ins := range program {
		if ins == (bpf.LoadExtension{Num: bpf.ExtType}) {
			program[i] = bpf.LoadConstant{Dst: bpf.RegA, Val: unix.PACKET_HOST}
		}
	}
	vm, err := bpf.NewVM(program)
	if err != nil {
		t.Fatal(err)
	}
	return vm
}

func passes(t *testing.T, vm *bpf.VM, frame []byte) bool {
	t.Helper()
	n, err := vm.Run(frame)
	if err != nil {
		t.Fatal(err)
	}
	return n > 0
}

// TestFilterAgainstSpans runs the program for random spans, many and few, with requests from and for random addresses,
// and compares with a look into the list.
func TestFilterAgainstSpans(t *testing.T) {
	t.Parallel()
	seed := seeds.First(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		var values []uint32
		for range rng.IntN(200) {
			values = append(values, rng.Uint32N(500)+rng.Uint32N(2)*(math.MaxUint32-500))
		}
		spans := spansOf(values)
		if len(spans) > maxSpans {
			t.Fatalf("seed %d: %d spans", seed, len(spans))
		}
		within := func(v uint32) bool {
			return slices.ContainsFunc(spans, func(s ipspan.Span) bool { return s.Low <= v && v <= s.High })
		}
		for _, v := range values {
			if !within(v) {
				t.Fatalf("seed %d: %d is in none of %v", seed, v, spans)
			}
		}
		arp := newVM(t, filterARP(spans))
		ndp := newVM(t, filterNDP(spans))
		for range 100 {
			target := rng.Uint32N(600) + rng.Uint32N(2)*(math.MaxUint32-600)
			sender := rng.Uint32N(600) + rng.Uint32N(2)*(math.MaxUint32-600)
			want := within(target) || within(sender)
			if got := passes(t, arp, arpFrame(ipv4(target), ipv4(sender))); got != want {
				t.Fatalf("seed %d: ARP for %d from %d passes %v: %v", seed, target, sender, spans, got)
			}
			if got := passes(t, ndp, ndpFrame(ipv6(target), ipv6(sender))); got != want {
				t.Fatalf("seed %d: NDP for %d from %d passes %v: %v", seed, target, sender, spans, got)
			}
		}
	}
}

func ipv4(v uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(v >> 24), byte(v >> 16), byte(v >> 8), byte(v)})
}

func ipv6(v uint32) netip.Addr {
	return netip.AddrFrom16(
		[16]byte{0: 0x20, 1: 1, 12: byte(v >> 24), 13: byte(v >> 16), 14: byte(v >> 8), 15: byte(v)},
	)
}

func arpFrame(target, sender netip.Addr) []byte {
	return frameOf(
		&l2.Packet{
			Kind:      l2.ARPRequest,
			Dst:       broadcast(),
			Src:       otherMAC,
			SenderMAC: otherMAC,
			SenderIP:  sender,
			TargetIP:  target,
		},
	)
}

func ndpFrame(target, sender netip.Addr) []byte {
	return frameOf(
		&l2.Packet{
			Kind:      l2.Solicitation,
			Src:       otherMAC,
			SenderMAC: otherMAC,
			SenderIP:  sender,
			TargetIP:  target,
			DestIP:    target,
		},
	)
}

// TestFilterRejects checks that only ARP and NDP pass, even for our IPs.
func TestFilterRejects(t *testing.T) {
	t.Parallel()
	edit := func(b []byte, at int, values ...byte) []byte { copy(b[at:], values); return b }
	all := []ipspan.Span{{Low: 0, High: math.MaxUint32}}
	arp := func() []byte { return arpFrame(vip4, far4.Addr()) }
	ndp := func() []byte { return ndpFrame(vip6, far6.Addr()) }
	tests := []struct {
		name    string
		program []bpf.Instruction
		frame   []byte
		want    bool
	}{
		{"arp request", filterARP(all), arp(), true},
		{"arp reply", filterARP(all), edit(arp(), 21, 2), true},
		{"cut arp", filterARP(all), arp()[:41], false},
		{"no spans", filterARP(nil), arp(), false},
		{"solicitation", append(onlyICMP(), filterNDP(all)...), ndp(), true},
		{"advertisement", append(onlyICMP(), filterNDP(all)...), edit(ndp(), 54, 136), true},
		{"router advertisement", append(onlyICMP(), filterNDP(all)...), edit(ndp(), 54, 134), false},
		{"redirect", append(onlyICMP(), filterNDP(all)...), edit(ndp(), 54, 137), false},
		{"udp", append(onlyICMP(), filterNDP(all)...), edit(ndp(), 20, 17), false},
		{"through a router", append(onlyICMP(), filterNDP(all)...), edit(ndp(), 21, 254), false},
		{"cut solicitation", append(onlyICMP(), filterNDP(all)...), ndp()[:77], false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if got := passes(t, newVM(t, tt.program), tt.frame); got != tt.want {
				t.Errorf("passes: %v", got)
			}
		})
	}
}

// TestFilterTracksVIPs checks that the filter follows VIP changes without interrupting the remaining VIPs.
func TestFilterTracksVIPs(t *testing.T) {
	t.Parallel()
	_, far := vethPair(t, "follow0")
	d := running(t, silent())
	l := localInterface(t, "follow0")
	var ips []netip.Addr
	for i := range 400 { // more gaps than spans
		ips = append(ips, netip.AddrFrom4([4]byte{198, 51, byte(i / 10), byte(i % 10 * (i%3 + 1))}))
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	d.set(own(l, ips[0]))
	w := newWire(t, far, arp)
	w.ready(t, ips[0])
	for n := 1; n <= len(ips); n += 37 {
		d.set(own(l, ips[:n]...))
		w.send(t, w.request(ips[0]))
		w.await(t, l2.ARPReply, ips[0]) // to one request
		w.ready(t, ips[n-1])
	}
}

// TestFilterInKernel checks that packets for other IPs or interfaces do not wake the process. Packets whose target or
// sender is a VIP do.
func TestFilterInKernel(t *testing.T) {
	t.Parallel()
	host, far := vethPair(t, "inkernel0")
	pod := netns.New(t)
	connect(t, host, "inkernel1", pod)
	l := localInterface(t, "inkernel0")
	for _, tt := range []struct {
		protocol int
		own, not netip.Addr
		frame    func(target, sender netip.Addr) []byte
	}{
		{arp, vip4, vip4.Next(), arpFrame},
		{ip6, vip6, vip6.Next(), func(target, sender netip.Addr) []byte {
			frame := ndpFrame(target, sender)
			copy(frame, []byte{0x33, 0x33, 0, 0, 0, 1})
			return frame
		}},
	} {
		p, err := openSocket(tt.protocol)
		if err != nil {
			t.Fatal(err)
		}
		input := newFilterInput()
		input.update(tt.own, true)
		if err := p.setFilter(input.passList([]int{l.Index}, false)); err != nil {
			t.Fatal(err)
		}
		seen := make(chan l2.Packet, 100)
		go p.serve(func(_ int, in []byte) []byte {
			if p, err := parseFrame(in); err == nil {
				seen <- p
			}
			return nil
		})
		newWire(t, pod, tt.protocol).write(t, tt.frame(tt.own, tt.own))
		w := newWire(t, far, tt.protocol)
		for range 50 {
			w.write(t, tt.frame(tt.not, tt.not))
		}
		w.write(t, tt.frame(tt.not, tt.own))
		w.write(t, tt.frame(tt.own, tt.not))
		for _, want := range []netip.Addr{tt.not, tt.own} {
			if got := <-seen; got.TargetIP != want {
				t.Errorf("protocol %#x: a request for %v passed, want %v", tt.protocol, got.TargetIP, want)
			}
		}
		p.close()
	}
}
