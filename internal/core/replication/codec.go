// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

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

// Encode writes a message as datagrams. Each of them is a message by itself.
func (msg *Message) Encode() [][]byte {
	head := appendString(append(make([]byte, 0, 64), wireVersion), msg.Sender)
	head = appendNumbers(head, msg.Clock, msg.Echo, number(msg.Monitoring), msg.Digest, number(msg.SyncReply), number(msg.Forward))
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
		b = appendNumbers(appendString(append(b[:0], kindClaim), c.VIP.AsSlice()), c.Epoch)
		b = appendNumbers(appendString(appendString(b, c.Owner), c.OfferedTo), c.ServiceID, c.PartitionSize, uint64(c.flags())|number(c.PreviousOwners[0] != "")*flagFormer)
		if c.PreviousOwners[0] != "" {
			for _, node := range c.PreviousOwners {
				b = appendString(b, node)
			}
		}
		add(b)
	}
	if msg.Checksums != nil {
		add(appendNumbers([]byte{kindSums}, msg.Checksums[:]...))
	}
	return out
}

func (r *NodeRecord) append(b []byte) []byte {
	b = appendNumbers(appendString(b, r.Node), r.Version, uint64(r.Stage), number(r.Unhealthy), uint64(len(r.Interfaces)))
	for _, l := range r.Interfaces {
		b = appendNumbers(append(appendString(b, l.Name), l.MAC[:]...), number(l.Up), number(l.Isolated), uint64(len(l.Addrs)))
		for _, p := range l.Addrs {
			b = appendNumbers(appendString(b, p.Addr().AsSlice()), uint64(p.Bits()))
		}
	}
	return b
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
	msg := Message{Sender: r.name(), Clock: r.number(), Echo: r.number(), Monitoring: r.number() != 0, Digest: r.number()}
	msg.SyncReply, msg.Forward = r.number() != 0, r.number() != 0
	r.check(msg.Sender != "", "no sender")
	for len(r.rest) > 0 {
		switch kind := r.take(1)[0]; kind {
		case kindRecord:
			msg.Records = append(msg.Records, r.record())
		case kindClaim:
			msg.Claims = append(msg.Claims, r.claim())
		default:
			r.check(kind == kindSums && msg.Checksums == nil, "unknown kind of entry")
			msg.Checksums = &Checksums{}
			for i := range msg.Checksums {
				msg.Checksums[i] = r.number()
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

func (r *reader) name() model.NodeName { return model.NodeName(r.take(r.upTo(maxName))) }

func (r *reader) addr() netip.Addr {
	ip, ok := netip.AddrFromSlice(r.take(r.upTo(16)))
	r.check(ok && !ip.Is4In6(), "not an address")
	return ip
}

func (r *reader) claim() Claim {
	c := Claim{VIP: r.addr(), Epoch: r.upTo(maxEpoch), Owner: r.name(), OfferedTo: r.name(), ServiceID: r.number(), PartitionSize: r.number()}
	flags := r.number()
	c.Provisional, c.Announced, c.NoCandidates = flags&flagEarly != 0, flags&flagAnnounced != 0, flags&flagIdle != 0
	if flags&flagFormer != 0 {
		c.PreviousOwners = PreviousOwners{r.name(), r.name(), r.name()}
	}
	r.check(c.Epoch > 0, "claim without an epoch")
	return c
}

func (r *reader) record() NodeRecord {
	rec := NodeRecord{Node: r.name(), Version: r.upTo(maxEpoch), Stage: Stage(r.upTo(uint64(StageReady))), Unhealthy: r.number() != 0}
	for range r.upTo(MaxInterfaces) {
		l := Interface{Name: string(r.name()), MAC: l2.MAC(r.take(6)), Up: r.number() != 0, Isolated: r.number() != 0}
		for range r.upTo(MaxAddrs) {
			ip := r.addr()
			l.Addrs = append(l.Addrs, netip.PrefixFrom(ip, int(r.upTo(uint64(ip.BitLen())))))
		}
		rec.Interfaces = append(rec.Interfaces, l)
	}
	r.check(rec.Node != "" && rec.Version > 0, "record without a node or version")
	return rec
}
