// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// splitMessages splits bytes into messages.
func splitMessages(t *testing.T, b []byte) [][]byte {
	t.Helper()
	var out [][]byte
	for len(b) > 0 {
		n := int(binary.BigEndian.Uint16(b[16:]))
		validLength := n >= 19 && n <= 4096 && n <= len(b)
		if !validLength || !bytes.Equal(b[:16], bytes.Repeat([]byte{0xff}, 16)) {
			t.Fatalf("a message of %d bytes, %d are left", n, len(b))
		}
		out = append(out, b[:n])
		b = b[n:]
	}
	return out
}

func encoded(t *testing.T, e *encoder, m bgp.Message) [][]byte {
	t.Helper()
	b, n, err := e.encode(nil, m)
	if err != nil {
		t.Fatal(err)
	}
	out := splitMessages(t, b)
	if len(out) != n {
		t.Errorf("%d messages are counted as %d", len(out), n)
	}
	return out
}

func TestOpenRoundTrip(t *testing.T) {
	t.Parallel()
	for _, o := range []bgp.Open{
		{
			Version: 4, AS: 64512, Hold: 90 * time.Second, RouterID: netip.MustParseAddr("192.0.2.1"), V4: true,
			FourByteAS: true,
		},
		{
			Version: 4, AS: 4200000001, Hold: 3 * time.Second, RouterID: netip.MustParseAddr("192.0.2.1"), V6: true,
			FourByteAS: true,
		},
		{
			Version: 4, AS: 1, RouterID: netip.MustParseAddr("1.2.3.4"), V4: true, V6: true, FourByteAS: true,
			ExtendedNextHop: true,
		},
		{Version: 4, AS: 1, RouterID: netip.MustParseAddr("1.2.3.4"), V6: true, FourByteAS: true, ExtendedParameters: true},
	} {
		b := encoded(t, &encoder{}, o)[0]
		got, err := decode(bgp.TypeOpen, b[19:])
		if err != nil {
			t.Fatal(err)
		}
		o.RestartHelper = true // every OPEN that is sent has the capability
		if diff := cmp.Diff(o, got, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

// TestOpenWithoutCapabilities: without capabilities a router speaks IPv4 and two-byte AS.
func TestOpenWithoutCapabilities(t *testing.T) {
	t.Parallel()
	got, err := decode(bgp.TypeOpen, []byte{4, 0xfc, 0x58, 0, 90, 10, 0, 0, 1, 0})
	want := bgp.Open{Version: 4, AS: 64600, Hold: 90 * time.Second, RouterID: netip.MustParseAddr("10.0.0.1"), V4: true}
	if err != nil || got != want {
		t.Errorf("%+v, error %v; want %+v", got, err, want)
	}
}

// extendedOpen returns the body of an OPEN in the format of RFC 9072, with 276 bytes of optional parameters.
func extendedOpen() []byte {
	return slices.Concat(
		[]byte{4, 0x5b, 0xa0, 0, 90, 10, 0, 0, 1, 255, 255, 1, 20},
		[]byte{99, 0, 1, 0},                 // an unknown parameter
		[]byte{2, 1, 13},                    // 269 bytes of capabilities:
		[]byte{200, 255}, make([]byte, 255), // an unknown one of the maximum length,
		[]byte{1, 4, 0, 2, 0, 1},           // IPv6 unicast,
		[]byte{65, 4, 0xfa, 0x56, 0xea, 1}, // and a four-byte AS number
	)
}

func TestExtendedOpen(t *testing.T) {
	t.Parallel()
	want := bgp.Open{
		Version: 4, AS: 4200000001, Hold: 90 * time.Second, RouterID: netip.MustParseAddr("10.0.0.1"),
		V6: true, FourByteAS: true, ExtendedParameters: true,
	}
	body := extendedOpen()
	for _, shortLength := range []byte{1, 255} {
		body[openFixedSize] = shortLength
		if got, err := decode(bgp.TypeOpen, body); err != nil || got != want {
			t.Errorf("one-byte length %d: %+v, error %v; want %+v", shortLength, got, err, want)
		}
	}
	for size := range body {
		if got, err := decode(bgp.TypeOpen, body[:size]); err == nil {
			t.Errorf("the first %d bytes are accepted as %+v", size, got)
		}
	}
	body[openFixedSize+3]-- // the last parameter now overruns the total length
	if got, err := decode(bgp.TypeOpen, body); err == nil {
		t.Errorf("an overlong parameter is accepted as %+v", got)
	}
}

// TestUpdates reads what is sent with the library, as a router would.
func TestUpdates(t *testing.T) {
	t.Parallel()
	v4 := []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}
	v6 := []netip.Prefix{netip.MustParsePrefix("2001:db8:ff::/64")}
	attributes := bgp.Attributes{
		LocalPref:   200,
		Communities: []uint32{1, bgp.GracefulShutdown},
		Large:       []model.LargeCommunity{{Global: 1, Local1: 2, Local2: 3}},
		Bandwidth:   125000,
	}
	standby := bgp.Update{
		Attributes: bgp.Attributes{Prepend: 2, MED: 50},
		Family:     model.IPv4,
		NextHop:    netip.MustParseAddr("192.0.2.1"),
		Prefixes:   v4,
	}
	tests := []struct {
		name    string
		encoder encoder
		message bgp.Message
		want    string
	}{
		{
			"external", encoder{localAS: 4200000001, fourByteAS: true},
			bgp.Update{
				Attributes: attributes, Family: model.IPv4, NextHop: netip.MustParseAddr("192.0.2.1"), Prefixes: v4,
			},
			"[198.51.100.1/32] {Origin: i} {AsPath: 4200000001} {Nexthop: 192.0.2.1} {Communities: " +
				"0:1, planned-shut} {Extcomms: [23456:125000]} {LargeCommunity: [ 1:2:3]}",
		},
		{
			"internal", encoder{localAS: 64512, internal: true, fourByteAS: true},
			bgp.Update{
				Attributes: attributes, Family: model.IPv4, NextHop: netip.MustParseAddr("192.0.2.1"), Prefixes: v4,
			},
			"[198.51.100.1/32] {Origin: i} {AsPath: } {Nexthop: 192.0.2.1} {LocalPref: 200} {Communities: " +
				"0:1, planned-shut} {Extcomms: [64512:125000]} {LargeCommunity: [ 1:2:3]}",
		},
		{
			"router with two-byte AS", encoder{localAS: 4200000001},
			bgp.Update{Family: model.IPv4, NextHop: netip.MustParseAddr("192.0.2.1"), Prefixes: v4},
			"[198.51.100.1/32] {Origin: i} {AsPath: 23456} {Nexthop: 192.0.2.1} 4200000001",
		},
		{
			"prepend and MED", encoder{localAS: 64512, fourByteAS: true}, standby,
			"[198.51.100.1/32] {Origin: i} {AsPath: 64512 64512 64512} {Nexthop: 192.0.2.1} {Med: 50}",
		},
		{
			"prepend and MED, internal", encoder{localAS: 64512, internal: true, fourByteAS: true}, standby,
			"[198.51.100.1/32] {Origin: i} {AsPath: } {Nexthop: 192.0.2.1} {Med: 50} {LocalPref: 0}",
		},
		{
			"prepend and MED, router with two-byte AS", encoder{localAS: 4200000001}, standby,
			"[198.51.100.1/32] {Origin: i} {AsPath: 23456 23456 23456} {Nexthop: 192.0.2.1} {Med: 50} " +
				"4200000001 4200000001 4200000001",
		},
		{
			"IPv6", encoder{localAS: 64512, fourByteAS: true},
			bgp.Update{Family: model.IPv6, NextHop: netip.MustParseAddr("2001:db8::1"), Prefixes: v6},
			"[] {MpReach(ipv6-unicast): {Nexthop: 2001:db8::1, NLRIs: [2001:db8:ff::/64]}} {Origin: i} {AsPath: 64512}",
		},
		{
			"IPv4 over IPv6", encoder{localAS: 64512, fourByteAS: true},
			bgp.Update{
				Family: model.IPv4, NextHop: netip.MustParseAddr("2001:db8::1"),
				LinkLocal: netip.MustParseAddr("fe80::1"), Prefixes: v4,
			},
			"[] {MpReach(ipv4-unicast): {Nexthop: 2001:db8::1, NLRIs: [198.51.100.1/32]}} {Origin: i} {AsPath: 64512}",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			messages := encoded(t, &tt.encoder, tt.message)
			if len(messages) != 1 {
				t.Fatalf("%d messages", len(messages))
			}
			m, err := packet.ParseBGPMessage(messages[0])
			if err != nil {
				t.Fatal(err)
			}
			u := m.Body.(*packet.BGPUpdate)
			got := ""
			for _, a := range u.PathAttributes {
				got += " " + a.String()
			}
			nlri := "["
			for _, p := range u.NLRI {
				nlri += p.String()
			}
			if diff := cmp.Diff(tt.want, nlri+"]"+got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestManyPrefixes: large groups become several messages, and nothing is lost.
func TestManyPrefixes(t *testing.T) {
	t.Parallel()
	e := encoder{localAS: 64512, fourByteAS: true}
	for _, f := range []model.Family{model.IPv4, model.IPv6} {
		var prefixes []netip.Prefix
		want := map[string]bool{}
		for i := range 5000 {
			p := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 32)
			if f == model.IPv6 {
				p = netip.PrefixFrom(netip.AddrFrom16([16]byte{0x20, 1, 14: byte(i >> 8), 15: byte(i)}), 128)
			}
			prefixes = append(prefixes, p)
			want[p.String()] = true
		}
		next := netip.MustParseAddr("192.0.2.1")
		if f == model.IPv6 {
			next = netip.MustParseAddr("2001:db8::1")
		}
		many := make([]uint32, 250)
		large := make([]model.LargeCommunity, 200)
		for _, m := range []bgp.Message{
			bgp.Update{
				Family: f, NextHop: next, Prefixes: prefixes,
				Attributes: bgp.Attributes{Communities: many, Large: large, Prepend: 32, MED: 1},
			},
			bgp.Update{Family: f, Prefixes: prefixes},
		} {
			if diff := cmp.Diff(want, decodedPrefixes(t, &e, m)); diff != "" {
				t.Errorf("%s, %T (-want +got):\n%s", f, m, diff)
			}
		}
	}
}

// decodedPrefixes encodes an Update, and returns the set of prefixes that GoBGP finds in the messages.
func decodedPrefixes(t *testing.T, e *encoder, m bgp.Message) map[string]bool {
	t.Helper()
	got := map[string]bool{}
	for _, b := range encoded(t, e, m) {
		parsed, err := packet.ParseBGPMessage(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range prefixesIn(parsed.Body.(*packet.BGPUpdate)) {
			got[p] = true
		}
	}
	return got
}

func prefixesIn(u *packet.BGPUpdate) (out []string) {
	for _, p := range append(u.NLRI, u.WithdrawnRoutes...) {
		out = append(out, p.String())
	}
	for _, a := range u.PathAttributes {
		switch a := a.(type) {
		case *packet.PathAttributeMpReachNLRI:
			for _, p := range a.Value {
				out = append(out, p.String())
			}
		case *packet.PathAttributeMpUnreachNLRI:
			for _, p := range a.Value {
				out = append(out, p.String())
			}
		}
	}
	return out
}

// FuzzDecode: no message can crash the process.
func FuzzDecode(f *testing.F) {
	b, _, err := (&encoder{}).encode(
		nil,
		bgp.Open{
			AS:              4200000001,
			RouterID:        netip.MustParseAddr("1.2.3.4"),
			V4:              true,
			V6:              true,
			FourByteAS:      true,
			ExtendedNextHop: true,
			GracefulRestart: true,
		},
	)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(byte(1), b[19:])
	f.Add(byte(1), extendedOpen())
	f.Add(byte(1), []byte{4, 0, 1, 0, 90, 10, 0, 0, 1, 255, 255, 0, 0})
	f.Add(byte(1), []byte{4, 0, 1, 0, 90, 10, 0, 0, 1, 255, 255, 0, 5, 2, 0, 2, 65, 4})
	f.Add(byte(3), []byte{6, 2, 3, 'b', 'y', 'e'})
	f.Add(byte(5), []byte{0, 1, 0, 1})
	f.Add(byte(2), []byte{0, 0, 0, 7, 0xc0, 17, 6, 2, 1, 0, 0})
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		msg, err := decode(bgp.MessageType(kind), body)
		if (msg == nil) == (err == nil) {
			t.Fatalf("message %v, error %v", msg, err)
		}
	})
}
