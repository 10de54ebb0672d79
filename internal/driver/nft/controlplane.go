// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
)

const (
	// controlPlaneNeeds is the version of Linux, with the modules, that the table needs.
	controlPlaneNeeds = "5.4 with nft_nat, nft_ct and nft_reject_inet"
	// controlPlaneLease is how long the table works after a write. It is longer than other nodes proxy ARP and NDP for
	// this one.
	controlPlaneLease = 3 * time.Minute
	// clientTimeout is how long a connection is remembered after its last packet. Go's keep-alives come more often.
	clientTimeout = 2 * time.Minute
	// resetOutChain is the name of a chain that has rules only while the node serves.
	resetOutChain = "reset-out"
)

// controlPlaneTable is the content of the table for the control-plane VIP. "nft list table inet herald" shows it.
type controlPlaneTable struct {
	transaction
	vips []controlPlaneVIP
}

// controlPlaneVIP is a Translation with its sets.
type controlPlaneVIP struct {
	controlplane.Translation
	family ipFamily
	// lease has the VIP, until controlPlaneLease after the last write.
	lease *nftables.Set
	// clients has the open connections. The rules fill it. A key is the client's IP, its port and the server's port.
	clients *nftables.Set
}

// newControlPlaneTable builds the table for some translations: at most one of each IP family.
func newControlPlaneTable(desired []controlplane.Translation) *controlPlaneTable {
	t := &controlPlaneTable{}
	t.table = &nftables.Table{Family: nftables.TableFamilyINet, Name: "herald"}
	translateIn := t.addChain("translate-in", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, beforeKubeProxy)
	translateOut := t.addChain("translate-out", nftables.ChainTypeNAT, nftables.ChainHookOutput, beforeKubeProxy)
	recordIn := t.addFilter("record-in", nftables.ChainHookPrerouting, beforeNAT)
	recordOut := t.addFilter("record-out", nftables.ChainHookOutput, beforeNAT)
	resetForward := t.addFilter("reset-forward", nftables.ChainHookForward, afterNAT)
	resetOut := t.addFilter(resetOutChain, nftables.ChainHookOutput, afterNAT)
	tickle := t.addFilter("tickle", nftables.ChainHookOutput, beforeTracking)

	for _, translation := range desired {
		v := t.addVIP(translation)
		toVIP := v.matchDestination()
		dnat := v.family.nat(expr.NATTypeDestNAT, v.To)
		if v.MAC != (l2.MAC{}) {
			translateIn.addRule(toVIP, arrivesOn(v.Interface), notSentTo(v.MAC), accept())
		}
		if v.Local == controlplane.ToOwner {
			translateIn.addRule(toVIP, arrivesOn(v.Interface), dnat)
			// Local connections that were translated while this node served.
			recordOut.addRule(toVIP, matchTCP(), hasStatus(statusDNAT), rejectWithReset())
		} else {
			translateIn.addRule(toVIP, dnat)
			translateOut.addRule(toVIP, dnat)
		}
		if v.Local == controlplane.ToSelf {
			// What is still addressed to the VIP after DNAT belongs to a connection with the previous owner.
			resetForward.addRule(toVIP, matchTCP(), rejectWithReset())
			resetOut.addRule(toVIP, matchTCP(), rejectWithReset())
		}
		v.recordClients(recordIn)
		v.recordClients(recordOut)
		tickle.addRule(v.family.matchFamily(), v.family.sourceIn(v.lease), untrackTickle())
	}
	return t
}

// addVIP adds the sets for a translation.
func (t *controlPlaneTable) addVIP(translation controlplane.Translation) controlPlaneVIP {
	family := ipv4()
	suffix := "4"
	if translation.From.Is6() {
		family = ipv6()
		suffix = "6"
	}
	lastID := 2 * uint32(len(t.vips)) // without explicit IDs, the library would count in a global variable
	v := controlPlaneVIP{
		Translation: translation,
		family:      family,
		lease: &nftables.Set{
			Table:      t.table,
			ID:         lastID + 1,
			Name:       "lease" + suffix,
			KeyType:    family.addrType,
			HasTimeout: true,
		},
		clients: &nftables.Set{
			Table:      t.table,
			ID:         lastID + 2,
			Name:       "clients" + suffix,
			KeyType:    nftables.MustConcatSetType(family.addrType, nftables.TypeInetService, nftables.TypeInetService),
			Dynamic:    true,
			HasTimeout: true,
			Timeout:    clientTimeout,
			Size:       controlplane.MaxClients,
		},
	}
	t.vips = append(t.vips, v)
	return v
}

// matchDestination matches the packets to the VIP, while its lease lasts.
func (v *controlPlaneVIP) matchDestination() exprs {
	return slices.Concat(v.family.matchFamily(), v.family.destinationIn(v.lease))
}

// recordClients adds the rules that maintain the set of clients. A connection enters it when the client sends data,
// and stays until the client closes it. The last ACK does not bring it back.
func (v *controlPlaneVIP) recordClients(c chain) {
	toVIP := slices.Concat(v.matchDestination(), matchTCP())
	sendsData := slices.Concat(matchFlags(fin|rst|psh, expr.CmpOpEq, psh), hasState(expr.CtStateBitESTABLISHED))
	c.addRule(toVIP, anyFlag(fin|rst), v.loadClientKey(), v.changeClients(dynsetDelete))
	c.addRule(toVIP, sendsData, v.loadClientKey(), v.changeClients(unix.NFT_DYNSET_OP_UPDATE))
	c.addRule(toVIP, v.loadClientKey(), inSet(v.clients), v.changeClients(unix.NFT_DYNSET_OP_UPDATE))
}

// loadClientKey loads the packet's key for the set of clients.
func (v *controlPlaneVIP) loadClientKey() exprs {
	afterIP := unix.NFT_REG32_00 + v.family.addrSize/registerSize
	return slices.Concat(
		v.family.loadSource(),
		loadTCPHeader(tcpSourcePort, 2, afterIP),
		loadTCPHeader(tcpDestinationPort, 2, afterIP+1),
	)
}

// changeClients updates or deletes the loaded key in the set of clients.
func (v *controlPlaneVIP) changeClients(operation uint32) exprs {
	return exprs{&expr.Dynset{
		SrcRegKey: unix.NFT_REG_1,
		SetName:   v.clients.Name,
		SetID:     v.clients.ID,
		Operation: operation,
	}}
}

// parseClientKey is the inverse of loadClientKey.
func (v *controlPlaneVIP) parseClientKey(key []byte) (c connreset.Connection, ok bool) {
	size := int(v.family.addrSize)
	if len(key) != size+2*registerSize {
		return c, false
	}
	ip, _ := netip.AddrFromSlice(key[:size])
	c.Client = netip.AddrPortFrom(ip, binary.BigEndian.Uint16(key[size:]))
	c.Server = netip.AddrPortFrom(v.From, binary.BigEndian.Uint16(key[size+registerSize:]))
	return c, true
}

// present reports whether the kernel has the first chain, with rules in it if there should be any.
func (t *controlPlaneTable) present() bool {
	var conn nftables.Conn
	have, err := conn.GetRules(t.table, t.chains[0])
	return err == nil && (len(have) > 0 || len(t.rules) == 0)
}

// write replaces all rules and leases atomically. The sets of clients keep their elements.
func (t *controlPlaneTable) write() error {
	var conn nftables.Conn
	conn.AddTable(t.table)
	conn.FlushTable(t.table)
	var errs []error
	for _, v := range t.vips {
		errs = append(errs, conn.AddSet(v.clients, nil), conn.AddSet(v.lease, nil))
		conn.FlushSet(v.lease)
		lease := nftables.SetElement{Key: v.From.AsSlice(), Timeout: controlPlaneLease}
		errs = append(errs, conn.SetAddElements(v.lease, []nftables.SetElement{lease}))
	}
	t.queue(&conn)
	errs = append(errs, conn.Flush())
	return errors.Join(errs...)
}

// readConnections returns the connections in the kernel's sets of clients. It skips a set that cannot be read.
func (t *controlPlaneTable) readConnections() (out []connreset.Connection) {
	var conn nftables.Conn
	for _, v := range t.vips {
		elements, _ := conn.GetSetElements(v.clients)
		for _, e := range elements {
			if c, ok := v.parseClientKey(e.Key); ok {
				out = append(out, c)
			}
		}
	}
	return out
}
