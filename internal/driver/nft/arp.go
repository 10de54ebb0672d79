// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

const (
	// arpNeeds is the version of Linux, with the options, that the table needs.
	arpNeeds = "Linux 5.4 with CONFIG_NF_TABLES_ARP"
	// arpOutput is NF_ARP_OUT. The hooks of ARP have other numbers than those of IP.
	arpOutput nftables.ChainHook = 1
)

// Offsets and values in an ARP packet for IPv4 over Ethernet (RFC 826).
const (
	arpOperation = 6
	arpSenderIP  = 14

	arpReply = 2
)

// ARPTable keeps the kernel from claiming the control-plane VIP with ARP, as it does for each IPv4 address with a local
// route. Otherwise a node that hangs would go on answering after a failover. Packet sockets bypass the table, so
// Herald's own replies pass. NDP needs no such table. "nft list table arp herald" shows it.
type ARPTable struct {
	transaction
	vip   netip.Addr
	lease *nftables.Set
}

// NewARPTable builds the table for an IPv4 VIP and the node's own IP. With the zero VIP, the table is empty.
func NewARPTable(vip, own netip.Addr) *ARPTable {
	t := &ARPTable{vip: vip}
	t.table = &nftables.Table{Family: nftables.TableFamilyARP, Name: "herald"}
	if !vip.IsValid() {
		return t
	}
	const name = namePrefix + "lease4"
	t.lease = &nftables.Set{Table: t.table, ID: 1, Name: name, KeyType: nftables.TypeIPAddr, HasTimeout: true}
	t.leasedSets = []string{name}
	out := t.addFilter("out", new(arpOutput), 0)
	fromVIP := slices.Concat(loadIPHeader(arpSenderIP, ipv4().addrSize), inSet(t.lease))
	isReply := slices.Concat(loadIPHeader(arpOperation, 2), equal(binaryutil.BigEndian.PutUint16(arpReply)))
	out.addRule(fromVIP, isReply, drop())
	// The kernel also uses the VIP as the sender of an ARP request, when it resolves the next hop for a packet from the
	// VIP. Hosts update their caches from requests too, so replace the sender with the node's own IP.
	setSender := &expr.Payload{
		OperationType:  expr.PayloadWrite,
		Base:           expr.PayloadBaseNetworkHeader,
		Offset:         arpSenderIP,
		Len:            ipv4().addrSize,
		SourceRegister: unix.NFT_REG_1,
	}
	out.addRule(fromVIP, loadValue(own.AsSlice()), exprs{setSender})
	return t
}

// Present reports whether the kernel has the rules of the last Write, and no others.
func (t *ARPTable) Present() bool { return t.fingerprint().matches(t.table) }

// Write replaces the rules and renews the lease atomically. The lease is a set that contains the VIP for
// ControlPlaneLease; the rules match nothing after that. It deletes a table that is empty.
func (t *ARPTable) Write() error {
	var conn nftables.Conn
	if !t.vip.IsValid() {
		conn.DelTable(t.table)
		_ = conn.Flush() // usually there is none, and one that stays expires
		return nil
	}
	conn.AddTable(t.table)
	conn.FlushTable(t.table)
	leaseErr := queueLease(&conn, t.lease, t.vip)
	t.deadline = deadlineAfter(ControlPlaneLease)
	t.queue(&conn)
	return explain(errors.Join(leaseErr, conn.Flush()), arpNeeds)
}
