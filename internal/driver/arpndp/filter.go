// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// A busy network is full of requests for other stations, and each packet that reaches this process costs a wake-up. So the
// kernel drops packets that are not about our addresses. A classic BPF program compares the target address and the sender's
// address with spans that contain our addresses. Spans may contain other addresses, too; core/l2 ignores those. For IPv6
// the program compares the last 32 bits, in which neighbours differ.
//
// Replacing the program of a socket is atomic and needs no capability.

// maxSpans limits how many instructions run for each packet. The addresses of a node usually come from one or two pools.
const maxSpans = 4

// span is a range of addresses, by their last 32 bits.
type span struct{ low, high uint32 }

func lastBits(ip netip.Addr) uint32 {
	b := ip.As16()
	return binary.BigEndian.Uint32(b[12:])
}

// spansOf returns at most maxSpans spans that contain all values, without the widest gaps between them. It sorts values.
func spansOf(values []uint32) []span {
	slices.Sort(values)
	var gaps []int // indices of the values after them
	for i := 1; i < len(values); i++ {
		gaps = append(gaps, i)
	}
	slices.SortStableFunc(gaps, func(a, b int) int { return cmp.Compare(values[b]-values[b-1], values[a]-values[a-1]) })
	gaps = append(gaps[:min(len(gaps), maxSpans-1)], len(values))
	slices.Sort(gaps)
	var spans []span
	low := 0
	for _, end := range gaps {
		if end > low {
			spans = append(spans, span{values[low], values[end-1]})
		}
		low = end
	}
	return spans
}

const wholeFrame = 2048

// assemble returns the program for a socket.
func assemble(protocol int, links []int, spans []span) ([]bpf.RawInstruction, error) {
	program := slices.Concat(onlyICMP(), passReplies(54, 1, 136), filterNDP(spans)) // 136: an advertisement
	if protocol == unix.ETH_P_ARP {
		program = slices.Concat(passReplies(20, 2, 2), filterARP(spans)) // 2: a reply
	}
	filter, err := bpf.Assemble(append(fromLinks(links), program...))
	if err != nil {
		return nil, fmt.Errorf("assemble the packet filter: %w", err)
	}
	return filter, nil
}

// maxLinks is how far a jump reaches.
const maxLinks = 255

// fromLinks returns instructions that drop packets from other links. Those of Pods are among them, and a Pod that sends many
// packets must not fill the buffer of the socket.
func fromLinks(links []int) []bpf.Instruction {
	if len(links) > maxLinks {
		return nil // core/l2 ignores them, too
	}
	program := []bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtInterfaceIndex}}
	for i, link := range links {
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(link), SkipTrue: uint8(len(links) - i)})
	}
	return append(program, bpf.RetConstant{Val: 0})
}

// onlyICMP returns instructions that drop all IPv6 packets but those that may be of neighbour discovery. The socket receives all
// IPv6 packets for this host, so this cheap check comes first.
func onlyICMP() []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: 20, Size: 2}, // next header and hop limit
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_ICMPV6<<8 | hopLimit, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}
}

// passReplies returns instructions that pass a packet to this station that has a value at an offset. Otherwise the program
// continues after them.
func passReplies(offset uint32, size int, value uint32) []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: offset, Size: size},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: value, SkipTrue: 3},
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_HOST, SkipTrue: 1},
		bpf.RetConstant{Val: wholeFrame},
	}
}

// filterARP passes ARP packets about addresses in the spans, unless they are sent to another station.
func filterARP(spans []span) []bpf.Instruction {
	return append([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OTHERHOST, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}, passAbout(38, 28, spans)...)
}

// filterNDP passes neighbour solicitations and advertisements about addresses in the spans, unless they are sent to another
// station. It follows onlyICMP.
func filterNDP(spans []span) []bpf.Instruction {
	return append([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 54, Size: 1}, // ICMPv6 type
		bpf.JumpIf{Cond: bpf.JumpLessThan, Val: 135, SkipTrue: 3},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: 136, SkipTrue: 2},
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OTHERHOST, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}, passAbout(74, 34, spans)...)
}

// passAbout returns instructions that pass the packet if the four bytes at one of the offsets, of the target or the sender,
// are in one of the spans, and drop it otherwise.
func passAbout(target, sender uint32, spans []span) []bpf.Instruction {
	within := passWithin(spans)
	return slices.Concat([]bpf.Instruction{bpf.LoadAbsolute{Off: target, Size: 4}}, within,
		[]bpf.Instruction{bpf.LoadAbsolute{Off: sender, Size: 4}}, within, []bpf.Instruction{bpf.RetConstant{Val: 0}})
}

// passWithin returns instructions that pass the packet if the last loaded value is in one of the spans. Otherwise the
// program continues after them.
func passWithin(spans []span) []bpf.Instruction {
	var program []bpf.Instruction
	for _, s := range spans {
		program = append(program,
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: s.low, SkipTrue: 2},
			bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: s.high, SkipTrue: 1},
			bpf.RetConstant{Val: wholeFrame})
	}
	return program
}
