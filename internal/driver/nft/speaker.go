// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ruleset"
)

const (
	// SpeakerLease is how long the rules of a speaker work after Write. That is enough for a restart, and less than other nodes
	// stand in for this one.
	SpeakerLease = 90 * time.Second
	// speakerTable exists for each family that has rules, because a table of both families cannot pass packets on.
	speakerTable = "herald-speaker"
	// maxHops bounds how often a packet is passed on while the nodes disagree. So a packet with more hops left comes from a client.
	maxHops = 16
	// beforeMasquerade is a priority: kube-proxy and CNIs have 100.
	beforeMasquerade        = 90
	syn                     = 0x02
	original, reply  uint32 = 0, 1 // directions of a connection
)

// family is the table of one family, while it is made.
type family struct {
	transaction
	is4                       bool
	source, destination, hops uint32 // offsets in the header of IP
	size                      uint32
	kind                      nftables.SetDatatype
	nexthop                   expr.RtKey
	target                    expr.CtKey // the destination of a connection
	icmp                      byte
	sets                      []set
}

type set struct {
	*nftables.Set
	elements []nftables.SetElement
}

func families() []*family {
	of := func(f nftables.TableFamily) transaction {
		return transaction{table: &nftables.Table{Family: f, Name: speakerTable}}
	}
	return []*family{
		{of(nftables.TableFamilyIPv4), true, 12, 16, 8, 4, nftables.TypeIPAddr, expr.RtNexthop4, expr.CtKeyDSTIP, unix.IPPROTO_ICMP, nil},
		{of(nftables.TableFamilyIPv6), false, 8, 24, 7, 16, nftables.TypeIP6Addr, expr.RtNexthop6, expr.CtKeyDSTIP6, unix.IPPROTO_ICMPV6, nil},
	}
}

// Write replaces the tables of the speaker in one transaction, and returns how many there are. It needs Linux 5.8.
func Write(w *ruleset.Desired) (tables int, err error) {
	c := &nftables.Conn{}
	loose, _ := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_tcp_loose")
	var errs []error
	for _, f := range families() {
		c.DelTable(c.AddTable(f.table))
		if f.render(w, bytes.HasPrefix(loose, []byte("0"))); len(f.rules) == 0 {
			continue
		}
		tables++
		c.AddTable(f.table)
		for _, s := range f.sets {
			errs = append(errs, c.AddSet(s.Set, s.elements))
		}
		f.add(c)
	}
	return tables, explain(errors.Join(append(errs, c.Flush())...), "5.8 with nft_dup, nft_nat, nft_ct and nft_reject")
}

// Tables counts the tables of the speaker. A firewall that is loaded anew may have removed them.
func Tables() (n int) {
	var c nftables.Conn
	for _, f := range families() {
		if _, err := c.ListTableOfFamily(speakerTable, f.table.Family); err == nil {
			n++
		}
	}
	return n
}

// render makes the table. strict means that the kernel adopts no connection that it has not seen begin.
func (f *family) render(w *ruleset.Desired, strict bool) {
	f.relay(w, strict)
	if last := f.ours(w.Last); len(last) > 0 {
		end := f.chain("end", nftables.ChainTypeFilter, nftables.ChainHookForward, afterNAT)
		end(f.hasHops(expr.CmpOpLte, maxHops), f.address(f.destination), in(f.leased("last", last)), verdict(expr.VerdictDrop))
	}
	if woken := f.ours(w.Woken); len(woken) > 0 {
		f.chain("wake", nftables.ChainTypeFilter, nftables.ChainHookOutput, beforeTracking)(f.address(f.source), in(f.leased("woken", woken)), untrackTickle())
	}
	var leaves part
	if slices.ContainsFunc(w.Egress, func(e ruleset.Egress) bool { return e.Address.Is4() == f.is4 }) {
		leaves = slices.Concat(ct(expr.CtKeySTATUS), masked(native(statusDNAT), expr.CmpOpEq, native(0)), f.address(f.destination), notIn(f.networks(w.Inside)))
		f.egress(w, leaves)
	}
	f.gateways(w, leaves)
}

// relay finds the packets of connections that the kernel does not know. It leaves other invalid packets alone, such as those outside
// of a window: the last node would reset their connection.
func (f *family) relay(w *ruleset.Desired, strict bool) {
	foreign := func(r ruleset.Forward) bool { return r.To.Addr.Is4() != f.is4 }
	relays, reset := slices.DeleteFunc(slices.Clone(w.Relays), foreign), f.ours(w.Reset)
	if len(relays)+len(reset) == 0 {
		return
	}
	unknown := part{&expr.Verdict{Kind: expr.VerdictGoto, Chain: "unknown"}}
	pass, invalid := f.chain("unknown", "", nil, 0), hasBit(expr.CtKeySTATE, expr.CtStateBitINVALID)
	find := f.chain("relay", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, beforeNAT)
	find(hasBit(expr.CtKeySTATE, expr.CtStateBitESTABLISHED), verdict(expr.VerdictAccept))
	find(hasBit(expr.CtKeySTATE, expr.CtStateBitNEW), tcp(), flags(syn, expr.CmpOpEq, 0), unknown)
	find(invalid, protocol(f.icmp), unknown)
	if strict {
		find(invalid, tcp(), unknown)
	} else {
		find(invalid, tcp(), flags(fin|rst, expr.CmpOpNeq, 0), unknown)
	}
	first := slices.Concat(f.hasHops(expr.CmpOpGt, maxHops), load(unix.NFT_REG_1, []byte{maxHops}), part{&expr.Payload{ // the copy gets a new checksum
		OperationType: expr.PayloadWrite, Base: expr.PayloadBaseNetworkHeader, Offset: f.hops, Len: 1, SourceRegister: unix.NFT_REG_1,
	}})
	for i, r := range slices.DeleteFunc(slices.Clone(w.Strays), foreign) {
		pass(f.address(f.destination), in(f.leased(fmt.Sprint("stray", i), r.Addresses)), first, duplicate(r), verdict(expr.VerdictDrop))
	}
	for i, r := range relays {
		to := slices.Concat(f.address(f.destination), in(f.leased(fmt.Sprint("relay", i), r.Addresses)))
		pass(to, first)
		pass(to, f.hasHops(expr.CmpOpGt, 1), duplicate(r))
		pass(to, verdict(expr.VerdictDrop))
	}
	if len(reset) > 0 { // if the kernel is strict, an invalid packet may be of a connection that works
		pass(hasBit(expr.CtKeySTATE, expr.CtStateBitNEW), f.address(f.destination), in(f.leased("reset", reset)), tcp(), flags(fin|rst, expr.CmpOpEq, 0), part{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}})
	}
}

func duplicate(r ruleset.Forward) part {
	return slices.Concat(load(unix.NFT_REG_1, r.To.Addr.AsSlice()), load(unix.NFT_REG_2, native(uint32(r.To.Interface))),
		part{&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true}})
}

// egress translates the connections that leave the cluster. What goes to another node is for a Pod there, whatever its address is.
func (f *family) egress(w *ruleset.Desired, leaves part) {
	nat := f.chain("egress", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, beforeMasquerade)
	nat(part{&expr.Rt{Key: f.nexthop, Register: unix.NFT_REG_1}}, in(f.leased("nodes", f.ours(w.Nodes))), verdict(expr.VerdictAccept))
	for i, e := range w.Egress {
		if e.Address.Is4() != f.is4 {
			continue
		}
		pods := f.leased(fmt.Sprint("egress", i), e.Pods)
		for _, link := range e.Links {
			nat(f.address(f.source), in(pods), part{&expr.Meta{Key: expr.MetaKeyOIF, Register: unix.NFT_REG_1}, equal(native(uint32(link)))}, leaves,
				load(unix.NFT_REG_1, e.Address.AsSlice()), part{&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(f.table.Family), RegAddrMin: unix.NFT_REG_1}})
		}
	}
}

// gateways marks the packets that package policy routes. A reply is routed before it gets the address of its Service back.
func (f *family) gateways(w *ruleset.Desired, leaves part) {
	if !slices.ContainsFunc(w.Gateways, func(g ruleset.Gateway) bool { return g.To.Addr.Is4() == f.is4 }) {
		return
	}
	passing := f.chain("mark-in", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, afterNAT)
	local := f.chain("mark-out", nftables.ChainTypeRoute, nftables.ChainHookOutput, afterNAT)
	routed := f.chain("unmark", nftables.ChainTypeFilter, nftables.ChainHookPostrouting, afterNAT) // a tunnel would pass the mark on
	for i, g := range w.Gateways {
		if g.To.Addr.Is4() != f.is4 {
			continue
		}
		addresses := f.leased(fmt.Sprint("gateway", i), g.Addresses)
		answers := func(direction uint32) part { // what has come the other way was for one of the addresses
			return slices.Concat(ct(expr.CtKeyDIRECTION), part{
				equal([]byte{byte(direction)}), &expr.Ct{Key: f.target, Register: unix.NFT_REG_1, Direction: 1 - direction},
			}, in(addresses))
		}
		passing(answers(reply), mark(g.Mark))
		local(answers(reply), mark(g.Mark))
		local(f.address(f.source), in(addresses), mark(g.Mark)) // those of package tickle have no connection
		passing(answers(original), mark(g.Mark))
		if len(g.Pods) > 0 {
			unconfirmed := slices.Concat(ct(expr.CtKeySTATUS), masked(native(statusConfirmed), expr.CmpOpEq, native(0)))
			passing(unconfirmed, f.address(f.source), in(f.leased(fmt.Sprint("callers", i), g.Pods)), leaves, mark(g.Mark))
		}
		routed(part{&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1}}, masked(native(ruleset.MarkMask), expr.CmpOpEq, native(g.Mark)), mark(0))
	}
}

// ours returns the addresses of this family.
func (f *family) ours(all []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(ip netip.Addr) bool { return ip.Is4() != f.is4 })
}

func (f *family) address(offset uint32) part { return part{network(offset, f.size)} }

func (f *family) hasHops(op expr.CmpOp, n byte) part {
	return part{network(f.hops, 1), &expr.Cmp{Op: op, Register: unix.NFT_REG_1, Data: []byte{n}}}
}

// leased adds a set that is empty after SpeakerLease. Each rule that changes a packet needs one.
func (f *family) leased(name string, addresses []netip.Addr) *nftables.Set {
	s := f.set(&nftables.Set{Name: name, HasTimeout: true, Timeout: SpeakerLease})
	for _, ip := range addresses {
		s.elements = append(s.elements, nftables.SetElement{Key: ip.AsSlice()})
	}
	return s.Set
}

func (f *family) networks(all []netip.Prefix) *nftables.Set {
	s := f.set(&nftables.Set{Name: "inside", Interval: true})
	for _, p := range all {
		if p.Addr().Is4() != f.is4 {
			continue
		}
		last := netipx.PrefixLastIP(p)
		if s.elements = append(s.elements, nftables.SetElement{Key: p.Addr().AsSlice()}); last.Next().IsValid() {
			s.elements = append(s.elements, nftables.SetElement{Key: last.Next().AsSlice(), IntervalEnd: true})
		}
	}
	return s.Set
}

func (f *family) set(s *nftables.Set) *set {
	s.Table, s.KeyType, s.ID = f.table, f.kind, uint32(f.table.Family)<<24+uint32(len(f.sets))
	f.sets = append(f.sets, set{Set: s})
	return &f.sets[len(f.sets)-1]
}

func notIn(s *nftables.Set) part {
	return part{&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: s.Name, SetID: s.ID, Invert: true}}
}

func mark(value uint32) part {
	return part{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1},
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: word, Mask: native(^uint32(ruleset.MarkMask)), Xor: native(value)},
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1, SourceRegister: true},
	}
}

func load(register uint32, value []byte) part {
	return part{&expr.Immediate{Register: register, Data: value}}
}

func native(value uint32) []byte { return binaryutil.NativeEndian.PutUint32(value) }
