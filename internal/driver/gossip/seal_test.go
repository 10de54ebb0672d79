// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/members"
)

func TestSeal(t *testing.T) {
	t.Parallel()
	p := members.Packet{Kind: members.Verdict, From: "a", To: "b", Life: 1, Count: 2, Subject: "c"}
	mine := newSealer([]byte("secret"))
	b := bytes.Clone(mine.seal(&p))

	got, ok := newSealer([]byte("secret")).open(b)
	if !ok {
		t.Error("a datagram with the same secret is thrown away")
	}
	if diff := cmp.Diff(p, got); diff != "" {
		t.Errorf("packet (-want +got):\n%s", diff)
	}
	if _, ok := newSealer([]byte("another")).open(b); ok {
		t.Error("opened with another secret")
	}
	for i := range b {
		forged := bytes.Clone(b)
		forged[i] ^= 0x10
		if _, ok := mine.open(forged); ok {
			t.Errorf("opened although byte %d was changed", i)
		}
		if _, ok := mine.open(b[:i]); ok {
			t.Errorf("opened although only %d of %d bytes came", i, len(b))
		}
	}
}

// TestSealAllocates: an idle speaker seals and opens some 80 datagrams a second.
func TestSealAllocates(t *testing.T) { //nolint:paralleltest // it counts allocations
	s := newSealer([]byte("secret"))
	p := members.Packet{Kind: members.Heartbeat, From: "a", To: "b", Life: 1, Count: 2}
	if n := testing.AllocsPerRun(100, func() { s.seal(&p) }); n > 0 {
		t.Errorf("sealing allocates %v times", n)
	}
}

func BenchmarkSeal(b *testing.B) {
	s := newSealer([]byte("secret"))
	p := members.Packet{Kind: members.Heartbeat, From: "node-1.example.com", To: "node-2.example.com", Life: 1, Count: 2}
	for b.Loop() {
		s.seal(&p)
	}
}

func BenchmarkOpen(b *testing.B) {
	s := newSealer([]byte("secret"))
	p := members.Packet{Kind: members.Heartbeat, From: "node-1.example.com", To: "node-2.example.com", Life: 1, Count: 2}
	buf := s.seal(&p)
	for b.Loop() {
		s.open(buf)
	}
}

func FuzzOpen(f *testing.F) {
	s := newSealer([]byte("secret"))
	p := members.Packet{Kind: members.Heartbeat, From: "a", To: "b"}
	f.Add(bytes.Clone(s.seal(&p)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, ok := s.open(b); ok && !bytes.Equal(s.seal(&p), b) {
			t.Errorf("%x was never sealed", b)
		}
	})
}
