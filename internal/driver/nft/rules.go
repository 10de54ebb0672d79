// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
)

const (
	// clientTime is how long a client is remembered after its last packet. Go's keep-alives come more often.
	clientTime = 2 * time.Minute
	// word is the size of a register, and of each part of a key at least.
	word = 4
	// dynsetDelete is NFT_DYNSET_OP_DELETE, statusDNAT is IPS_DST_NAT, and statusConfirmed is IPS_CONFIRMED: all but the first packet have it.
	dynsetDelete    = 2
	statusConfirmed = 1 << 3
	statusDNAT      = 1 << 5
	// Offsets and flags in the header of TCP (RFC 9293 section 3.1).
	tcpSource, tcpDestination, tcpSequence, tcpFlags = 0, 2, 4, 13
	fin, rst, psh                                    = 0x01, 0x04, 0x08
)

// Priorities of chains. Connection tracking has -200, and kube-proxy translates at -100.
const (
	beforeTracking = -300
	beforeNAT      = -150
	natPriority    = -110
	afterNAT       = -10
)

// resetOutName is a chain that has rules only while the node serves.
const resetOutName = "reset-out"

func table() *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: "herald"}
}

// transaction is the whole table.
type transaction struct {
	table     *nftables.Table
	addresses []address
	chains    []*nftables.Chain
	rules     []*nftables.Rule
}

// address is a Translation, and what differs between the families.
type address struct {
	controlplane.Translation
	family                    byte
	source, destination, size uint32 // of the addresses in the header of IP
	lease, clients            *nftables.Set
}

// part is a part of a rule.
type part = []expr.Any

// render makes the table. "nft list table inet herald" shows the result.
func render(wanted []controlplane.Translation) *transaction {
	r := &transaction{table: table()}
	natIn := r.chain("translate-in", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, natPriority)
	natOut := r.chain("translate-out", nftables.ChainTypeNAT, nftables.ChainHookOutput, natPriority)
	noteIn := r.chain("note-in", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, beforeNAT)
	noteOut := r.chain("note-out", nftables.ChainTypeFilter, nftables.ChainHookOutput, beforeNAT)
	resetForward := r.chain("reset-forward", nftables.ChainTypeFilter, nftables.ChainHookForward, afterNAT)
	resetOut := r.chain(resetOutName, nftables.ChainTypeFilter, nftables.ChainHookOutput, afterNAT)
	wake := r.chain("wake", nftables.ChainTypeFilter, nftables.ChainHookOutput, beforeTracking)
	reset := part{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
	for _, t := range wanted {
		a := r.address(t)
		to := a.match(a.destination)
		if a.MAC != (l2.MAC{}) {
			natIn(to, arrivesOn(a.Interface), notSentTo(a.MAC), verdict(expr.VerdictAccept))
		}
		if a.Local == controlplane.ToOwner {
			natIn(to, arrivesOn(a.Interface), a.translate())
			noteOut(to, tcp(), hasBit(expr.CtKeySTATUS, statusDNAT), reset)
		} else {
			natIn(to, a.translate())
			natOut(to, a.translate())
		}
		if a.Local == controlplane.ToSelf { // what is still for the address belongs to a connection with the former owner
			resetForward(to, tcp(), reset)
			resetOut(to, tcp(), reset)
		}
		// A client is noted when it sends data, and stays until it closes the connection. The last ACK does not bring it back.
		for _, note := range []func(...part){noteIn, noteOut} {
			note(to, tcp(), flags(fin|rst, expr.CmpOpNeq, 0), a.client(), a.change(dynsetDelete))
			note(to, tcp(), flags(fin|rst|psh, expr.CmpOpEq, psh), hasBit(expr.CtKeySTATE, expr.CtStateBitESTABLISHED), a.client(), a.change(unix.NFT_DYNSET_OP_UPDATE))
			note(to, tcp(), a.client(), in(a.clients), a.change(unix.NFT_DYNSET_OP_UPDATE))
		}
		wake(a.match(a.source), untrackTickle())
	}
	return r
}

// untrackTickle hides the packets of package tickle. Otherwise the answers would belong to connections that are not translated.
func untrackTickle() part {
	return append(tcp(), transport(tcpSequence, word, unix.NFT_REG_1), equal(make([]byte, word)), &expr.Notrack{})
}

// chain adds a chain, and returns a function that adds a rule to it. Without a hook, only other rules lead to it.
func (r *transaction) chain(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority nftables.ChainPriority) func(...part) {
	c := &nftables.Chain{Table: r.table, Name: name, Type: kind, Hooknum: hook, Priority: &priority}
	r.chains = append(r.chains, c)
	return func(parts ...part) {
		r.rules = append(r.rules, &nftables.Rule{Table: r.table, Chain: c, Exprs: slices.Concat(parts...)})
	}
}

// address adds the sets of an address. There is one address of each family at most.
func (r *transaction) address(t controlplane.Translation) address {
	a, kind, suffix := address{Translation: t, family: unix.NFPROTO_IPV4, source: 12, destination: 16, size: 4}, nftables.TypeIPAddr, "4"
	if t.From.Is6() {
		a, kind, suffix = address{Translation: t, family: unix.NFPROTO_IPV6, source: 8, destination: 24, size: 16}, nftables.TypeIP6Addr, "6"
	}
	id := 2 * uint32(len(r.addresses)) // the library would count in a global variable
	a.lease = &nftables.Set{Table: r.table, ID: id + 1, Name: "lease" + suffix, KeyType: kind, HasTimeout: true}
	a.clients = &nftables.Set{
		Table: r.table, ID: id + 2, Name: "clients" + suffix, KeyType: nftables.MustConcatSetType(kind, nftables.TypeInetService, nftables.TypeInetService),
		Dynamic: true, HasTimeout: true, Timeout: clientTime, Size: controlplane.MaxClients,
	}
	r.addresses = append(r.addresses, a)
	return a
}

// match matches packets that have the address at an offset, while its lease lasts.
func (a *address) match(offset uint32) part {
	return slices.Concat(part{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: unix.NFT_REG_1}, equal([]byte{a.family}), network(offset, a.size)}, in(a.lease))
}

func network(offset, size uint32) expr.Any {
	return &expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size, DestRegister: unix.NFT_REG_1}
}

func (a *address) translate() part {
	return part{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: a.To.AsSlice()},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(a.family), RegAddrMin: unix.NFT_REG_1},
	}
}

// client loads the key of the set of clients.
func (a *address) client() part {
	next := unix.NFT_REG32_00 + a.size/word
	return part{network(a.source, a.size), transport(tcpSource, 2, next), transport(tcpDestination, 2, next+1)}
}

func (a *address) change(operation uint32) part {
	return part{&expr.Dynset{SrcRegKey: unix.NFT_REG_1, SetName: a.clients.Name, SetID: a.clients.ID, Operation: operation}}
}

func in(s *nftables.Set) part {
	return part{&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: s.Name, SetID: s.ID}}
}

func equal(value []byte) expr.Any {
	return &expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: value}
}

func transport(offset, size, register uint32) expr.Any {
	return &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: size, DestRegister: register}
}

func tcp() part { return protocol(unix.IPPROTO_TCP) }

func protocol(number byte) part {
	return part{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1}, equal([]byte{number})}
}

func verdict(kind expr.VerdictKind) part { return part{&expr.Verdict{Kind: kind}} }

func ct(key expr.CtKey) part { return part{&expr.Ct{Key: key, Register: unix.NFT_REG_1}} }

func arrivesOn(link string) part {
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, link)
	return part{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1}, equal(name)}
}

// notSentTo matches frames for other machines. "meta pkttype" would not: br_netfilter shows all frames as if they were for this one.
func notSentTo(mac l2.MAC) part {
	return part{
		&expr.Meta{Key: expr.MetaKeyIIFTYPE, Register: unix.NFT_REG_1}, equal(binaryutil.NativeEndian.PutUint16(unix.ARPHRD_ETHER)),
		&expr.Payload{Base: expr.PayloadBaseLLHeader, Len: uint32(len(mac)), DestRegister: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: mac[:]},
	}
}

func masked(mask []byte, op expr.CmpOp, value []byte) part {
	return part{
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))},
		&expr.Cmp{Op: op, Register: unix.NFT_REG_1, Data: value},
	}
}

func flags(mask byte, op expr.CmpOp, value byte) part {
	return append(part{transport(tcpFlags, 1, unix.NFT_REG_1)}, masked([]byte{mask}, op, []byte{value})...)
}

func hasBit(key expr.CtKey, bit uint32) part {
	return append(ct(key), masked(native(bit), expr.CmpOpNeq, make([]byte, word))...)
}
