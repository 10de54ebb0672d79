// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"math/bits"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// omitted is what a plan knows about the part of the cluster that an Allocator has left out of its snapshot. The zero
// value means that nothing was left out.
type omitted struct {
	used    ipSet // the IPs of the settled Services
	claimed ipSet // the IPs of memos
	// memos are all that are remembered. The snapshot may have some of them too.
	memos model.Memos
}

// skip returns the first IP from ip on that is neither used nor claimed, or the zero Addr if there is none.
func (o *omitted) skip(ip netip.Addr) netip.Addr {
	for ip.IsValid() {
		b, offset := blockOf(ip)
		free := ^(o.used[b] | o.claimed[b]) >> offset
		if free != 0 {
			return b.at(offset + uint8(bits.TrailingZeros64(free)))
		}
		ip = b.at(blockSize - 1).Next()
	}
	return ip
}

// memoIndex follows the remembered IPs. The zero value has none.
type memoIndex struct {
	all    model.Memos
	ips    ipSet
	claims map[netip.Addr]int // how many times the memos list each IP
}

func (x *memoIndex) update(memos model.Memos) {
	if x.all.Len() == 0 && memos.Len() > 0 {
		x.ips = ipSet{}
		x.claims = map[netip.Addr]int{}
	}
	for c := range memos.Since(x.all) {
		x.count(c.Before, -1)
		x.count(c.After, +1)
	}
	x.all = memos
}

// count adds or removes the claims of a memo, which may be nil.
func (x *memoIndex) count(memo *model.Remembered, delta int) {
	if memo == nil {
		return
	}
	for _, ip := range memo.Addresses {
		x.claims[ip] += delta
		if x.claims[ip] > 0 {
			x.ips.add(ip)
			continue
		}
		delete(x.claims, ip)
		x.ips.remove(ip)
	}
}

// ipSet is a sparse bitmap of IPs, with one word for each block that has any.
type ipSet map[block]uint64

// blockSize is the number of consecutive IPs in a block.
const blockSize = 64

// block is identified by its first IP.
type block netip.Addr

// blockOf returns the block of an IP, and the position of the IP in it.
func blockOf(ip netip.Addr) (b block, offset uint8) {
	return block(block(ip).at(0)), ip.As16()[15] % blockSize
}

// at returns the IP at a position in the block.
func (b block) at(offset uint8) netip.Addr {
	bytes := netip.Addr(b).As16()
	bytes[15] = bytes[15]&^(blockSize-1) | offset
	if netip.Addr(b).Is4() {
		return netip.AddrFrom16(bytes).Unmap()
	}
	return netip.AddrFrom16(bytes)
}

func (s ipSet) has(ip netip.Addr) bool {
	b, offset := blockOf(ip)
	return s[b]&(1<<offset) != 0
}

func (s ipSet) add(ip netip.Addr) {
	b, offset := blockOf(ip)
	s[b] |= 1 << offset
}

func (s ipSet) remove(ip netip.Addr) {
	b, offset := blockOf(ip)
	s[b] &^= 1 << offset
	if s[b] == 0 {
		delete(s, b)
	}
}
