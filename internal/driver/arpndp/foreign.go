// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"math"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"

	"github.com/heraldlb/herald/internal/core/ipspan"
)

// The VIPs of all nodes are mixed in one pool, so the spans of the filter contain those of the other nodes too. Each
// node keeps announcing and checking its VIPs, and with thousands of them, waking up for these packets would be most of
// what an idle speaker does. Such a packet is about its target IP only, so the filter looks that up in a bitmap.
//
// Classic BPF has no tables. The program finds the word of the bitmap by a binary search, with one jump for each bit of
// its index, and then tests one bit of that word.

const (
	// slots is the size of the bitmap. IPs whose last 14 bits are equal share a slot. Each word takes up to three
	// instructions, unless its neighbors are the same.
	slots    = 1 << 14
	wordBits = 32
)

// bitmap has one bit for each slot. Its length is a power of two.
type bitmap []uint32

// halved returns a bitmap in which two slots share a bit. That is set if both were.
func (b bitmap) halved() bitmap {
	half := make(bitmap, len(b)/2)
	for i := range half {
		half[i] = b[i] & b[len(half)+i]
	}
	return half
}

// slotCounts has the number of VIPs in each slot.
type slotCounts struct {
	counts [slots]uint32
	used   [slots / wordBits]uint32
}

// update adds an IP, or removes one that was added.
func (s *slotCounts) update(ip netip.Addr, member bool) {
	slot := ipspan.Tail(ip) % slots
	bit := uint32(1) << (slot % wordBits)
	if member {
		s.counts[slot]++
		s.used[slot/wordBits] |= bit
		return
	}
	s.counts[slot]--
	if s.counts[slot] == 0 {
		s.used[slot/wordBits] &^= bit
	}
}

// unused returns the slots that have no VIP.
func (s *slotCounts) unused() bitmap {
	b := make(bitmap, len(s.used))
	for i, word := range s.used {
		b[i] = ^word
	}
	return b
}

// dropForeignARP returns instructions that drop gratuitous ARP and ARP probes for the IPs in a bitmap. Otherwise the
// program continues after them.
func dropForeignARP(foreign bitmap) []bpf.Instruction {
	isProbe := []bpf.Instruction{
		bpf.LoadAbsolute{Off: offsetARPSenderIP, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: 0, SkipTrue: sameIPTestLength},
	}
	return append(isProbe, dropIfSameIP(offsetARPTargetIP, offsetARPSenderIP, foreign)...)
}

// dropForeignNDP is dropForeignARP for NDP packets that are sent from their target IP, or from a link-local one.
func dropForeignNDP(foreign bitmap) []bpf.Instruction {
	isLinkLocal := []bpf.Instruction{
		bpf.LoadAbsolute{Off: offsetIPv6Source, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: linkLocalUnicast, SkipTrue: sameIPTestLength},
	}
	return append(isLinkLocal, dropIfSameIP(offsetNDPTargetTail, offsetIPv6SourceTail, foreign)...)
}

// sameIPTestLength is the number of instructions with which dropIfSameIP compares the two IPs.
const sameIPTestLength = 5

// dropIfSameIP returns instructions that drop a packet if its sender and target are the same IP, and in a bitmap.
func dropIfSameIP(targetOffset, senderOffset uint32, foreign bitmap) []bpf.Instruction {
	lookup := dropIfSet(targetOffset, foreign)
	sameIPTest := [sameIPTestLength]bpf.Instruction{
		bpf.LoadAbsolute{Off: senderOffset, Size: 4},
		bpf.TAX{},
		bpf.LoadAbsolute{Off: targetOffset, Size: 4},
		bpf.JumpIfX{Cond: bpf.JumpEqual, SkipTrue: 1},
		bpf.Jump{Skip: uint32(len(lookup))},
	}
	return slices.Concat(sameIPTest[:], lookup)
}

// dropIfSet returns instructions that drop a packet if the four bytes at an offset are in a bitmap.
func dropIfSet(offset uint32, b bitmap) []bpf.Instruction {
	if len(b) == 0 {
		return nil
	}
	// The search is written backwards, so that each jump knows how many instructions it skips.
	search := appendWordSearch(nil, b)
	slices.Reverse(search)
	return slices.Concat([]bpf.Instruction{
		bpf.LoadAbsolute{Off: offset, Size: 4},
		bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: wordBits - 1},
		bpf.TAX{},
		bpf.LoadAbsolute{Off: offset, Size: 4},
	}, search, []bpf.Instruction{
		bpf.ALUOpX{Op: bpf.ALUOpShiftRight},
		bpf.JumpIf{Cond: bpf.JumpBitsNotSet, Val: 1, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	})
}

// appendWordSearch appends, in reverse order, instructions that replace the loaded IP with its word, and then skip all
// instructions that are in reversed already. The number of words is a power of two.
func appendWordSearch(reversed []bpf.Instruction, words []uint32) []bpf.Instruction {
	if allEqual := !slices.ContainsFunc(words, func(word uint32) bool { return word != words[0] }); allEqual {
		return append(reversed, bpf.Jump{Skip: uint32(len(reversed))}, bpf.LoadConstant{Dst: bpf.RegA, Val: words[0]})
	}
	half := len(words) / 2
	upperBit := uint32(half * wordBits)
	reversed = appendWordSearch(reversed, words[half:])
	upperEnd := len(reversed)
	reversed = appendWordSearch(reversed, words[:half])
	lowerLength := len(reversed) - upperEnd
	if lowerLength <= math.MaxUint8 {
		return append(reversed, bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: upperBit, SkipTrue: uint8(lowerLength)})
	}
	farJump := bpf.Jump{Skip: uint32(lowerLength)}
	return append(reversed, farJump, bpf.JumpIf{Cond: bpf.JumpBitsNotSet, Val: upperBit, SkipTrue: 1})
}
