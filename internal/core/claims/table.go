// SPDX-License-Identifier: Apache-2.0

package claims

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/lb"
)

// Parts is the number of parts that the table is compared in.
const Parts = 64

// Sums has a checksum of each part of a table.
type Sums [Parts]uint64

// Table holds the newest claim on each address, and the newest record of each
// node. The zero Table is not usable; see New.
//
// A claim is compared with those of other nodes only while it counts: nodes
// learn of new and deleted Services at different times, and an old claim that
// some have forgotten must not come back from others.
type Table struct {
	claims  map[netip.Addr]*claim
	counted [Parts][]*claim // those that count
	records map[lb.NodeName]*record
	sums    Sums
	digest  uint64 // of sums; 0: to be made anew
}

type claim struct {
	Claim
	part   int
	sum    uint64
	counts bool
}

type record struct {
	Record
	part int
	sum  uint64
}

// New makes an empty table.
func New() *Table {
	return &Table{claims: map[netip.Addr]*claim{}, records: map[lb.NodeName]*record{}}
}

// Claim returns the claim on an address; the zero Claim if there is none.
func (t *Table) Claim(ip netip.Addr) Claim {
	if c := t.claims[ip]; c != nil {
		return c.Claim
	}
	return Claim{Address: ip}
}

// Record returns what a node says of itself; the zero Record if it was not heard.
func (t *Table) Record(node lb.NodeName) Record {
	if r := t.records[node]; r != nil {
		return r.Record
	}
	return Record{Node: node}
}

// Merge takes a claim, and reports whether it changed the table.
func (t *Table) Merge(c Claim) bool {
	old := t.claims[c.Address]
	if old == nil {
		old = newClaim(c.Address)
		t.claims[c.Address] = old
	}
	if Compare(&old.Claim, &c) >= 0 {
		return false
	}
	before := old.sum
	old.Claim, old.sum = c, sumOfClaim(&c)
	if old.counts {
		t.replace(old.part, before, old.sum)
	}
	return true
}

// MergeRecord takes a record, and reports whether it is newer than the known one.
func (t *Table) MergeRecord(r Record) bool {
	old := t.records[r.Node]
	if old == nil {
		old = &record{part: int(sum([]byte(r.Node)) % Parts)}
		t.records[r.Node] = old
	}
	if r.Version <= old.Version {
		return false
	}
	before := old.sum
	old.Record, old.sum = r, sumOfRecord(&r)
	t.replace(old.part, before, old.sum)
	return true
}

// CountClaim says whether the claim on an address is compared with others.
func (t *Table) CountClaim(ip netip.Addr, counts bool) {
	c := t.claims[ip]
	if c == nil && counts {
		c = newClaim(ip)
		t.claims[ip] = c
	}
	if c == nil || c.counts == counts {
		return
	}
	if c.counts = counts; counts {
		t.counted[c.part] = append(t.counted[c.part], c)
	} else {
		t.counted[c.part] = slices.DeleteFunc(t.counted[c.part], func(o *claim) bool { return o == c })
	}
	t.replace(c.part, c.sum, 0)
}

// replace takes a checksum out of that of a part, or puts it in, or both.
func (t *Table) replace(part int, before, after uint64) {
	t.sums[part] ^= before ^ after
	t.digest = 0
}

// Forget removes the claim on an address.
func (t *Table) Forget(ip netip.Addr) {
	t.CountClaim(ip, false)
	delete(t.claims, ip)
}

// ForgetRecord removes the record of a node.
func (t *Table) ForgetRecord(node lb.NodeName) {
	if r := t.records[node]; r != nil {
		t.replace(r.part, r.sum, 0)
		delete(t.records, node)
	}
}

// Claims lists all claims by address.
func (t *Table) Claims() []Claim {
	out := made(slices.Collect(maps.Values(t.claims)))
	slices.SortFunc(out, func(a, b Claim) int { return a.Address.Compare(b.Address) })
	return out
}

// Records lists all records by node.
func (t *Table) Records() []Record { return t.selectRecords(func(*record) bool { return true }) }

// Sums returns the checksums of the parts.
func (t *Table) Sums() Sums { return t.sums }

// Digest is a checksum of everything that counts. It is never zero.
func (t *Table) Digest() uint64 {
	if t.digest == 0 {
		for _, s := range t.sums {
			t.digest = mix(t.digest ^ s)
		}
		t.digest = max(1, t.digest)
	}
	return t.digest
}

// DifferenceLimit is about how many entries Difference returns.
const DifferenceLimit = 2000

// Difference returns the entries of those parts that are not the same in a table
// with the given checksums. If they are many, it leaves out whole parts: the next
// heartbeat finds them. It begins with a random part, so one that stays different hides no other.
func (t *Table) Difference(other *Sums, random uint64) ([]Record, []Claim) {
	var records [Parts]int
	for _, r := range t.records {
		records[r.part]++
	}
	var differs [Parts]bool
	var claims []*claim
	for i, left := uint64(0), DifferenceLimit; i < Parts && left > 0; i++ {
		p := (random + i) % Parts
		if differs[p] = t.sums[p] != other[p]; differs[p] {
			claims = append(claims, t.counted[p]...)
			left -= len(t.counted[p]) + RecordSize*records[p]
		}
	}
	return t.selectRecords(func(r *record) bool { return differs[r.part] }), made(claims)
}

// made leaves out the entries of addresses that nobody has claimed yet.
func made(claims []*claim) []Claim {
	out := make([]Claim, 0, len(claims))
	for _, c := range claims {
		if c.Epoch > 0 {
			out = append(out, c.Claim)
		}
	}
	return out
}

func (t *Table) selectRecords(match func(*record) bool) []Record {
	var out []Record
	for _, r := range t.records { // sorted below
		if match(r) {
			out = append(out, r.Record)
		}
	}
	slices.SortFunc(out, func(a, b Record) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

func newClaim(ip netip.Addr) *claim {
	b := ip.As16()
	return &claim{Claim: Claim{Address: ip}, part: int(sum(b[:]) % Parts)}
}

func sumOfClaim(c *Claim) uint64 {
	var buf [128]byte
	ip := c.Address.As16()
	b := append(buf[:0], ip[:]...)
	b = binary.BigEndian.AppendUint64(b, c.Epoch)
	b = append(binary.AppendUvarint(binary.AppendUvarint(b, c.Side), c.Service), c.flags())
	b = append(append(b, c.Node...), 0)
	return sum(append(append(b, c.Offered...), c.Former...))
}

func sumOfRecord(r *Record) uint64 {
	return sum(binary.BigEndian.AppendUint64([]byte(r.Node), r.Version))
}

// sum is FNV-1a. The last step (SplitMix64) spreads each bit over all others,
// since sums are combined by exclusive or.
func sum(b []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, x := range b {
		h = (h ^ uint64(x)) * 1099511628211
	}
	return mix(h)
}

func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
