// SPDX-License-Identifier: Apache-2.0

package replication_test

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
)

func sample() replication.Message {
	sums := replication.Checksums{1, 2, 1 << 63}
	links := []replication.Interface{
		{Name: "eth0", MAC: l2.MAC{2, 0, 0, 0, 0, 1}, Up: true, Addrs: []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24"), netip.MustParsePrefix("fe80::1/64")}},
		{Name: "eth1"},
	}
	return replication.Message{
		Sender: "n1", Clock: 1 << 61, Echo: 7, Monitoring: true, Digest: 1 << 63, SyncReply: true, Forward: true, Checksums: &sums,
		Records: []replication.NodeRecord{{Node: "n1", Version: 1 << 40, Stage: replication.StageReady, Unhealthy: true, Interfaces: links}, {Node: "n2", Version: 1}},
		Claims: []replication.Claim{
			{VIP: addr("192.0.2.1"), Epoch: 1, Owner: "n1", Announced: true, ServiceID: 1 << 63, PreviousOwners: replication.NewPreviousOwners("n2", "n3")},
			{VIP: addr("2001:db8::1"), Epoch: 300, Owner: "n3", OfferedTo: "n2", Provisional: true, NoCandidates: true, PartitionSize: 3},
			{VIP: addr("192.0.2.3"), Epoch: 2},
		},
	}
}

func TestWire(t *testing.T) {
	t.Parallel()
	want := sample()
	got, err := replication.Decode(want.Encode()[0])
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("error %v (-want +got):\n%s", err, diff)
	}
}

func TestWireRefuses(t *testing.T) {
	t.Parallel()
	with := func(edit func(*replication.Message)) []byte {
		msg := sample()
		edit(&msg)
		return msg.Encode()[0]
	}
	good := with(func(*replication.Message) {})
	for name, data := range map[string][]byte{
		"nothing":         nil,
		"another version": append([]byte{99}, good[1:]...),
		"cut":             good[:len(good)-1],
		"no sender":       with(func(m *replication.Message) { m.Sender = "" }),
		"no epoch":        with(func(m *replication.Message) { m.Claims[0].Epoch = 0 }),
		"the last epoch":  with(func(m *replication.Message) { m.Claims[0].Epoch = 1<<64 - 1 }),
		"no address":      with(func(m *replication.Message) { m.Claims[0].VIP = netip.Addr{} }),
		"no version":      with(func(m *replication.Message) { m.Records[0].Version = 0 }),
		"too many links": with(func(m *replication.Message) {
			m.Records[0].Interfaces = make([]replication.Interface, replication.MaxInterfaces+1)
		}),
		"an unknown entry": append(with(func(m *replication.Message) { m.Checksums = nil }), 9),
	} {
		if msg, err := replication.Decode(data); err == nil {
			t.Errorf("%s: got %+v, want an error", name, msg)
		}
	}
}

func TestEncodeSplits(t *testing.T) {
	t.Parallel()
	want := replication.Message{Sender: "n1", Claims: randomClaims(rand.New(rand.NewPCG(1, 1)), 1000)}
	var got []replication.Claim
	for _, datagram := range want.Encode() {
		msg, err := replication.Decode(datagram)
		if err != nil || len(datagram) > replication.PacketSize {
			t.Fatalf("a datagram of %d bytes: %v", len(datagram), err)
		}
		got = append(got, msg.Claims...)
	}
	if diff := cmp.Diff(want.Claims, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func FuzzDecode(f *testing.F) {
	msg := sample()
	f.Add(msg.Encode()[0])
	f.Fuzz(func(t *testing.T, data []byte) {
		want, err := replication.Decode(data)
		if again := want.Encode(); err == nil && len(again) == 1 {
			got, err := replication.Decode(again[0])
			if diff := cmp.Diff(want, got, equal); diff != "" {
				t.Errorf("round trip: error %v (-want +got):\n%s", err, diff)
			}
		}
	})
}
