// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"encoding/hex"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/l2"
)

var (
	sample4, sample6 = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1:2:3")
	sampleLink       = l2.Interface{Name: "eth0", Index: 2, MAC: l2.MAC{2, 0, 0, 0, 0, 1}}
	sampleClient     = l2.Interface{Index: 2, MAC: l2.MAC{2, 0, 0, 0, 0, 0xc}}
	sampleTime       = time.Unix(1_000_000, 0)
)

func owning(probe l2.ProbeMode) *l2.Machine {
	m := l2.New(l2.DefaultConfig())
	m.Set(
		sampleTime,
		l2.Desired{
			VIPs: l2.VIPsOf([]l2.VIP{
				{IP: sample4, Interface: sampleLink, Probe: probe},
				{IP: sample6, Interface: sampleLink, Probe: probe},
			}...),
		},
	)
	return m
}

func arpRequest(ip netip.Addr) l2.Packet {
	return l2.NewRequest(sampleClient, netip.MustParseAddr("192.0.2.200"), ip, l2.MAC{})
}

func solicitation(ip netip.Addr) l2.Packet {
	return l2.NewRequest(sampleClient, netip.MustParseAddr("fe80::c"), ip, l2.MAC{})
}

func with(p l2.Packet, edit func(*l2.Packet)) l2.Packet {
	edit(&p)
	return p
}

// samples returns one packet of each form that is sent or received.
func samples() []l2.Packet {
	m := owning(l2.NoProbe)
	out := m.Tick(sampleTime, nil)
	out = append(out, m.Tick(sampleTime.Add(time.Second), nil)...)
	for _, in := range []l2.Packet{
		arpRequest(sample4), solicitation(sample6),
		with(solicitation(sample6), func(p *l2.Packet) {
			p.SenderIP = netip.IPv6Unspecified()
			p.SenderMAC = l2.MAC{}
		}),
	} {
		answer, _ := m.Step(sampleTime, in)
		out = append(out, in, answer)
	}
	for i := range out {
		out[i].Interface = 0 // not on the wire
	}
	return out
}

func TestFrameRoundTrip(t *testing.T) {
	t.Parallel()
	for _, want := range samples() {
		frame := frameOf(&want)
		padded := append(frame, make([]byte, 20)...) // short frames are padded on Ethernet
		got, err := parseFrame(padded)
		if err != nil {
			t.Errorf("%+v: %v", want, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("round trip (-want +got):\n%s", diff)
		}
	}
}

// TestFrameBytes compares with frames written down by hand from the RFCs.
func TestFrameBytes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		packet l2.Packet
		want   string
	}{
		{"arp request", arpRequest(sample4), `
			ffffffffffff 02000000000c 0806
			0001 0800 06 04 0001 02000000000c c00002c8 000000000000 c0000201
			000000000000000000000000000000000000`},
		{"solicitation", solicitation(sample6), `
			3333ff020003 02000000000c 86dd
			60000000 0020 3a ff fe80000000000000000000000000000c ff0200000000000000000001ff020003
			87 00 4b42 00000000 20010db8000000000000000100020003 01 01 02000000000c`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			want := strings.Join(strings.Fields(tt.want), "")
			if diff := cmp.Diff(want, hex.EncodeToString(frameOf(&tt.packet))); diff != "" {
				t.Errorf("frame (-want +got):\n%s", diff)
			}
		})
	}
}

func TestParseFrameRejects(t *testing.T) {
	t.Parallel()
	arp := arpRequest(sample4)
	ndp := solicitation(sample6)
	dad := with(ndp, func(p *l2.Packet) { p.SenderIP = netip.IPv6Unspecified() }) // with the option, against the rule
	edit := func(p l2.Packet, offset int, values ...byte) []byte {
		b := frameOf(&p)
		copy(b[offset:], values)
		return b
	}
	fixed := func(b []byte) []byte { // with a correct checksum
		b[56] = 0
		b[57] = 0
		sum := icmpChecksum(b[22:])
		b[56] = byte(sum >> 8)
		b[57] = byte(sum)
		return b
	}
	tests := []struct {
		name  string
		frame []byte
	}{
		{"empty", nil},
		{"no payload", edit(arp, 0)[:14]},
		{"cut arp", edit(arp, 0)[:41]},
		{"other protocol", edit(arp, 12, 0x08, 0x00)},
		{"arp for tokens", edit(arp, 14, 0, 6)},
		{"arp with long addresses", edit(arp, 18, 8)},
		{"reverse arp", edit(arp, 21, 3)},
		{"arp from a group", edit(arp, 22, 1)},
		{"cut ipv6 header", edit(ndp, 0)[:53]},
		{"cut ipv6 payload", edit(ndp, 0)[:85]},
		{"version 4", edit(ndp, 14, 0x40)},
		{"udp", edit(ndp, 20, 17)},
		{"through a router", edit(ndp, 21, 254)},
		{"from a group", edit(ndp, 22, 0xff)},
		{"echo request", fixed(edit(ndp, 54, 128))},
		{"code", fixed(edit(ndp, 55, 1))},
		{"checksum", edit(ndp, 56, 0, 0)},
		{"target is a group", fixed(edit(ndp, 62, 0xff))},
		{"option without length", fixed(edit(ndp, 79, 0))},
		{"option too long", fixed(edit(ndp, 79, 2))},
		{"option with a group", fixed(edit(ndp, 80, 3))},
		{"icmp too short", edit(ndp, 18, 0, 20)},
		{"duplicate detection with source option", edit(dad, 0)},
		{"duplicate detection outside the group", fixed(edit(with(dad, func(p *l2.Packet) {
			p.SenderMAC = l2.MAC{}
			p.DestIP = netip.IPv6LinkLocalAllNodes()
		}), 0))},
		{"solicited to all", edit(with(ndp, func(p *l2.Packet) {
			p.Kind = l2.Advertisement
			p.Solicited = true
			p.DestIP = netip.IPv6LinkLocalAllNodes()
		}), 0)},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if p, err := parseFrame(tt.frame); err == nil {
				t.Errorf("got %+v, want an error", p)
			}
		})
	}
}

// FuzzParseFrame: no frame makes the decoder or the state machine panic, what is understood survives a round trip, and
// an answer is always a valid packet to the asker from our MAC.
func FuzzParseFrame(f *testing.F) {
	for _, p := range samples() {
		f.Add(frameOf(&p))
	}
	mapped := l2.NewRequest(
		sampleLink,
		netip.MustParseAddr("::ffff:192.0.2.1"),
		netip.MustParseAddr("2001:db8::1"),
		l2.MAC{},
	)
	f.Add(frameOf(&mapped))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, frame []byte) {
		p, err := parseFrame(frame)
		if err != nil {
			return
		}
		again, err := parseFrame(frameOf(&p))
		if err != nil || again != p {
			t.Fatalf("round trip of %+v: %+v, %v", p, again, err)
		}
		ip, mac := p.Claim()
		request := l2.NewRequest(sampleLink, netip.Addr{}, ip, mac) // any sender may get a liveness probe
		frameOf(&request)
		p.Interface = sampleLink.Index
		probing := owning(l2.ProbeAll)
		if answer, ok := probing.Step(sampleTime, p); ok {
			t.Fatalf("answer while probing: %+v", answer)
		}
		m := owning(l2.NoProbe)
		answer, ok := m.Step(sampleTime, p)
		if !ok {
			return
		}
		got, err := parseFrame(frameOf(&answer))
		fromOurMAC := got.Src == sampleLink.MAC && got.SenderMAC == sampleLink.MAC
		if err != nil || !fromOurMAC || got.SenderIP != p.TargetIP {
			t.Fatalf("answer to %+v: %+v, %v", p, got, err)
		}
	})
}
