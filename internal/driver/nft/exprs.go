// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// registerSize is the size in bytes of a register. Each part of a concatenated key is padded to a multiple of it.
const registerSize = 4

// Constants of Linux that the libraries lack.
const (
	metaInputKind   = 26     // NFT_META_IIFKIND
	metaTime        = 30     // NFT_META_TIME_NS
	dynsetDelete    = 2      // NFT_DYNSET_OP_DELETE
	statusConfirmed = 1 << 3 // IPS_CONFIRMED: all packets of a connection but the first have it
	statusDNAT      = 1 << 5 // IPS_DST_NAT

	directionOriginal uint32 = 0 // IP_CT_DIR_ORIGINAL
	directionReply    uint32 = 1 // IP_CT_DIR_REPLY
)

// ipv4Checksum is the offset of the checksum in the IPv4 header.
const ipv4Checksum = 10

// Offsets and flags in the TCP header (RFC 9293 section 3.1).
const (
	tcpSourcePort      = 0
	tcpDestinationPort = 2
	tcpSequence        = 4
	tcpFlags           = 13

	fin = 0x01
	syn = 0x02
	rst = 0x04
	psh = 0x08
	ack = 0x10
)

// exprs is a part of a rule: a match or an action. Functions named load... put a value into register 1, unless they are
// given another one, and the following expression, such as equal or inSet, tests it.
type exprs = []expr.Any

// ipFamily has what differs between IPv4 and IPv6.
type ipFamily struct {
	is4         bool
	tableFamily nftables.TableFamily // also the number of the family in expressions (NFPROTO_*)
	addrType    nftables.SetDatatype
	addrSize    uint32 // in bytes
	icmp        byte   // the protocol number

	// These are offsets in the IP header.
	sourceOffset, destinationOffset, ttlOffset uint32

	nexthopKey       expr.RtKey
	ctDestinationKey expr.CtKey
}

func ipv4() ipFamily {
	return ipFamily{
		is4:               true,
		tableFamily:       nftables.TableFamilyIPv4,
		addrType:          nftables.TypeIPAddr,
		addrSize:          4,
		icmp:              unix.IPPROTO_ICMP,
		sourceOffset:      12,
		destinationOffset: 16,
		ttlOffset:         8,
		nexthopKey:        expr.RtNexthop4,
		ctDestinationKey:  expr.CtKeyDSTIP,
	}
}

func ipv6() ipFamily {
	return ipFamily{
		tableFamily:       nftables.TableFamilyIPv6,
		addrType:          nftables.TypeIP6Addr,
		addrSize:          16,
		icmp:              unix.IPPROTO_ICMPV6,
		sourceOffset:      8,
		destinationOffset: 24,
		ttlOffset:         7,
		nexthopKey:        expr.RtNexthop6,
		ctDestinationKey:  expr.CtKeyDSTIP6,
	}
}

// has reports whether an IP is of this family.
func (f ipFamily) has(ip netip.Addr) bool { return ip.Is4() == f.is4 }

func (f ipFamily) family() model.Family {
	if f.is4 {
		return model.IPv4
	}
	return model.IPv6
}

// filter returns the IPs of this family.
func (f ipFamily) filter(all []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(ip netip.Addr) bool { return !f.has(ip) })
}

// matchFamily matches the packets of this family. A table of the family inet needs it.
func (f ipFamily) matchFamily() exprs {
	return slices.Concat(loadMeta(expr.MetaKeyNFPROTO), equal([]byte{byte(f.tableFamily)}))
}

func (f ipFamily) loadSource() exprs { return loadIPHeader(f.sourceOffset, f.addrSize) }

func (f ipFamily) loadDestination() exprs { return loadIPHeader(f.destinationOffset, f.addrSize) }

func (f ipFamily) sourceIn(s *nftables.Set) exprs { return slices.Concat(f.loadSource(), inSet(s)) }

func (f ipFamily) destinationIn(s *nftables.Set) exprs {
	return slices.Concat(f.loadDestination(), inSet(s))
}

// matchTTL compares the TTL, or the hop limit of IPv6, with a value.
func (f ipFamily) matchTTL(op expr.CmpOp, ttl byte) exprs {
	return slices.Concat(loadIPHeader(f.ttlOffset, 1), compare(op, []byte{ttl}))
}

// matchTTLRange matches a TTL, or hop limit of IPv6, from low to high. With expr.CmpOpNeq, it matches all others.
func (f ipFamily) matchTTLRange(op expr.CmpOp, low, high byte) exprs {
	inRange := &expr.Range{Op: op, Register: unix.NFT_REG_1, FromData: []byte{low}, ToData: []byte{high}}
	return append(loadIPHeader(f.ttlOffset, 1), inRange)
}

// setTTL changes the TTL, or the hop limit of IPv6. It does not update the checksum of the IPv4 header.
func (f ipFamily) setTTL(ttl byte) exprs {
	write := &expr.Payload{
		OperationType:  expr.PayloadWrite,
		Base:           expr.PayloadBaseNetworkHeader,
		Offset:         f.ttlOffset,
		Len:            1,
		SourceRegister: unix.NFT_REG_1,
	}
	return append(loadValue([]byte{ttl}), write)
}

// setDestination writes an IP into the header of one packet, and updates the checksums. It is not NAT.
func (f ipFamily) setDestination(ip netip.Addr) exprs {
	write := &expr.Payload{
		OperationType:  expr.PayloadWrite,
		Base:           expr.PayloadBaseNetworkHeader,
		Offset:         f.destinationOffset,
		Len:            f.addrSize,
		SourceRegister: unix.NFT_REG_1,
		CsumFlags:      unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR,
	}
	if f.is4 {
		write.CsumType = expr.CsumTypeInet
		write.CsumOffset = ipv4Checksum
	}
	return append(loadValue(ip.AsSlice()), write)
}

// nat translates the source or the destination of a connection to an IP.
func (f ipFamily) nat(kind expr.NATType, to netip.Addr) exprs {
	nat := &expr.NAT{Type: kind, Family: uint32(f.tableFamily), RegAddrMin: unix.NFT_REG_1}
	return append(loadValue(to.AsSlice()), nat)
}

func loadValue(value []byte) exprs {
	return exprs{&expr.Immediate{Register: unix.NFT_REG_1, Data: value}}
}

func loadMeta(key expr.MetaKey) exprs { return exprs{&expr.Meta{Key: key, Register: unix.NFT_REG_1}} }

func loadConntrack(key expr.CtKey) exprs { return exprs{&expr.Ct{Key: key, Register: unix.NFT_REG_1}} }

func loadIPHeader(offset, size uint32) exprs {
	return loadPayload(expr.PayloadBaseNetworkHeader, offset, size, unix.NFT_REG_1)
}

func loadTCPHeader(offset, size, register uint32) exprs {
	return loadPayload(expr.PayloadBaseTransportHeader, offset, size, register)
}

func loadPayload(base expr.PayloadBase, offset, size, register uint32) exprs {
	return exprs{&expr.Payload{Base: base, Offset: offset, Len: size, DestRegister: register}}
}

func compare(op expr.CmpOp, value []byte) exprs {
	return exprs{&expr.Cmp{Op: op, Register: unix.NFT_REG_1, Data: value}}
}

func equal(value []byte) exprs { return compare(expr.CmpOpEq, value) }

// bitwise replaces register 1 by (register & mask) ^ xor.
func bitwise(mask, xor []byte) exprs {
	return exprs{&expr.Bitwise{
		SourceRegister: unix.NFT_REG_1,
		DestRegister:   unix.NFT_REG_1,
		Len:            uint32(len(mask)),
		Mask:           mask,
		Xor:            xor,
	}}
}

// compareMasked compares some bits of register 1 with a value.
func compareMasked(mask []byte, op expr.CmpOp, value []byte) exprs {
	return slices.Concat(bitwise(mask, make([]byte, len(mask))), compare(op, value))
}

func inSet(s *nftables.Set) exprs {
	return exprs{&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: s.Name, SetID: s.ID}}
}

func notInSet(s *nftables.Set) exprs {
	return exprs{&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: s.Name, SetID: s.ID, Invert: true}}
}

// changeSet updates or deletes the loaded key in a dynamic set.
func changeSet(s *nftables.Set, operation uint32) exprs {
	return exprs{&expr.Dynset{SrcRegKey: unix.NFT_REG_1, SetName: s.Name, SetID: s.ID, Operation: operation}}
}

func matchProtocol(number byte) exprs {
	return slices.Concat(loadMeta(expr.MetaKeyL4PROTO), equal([]byte{number}))
}

func matchTCP() exprs { return matchProtocol(unix.IPPROTO_TCP) }

// toPorts matches the destination port of TCP or UDP. Their headers have it at the same offset.
func toPorts(ports model.PortRange) exprs {
	return slices.Concat(
		loadTCPHeader(tcpDestinationPort, 2, unix.NFT_REG_1),
		compare(expr.CmpOpGte, binaryutil.BigEndian.PutUint16(ports.First)),
		compare(expr.CmpOpLte, binaryutil.BigEndian.PutUint16(ports.Last)),
	)
}

// matchFlags compares the TCP flags in a mask with a value.
func matchFlags(mask byte, op expr.CmpOp, value byte) exprs {
	return slices.Concat(loadTCPHeader(tcpFlags, 1, unix.NFT_REG_1), compareMasked([]byte{mask}, op, []byte{value}))
}

func anyFlag(mask byte) exprs { return matchFlags(mask, expr.CmpOpNeq, 0) }

func noFlag(mask byte) exprs { return matchFlags(mask, expr.CmpOpEq, 0) }

// hasState matches the packets in a state of connection tracking (expr.CtStateBit...).
func hasState(bit uint32) exprs { return matchConntrackBit(expr.CtKeySTATE, bit, expr.CmpOpNeq) }

// hasDirection matches the packets that go in one direction of their connection.
func hasDirection(direction uint32) exprs {
	return slices.Concat(loadConntrack(expr.CtKeyDIRECTION), equal([]byte{byte(direction)}))
}

// loadConntrackDestination loads the destination IP of one direction of the packet's connection.
func (f ipFamily) loadConntrackDestination(direction uint32) exprs {
	return exprs{&expr.Ct{Key: f.ctDestinationKey, Register: unix.NFT_REG_1, Direction: direction}}
}

// hasStatus matches the packets whose connection has a status bit, and lacksStatus those whose connection does not.
// Neither matches a packet without a conntrack entry.
func hasStatus(bit uint32) exprs { return matchConntrackBit(expr.CtKeySTATUS, bit, expr.CmpOpNeq) }

func lacksStatus(bit uint32) exprs { return matchConntrackBit(expr.CtKeySTATUS, bit, expr.CmpOpEq) }

// matchConntrackBit compares one bit of a value of connection tracking with zero.
func matchConntrackBit(key expr.CtKey, bit uint32, op expr.CmpOp) exprs {
	return slices.Concat(loadConntrack(key), compareMasked(hostOrder(bit), op, hostOrder(0)))
}

// arrivesOn matches the packets that arrive on the interface with a name.
func arrivesOn(iface string) exprs { return matchInterface(expr.MetaKeyIIFNAME, iface) }

func matchInterface(key expr.MetaKey, iface string) exprs {
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, iface)
	return slices.Concat(loadMeta(key), equal(name))
}

// leavesBy matches the packets that leave by the interface with an index.
func leavesBy(iface int) exprs {
	return matchInterface(expr.MetaKeyOIFNAME, interfaceName(iface))
}

// leavesNode matches the packets that leave by any interface but the loopback.
func leavesNode() exprs {
	loopback := binaryutil.NativeEndian.PutUint16(unix.ARPHRD_LOOPBACK)
	return slices.Concat(loadMeta(expr.MetaKeyOIFTYPE), compare(expr.CmpOpNeq, loopback))
}

// passesBridge matches the frames that arrive on a bridge and are not addressed to mac, so they are only passing
// through. "meta pkttype" cannot tell, because br_netfilter presents all frames as addressed to this host.
//
// The match is limited to bridges because other interfaces, such as a balance-alb bond, may receive on several MAC
// addresses. They do not see bridged frames, except for a VLAN with bridge-nf-pass-vlan-input-dev.
func passesBridge(mac l2.MAC) exprs {
	return slices.Concat(
		matchInterface(metaInputKind, "bridge"),
		loadMeta(expr.MetaKeyIIFTYPE), // "nft list" needs it to decode the Ethernet header
		equal(binaryutil.NativeEndian.PutUint16(unix.ARPHRD_ETHER)),
		loadPayload(expr.PayloadBaseLLHeader, 0, uint32(len(mac)), unix.NFT_REG_1),
		compare(expr.CmpOpNeq, mac[:]),
	)
}

// overRate matches the packets in excess of a rate. It allows a burst of a tenth of a second's worth.
func overRate(perSecond uint32) exprs {
	return exprs{&expr.Limit{
		Type:  expr.LimitTypePkts,
		Rate:  uint64(perSecond),
		Unit:  expr.LimitTimeSecond,
		Burst: max(1, perSecond/10),
		Over:  true,
	}}
}

func accept() exprs { return exprs{&expr.Verdict{Kind: expr.VerdictAccept}} }

func drop() exprs { return exprs{&expr.Verdict{Kind: expr.VerdictDrop}} }

func goTo(c chain) exprs { return exprs{&expr.Verdict{Kind: expr.VerdictGoto, Chain: c.chain.Name}} }

func rejectWithReset() exprs { return exprs{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}} }

// untrackTickle hides tickle ACKs, which have the sequence number 0, from connection tracking. Herald sends them from
// the VIP to make idle clients answer (see package tickle). A tracked one would create an entry without DNAT, and the
// client's answer would not be translated.
func untrackTickle() exprs {
	return slices.Concat(
		matchTCP(),
		loadTCPHeader(tcpSequence, registerSize, unix.NFT_REG_1),
		equal(make([]byte, registerSize)),
		exprs{&expr.Notrack{}},
	)
}

// hostOrder encodes a number as the kernel keeps it in a register.
func hostOrder(value uint32) []byte { return binaryutil.NativeEndian.PutUint32(value) }
