// SPDX-License-Identifier: Apache-2.0

package members

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
)

// A packet on the wire; numbers are big-endian.
//
//	 0  kind
//	 1  flags: 1 watching, 2 alone, 4 unable
//	 2  life of the sender
//	10  life of the receiver
//	18  count
//	26  incarnation of the sender
//	34  incarnation of the subject
//	42  age, in milliseconds, 65535 for more
//	44  length and text of: sender, receiver, subject
//	    digest of the sender's table (8 bytes); the first speakers end before it
//	    how late the sender's timers were, in milliseconds (2 bytes); the next ones
//	    end before it
//	    what has changed in the sender's table (the rest)
//
// Speakers of two versions run side by side while a cluster is upgraded. A newer speaker adds fields at the
// end, where older speakers do not look, or sends them only to speakers that support them. A packet of an
// unknown kind still shows that its sender is alive.
const (
	// Magic is the first byte of a datagram with a packet in it, MagicRoutine if the
	// packet is Routine; no message of gossip, with which heartbeats share a
	// port, begins like that.
	Magic        = 'H'
	MagicRoutine = 'h'

	fixedSize = 44
	maxName   = 253 // of a Kubernetes node

	flagWatching = 1
	flagAlone    = 2
	flagUnable   = 4
)

// Datagram is what arrived on the port that heartbeats share with gossip.
type Datagram struct {
	// Data begins with Magic or MagicRoutine. It is the receiver's to keep.
	Data []byte
	// Age: it arrived that long ago.
	Age time.Duration
}

var errMalformed = errors.New("malformed heartbeat")

// Append encodes a packet.
func (p *Packet) Append(b []byte) []byte {
	var flags byte
	if p.Watching {
		flags |= flagWatching
	}
	if p.Alone {
		flags |= flagAlone
	}
	if p.Unable {
		flags |= flagUnable
	}
	b = append(b, byte(p.Kind), flags)
	for _, n := range []uint64{p.Life, p.Echo, p.Count, p.Incarnation, p.SubjectIncarnation} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = appendMilliseconds(b, p.Age)
	for _, name := range []lb.NodeName{p.From, p.To, p.Subject} {
		name = name[:min(len(name), maxName)]
		b = append(b, byte(len(name)))
		b = append(b, name...)
	}
	b = binary.BigEndian.AppendUint64(b, p.Digest)
	return append(appendMilliseconds(b, p.Late), p.News...)
}

func appendMilliseconds(b []byte, d time.Duration) []byte {
	return binary.BigEndian.AppendUint16(b, uint16(min(max(d/time.Millisecond, 0), 1<<16-1)))
}

func milliseconds(b []byte) time.Duration {
	return time.Duration(binary.BigEndian.Uint16(b)) * time.Millisecond
}

// Decode reads what Append has written, here or in another version of Herald.
func Decode(b []byte) (Packet, error) {
	if len(b) < fixedSize || b[0] == 0 {
		return Packet{}, errMalformed
	}
	number := func(at int) uint64 { return binary.BigEndian.Uint64(b[at:]) }
	p := Packet{
		Kind: Kind(b[0]), Watching: b[1]&flagWatching != 0, Alone: b[1]&flagAlone != 0, Unable: b[1]&flagUnable != 0,
		Life: number(2), Echo: number(10), Count: number(18), Incarnation: number(26), SubjectIncarnation: number(34),
		Age: milliseconds(b[42:]),
	}
	rest := b[fixedSize:]
	for _, name := range []*lb.NodeName{&p.From, &p.To, &p.Subject} {
		if len(rest) == 0 || rest[0] > maxName || len(rest) < 1+int(rest[0]) {
			return Packet{}, errMalformed
		}
		*name = lb.NodeName(rest[1 : 1+rest[0]])
		rest = rest[1+rest[0]:]
	}
	switch {
	case len(rest) >= 10:
		p.Late = milliseconds(rest[8:])
		if len(rest) > 10 {
			p.News = rest[10:]
		}
		fallthrough
	case len(rest) == 8:
		p.Digest = binary.BigEndian.Uint64(rest)
	case len(rest) > 0:
		return Packet{}, errMalformed
	}
	return p, nil
}
