// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ipspan"
)

// A busy L2 segment is full of requests for other hosts, and each packet that reaches this process costs a wakeup. So
// the kernel drops packets that are not about our VIPs. A classic BPF program compares the target IP and the sender's
// IP with spans that contain our VIPs. Spans may contain other IPs, too; core/l2 ignores those. For IPv6 the program
// compares only the last 32 bits, in which neighbours usually differ.
//
// Replacing the program of a socket is atomic and needs no capability.

const (
	// maxSpans limits how many instructions run for each packet. The VIPs of a node usually come from one or two pools.
	maxSpans = 4
	// maxInterfaces is how many interfaces a program can test for: a conditional jump skips at most 255 instructions.
	maxInterfaces = 255
	// wholeFrame is enough bytes for any ARP or NDP frame. A program returns it to pass a packet.
	wholeFrame = 2048
)

// Offsets in an Ethernet frame, in bytes.
const (
	offsetARPOperation = 20
	offsetARPSenderIP  = 28
	offsetARPTargetIP  = 38

	offsetIPv6NextHeader = 20 // followed by the hop limit
	offsetIPv6Source     = 22
	offsetIPv6SourceTail = 34 // the last 32 bits of the source address
	offsetIPv6Dest       = 38
	offsetICMPv6Type     = 54
	offsetNDPTarget      = 62
	offsetNDPTargetTail  = 74 // the last 32 bits of the target address
)

// Message types of RFC 826 and RFC 4861.
const (
	arpOperationReply = 2
	icmpSolicitation  = 135
	icmpAdvertisement = 136
)

// The first 16 bits of IPv6 addresses.
const (
	linkScopeMulticast = 0xff02
	linkLocalUnicast   = 0xfe80
)

// filterInput is what the filter of one protocol knows of the VIPs. It is updated one IP at a time.
type filterInput struct {
	cover ipspan.Cover
	slots slotCounts
}

func newFilterInput() *filterInput { return &filterInput{cover: ipspan.Cover{Limit: maxSpans}} }

// update adds an IP, or removes one that was added.
func (in *filterInput) update(ip netip.Addr, member bool) {
	in.cover.Update(ip, member)
	in.slots.update(ip, member)
}

// passList returns the list for these VIPs, or for all packets.
func (in *filterInput) passList(interfaces []int, all bool) *passList {
	if all {
		return &passList{interfaces: interfaces, spans: []ipspan.Span{{Low: 0, High: math.MaxUint32}}}
	}
	return &passList{interfaces: interfaces, spans: in.cover.Spans(), foreign: in.slots.unused()}
}

// passList says which packets a socket receives. Of those from the interfaces, these are the unicast replies and link
// probes to this host, and the packets about an IP in the spans.
type passList struct {
	interfaces []int
	spans      []ipspan.Span
	// foreign has the IPs whose announcements and conflict checks are dropped nevertheless; see foreign.go. It may
	// be nil.
	foreign bitmap
}

func (l *passList) equal(other *passList) bool {
	return slices.Equal(l.foreign, other.foreign) &&
		slices.Equal(l.spans, other.spans) &&
		slices.Equal(l.interfaces, other.interfaces)
}

// assemble returns the BPF program for the socket of a protocol (an EtherType).
func assemble(protocol int, l *passList) ([]bpf.RawInstruction, error) {
	program := onlyInterfaces(l.interfaces)
	if protocol == unix.ETH_P_ARP {
		replies := passReplies(offsetARPOperation, 2, arpOperationReply)
		program = slices.Concat(program, replies, dropForeignARP(l.foreign), filterARP(l.spans))
	} else {
		replies := passReplies(offsetICMPv6Type, 1, icmpAdvertisement)
		program = slices.Concat(program, onlyICMP(), replies, passLinkProbes())
		program = slices.Concat(program, dropForeignNDP(l.foreign), filterNDP(l.spans))
	}
	filter, err := bpf.Assemble(program)
	if err != nil {
		return nil, fmt.Errorf("assemble the packet filter: %w", err)
	}
	return filter, nil
}

// onlyInterfaces returns instructions that drop packets from all but the given interfaces. This keeps a Pod that floods
// its veth from filling the socket's buffer.
func onlyInterfaces(indices []int) []bpf.Instruction {
	if len(indices) > maxInterfaces {
		return nil // core/l2 ignores packets from other interfaces, too
	}
	program := []bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtInterfaceIndex}}
	for i, index := range indices {
		pastDrop := uint8(len(indices) - i)
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(index), SkipTrue: pastDrop})
	}
	return append(program, bpf.RetConstant{Val: 0})
}

// onlyICMP returns instructions that drop all IPv6 packets but ICMPv6 with the hop limit of NDP. The socket receives
// all IPv6 packets for this host, so this cheap check comes first.
func onlyICMP() []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: offsetIPv6NextHeader, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_ICMPV6<<8 | hopLimit, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}
}

// passReplies returns instructions that pass a unicast packet to this host whose type field, of size bytes at offset,
// is replyType. Otherwise the program continues after them.
func passReplies(offset uint32, size int, replyType uint32) []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: offset, Size: size},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: replyType, SkipTrue: 3},
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_HOST, SkipTrue: 1},
		bpf.RetConstant{Val: wholeFrame},
	}
}

// passLinkProbes returns instructions that pass a solicitation for a link-local address that is sent to a multicast
// group, but in a unicast frame to this host. Only speakers send those. Otherwise the program continues after them.
func passLinkProbes() []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_HOST, SkipTrue: 7},
		bpf.LoadAbsolute{Off: offsetICMPv6Type, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: icmpSolicitation, SkipTrue: 5},
		bpf.LoadAbsolute{Off: offsetIPv6Dest, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: linkScopeMulticast, SkipTrue: 3},
		bpf.LoadAbsolute{Off: offsetNDPTarget, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: linkLocalUnicast, SkipTrue: 1},
		bpf.RetConstant{Val: wholeFrame},
	}
}

// filterARP returns instructions that pass ARP packets about IPs in the spans, unless they are sent to another host.
func filterARP(spans []ipspan.Span) []bpf.Instruction {
	return append([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OTHERHOST, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}, passAbout(offsetARPTargetIP, offsetARPSenderIP, spans)...)
}

// filterNDP returns instructions that pass neighbour solicitations and advertisements about IPs in the spans, unless
// they are sent to another host. They must follow onlyICMP.
func filterNDP(spans []ipspan.Span) []bpf.Instruction {
	return append([]bpf.Instruction{
		bpf.LoadAbsolute{Off: offsetICMPv6Type, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpLessThan, Val: icmpSolicitation, SkipTrue: 3},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: icmpAdvertisement, SkipTrue: 2},
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OTHERHOST, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}, passAbout(offsetNDPTargetTail, offsetIPv6SourceTail, spans)...)
}

// passAbout returns instructions that pass the packet if the four bytes at either offset are in one of the spans, and
// drop it otherwise.
func passAbout(targetOffset, senderOffset uint32, spans []ipspan.Span) []bpf.Instruction {
	var program []bpf.Instruction
	for _, offset := range []uint32{targetOffset, senderOffset} {
		program = append(program, bpf.LoadAbsolute{Off: offset, Size: 4})
		program = append(program, passWithin(spans)...)
	}
	return append(program, bpf.RetConstant{Val: 0})
}

// passWithin returns instructions that pass the packet if the last loaded value is in one of the spans. Otherwise the
// program continues after them.
func passWithin(spans []ipspan.Span) []bpf.Instruction {
	var program []bpf.Instruction
	for _, s := range spans {
		program = append(program,
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: s.Low, SkipTrue: 2},
			bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: s.High, SkipTrue: 1},
			bpf.RetConstant{Val: wholeFrame})
	}
	return program
}
