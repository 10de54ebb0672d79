// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

func message(kind bgp.MessageType, body ...byte) []byte {
	b := append(bytes.Repeat([]byte{0xff}, 16), 0, 0, byte(kind))
	b = append(b, body...)
	binary.BigEndian.PutUint16(b[16:], uint16(len(b)))
	return b
}

func TestReader(t *testing.T) {
	t.Parallel()
	update := message(bgp.TypeUpdate, bytes.Repeat([]byte{7}, 4000)...)
	refresh := message(bgp.TypeRouteRefresh, 0, 1, 0, 1)
	r := newReader(bytes.NewReader(bytes.Join([][]byte{update, message(bgp.TypeKeepalive), update, refresh}, nil)))
	want := []bgp.Message{bgp.Update{}, bgp.Keepalive{}, bgp.Update{}, bgp.Refresh{Family: model.IPv4}}
	var got []bgp.Message
	for {
		msg, err := r.next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				t.Error(err)
			}
			break
		}
		got = append(got, msg)
	}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestReaderRejectsInvalid(t *testing.T) {
	t.Parallel()
	withLength := func(b []byte, n uint16) []byte {
		binary.BigEndian.PutUint16(b[16:], n)
		return b
	}
	tests := []struct {
		name    string
		data    []byte
		subcode uint8 // of NOTIFICATION 1; 0: the stream ends
	}{
		{"marker", append(make([]byte, 18), 4), 1},
		{"shorter than a header", withLength(message(bgp.TypeKeepalive), 18), 2},
		{"too long", withLength(message(bgp.TypeUpdate), 4097), 2},
		{"KEEPALIVE with a body", message(bgp.TypeKeepalive, 1), 2},
		{"short OPEN", message(bgp.TypeOpen, 4), 2},
		{"short NOTIFICATION", message(bgp.TypeNotification, 6), 2},
		{"short ROUTE-REFRESH", message(bgp.TypeRouteRefresh, 0), 2},
		{"half a header", message(bgp.TypeKeepalive)[:10], 0},
		{"half an UPDATE", message(bgp.TypeUpdate, make([]byte, 100)...)[:50], 0},
		{"half an OPEN", message(bgp.TypeOpen, make([]byte, 20)...)[:30], 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			msg, err := newReader(bytes.NewReader(tt.data)).next()
			var bad bgp.End
			errors.As(err, &bad)
			notified := bad.Send != nil && bad.Send.Code == 1 && bad.Send.Subcode == tt.subcode
			switch {
			case tt.subcode == 0 && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF):
				t.Errorf("message %v, error %v; want the end", msg, err)
			case tt.subcode != 0 && !notified:
				t.Errorf("message %v, error %v; want NOTIFICATION 1/%d", msg, err, tt.subcode)
			}
		})
	}
}

// FuzzReader: the reader takes exactly the length that the header says, until a
// message is malformed or the stream ends.
func FuzzReader(f *testing.F) {
	f.Add(message(bgp.TypeKeepalive))
	f.Add(message(bgp.TypeUpdate, 0, 0, 0, 0))
	f.Add(append(message(bgp.TypeOpen, make([]byte, 10)...), message(bgp.TypeNotification, 6, 2)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := newReader(bytes.NewReader(data))
		used := 0
		for {
			msg, err := r.next()
			if err != nil {
				return
			}
			length := int(binary.BigEndian.Uint16(data[used+16:]))
			if _, update := msg.(bgp.Update); (bgp.MessageType(data[used+18]) == bgp.TypeUpdate) != update {
				t.Fatalf("at %d: %d bytes, message %+v", used, length, msg)
			}
			used += length
		}
	})
}
