// SPDX-License-Identifier: Apache-2.0

package claims

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/lb"
)

// Message is what speakers send each other: entries of their tables, or Sums to
// ask for some.
type Message struct {
	Sender lb.NodeName
	// Whole: these are all entries that the sender has.
	Whole bool
	// Answer: the sender waits for a newer claim than one of these. A receiver that has a newer claim sends it
	// back.
	Answer  bool
	Records []Record
	Claims  []Claim
	// Sums of the sender's table: it wants the entries that it lacks. Nil: none.
	Sums *Sums
}

// The form of a message. Numbers are uvarints; a string is its length and its
// bytes; a node is its place in the list of names, from 1, or 0 for none:
//
//	version (1 byte, 2)  flags (1 byte: whole, answer, sums)  sender (string)
//	number of names, names
//	number of records, each:  node, version, flags (1 byte: ready, settled),
//	                          number of interfaces, their names (strings),
//	                          number of MAC addresses, 6 bytes each
//	number of claims, each:   length of the address (1 byte, 4 or 16), address,
//	                          epoch, flags (1 byte: checked), node, offered to
//	sums, if the flag says so: 64 times 8 bytes, big-endian
const (
	wireVersion = 2

	flagWhole  = 1 << 0
	flagAnswer = 1 << 1
	flagSums   = 1 << 2

	flagReady   = 1 << 0
	flagSettled = 1 << 1

	flagChecked = 1 << 0

	// maxEpoch leaves room to count on.
	maxEpoch = 1 << 62
	// maxName is the longest name of a Kubernetes object.
	maxName = 253
	// MaxHardware is how many MAC addresses a node publishes at most.
	MaxHardware = 16
)

// PacketSize is the most that one of the messages of Split takes. It fits into a
// gossip packet of 1,400 bytes with the encryption and the labels around it.
const PacketSize = 1100

// Split makes a message into several that fit into a packet each. A record with
// hundreds of interfaces does not; it goes alone.
func (msg *Message) Split() []Message {
	head := Message{Sender: msg.Sender, Answer: msg.Answer}
	var out []Message
	next, size := head, 0
	names := map[lb.NodeName]bool{}
	// room begins another message if an entry does not fit any more.
	room := func(need int, nodes ...lb.NodeName) {
		for _, n := range nodes {
			if !names[n] {
				need += 2 + len(n)
			}
		}
		if size > 0 && size+need > PacketSize-32-len(msg.Sender) {
			out = append(out, next)
			next, size = head, 0
			clear(names)
		}
		size += need
		for _, n := range nodes {
			names[n] = true
		}
	}
	for i := range msg.Records {
		r := &msg.Records[i]
		need := 20 + len(MAC{})*len(r.Hardware)
		for _, name := range r.Interfaces {
			need += 2 + len(name)
		}
		room(need, r.Node)
		next.Records = append(next.Records, *r)
	}
	for _, c := range msg.Claims {
		room(17+10+1+2+2, c.Node, c.Offered)
		next.Claims = append(next.Claims, c)
	}
	if msg.Sums != nil {
		room(8 * Parts)
		next.Sums = msg.Sums
	}
	if size > 0 {
		out = append(out, next)
	}
	return out
}

// Encode writes a message.
func (msg *Message) Encode() []byte {
	places := map[lb.NodeName]uint64{"": 0}
	var names []lb.NodeName
	place := func(n lb.NodeName) {
		if _, ok := places[n]; !ok {
			names = append(names, n)
			places[n] = uint64(len(names))
		}
	}
	for i := range msg.Records {
		place(msg.Records[i].Node)
	}
	for i := range msg.Claims {
		place(msg.Claims[i].Node)
		place(msg.Claims[i].Offered)
	}
	b := make([]byte, 0, 64+32*len(names)+20*len(msg.Claims))
	b = append(b, wireVersion, flag(msg.Whole, flagWhole)|flag(msg.Answer, flagAnswer)|flag(msg.Sums != nil, flagSums))
	b = appendString(b, string(msg.Sender))
	b = binary.AppendUvarint(b, uint64(len(names)))
	for _, n := range names {
		b = appendString(b, string(n))
	}
	b = binary.AppendUvarint(b, uint64(len(msg.Records)))
	for i := range msg.Records {
		b = msg.Records[i].append(b, places)
	}
	b = binary.AppendUvarint(b, uint64(len(msg.Claims)))
	for i := range msg.Claims {
		c := &msg.Claims[i]
		ip := c.Address.AsSlice()
		b = append(append(b, byte(len(ip))), ip...)
		b = binary.AppendUvarint(b, c.Epoch)
		b = append(b, flag(c.Checked, flagChecked))
		b = binary.AppendUvarint(b, places[c.Node])
		b = binary.AppendUvarint(b, places[c.Offered])
	}
	if msg.Sums != nil {
		for _, s := range msg.Sums {
			b = binary.BigEndian.AppendUint64(b, s)
		}
	}
	return b
}

func (r *Record) append(b []byte, places map[lb.NodeName]uint64) []byte {
	b = binary.AppendUvarint(b, places[r.Node])
	b = binary.AppendUvarint(b, r.Version)
	b = append(b, flag(r.Ready, flagReady)|flag(r.Settled, flagSettled))
	b = binary.AppendUvarint(b, uint64(len(r.Interfaces)))
	for _, name := range r.Interfaces {
		b = appendString(b, name)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Hardware)))
	for _, mac := range r.Hardware {
		b = append(b, mac[:]...)
	}
	return b
}

func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// Decode reads a message. It makes no more memory than the message is long.
func Decode(data []byte) (Message, error) {
	r := reader{rest: data}
	if v := r.byte(); r.err == nil && v != wireVersion {
		return Message{}, fmt.Errorf("message of version %d, want %d: another version of Herald runs on that node", v, wireVersion)
	}
	flags := r.byte()
	msg := Message{Whole: flags&flagWhole != 0, Answer: flags&flagAnswer != 0, Sender: lb.NodeName(r.string())}
	names := make([]lb.NodeName, 1, 1+r.count(2))
	for range cap(names) - 1 {
		names = append(names, lb.NodeName(r.string()))
	}
	msg.Records = make([]Record, r.count(5))
	for i := range msg.Records {
		msg.Records[i] = r.record(names)
	}
	msg.Claims = make([]Claim, r.count(9))
	for i := range msg.Claims {
		msg.Claims[i] = Claim{Address: r.addr(), Epoch: r.uvarint(), Checked: r.byte()&flagChecked != 0, Node: r.name(names), Offered: r.name(names)}
		if e := msg.Claims[i].Epoch; r.err == nil && (e == 0 || e > maxEpoch) {
			r.fail(errors.New("epoch out of range"))
		}
	}
	if flags&flagSums != 0 {
		msg.Sums = &Sums{}
		for i := range msg.Sums {
			if b := r.take(8); b != nil {
				msg.Sums[i] = binary.BigEndian.Uint64(b)
			}
		}
	}
	if r.err != nil {
		return Message{}, fmt.Errorf("read gossip message: %w", r.err)
	}
	return msg, nil
}

var errShort = errors.New("message is too short")

// reader takes a message apart. After an error everything reads as zero.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err, r.rest = err, nil
	}
}

func (r *reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail(errShort)
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail(errShort)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// count reads a number of items of at least size bytes each. It refuses a number
// that the rest of the message cannot hold before memory is made for it.
func (r *reader) count(size int) int {
	v := r.uvarint()
	if v > uint64(len(r.rest)/size) {
		r.fail(errShort)
		return 0
	}
	return int(v)
}

func (r *reader) string() string {
	n := r.uvarint()
	if r.err == nil && (n == 0 || n > maxName) {
		r.fail(fmt.Errorf("name of %d bytes", n))
		return ""
	}
	return string(r.take(int(n)))
}

func (r *reader) name(names []lb.NodeName) lb.NodeName {
	at := r.uvarint()
	if at >= uint64(len(names)) {
		r.fail(errors.New("name out of range"))
		return ""
	}
	return names[at]
}

func (r *reader) record(names []lb.NodeName) Record {
	rec := Record{Node: r.name(names), Version: r.uvarint()}
	flags := r.byte()
	rec.Ready, rec.Settled = flags&flagReady != 0, flags&flagSettled != 0
	rec.Interfaces = make([]string, r.count(2))
	for i := range rec.Interfaces {
		rec.Interfaces[i] = r.string()
	}
	slices.Sort(rec.Interfaces)
	n := r.count(len(MAC{}))
	rec.Hardware = make([]MAC, min(n, MaxHardware))
	for i := range n {
		if b := r.take(len(MAC{})); b != nil && i < MaxHardware {
			rec.Hardware[i] = MAC(b)
		}
	}
	if r.err == nil && (rec.Node == "" || rec.Version == 0) {
		r.fail(errors.New("record without a node or version"))
	}
	return rec
}

func (r *reader) addr() netip.Addr {
	n := r.byte()
	ip, ok := netip.AddrFromSlice(r.take(int(n)))
	if !ok || ip.Is4In6() {
		r.fail(errors.New("not an address"))
	}
	return ip
}
