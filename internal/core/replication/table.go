// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Buckets is the number of parts that the table is compared in.
const Buckets = 64

// Checksums has a checksum of each part of a table.
type Checksums [Buckets]uint64

// Table holds the newest claim on each address, and the newest record of each
// node. The zero Table is not usable; see New.
//
// A claim is compared with those of other nodes only while it counts: nodes
// learn of new and deleted Services at different times, and an old claim that
// some have forgotten must not come back from others.
type Table struct {
	claims  map[netip.Addr]*claim
	counted [Buckets][]*claim // those that count
	records map[model.NodeName]*record
	sums    Checksums
	digest  uint64 // of sums; 0: to be made anew
}

type claim struct {
	Claim
	part   int
	sum    uint64
	counts bool
}

type record struct {
	NodeRecord
	part int
	sum  uint64
}

// NewTable makes an empty table.
func NewTable() *Table {
	return &Table{claims: map[netip.Addr]*claim{}, records: map[model.NodeName]*record{}}
}

// Claim returns the claim on an address; the zero Claim if there is none.
func (t *Table) Claim(ip netip.Addr) Claim {
	if c := t.claims[ip]; c != nil {
		return c.Claim
	}
	return Claim{VIP: ip}
}

// Record returns what a node says of itself; the zero Record if it was not heard.
func (t *Table) Record(node model.NodeName) NodeRecord {
	if r := t.records[node]; r != nil {
		return r.NodeRecord
	}
	return NodeRecord{Node: node}
}

// Merge takes a claim, and reports whether it changed the table.
func (t *Table) Merge(c Claim) bool {
	old := t.claims[c.VIP]
	if old == nil {
		old = newClaim(c.VIP)
		t.claims[c.VIP] = old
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
func (t *Table) MergeRecord(r NodeRecord) bool {
	old := t.records[r.Node]
	if old == nil {
		old = &record{part: int(sum([]byte(r.Node)) % Buckets)}
		t.records[r.Node] = old
	}
	if r.Version <= old.Version {
		return false
	}
	before := old.sum
	old.NodeRecord, old.sum = r, sumOfRecord(&r)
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
func (t *Table) ForgetRecord(node model.NodeName) {
	if r := t.records[node]; r != nil {
		t.replace(r.part, r.sum, 0)
		delete(t.records, node)
	}
}

// Claims lists all claims by address.
func (t *Table) Claims() []Claim {
	out := made(slices.Collect(maps.Values(t.claims)))
	slices.SortFunc(out, func(a, b Claim) int { return a.VIP.Compare(b.VIP) })
	return out
}

// Records lists all records by node.
func (t *Table) Records() []NodeRecord { return t.selectRecords(func(*record) bool { return true }) }

// Checksums returns the checksums of the parts.
func (t *Table) Checksums() Checksums { return t.sums }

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
func (t *Table) Difference(other *Checksums, random uint64) ([]NodeRecord, []Claim) {
	var records [Buckets]int
	for _, r := range t.records {
		records[r.part]++
	}
	var differs [Buckets]bool
	var claims []*claim
	for i, left := uint64(0), DifferenceLimit; i < Buckets && left > 0; i++ {
		p := (random + i) % Buckets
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

func (t *Table) selectRecords(match func(*record) bool) []NodeRecord {
	var out []NodeRecord
	for _, r := range t.records { // sorted below
		if match(r) {
			out = append(out, r.NodeRecord)
		}
	}
	slices.SortFunc(out, func(a, b NodeRecord) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

func newClaim(ip netip.Addr) *claim {
	b := ip.As16()
	return &claim{Claim: Claim{VIP: ip}, part: int(sum(b[:]) % Buckets)}
}

func sumOfClaim(c *Claim) uint64 {
	var buf [128]byte
	ip := c.VIP.As16()
	b := append(buf[:0], ip[:]...)
	b = binary.BigEndian.AppendUint64(b, c.Epoch)
	b = append(binary.AppendUvarint(binary.AppendUvarint(b, c.PartitionSize), c.ServiceID), c.flags())
	b = append(append(b, c.Owner...), 0)
	b = append(b, c.OfferedTo...)
	for i, node := range c.PreviousOwners.List() {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, node...)
	}
	return sum(b)
}

func sumOfRecord(r *NodeRecord) uint64 {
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
