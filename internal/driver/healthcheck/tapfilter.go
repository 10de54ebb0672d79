// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
	"encoding/binary"
	"net"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// maxSpans bounds the size of a filter, which the kernel limits with net.core.optmem_max.
const maxSpans = 128

// tapFilter returns a classic BPF program that passes the headers of incoming SYNs for IPs in the spans, which cover
// the VIPs. It may pass the SYNs for other IPs too.
func tapFilter(spans []ipspan.Span, macs []l2.MAC) []bpf.RawInstruction {
	// The offsets of the last 32 bits of the destination IP.
	const (
		ipv4Offset = tcpip.IPv4SourceOffset + net.IPv4len
		ipv6Offset = tcpip.IPv6SourceOffset + 2*net.IPv6len - net.IPv4len
	)
	drop := bpf.RetConstant{Val: 0}
	// Each of these puts the VIP into M[0], the size of the IP header into X, and the protocol into A.
	ipv6 := []bpf.Instruction{
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IPV6, SkipTrue: 1},
		drop,
		bpf.LoadAbsolute{Off: ipv6Offset, Size: 4},
		bpf.StoreScratch{Src: bpf.RegA, N: 0},
		bpf.LoadConstant{Dst: bpf.RegX, Val: tcpip.IPv6HeaderSize},
		bpf.LoadAbsolute{Off: tcpip.IPv6ProtocolOffset, Size: 1},
	}
	ipv4 := []bpf.Instruction{
		bpf.LoadAbsolute{Off: ipv4Offset, Size: 4},
		bpf.StoreScratch{Src: bpf.RegA, N: 0},
		bpf.LoadMemShift{},
		bpf.LoadAbsolute{Off: tcpip.IPv4ProtocolOffset, Size: 1},
		bpf.Jump{Skip: uint32(len(ipv6))},
	}
	onlySYN := []bpf.Instruction{
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: tcpip.ProtocolTCP, SkipTrue: 3},
		bpf.LoadIndirect{Off: tcpip.FlagsOffset, Size: 1},
		bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: uint32(tcpip.SYN | tcpip.ACK | tcpip.RST)},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(tcpip.SYN), SkipTrue: 1},
		drop,
	}
	program := slices.Concat([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 1},
		drop,
		bpf.LoadExtension{Num: bpf.ExtProto},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.ETH_P_IP, SkipTrue: uint8(len(ipv4))},
	}, ipv4, ipv6, onlySYN, onlyForThisNode(macs))

	program = append(program, bpf.LoadScratch{Dst: bpf.RegA, N: 0})
	for _, s := range spans {
		program = append(program,
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: s.Low, SkipTrue: 2},
			bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: s.High, SkipTrue: 1},
			bpf.RetConstant{Val: maxHeaders},
		)
	}
	raw, err := bpf.Assemble(append(program, drop))
	if err != nil {
		panic("healthcheck: " + err.Error())
	}
	return raw
}

// onlyForThisNode returns instructions that drop the frames for other hosts. A switch floods the SYNs for a dead node
// to all its ports, and their retransmissions say nothing about this node.
//
// The packet type is not enough, because the kernel derives it from the MAC of the NIC alone: on the port of a bridge,
// a frame for the bridge is PACKET_OTHERHOST. So the last 32 bits of the destination are also compared with macs.
func onlyForThisNode(macs []l2.MAC) []bpf.Instruction {
	const (
		linkLayerHeader = 1<<32 - 0x200000 // SKF_LL_OFF in linux/filter.h
		macOffset       = 2                // of the last 32 bits
	)
	// Each match jumps past the final drop.
	program := []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_HOST, SkipTrue: uint8(len(macs) + 2)},
		bpf.LoadAbsolute{Off: linkLayerHeader + macOffset, Size: 4},
	}
	for i, mac := range macs {
		suffix := binary.BigEndian.Uint32(mac[macOffset:])
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: suffix, SkipTrue: uint8(len(macs) - i)})
	}
	return append(program, bpf.RetConstant{Val: 0})
}
