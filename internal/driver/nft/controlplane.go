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

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// controlPlaneNeeds is the version of Linux, with the modules, that the translation needs.
	controlPlaneNeeds = "Linux 5.4 with the modules nft_nat and nft_ct, and CONFIG_NF_TABLES_INET"
	// ControlPlaneLease is how long the tables remain in effect after a write. It exceeds the time for which other
	// nodes proxy ARP and NDP for this node while its speaker is down.
	ControlPlaneLease = 3 * time.Minute
	// clientTimeout is how long a connection is remembered after its last packet. Go's keep-alives come more often.
	clientTimeout = 2 * time.Minute
	// unclaimedOutChain is the name of the chain for local connections that kube-proxy has not translated (see
	// translateNodePorts). It has rules only while the node serves, which Serves relies on.
	unclaimedOutChain = "unclaimed-out"
)

// ControlPlaneTable is the content of the table for the control-plane VIP. "nft list table inet herald" shows it.
type ControlPlaneTable struct {
	transaction
	vips []controlPlaneVIP
}

// controlPlaneVIP is a Translation, the DNAT from the VIP (From) to the node's own IP (To), with its sets.
type controlPlaneVIP struct {
	controlplane.Translation
	family ipFamily
	// lease has the VIP, until ControlPlaneLease after the last write.
	lease *nftables.Set
	// clients has the open connections to the API port. The rules fill it. A key is the client's IP, its port and the
	// server's port.
	clients *nftables.Set
}

// NewControlPlaneTable builds the table for some translations: at most one of each IP family. It leaves out the rules
// that the kernel does not support.
func NewControlPlaneTable(desired []controlplane.Translation, unsupported controlplane.Unsupported) *ControlPlaneTable {
	t := newControlPlaneTable(desired)
	for i := range t.vips {
		v := &t.vips[i]
		t.addTranslation(v)
		if unsupported.LocalReset == nil {
			t.addLocalReset(v)
		}
		if unsupported.ClientReset == nil {
			t.addClientReset(v)
		}
	}
	return t
}

// newControlPlaneTable returns the table with the sets for some translations, and without chains.
func newControlPlaneTable(desired []controlplane.Translation) *ControlPlaneTable {
	t := &ControlPlaneTable{}
	t.table = &nftables.Table{Family: nftables.TableFamilyINet, Name: "herald"}
	for _, translation := range desired {
		t.addVIP(translation)
	}
	return t
}

// addTranslation adds the rules that translate a VIP's API port and NodePorts to the node's own IP. v.Local decides
// where the node's own processes and Pods connect: to the node that serves (ToOwner), to this node because it serves
// (ToSelf), or to this node's API server while the serving node is unreachable (ToSelfTemporarily).
func (t *ControlPlaneTable) addTranslation(v *controlPlaneVIP) {
	translateIn := t.addChain("translate-in", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, beforeKubeProxy)
	translateOut := t.addChain("translate-out", nftables.ChainTypeNAT, nftables.ChainHookOutput, beforeKubeProxy)
	unclaimedIn := t.addChain("unclaimed-in", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, afterNAT)
	unclaimedOut := t.addChain(unclaimedOutChain, nftables.ChainTypeNAT, nftables.ChainHookOutput, afterNAT)
	toAPI := v.matchAPI()
	dnat := v.family.nat(expr.NATTypeDestNAT, v.To)
	if v.MAC != (l2.MAC{}) {
		// Do not translate frames that this node only bridges to another host.
		translateIn.addRule(v.matchDestination(), arrivesOn(v.Interface), passesBridge(v.MAC), accept())
	}
	if v.Local == controlplane.ToOwner {
		translateIn.addRule(toAPI, arrivesOn(v.Interface), dnat)
	} else {
		translateIn.addRule(toAPI, dnat)
		translateOut.addRule(toAPI, dnat)
	}
	if v.Local == controlplane.ToSelf {
		v.translateNodePorts(translateIn, unclaimedIn)
		v.translateNodePorts(translateOut, unclaimedOut)
	}
}

// addLocalReset adds the rule that resets connections from local processes after the VIP moves to or from this node.
func (t *ControlPlaneTable) addLocalReset(v *controlPlaneVIP) {
	switch v.Local {
	case controlplane.ToOwner:
		// Local connections that were translated while this node served.
		recordOut := t.addFilter("record-out", nftables.ChainHookOutput, beforeNAT)
		recordOut.addRule(v.matchAPI(), hasStatus(statusDNAT), rejectWithReset())
	case controlplane.ToSelf:
		// Local connections to the previous owner. An IPv6 socket keeps its route in spite of the new local one.
		resetOut := t.addFilter("reset-out", nftables.ChainHookOutput, afterNAT)
		resetOut.addRule(v.matchDestination(), matchTCP(), leavesNode(), lacksStatus(statusDNAT), rejectWithReset())
	case controlplane.ToSelfTemporarily:
	}
}

// addClientReset adds the rules that record the clients of a VIP, and let tickle ACKs for them pass. After the VIP has
// moved, such an ACK makes an idle client send a packet, which the new owner answers with a RST (see package tickle).
func (t *ControlPlaneTable) addClientReset(v *controlPlaneVIP) {
	recordIn := t.addFilter("record-in", nftables.ChainHookPrerouting, beforeNAT)
	// Local connections are recorded on their way out. During a switchover, the kernel may answer the new owner's
	// tickle ACK with a RST that loops back, and that must not remove a connection which is still open.
	recordIn.addRule(arrivesOn("lo"), accept())
	v.recordClients(recordIn)
	v.recordClients(t.addFilter("record-out", nftables.ChainHookOutput, beforeNAT))
	tickle := t.addFilter("tickle", nftables.ChainHookOutput, beforeTracking)
	tickle.addRule(v.family.matchFamily(), v.family.sourceIn(v.lease), untrackTickle())
}

// CheckControlPlane returns an error if this process cannot create the table for the control-plane VIP.
func CheckControlPlane() error {
	var conn nftables.Conn
	conn.AddTable(newControlPlaneTable(nil).table)
	return explain(conn.Flush(), controlPlaneNeeds)
}

// Serves reports whether the kernel has the table of a node that serves a VIP, with a lease that has not expired.
func Serves(vip netip.Addr) bool {
	var conn nftables.Conn
	t := newControlPlaneTable([]controlplane.Translation{{From: vip, To: vip}})
	rules, _ := conn.GetRules(t.table, &nftables.Chain{Name: namePrefix + unclaimedOutChain})
	leases, _ := conn.GetSetElements(t.vips[0].lease)
	return len(rules) > 0 && len(leases) > 0 && slices.Equal(leases[0].Key, vip.AsSlice())
}

// addVIP adds the sets for a translation.
func (t *ControlPlaneTable) addVIP(translation controlplane.Translation) {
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
			Name:       namePrefix + "lease" + suffix,
			KeyType:    family.addrType,
			HasTimeout: true,
		},
		clients: &nftables.Set{
			Table:      t.table,
			ID:         lastID + 2,
			Name:       namePrefix + "clients" + suffix,
			KeyType:    nftables.MustConcatSetType(family.addrType, nftables.TypeInetService, nftables.TypeInetService),
			Dynamic:    true,
			HasTimeout: true,
			Timeout:    clientTimeout,
			Size:       controlplane.MaxClients,
		},
	}
	t.vips = append(t.vips, v)
	t.leasedSets = append(t.leasedSets, v.lease.Name)
}

// matchDestination matches the packets to the VIP, while its lease lasts.
func (v *controlPlaneVIP) matchDestination() exprs {
	return slices.Concat(v.family.matchFamily(), v.family.destinationIn(v.lease))
}

// matchAPI matches the packets to the API port of the VIP.
func (v *controlPlaneVIP) matchAPI() exprs {
	return slices.Concat(v.matchDestination(), matchTCP(), toPorts(model.PortRange{First: v.APIPort, Last: v.APIPort}))
}

// translateNodePorts adds the rules that make the NodePorts work at the VIP. In most configurations, kube-proxy serves
// them only at the IPs on the node's interfaces.
//
// DNAT to the node's IP would hide the connection from kube-proxy, because only the first DNAT counts. So the chain
// before kube-proxy just writes the node's IP into the first packet. Connection tracking has recorded the VIP by then,
// and kube-proxy's DNAT applies to that connection. If there is none, the chain after kube-proxy does the DNAT.
func (v *controlPlaneVIP) translateNodePorts(before, after chain) {
	if v.NodePorts != (model.PortRange{}) {
		for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
			toNodePort := slices.Concat(v.matchDestination(), matchProtocol(protocol), toPorts(v.NodePorts))
			before.addRule(toNodePort, v.family.setDestination(v.To))
		}
	}
	original := &expr.Ct{Key: v.family.ctDestinationKey, Register: unix.NFT_REG_1, Direction: directionOriginal}
	wasToVIP := slices.Concat(v.family.matchFamily(), exprs{original}, inSet(v.lease))
	isToNode := slices.Concat(v.family.loadDestination(), equal(v.To.AsSlice()))
	after.addRule(wasToVIP, isToNode, v.family.nat(expr.NATTypeDestNAT, v.To))
}

// recordClients adds the rules that maintain the set of clients. A connection is added when the client sends data, and
// removed when it sends a FIN or RST. Other packets only refresh an existing element, so that the final ACK of a closed
// connection does not add it again.
func (v *controlPlaneVIP) recordClients(c chain) {
	toAPI := v.matchAPI()
	sendsData := slices.Concat(matchFlags(fin|rst|psh, expr.CmpOpEq, psh), hasState(expr.CtStateBitESTABLISHED))
	c.addRule(toAPI, anyFlag(fin|rst), v.loadClientKey(), changeSet(v.clients, dynsetDelete))
	c.addRule(toAPI, sendsData, v.loadClientKey(), changeSet(v.clients, unix.NFT_DYNSET_OP_UPDATE))
	c.addRule(toAPI, v.loadClientKey(), inSet(v.clients), changeSet(v.clients, unix.NFT_DYNSET_OP_UPDATE))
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

// parseClientKey is the inverse of loadClientKey.
func (v *controlPlaneVIP) parseClientKey(key []byte) (c model.Connection, ok bool) {
	size := int(v.family.addrSize)
	if len(key) != size+2*registerSize {
		return c, false
	}
	ip, _ := netip.AddrFromSlice(key[:size])
	c.Client = netip.AddrPortFrom(ip, binary.BigEndian.Uint16(key[size:]))
	c.Server = netip.AddrPortFrom(v.From, binary.BigEndian.Uint16(key[size+registerSize:]))
	return c, true
}

// Present reports whether the kernel has the rules of the last Write, and no others.
func (t *ControlPlaneTable) Present() bool { return t.fingerprint().matches(t.table) }

// Write replaces all rules and leases atomically. The sets of clients keep their elements.
func (t *ControlPlaneTable) Write() error {
	var conn nftables.Conn
	conn.AddTable(t.table)
	conn.FlushTable(t.table)
	var errs []error
	for _, v := range t.vips {
		errs = append(errs, conn.AddSet(v.clients, nil), queueLease(&conn, v.lease, v.From))
	}
	t.deadline = deadlineAfter(ControlPlaneLease)
	t.queue(&conn)
	errs = append(errs, conn.Flush())
	return explain(errors.Join(errs...), controlPlaneNeeds)
}

// queueLease queues the operations that make the VIP the only element of a set, with a timeout of ControlPlaneLease.
func queueLease(conn *nftables.Conn, lease *nftables.Set, vip netip.Addr) error {
	if err := conn.AddSet(lease, nil); err != nil {
		return err
	}
	conn.FlushSet(lease)
	return conn.SetAddElements(lease, []nftables.SetElement{{Key: vip.AsSlice(), Timeout: ControlPlaneLease}})
}

// Connections returns the connections in the kernel's sets of clients. It skips a set that cannot be read.
func (t *ControlPlaneTable) Connections() (out []model.Connection) {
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
