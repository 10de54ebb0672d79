// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// speakerTableName is the name of a table in each IP family that has rules. A table of the family inet could not
// duplicate packets.
const speakerTableName = "herald-speaker"

// Settings are the parameters of the speaker's rules that are not part of ruleset.Desired.
type Settings struct {
	// Lease is how long the rules work after they were written.
	Lease time.Duration
	// ForwardRate limits connection handoff, which forwards packets to the node that has their conntrack entry. It is
	// in packets per second for each IP family. It must not be 0.
	ForwardRate uint32
	// ProbeToken is the same on all nodes, and unknown to clients. Nodes test the path for connection handoff with
	// probe packets, and echo only those that have the token.
	ProbeToken uint32
}

// speakerTable is the content of the speaker's table for one IP family.
type speakerTable struct {
	transaction
	ipFamily
	sets     []setWithElements
	settings Settings
	// See writtenTable for the remaining fields.
	counters       map[string]counter
	countingChains []*nftables.Chain
	limitChain     *nftables.Chain
	echoes         *nftables.Set
}

type setWithElements struct {
	set      *nftables.Set
	elements []nftables.SetElement
}

// newSpeakerTables returns an empty table for each model.Family.
func newSpeakerTables() (tables []*speakerTable) {
	for _, family := range []ipFamily{ipv4(), ipv6()} {
		t := &speakerTable{ipFamily: family, counters: map[string]counter{}}
		t.table = &nftables.Table{Family: family.tableFamily, Name: speakerTableName}
		tables = append(tables, t)
	}
	return tables
}

// Write recreates the tables of the speaker in one transaction. Their rules stop matching when the lease has passed. If
// the kernel does not support one rule, none is written: see Probe.
func Write(desired *ruleset.Desired, settings Settings) (Written, error) {
	return Written{}.replace(desired, settings)
}

// Update is like Write, but preserves the nftables chains and the elements of dynamic sets, such as the forwarded
// flows: see queueRemoval. It falls back to Write if the tables are not intact, or the kernel rejects the change.
func (w Written) Update(desired *ruleset.Desired, settings Settings) (Written, error) {
	if w.Intact() {
		if written, err := w.replace(desired, settings); err == nil {
			return written, nil
		}
	}
	return Write(desired, settings)
}

// replace writes the tables. It fails if the kernel lacks a chain or a set of w.
func (w Written) replace(desired *ruleset.Desired, settings Settings) (written Written, err error) {
	conn, err := nftables.New(nftables.WithSockOptions(allowLargeBatches))
	if err != nil {
		return Written{}, fmt.Errorf("connect to nftables: %w", err)
	}
	var errs []error
	written.settings = settings
	for _, t := range newSpeakerTables() {
		t.settings = settings
		t.build(desired)
		if len(t.rules) == 0 && isAbsent(t.table) {
			continue // if the kernel lacks this family, even a deletion would fail the whole batch
		}
		w.queueRemoval(conn, t)
		if len(t.rules) == 0 {
			continue
		}
		written.tables = append(written.tables, t.written())
		conn.AddTable(t.table)
		for _, s := range t.sets {
			errs = append(errs, conn.AddSet(s.set, s.elements))
		}
		t.queue(conn)
	}
	errs = append(errs, conn.Flush())
	return written, explain(errors.Join(errs...), "Linux 5.4 with nf_tables")
}

// allowLargeBatches raises the limits of a socket's buffers, which allocates nothing. The library would do that itself,
// but it underestimates the size of a batch, so that one just below the default limit fails.
func allowLargeBatches(conn *netlink.Conn) error {
	const limit = 512 << 20
	return errors.Join(conn.SetWriteBuffer(limit), conn.SetReadBuffer(limit))
}

// queueRemoval queues the deletion of the rules and sets that next replaces. It keeps the nftables chains and dynamic
// sets of w that next still uses. Recreating a base chain is not atomic: a packet can pass the new hook just before the
// commit, and the old one just after it, and so miss the rules of both.
func (w Written) queueRemoval(conn *nftables.Conn, next *speakerTable) {
	i := slices.IndexFunc(w.tables, func(t writtenTable) bool { return t.family == next.family() })
	if i < 0 || len(next.rules) == 0 {
		conn.DelTable(conn.AddTable(next.table)) // deleting a table that does not exist would fail
		return
	}
	conn.FlushTable(next.table)
	for _, c := range w.tables[i].chains {
		stillUsed := slices.ContainsFunc(next.chains, func(n *nftables.Chain) bool { return n.Name == c.Name })
		if !stillUsed {
			conn.DelChain(c)
		}
	}
	for _, set := range w.tables[i].sets {
		stillUsed := slices.ContainsFunc(next.sets, func(s setWithElements) bool { return s.set.Name == set.Name })
		if !set.Dynamic || !stillUsed {
			conn.DelSet(set)
		}
	}
}

// setDefinitions returns the sets without their elements.
func (t *speakerTable) setDefinitions() (sets []*nftables.Set) {
	for _, s := range t.sets {
		sets = append(sets, s.set)
	}
	return sets
}

// written returns what is needed to check the table later.
func (t *speakerTable) written() writtenTable {
	return writtenTable{
		table:          t.table,
		family:         t.family(),
		fingerprint:    t.fingerprint(),
		counters:       t.counters,
		countingChains: t.countingChains,
		limitChain:     t.limitChain,
		chains:         t.chains,
		sets:           t.setDefinitions(),
		echoes:         t.echoes,
	}
}

// build adds all rules of this IP family.
func (t *speakerTable) build(desired *ruleset.Desired) {
	t.deadline = deadlineAfter(t.settings.Lease)
	if desired.PathProbes[t.family()] {
		t.addPathProbes()
	}
	toHandoffVIPs := t.addConnectionHandoff(desired)
	t.addLoopGuard(toHandoffVIPs)
	t.dropUntranslated(t.filter(desired.DropUntranslated))
	leavesCluster := t.addEgress(desired)
	t.addGateways(desired.Gateways, leavesCluster)
}

// dropUntranslated drops the packets that the node would forward to the VIPs. It runs after kube-proxy has rejected
// those for ports without endpoints. Untracked packets pass: they are meant for a data plane that translates them
// later, as Antrea's proxyAll does in its switch.
func (t *speakerTable) dropUntranslated(vips []netip.Addr) {
	if len(vips) == 0 {
		return
	}
	toVIPs := t.destinationIn(t.addLeasedSet("advertised", vips))
	tracked := matchConntrackBit(expr.CtKeySTATE, expr.CtStateBitUNTRACKED, expr.CmpOpEq)
	t.addFilter("untranslated", nftables.ChainHookForward, afterFirewalls).addRule(tracked, toVIPs, drop())
}

// addGateways adds the rules that mark packets for policy routing (driver/netlink), so that traffic from a gateway's
// VIPs uses that gateway instead of the default route. A gateway's Pods use a VIP as their egress IP. The first packet
// of such a connection is matched by the Pod's IP, because conntrack has no SNAT for it yet.
func (t *speakerTable) addGateways(gateways []ruleset.Gateway, leavesCluster exprs) {
	if !slices.ContainsFunc(gateways, func(g ruleset.Gateway) bool { return t.has(g.To.Addr) }) {
		return
	}
	markIn := t.addFilter("mark-in", nftables.ChainHookPrerouting, afterNAT)
	markOut := t.addChain("mark-out", nftables.ChainTypeRoute, nftables.ChainHookOutput, afterNAT)
	unmark := t.addFilter("unmark", nftables.ChainHookPostrouting, afterNAT) // a tunnel would pass the mark on
	for i, g := range gateways {
		if !t.has(g.To.Addr) {
			continue
		}
		vips := t.addLeasedSet(fmt.Sprint("gateway", i), g.VIPs)
		mark := setMark(g.Mark)
		markIn.addRule(t.leavesFrom(vips, directionReply), mark)
		markOut.addRule(t.leavesFrom(vips, directionReply), mark)
		markIn.addRule(t.leavesFrom(vips, directionOriginal), mark)
		if len(g.Pods) > 0 {
			fromPods := t.sourceIn(t.addLeasedSet(fmt.Sprint("pods", i), g.Pods))
			markIn.addRule(lacksStatus(statusConfirmed), fromPods, leavesCluster, mark)
		}
		forward := t.counting(nftables.ChainHookForward)
		t.addCounted(forward, entering(ruleset.TrafficGateway), t.leavesFrom(vips, directionReply))
		t.addCounted(unmark, leaving(ruleset.TrafficGateway), hasMark(g.Mark), setMark(0))
	}
}

// leavesFrom matches the packets in one direction of a connection that will leave the node with one of the VIPs as
// their source. A packet is routed before NAT gives it that source, so this looks at the destination of the opposite
// direction.
func (t *speakerTable) leavesFrom(vips *nftables.Set, direction uint32) exprs {
	opposite := 1 - direction
	return slices.Concat(hasDirection(direction), t.loadConntrackDestination(opposite), inSet(vips))
}

// addLeasedSet adds a set of IPs that is empty after the lease. Each rule that changes a packet must depend on one.
func (t *speakerTable) addLeasedSet(name string, ips []netip.Addr) *nftables.Set {
	set := t.addSet(&nftables.Set{Name: name, HasTimeout: true, Timeout: t.settings.Lease}, elementsOf(ips))
	t.leasedSets = append(t.leasedSets, set.Name)
	return set
}

// addDynamicSet adds a set that the rules fill. An element expires clientTimeout after its last update.
func (t *speakerTable) addDynamicSet(name string, key nftables.SetDatatype, size uint32) *nftables.Set {
	set := t.addSet(&nftables.Set{Name: name, Dynamic: true, HasTimeout: true, Timeout: clientTimeout, Size: size}, nil)
	set.KeyType = key
	return set
}

func elementsOf(ips []netip.Addr) (elements []nftables.SetElement) {
	for _, ip := range ips {
		elements = append(elements, nftables.SetElement{Key: ip.AsSlice()})
	}
	return elements
}

// addPrefixSet adds an interval set with the prefixes of this IP family. They must not overlap.
func (t *speakerTable) addPrefixSet(name string, prefixes []netip.Prefix) *nftables.Set {
	var elements []nftables.SetElement
	for _, p := range prefixes {
		if !t.has(p.Addr()) {
			continue
		}
		elements = append(elements, nftables.SetElement{Key: p.Addr().AsSlice()})
		if end := netipx.PrefixLastIP(p).Next(); end.IsValid() {
			elements = append(elements, nftables.SetElement{Key: end.AsSlice(), IntervalEnd: true})
		}
	}
	return t.addSet(&nftables.Set{Name: name, Interval: true}, elements)
}

// addSet completes the definition of a set of IPs, and adds it to the table.
func (t *speakerTable) addSet(set *nftables.Set, elements []nftables.SetElement) *nftables.Set {
	set.Name = namePrefix + set.Name
	set.Table = t.table
	set.KeyType = t.addrType
	set.ID = uint32(t.tableFamily)<<24 + uint32(len(t.sets)) // unique in the batch, which has both tables
	t.sets = append(t.sets, setWithElements{set: set, elements: elements})
	return set
}

// hasMark matches the packets that have a value in Herald's bits of the packet mark.
func hasMark(mark uint32) exprs {
	return slices.Concat(
		loadMeta(expr.MetaKeyMARK),
		compareMasked(hostOrder(ruleset.MarkMask), expr.CmpOpEq, hostOrder(mark)),
	)
}

// setMark sets Herald's bits of the packet mark, and keeps the others.
func setMark(mark uint32) exprs {
	return slices.Concat(
		loadMeta(expr.MetaKeyMARK),
		bitwise(hostOrder(^uint32(ruleset.MarkMask)), hostOrder(mark)),
		exprs{&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1, SourceRegister: true}},
	)
}

// Probe tries the speaker's rules for a feature in an IP family, without any effect on traffic. If the kernel does not
// support them, the error says what it needs. After any other failure it is ErrInconclusive.
func Probe(feature model.Feature, family model.Family) error {
	t := newSpeakerTables()[family]
	t.settings = Settings{Lease: time.Second, ForwardRate: 1}
	t.build(new(ruleset.Example(feature, family)))
	return t.probe(t.setDefinitions(), speakerNeeds(feature, family))
}

// speakerNeeds names what a kernel needs for the rules of a feature.
func speakerNeeds(feature model.Feature, family model.Family) string {
	suffix := "_" + strings.ToLower(family.String())
	return map[model.Feature]string{
		model.ConnectionHandoff: modules("nft_dup"+suffix, "nft_ct", "nft_limit", "nft_numgen"),
		model.PolicyRouting:     modules("nf_tables", "nft_ct"),
		model.EgressIP:          modules("nft_nat", "nft_reject"+suffix, "nft_ct"),
	}[feature]
}
