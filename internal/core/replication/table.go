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

// Buckets is the number of parts into which a table is divided for anti-entropy, by the hash of each entry's key.
const Buckets = 64

// Checksums has a checksum for each bucket of a table: the exclusive or of the checksums of its entries.
type Checksums [Buckets]uint64

// Table holds the winning claim on each VIP, and the newest record of each node. Make one with NewTable.
//
// The checksums cover all records, but only the claims on tracked VIPs, which are those in this speaker's plan.
// Speakers learn of new and deleted Services at different times, and a claim that some of them have forgotten must not
// come back from the others.
type Table struct {
	claims    map[netip.Addr]*claimEntry
	tracked   [Buckets][]*claimEntry // the entries of tracked VIPs, by bucket
	records   map[model.NodeName]*recordEntry
	checksums Checksums
	digest    uint64 // caches Digest; 0 if the checksums have changed since
}

// claimEntry is a claim in a Table. A tracked VIP has an entry even before it is claimed, with epoch and checksum 0.
type claimEntry struct {
	Claim
	bucket   int
	checksum uint64
	tracked  bool
}

// recordEntry is a record in a Table.
type recordEntry struct {
	NodeRecord
	bucket   int
	checksum uint64
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{claims: map[netip.Addr]*claimEntry{}, records: map[model.NodeName]*recordEntry{}}
}

// Claim returns the claim on a VIP. If there is none, it has epoch 0 and no owner.
func (t *Table) Claim(vip netip.Addr) Claim {
	if entry := t.claims[vip]; entry != nil {
		return entry.Claim
	}
	return Claim{VIP: vip}
}

// Record returns the record of a node. If there is none, it has version 0. Callers must not change its interfaces.
func (t *Table) Record(node model.NodeName) NodeRecord {
	if entry := t.records[node]; entry != nil {
		return entry.NodeRecord
	}
	return NodeRecord{Node: node}
}

// Merge stores a claim if it wins over the stored one, and reports whether it did.
func (t *Table) Merge(c Claim) bool {
	entry := t.entry(c.VIP)
	if Compare(&entry.Claim, &c) >= 0 {
		return false
	}
	checksum := claimChecksum(&c)
	if entry.tracked {
		t.toggle(entry.bucket, entry.checksum)
		t.toggle(entry.bucket, checksum)
	}
	entry.Claim = c
	entry.checksum = checksum
	return true
}

// MergeRecord stores a record if it is newer than the stored one, and reports whether it did.
func (t *Table) MergeRecord(r NodeRecord) bool {
	entry := t.records[r.Node]
	if entry == nil {
		entry = &recordEntry{bucket: bucketOf([]byte(r.Node))}
		t.records[r.Node] = entry
	}
	if r.Version <= entry.Version {
		return false
	}
	t.toggle(entry.bucket, entry.checksum)
	entry.NodeRecord = r
	entry.checksum = recordChecksum(&r)
	t.toggle(entry.bucket, entry.checksum)
	return true
}

// Track includes the claim on a VIP in the checksums, and so in anti-entropy. It is idempotent.
func (t *Table) Track(vip netip.Addr) {
	entry := t.entry(vip)
	if entry.tracked {
		return
	}
	entry.tracked = true
	t.tracked[entry.bucket] = append(t.tracked[entry.bucket], entry)
	t.toggle(entry.bucket, entry.checksum)
}

// Untrack undoes Track. The claim stays in the table. It is idempotent.
func (t *Table) Untrack(vip netip.Addr) {
	if !t.Tracks(vip) {
		return
	}
	entry := t.claims[vip]
	entry.tracked = false
	t.tracked[entry.bucket] = slices.DeleteFunc(t.tracked[entry.bucket], func(e *claimEntry) bool { return e == entry })
	t.toggle(entry.bucket, entry.checksum)
}

// Tracks reports whether a VIP is tracked.
func (t *Table) Tracks(vip netip.Addr) bool {
	entry := t.claims[vip]
	return entry != nil && entry.tracked
}

// Forget removes the claim on a VIP, and stops tracking it.
func (t *Table) Forget(vip netip.Addr) {
	t.Untrack(vip)
	delete(t.claims, vip)
}

// ForgetRecord removes the record of a node.
func (t *Table) ForgetRecord(node model.NodeName) {
	if entry := t.records[node]; entry != nil {
		t.toggle(entry.bucket, entry.checksum)
		delete(t.records, node)
	}
}

// Claims lists all claims, sorted by VIP.
func (t *Table) Claims() []Claim {
	claims := writtenClaims(slices.Collect(maps.Values(t.claims)))
	slices.SortFunc(claims, func(a, b Claim) int { return a.VIP.Compare(b.VIP) })
	return claims
}

// Records lists all records, sorted by node.
func (t *Table) Records() []NodeRecord {
	return t.selectRecords(func(*recordEntry) bool { return true })
}

// Checksums returns the checksum of each bucket.
func (t *Table) Checksums() Checksums { return t.checksums }

// Digest returns a hash of the Checksums. It is never 0.
func (t *Table) Digest() uint64 {
	if t.digest == 0 {
		for _, checksum := range t.checksums {
			t.digest = mix(t.digest ^ checksum)
		}
		t.digest = max(1, t.digest)
	}
	return t.digest
}

// DifferenceLimit is the approximate number of claims in the result of Difference; a record counts as RecordSize.
const DifferenceLimit = 2000

// Difference returns the entries of the buckets whose checksums differ from those of another table.
//
// It stops after the bucket that reaches DifferenceLimit, and leaves the rest to the next sync request. random selects
// the first bucket to examine, so that buckets that keep differing do not starve the others.
func (t *Table) Difference(other *Checksums, random uint64) ([]NodeRecord, []Claim) {
	var recordsIn [Buckets]int
	for _, entry := range t.records {
		recordsIn[entry.bucket]++
	}
	var selected [Buckets]bool
	var claims []*claimEntry
	size := 0
	for i := uint64(0); i < Buckets && size < DifferenceLimit; i++ {
		bucket := (random + i) % Buckets
		if t.checksums[bucket] == other[bucket] {
			continue
		}
		selected[bucket] = true
		claims = append(claims, t.tracked[bucket]...)
		size += len(t.tracked[bucket]) + RecordSize*recordsIn[bucket]
	}
	records := t.selectRecords(func(entry *recordEntry) bool { return selected[entry.bucket] })
	return records, writtenClaims(claims)
}

// entry returns the entry of a VIP, which it creates if there is none.
func (t *Table) entry(vip netip.Addr) *claimEntry {
	entry := t.claims[vip]
	if entry == nil {
		key := vip.As16()
		entry = &claimEntry{Claim: Claim{VIP: vip}, bucket: bucketOf(key[:])}
		t.claims[vip] = entry
	}
	return entry
}

// toggle adds the checksum of an entry to that of its bucket, or removes it if it was added before.
func (t *Table) toggle(bucket int, checksum uint64) {
	t.checksums[bucket] ^= checksum
	t.digest = 0
}

// selectRecords returns the records that match, sorted by node.
func (t *Table) selectRecords(match func(*recordEntry) bool) (records []NodeRecord) {
	for _, entry := range t.records {
		if match(entry) {
			records = append(records, entry.NodeRecord)
		}
	}
	slices.SortFunc(records, func(a, b NodeRecord) int { return cmp.Compare(a.Node, b.Node) })
	return records
}

// writtenClaims returns the claims of the entries, without those of VIPs that nobody has claimed yet.
func writtenClaims(entries []*claimEntry) []Claim {
	claims := make([]Claim, 0, len(entries))
	for _, entry := range entries {
		if entry.Epoch > 0 {
			claims = append(claims, entry.Claim)
		}
	}
	return claims
}

func bucketOf(key []byte) int { return int(hash(key) % Buckets) }

// claimChecksum is part of the protocol: speakers that compute it differently never have the same digest. So a field
// that is added to Claim must not be added here.
func claimChecksum(c *Claim) uint64 {
	var buf [128]byte
	vip := c.VIP.As16()
	b := append(buf[:0], vip[:]...)
	b = binary.BigEndian.AppendUint64(b, c.Epoch)
	b = binary.AppendUvarint(b, c.PartitionSize)
	b = binary.AppendUvarint(b, c.ServiceID)
	b = append(b, c.flags())
	b = append(b, c.Owner...)
	b = append(b, 0)
	b = append(b, c.OfferedTo...)
	for i, node := range c.PreviousOwners.List() {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, node...)
	}
	return hash(b)
}

// recordChecksum covers only the version, because a node raises that with each change of its record.
func recordChecksum(r *NodeRecord) uint64 {
	return hash(binary.BigEndian.AppendUint64([]byte(r.Node), r.Version))
}

// hash is 64-bit FNV-1a followed by mix. Checksums are combined with XOR, and without mix, the hashes of similar
// entries would be more likely to cancel out.
func hash(data []byte) uint64 {
	const (
		offsetBasis = 14695981039346656037
		prime       = 1099511628211
	)
	h := uint64(offsetBasis)
	for _, b := range data {
		h = (h ^ uint64(b)) * prime
	}
	return mix(h)
}

// mix is the finalizer of SplitMix64: each bit of the input affects all bits of the output.
func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
