// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Administrators save their firewall with "nft list ruleset", which includes Herald's tables, and load the file at each
// boot. If nft rejects one line, the node has no firewall. This file keeps such a copy loadable and harmless.

// namePrefix begins the name of each chain and set. nft prints names without quotes, and cannot parse one that is a
// keyword.
const namePrefix = "herald-"

// interfaceName returns the name of the interface with an index, or an unused name if it is gone. Rules match names,
// because nft refuses to load a match for the index of an interface that does not exist yet.
func interfaceName(index int) string {
	const gone = "herald-gone"
	// net.InterfaceByIndex would list all interfaces, and a node has one for each Pod.
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return gone
	}
	defer func() { _ = unix.Close(fd) }()
	var request unix.Ifreq
	request.SetUint32(uint32(index))
	if err := unix.IoctlIfreq(fd, unix.SIOCGIFNAME, &request); err != nil {
		return gone
	}
	return request.Name()
}

// deadline is the end of a lease by the wall clock: nanoseconds since 1970, in network byte order. A lease is how long
// rules stay in effect after a write: they match only the IPs in a leased set, whose elements time out. The timeouts of
// a set start again whenever a copy is loaded, but a deadline does not.
type deadline [8]byte

func deadlineAfter(lease time.Duration) (d deadline) {
	binary.BigEndian.PutUint64(d[:], uint64(time.Now().Add(lease).UnixNano()))
	return d
}

// matchBefore matches all packets until the deadline. It uses the last register, to preserve a key that is loaded.
func (d deadline) matchBefore() exprs {
	const register = unix.NFT_REG_4
	const size = uint32(len(d))
	return exprs{
		&expr.Meta{Key: metaTime, Register: register},
		&expr.Byteorder{
			SourceRegister: register,
			DestRegister:   register,
			Op:             expr.ByteorderHton,
			Len:            size,
			Size:           size,
		},
		&expr.Cmp{Op: expr.CmpOpLt, Register: register, Data: d[:]},
	}
}

// LeaseAge returns how much of a lease has passed since a table was written. A forward step of the wall clock counts,
// because it brings the deadline of the rules closer.
func LeaseAge(written time.Time) time.Duration {
	byWallClock := time.Since(written.Round(0))
	return max(time.Since(written), byWallClock)
}

// leaseLookup returns the position at which a rule requires an element of a leased set, or -1.
func (t *transaction) leaseLookup(rule *nftables.Rule) int {
	return slices.IndexFunc(rule.Exprs, func(e expr.Any) bool {
		lookup, ok := e.(*expr.Lookup)
		return ok && !lookup.Invert && slices.Contains(t.leasedSets, lookup.SetName)
	})
}

// withDeadline returns a copy of a rule. If the rule depends on a leased set, the copy checks the deadline after that
// lookup, so unrelated packets do not read the clock.
func (t *transaction) withDeadline(rule *nftables.Rule) *nftables.Rule {
	limited := *rule
	if i := t.leaseLookup(rule); i >= 0 {
		limited.Exprs = slices.Concat(rule.Exprs[:i+1], t.deadline.matchBefore(), rule.Exprs[i+1:])
	}
	return &limited
}

// fingerprint distinguishes the rules of one write from those of any other, including a saved copy that was reloaded.
type fingerprint struct {
	deadline deadline
	// rules counts all rules of a table, and leasedRules those that contain the deadline.
	rules, leasedRules int
}

func (t *transaction) fingerprint() fingerprint {
	f := fingerprint{deadline: t.deadline, rules: len(t.rules)}
	for _, rule := range t.rules {
		if t.leaseLookup(rule) >= 0 {
			f.leasedRules++
		}
	}
	return f
}

// matches reports whether a table in the kernel has this fingerprint. The zero value matches a table without rules, or
// one that does not exist.
func (f fingerprint) matches(table *nftables.Table) bool {
	rules := listRules(table)
	found := fingerprint{deadline: f.deadline, rules: len(rules)}
	for _, rule := range rules {
		if bytes.Contains(rule.Data, f.deadline[:]) {
			found.leasedRules++
		}
	}
	return found == f
}

// listRules returns the encoded rules in all chains of a table, or nil if it cannot list them. The library would need a
// request for each chain, and decode each rule.
func listRules(table *nftables.Table) []netlink.Message {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	attributes := netlink.NewAttributeEncoder()
	attributes.String(unix.NFTA_RULE_TABLE, table.Name)
	encoded, _ := attributes.Encode() // a short string always fits
	rules, _ := conn.Execute(netlink.Message{
		Header: netlink.Header{
			Type:  unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETRULE,
			Flags: netlink.Request | netlink.Dump,
		},
		Data: append([]byte{byte(table.Family), unix.NFNETLINK_V0, 0, 0}, encoded...), // struct nfgenmsg comes first
	})
	return rules
}
