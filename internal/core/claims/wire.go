// SPDX-License-Identifier: Apache-2.0

package claims

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
)

// Message is what speakers send each other: a heartbeat, entries of their tables, or Sums to ask for entries.
type Message struct {
	Sender lb.NodeName
	// Clock, Echo and Watching are those of members.Beat. Clock is 0 unless the message is a heartbeat.
	Clock, Echo uint64
	Watching    bool
	// Digest is that of the sender's table, in a heartbeat. It is 0 if the sender has stood still, and its table may be old.
	Digest  uint64
	Records []Record
	Claims  []Claim
	// Repair means that the entries are no news, but answer Sums.
	Repair bool
	// Pass asks the receiver to pass the entries on to the nodes after it.
	Pass bool
	// Sums are those of the sender's table: it wants the entries that differ. Nil: it wants none.
	Sums *Sums
}

// A datagram is a head and entries, each after a byte with its kind. Numbers are uvarints. A string or an address is
// its length and its bytes.
//
//	head    version, sender, clock, echo, watching, digest, repair, pass
//	record  node, version, stage, sick, number of links; each: name, MAC, up, deaf, number of addresses; each: address, length
//	claim   address, epoch, node, offered to, Service, side, flags (former, idle, announced, early); with the first one, former
//	sums    64 numbers
const (
	wireVersion = 4

	kindRecord = 1
	kindClaim  = 2
	kindSums   = 3

	flagEarly     = 1 << 0
	flagAnnounced = 1 << 1
	flagIdle      = 1 << 2
	flagFormer    = 1 << 3

	// maxEpoch leaves room to count on.
	maxEpoch = 1 << 62
	// maxName is the longest name of a Kubernetes object.
	maxName = 253
)

// PacketSize is the most that a datagram of Encode takes, unless it is one record with very many links.
const PacketSize = 1200

// With usual names, a record is as long as RecordSize claims, and claimsPerPacket claims fit into a datagram.
const (
	RecordSize      = 3
	claimsPerPacket = 32
)

// Add adds the entries of another message.
func (msg *Message) Add(other *Message) {
	msg.Records, msg.Claims = append(msg.Records, other.Records...), append(msg.Claims, other.Claims...)
}

// Empty reports whether a message has no entries.
func (msg *Message) Empty() bool { return len(msg.Records)+len(msg.Claims) == 0 }

// Packets estimates how many datagrams Encode writes.
func (msg *Message) Packets() int {
	return 1 + (len(msg.Claims)+RecordSize*len(msg.Records))/claimsPerPacket
}

// Encode writes a message as datagrams. Each of them is a message by itself.
func (msg *Message) Encode() [][]byte {
	head := appendString(append(make([]byte, 0, 64), wireVersion), msg.Sender)
	head = appendNumbers(head, msg.Clock, msg.Echo, number(msg.Watching), msg.Digest, number(msg.Repair), number(msg.Pass))
	out := [][]byte{head}
	add := func(entry []byte) {
		if last := out[len(out)-1]; len(last) > len(head) && len(last)+len(entry) > PacketSize {
			out = append(out, append(make([]byte, 0, PacketSize), head...))
		}
		out[len(out)-1] = append(out[len(out)-1], entry...)
	}
	for i := range msg.Records {
		add(msg.Records[i].append([]byte{kindRecord}))
	}
	var b []byte
	for _, c := range msg.Claims {
		b = appendNumbers(appendString(append(b[:0], kindClaim), c.Address.AsSlice()), c.Epoch)
		b = appendNumbers(appendString(appendString(b, c.Node), c.Offered), c.Service, c.Side, uint64(c.flags())|number(c.Former != "")*flagFormer)
		if c.Former != "" {
			b = appendString(b, c.Former)
		}
		add(b)
	}
	if msg.Sums != nil {
		add(appendNumbers([]byte{kindSums}, msg.Sums[:]...))
	}
	return out
}

func (r *Record) append(b []byte) []byte {
	b = appendNumbers(appendString(b, r.Node), r.Version, uint64(r.Stage), number(r.Sick), uint64(len(r.Links)))
	for _, l := range r.Links {
		b = appendNumbers(append(appendString(b, l.Name), l.MAC[:]...), number(l.Up), number(l.Deaf), uint64(len(l.Addrs)))
		for _, p := range l.Addrs {
			b = appendNumbers(appendString(b, p.Addr().AsSlice()), uint64(p.Bits()))
		}
	}
	return b
}

func (c *Claim) flags() byte {
	return byte(number(c.Early)*flagEarly | number(c.Announced)*flagAnnounced | number(c.Idle)*flagIdle)
}

func number(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendString[S ~string | ~[]byte](b []byte, s S) []byte {
	return append(appendNumbers(b, uint64(len(s))), s...)
}

// Decode reads a datagram. The result holds no reference to it.
func Decode(data []byte) (Message, error) {
	r := reader{rest: data}
	if v := r.take(1)[0]; r.err == nil && v != wireVersion {
		return Message{}, fmt.Errorf("message of version %d, want %d: another version of Herald runs on that node", v, wireVersion)
	}
	msg := Message{Sender: r.name(), Clock: r.number(), Echo: r.number(), Watching: r.number() != 0, Digest: r.number()}
	msg.Repair, msg.Pass = r.number() != 0, r.number() != 0
	r.check(msg.Sender != "", "no sender")
	for len(r.rest) > 0 {
		switch kind := r.take(1)[0]; kind {
		case kindRecord:
			msg.Records = append(msg.Records, r.record())
		case kindClaim:
			msg.Claims = append(msg.Claims, r.claim())
		default:
			r.check(kind == kindSums && msg.Sums == nil, "unknown kind of entry")
			msg.Sums = &Sums{}
			for i := range msg.Sums {
				msg.Sums[i] = r.number()
			}
		}
	}
	if r.err != nil {
		return Message{}, fmt.Errorf("read the message of a speaker: %w", r.err)
	}
	return msg, nil
}

// reader takes a message apart. After an error everything reads as zero.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) check(ok bool, problem string) bool {
	if !ok && r.err == nil {
		r.err, r.rest = errors.New(problem), nil
	}
	return ok
}

func (r *reader) take(n uint64) []byte {
	if !r.check(n <= uint64(len(r.rest)), "too short") {
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) number() uint64 {
	v, n := binary.Uvarint(r.rest)
	if r.check(n > 0, "too short") {
		r.rest = r.rest[n:]
	}
	return v
}

// upTo reads a number that has a limit.
func (r *reader) upTo(limit uint64) uint64 {
	if v := r.number(); r.check(v <= limit, "number out of range") {
		return v
	}
	return 0
}

func (r *reader) name() lb.NodeName { return lb.NodeName(r.take(r.upTo(maxName))) }

func (r *reader) addr() netip.Addr {
	ip, ok := netip.AddrFromSlice(r.take(r.upTo(16)))
	r.check(ok && !ip.Is4In6(), "not an address")
	return ip
}

func (r *reader) claim() Claim {
	c := Claim{Address: r.addr(), Epoch: r.upTo(maxEpoch), Node: r.name(), Offered: r.name(), Service: r.number(), Side: r.number()}
	flags := r.number()
	c.Early, c.Announced, c.Idle = flags&flagEarly != 0, flags&flagAnnounced != 0, flags&flagIdle != 0
	if flags&flagFormer != 0 {
		c.Former = string(r.take(r.upTo(MaxFormer * (maxName + 1))))
	}
	r.check(c.Epoch > 0, "claim without an epoch")
	return c
}

func (r *reader) record() Record {
	rec := Record{Node: r.name(), Version: r.upTo(maxEpoch), Stage: Stage(r.upTo(uint64(Settled))), Sick: r.number() != 0}
	for range r.upTo(MaxLinks) {
		l := Link{Name: string(r.name()), MAC: l2.MAC(r.take(6)), Up: r.number() != 0, Deaf: r.number() != 0}
		for range r.upTo(MaxAddrs) {
			ip := r.addr()
			l.Addrs = append(l.Addrs, netip.PrefixFrom(ip, int(r.upTo(uint64(ip.BitLen())))))
		}
		rec.Links = append(rec.Links, l)
	}
	r.check(rec.Node != "" && rec.Version > 0, "record without a node or version")
	return rec
}
