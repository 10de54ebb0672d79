// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

var (
	ip     = netip.MustParseAddr
	prefix = netip.MustParsePrefix
	equal  = cmp.Options{
		cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}, netip.AddrPort{}),
		cmpopts.EquateEmpty(),
	}
)

// sampleMessage uses every field.
func sampleMessage() *replication.Message {
	interfaces := []replication.NICRecord{
		{
			Name:  "eth0",
			MAC:   l2.MAC{2, 0, 0, 0, 0, 1},
			Up:    true,
			Addrs: []netip.Prefix{prefix("192.0.2.11/24"), prefix("fe80::1/64")},
		},
		{Name: "eth1", Isolated: true},
	}
	return &replication.Message{
		Sender: "n1", Clock: 1 << 61, Echo: 7, Monitoring: true, Digest: 1 << 63, SyncReply: true, Forward: true,
		Checksums: &replication.Checksums{1, 2, 1 << 63},
		Records: []replication.NodeRecord{
			{Node: "n1", Version: 1 << 40, Stage: replication.StageReady, Interfaces: interfaces},
			{Node: "n2", Version: 1},
		},
		Claims: []replication.Claim{
			{
				VIP: ip("192.0.2.1"), Epoch: 1, Owner: "n1", Announced: true, ServiceID: 1 << 63,
				PreviousOwners: replication.NewPreviousOwners("n2", "n3"),
			},
			{
				VIP: ip("2001:db8::1"), Epoch: 300, Owner: "n3", OfferedTo: "n2",
				NoCandidates: true, PartitionSize: 3,
			},
			{VIP: ip("192.0.2.3"), Epoch: 2},
		},
	}
}

func samplePage(client, server string, n int) connreset.Page {
	conn := model.Connection{Client: netip.MustParseAddrPort(client), Server: netip.MustParseAddrPort(server)}
	return connreset.Page{Index: 300, Count: 601, Connections: slices.Repeat([]model.Connection{conn}, n)}
}

// sampleHello uses every field that is sent.
func sampleHello() *controlplane.Hello {
	return &controlplane.Hello{
		Node: controlplane.Node{
			Name: "cp1", Addr: ip("192.0.2.11"), Best: controlplane.Ready, Worst: controlplane.NotResponding,
			Serving: true, PreviousOwner: true, Ineligible: true, Routed: true, Interface: "eth0", Problem: "none",
			NoLocalRoutes: true,
		},
		Addresses: []netip.Addr{ip("192.0.2.9"), ip("2001:db8::9")},
		Clock:     1 << 60,
		Echo:      -1,
		Page:      samplePage("[2001:db8::7]:40000", "[2001:db8::9]:6443", 1),
	}
}

// decodeAny decodes a payload of any known type.
func decodeAny(payload []byte) (any, error) {
	d := NewDecoder()
	event, err := d.Decode(payload)
	if errors.Is(err, ErrUnknownType) {
		return d.decodeHello(payload)
	}
	return event.Message, err
}

// encodeAny returns the payloads for a result of decodeAny.
func encodeAny(msg any) [][]byte {
	if hello, ok := msg.(*controlplane.Hello); ok {
		return [][]byte{encodeHello(hello)}
	}
	return EncodeMessage(msg.(*replication.Message))
}

func samples() []any {
	return []any{
		sampleMessage(),
		sampleHello(),
	}
}

func expectDecoded(t *testing.T, want any, payload []byte) {
	t.Helper()
	got, err := decodeAny(payload)
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("error %v (-want +got):\n%s", err, diff)
	}
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	notUTF8 := sampleMessage()
	notUTF8.Records[0].Interfaces[0].Name = "eth\xff"
	withExtension := sampleMessage()
	withExtension.Records[0].Extension = "\x00\xff"
	withBond := sampleMessage()
	withBond.Records[0].Interfaces[0].RecoveryTime = 3300 * time.Millisecond
	withBond.Records[0].Interfaces[0].MemberMACs = []l2.MAC{{2, 0, 0, 0, 1, 1}}
	withDeadInterval := sampleMessage()
	withDeadInterval.DeadInterval = 2 * time.Second
	for _, want := range append(samples(), notUTF8, withExtension, withBond, withDeadInterval) {
		expectDecoded(t, want, encodeAny(want)[0])
	}
}

// TestStableEncoding: other versions of Herald send these bytes. A field may be added, but they must stay valid and
// keep their meaning.
func TestStableEncoding(t *testing.T) {
	t.Parallel()
	released := []string{
		"8201aa01626e31021b2000000000000000030704f5051b800000000000000006f507f50882a501626e31021b00000100" +
			"00000000030204f50582a4016465746830024602000000000103f5058245c000020b1851fe8000000000000000000000" +
			"0000000140a3016465746831024600000000000004f5a201626e3202010983a50144c00002010201051b800000000000" +
			"000006f50a82626e32626e33a7015020010db80000000000000000000000010219012c03626e3304626e3207f508f509" +
			"03a30144c0000203020203600a984001021b800000000000000000000000000000000000000000000000000000000000" +
			"000000000000000000000000000000000000000000000000000000000000000000000000000000",
		"8203af01636370310244c000020b038244c00002095020010db8000000000000000000000009041b1000000000000000" +
			"05200603070108f509f50af50bf50c64657468300d646e6f6e650ea30119012c021902590381825220010db800000000" +
			"00000000000000079c405220010db8000000000000000000000009192b0ff5",
	}
	for i, want := range samples() {
		payload, err := hex.DecodeString(released[i])
		if err != nil {
			t.Fatal(err)
		}
		expectDecoded(t, want, payload)
	}
}

// addFields adds unknown keys to every map in a CBOR item.
func addFields(item any) {
	switch item := item.(type) {
	case []any:
		for _, element := range item {
			addFields(element)
		}
	case map[any]any:
		for _, value := range item {
			addFields(value)
		}
		item[23] = true
		item[1000] = map[int]any{1: []any{"nested", 1.5, nil}}
		item[-1] = []byte{1}
		item["text"] = 1
	}
}

func TestUnknownFieldsAreSkipped(t *testing.T) {
	t.Parallel()
	for _, want := range samples() {
		var item any
		if err := cbor.Unmarshal(encodeAny(want)[0], &item); err != nil {
			t.Fatal(err)
		}
		addFields(item)
		expectDecoded(t, want, marshal(item))
	}
}

func TestUnknownType(t *testing.T) {
	t.Parallel()
	if _, err := decodeAny(marshal([]any{99, []string{"any", "body"}})); !errors.Is(err, ErrUnknownType) {
		t.Errorf("got %v, want ErrUnknownType", err)
	}
}

func TestDecodeRejectsInvalid(t *testing.T) {
	t.Parallel()
	type message = replication.Message
	with := func(edit func(*message)) []byte {
		msg := sampleMessage()
		edit(msg)
		return EncodeMessage(msg)[0]
	}
	raw := func(key int, value any) []byte {
		return marshal([]any{typeReplication, map[int]any{1: "n1", key: value}})
	}
	rawInterface := func(fields map[int]any) []byte {
		return raw(8, []any{map[int]any{1: "n1", 2: 1, 5: []any{fields}}})
	}
	rawClaim := func(key int, value any) []byte {
		return raw(9, []any{map[int]any{1: []byte{192, 0, 2, 1}, 2: 1, key: value}})
	}
	mac := make([]byte, 6)
	mixed := sampleHello()
	mixed.Page = samplePage("[2001:db8::7]:40000", "192.0.2.1:80", 1)
	tooHealthy := sampleHello()
	tooHealthy.Best = controlplane.Ready + 1
	for name, payload := range map[string][]byte{
		"trailing bytes":   append(with(func(*message) {}), 0),
		"no sender":        with(func(m *message) { m.Sender = "" }),
		"a long name":      with(func(m *message) { m.Claims[0].Owner = model.NodeName(strings.Repeat("n", 254)) }),
		"no epoch":         with(func(m *message) { m.Claims[0].Epoch = 0 }),
		"the last epoch":   with(func(m *message) { m.Claims[0].Epoch = math.MaxUint64 }),
		"no VIP":           with(func(m *message) { m.Claims[0].VIP = netip.Addr{} }),
		"a mapped VIP":     with(func(m *message) { m.Claims[0].VIP = ip("::ffff:192.0.2.1") }),
		"no version":       with(func(m *message) { m.Records[0].Version = 0 }),
		"no node":          with(func(m *message) { m.Records[0].Node = "" }),
		"an unknown stage": with(func(m *message) { m.Records[0].Stage = replication.StageReady + 1 }),
		"too many interfaces": with(func(m *message) {
			m.Records[0].Interfaces = make([]replication.NICRecord, replication.MaxInterfaces+1)
		}),
		"an extension that is too large": with(func(m *message) {
			m.Records[0].Extension = strings.Repeat("x", replication.MaxExtension+1)
		}),
		"too many IPs": with(func(m *message) {
			iface := &m.Records[0].Interfaces[0]
			iface.Addrs = slices.Repeat(iface.Addrs[:1], replication.MaxAddrs+1)
		}),
		"a short MAC address":      rawInterface(map[int]any{2: mac[:5]}),
		"a short MAC of a member":  rawInterface(map[int]any{2: mac, 7: [][]byte{mac[:5]}}),
		"too many members":         rawInterface(map[int]any{2: mac, 7: slices.Repeat([][]byte{mac}, 8)}),
		"an empty prefix":          rawInterface(map[int]any{2: mac, 5: [][]byte{{}}}),
		"a long prefix":            rawInterface(map[int]any{2: mac, 5: [][]byte{{192, 0, 2, 1, 33}}}),
		"too many previous owners": rawClaim(10, []string{"a", "b", "c", "d"}),
		"too few checksums":        raw(10, []int{1}),
		"a wrong type of field":    raw(2, "clock"),
		"a huge array":             raw(99, make([]int, maxArrayElements+1)),
		"deep nesting":             raw(99, cbor.RawMessage(append(bytes.Repeat([]byte{0x81}, maxNesting), 0))),
		"an unknown health":        encodeHello(tooHealthy),
		"mixed IP families":        encodeHello(mixed),
	} {
		if msg, err := decodeAny(payload); err == nil || errors.Is(err, ErrUnknownType) {
			t.Errorf("%s: got %+v and the error %v", name, msg, err)
		}
	}
}

func TestDecodeRejectsTruncated(t *testing.T) {
	t.Parallel()
	for _, msg := range samples() {
		payload := encodeAny(msg)[0]
		for n := range payload {
			if _, err := decodeAny(payload[:n]); err == nil {
				t.Errorf("%T: %d of %d bytes are accepted", msg, n, len(payload))
			}
		}
	}
}

// usualClaims returns claims on consecutive VIPs as an owner writes them.
func usualClaims(n int, vip netip.Addr, owner model.NodeName) (claims []replication.Claim) {
	for range n {
		claims = append(
			claims,
			replication.Claim{VIP: vip, Epoch: 5, Owner: owner, ServiceID: 1 << 63, Announced: true},
		)
		vip = vip.Next()
	}
	return claims
}

func TestEncodeSplits(t *testing.T) {
	t.Parallel()
	want := sampleMessage()
	want.Claims = slices.Repeat(want.Claims, 333)
	want.Records = slices.Repeat(want.Records, 50)
	for i := range want.Checksums {
		want.Checksums[i] = math.MaxUint64
	}
	got := sampleMessage()
	got.Claims = nil
	got.Records = nil
	for _, payload := range EncodeMessage(want) {
		event, err := NewDecoder().Decode(payload)
		if err != nil || len(payload) > MaxPayload {
			t.Fatalf("a datagram of %d bytes: %v", len(payload), err)
		}
		got.Add(event.Message)
		got.Checksums = event.Message.Checksums // those of the last one
	}
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestClaimsPerDatagram checks the figures in docs/development/protocol.md. The send budget assumes 32
// (Message.Datagrams).
func TestClaimsPerDatagram(t *testing.T) {
	t.Parallel()
	const (
		short = "worker-017"
		long  = "ip-10-0-101-23.eu-west-1.compute.internal"
	)
	for _, tc := range []struct {
		vip           string
		sender, owner model.NodeName
		want          int
	}{
		{vip: "192.0.2.1", sender: short, owner: short, want: 55},
		{vip: "192.0.2.1", sender: long, owner: long, want: 54},
		{vip: "2001:db8::1", sender: short, owner: short, want: 35},
		{vip: "2001:db8::1", sender: long, owner: long, want: 34},
		{vip: "192.0.2.1", sender: "worker-018", owner: short, want: 35},
		{vip: "192.0.2.1", sender: long + "2", owner: long, want: 17},
		{vip: "2001:db8::1", sender: "worker-018", owner: short, want: 26},
		{vip: "2001:db8::1", sender: long + "2", owner: long, want: 14},
	} {
		msg := &replication.Message{Sender: tc.sender, Claims: usualClaims(100, ip(tc.vip), tc.owner)}
		event, err := NewDecoder().Decode(EncodeMessage(msg)[0])
		if err != nil {
			t.Fatal(err)
		}
		if got := len(event.Message.Claims); got != tc.want {
			t.Errorf("%+v: %d claims fit", tc, got)
		}
	}
}

func TestFullPagesFitIntoDatagrams(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("n", 63)
	page := samplePage("[2001:db8::7]:40000", "[2001:db8::9]:6443", connreset.MaxPageSize)
	hello := sampleHello()
	hello.Name = name
	hello.Addr = ip("2001:db8::11")
	hello.Echo = hello.Clock
	hello.Page = page
	if size := len(encodeHello(hello)); size > MaxPayload {
		t.Errorf("the hello has %d bytes", size)
	}
}

// FuzzDecode: no payload panics, and what is accepted survives another round trip.
func FuzzDecode(f *testing.F) {
	for _, msg := range samples() {
		f.Add(encodeAny(msg)[0])
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		want, err := decodeAny(payload)
		if err != nil {
			return
		}
		if again := encodeAny(want); len(again) == 1 {
			expectDecoded(t, want, again[0])
		}
	})
}

func BenchmarkHeartbeat(b *testing.B) {
	msg := &replication.Message{Sender: "worker-017", Clock: 1 << 61, Echo: 1 << 61, Monitoring: true, Digest: 1 << 63}
	payload := EncodeMessage(msg)[0]
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			EncodeMessage(msg)
		}
		b.ReportMetric(float64(len(payload)), "bytes")
	})
	b.Run("decode", func(b *testing.B) {
		d := NewDecoder()
		for b.Loop() {
			if _, err := d.Decode(payload); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// A hostile node writes the highest epoch and version that the others accept. They can still supersede its entries.
func TestHighestCounterCanBeSuperseded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		accepted := func(n uint64) bool {
			msg := sampleMessage()
			msg.Claims[0].Epoch = n
			msg.Records[0].Version = n
			_, err := decodeAny(EncodeMessage(msg)[0])
			return err == nil
		}
		var highest uint64
		for bit := uint64(1 << 63); bit > 0; bit >>= 1 {
			if accepted(highest | bit) {
				highest |= bit
			}
		}
		time.Sleep(time.Millisecond)
		if !accepted(highest + 100) {
			t.Errorf("nothing supersedes %d", highest)
		}
	})
}
