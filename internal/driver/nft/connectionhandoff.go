// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// Connection handoff keeps connections alive when a VIP's traffic moves to another node. The nodes that may have
// connections to the VIP form its handoff chain. If the entry node, which receives a packet from the client, has no
// conntrack entry for it, the packet goes to the head of the chain, and from node to node until one has the entry. If
// none does, the last node returns it to the entry node. See ruleset.Role.
//
// The TTL, or IPv6 hop limit, records the stage that a packet has reached. Clients start at 64, 128 or 255 and are
// assumed to be fewer than 50 hops away, so their packets never arrive with these values. Each "dup" decrements the
// TTL.
const (
	// searchTTL is set by the entry node, when the packet starts its search for the node with its conntrack entry.
	searchTTL = 205
	// noReturnTTL marks a packet that continues along the handoff chain, but is dropped at the end instead of being
	// returned. A node sets it if it has a conntrack entry for the flow, but the packet is outside the TCP window.
	//
	// There are two possible causes. The entry may be left over from an earlier connection with the same ports, so the
	// search must continue. Or the packet is a late duplicate on a working connection, which the entry node would reset
	// if it got the packet back.
	noReturnTTL = searchTTL - stageTTLs
	// returnTTL is set by the last node on the copies that it sends back towards the entry node.
	returnTTL = noReturnTTL - stageTTLs
	// maxHops breaks forwarding loops, which can occur only while nodes disagree about the order of an L2 handoff
	// chain.
	maxHops = handoffchain.MaxLength
	// stageTTLs is the number of values for a stage. The spare ones keep a packet in its stage if it passes a router.
	stageTTLs = maxHops + 5
)

const (
	// maxFlows is the capacity of handoffRules.flows. A large set slows down every run of nft on the node.
	maxFlows = 1 << 16
	// newFlowShare limits the flows that are not yet in that set to 1/newFlowShare of Settings.ForwardRate.
	newFlowShare = 10
)

// handoffRules builds the connection handoff rules. ruleset.Role describes the path that a packet takes.
type handoffRules struct {
	*speakerTable
	// unknown is the nftables chain for packets that have no matching conntrack entry on this node.
	unknown chain
	// flows contains the flows for which this node is the entry node: it has forwarded a packet that came directly from
	// the client, and the packet has not been returned.
	flows *nftables.Set
}

// addConnectionHandoff adds the rules that forward packets without a conntrack entry along their handoff chain. It
// returns a match for the VIPs that have such rules, or nil if there are none.
//
// DropUnsettled has the VIPs whose chains end here while the members may disagree about the order. Their packets reach
// the final drop, because returning one that has skipped a member could reset a working connection. RelayOnly has the
// VIPs whose chains this node has just left: it forwards only the packets that come from other nodes.
func (t *speakerTable) addConnectionHandoff(desired *ruleset.Desired) (toHandoffVIPs exprs) {
	toHead := t.filterForwards(desired.ToHead)
	toNext := t.filterForwards(desired.ToNext)
	vips := vipsOf(slices.Concat(toHead, toNext, []ruleset.Forward{{VIPs: t.filter(desired.DropUnsettled)}}))
	if len(vips) == 0 {
		return nil
	}
	toHandoffVIPs = t.destinationIn(t.addLeasedSet("chained", vips))
	flowKey := nftables.MustConcatSetType(t.addrType, nftables.TypeInetService, t.addrType)
	h := handoffRules{
		speakerTable: t,
		unknown:      t.addChain("unknown", "", nil, 0),
		flows:        t.addDynamicSet("flows", flowKey, maxFlows),
	}
	h.addDetection(toHandoffVIPs)
	if relayed := t.filter(desired.RelayOnly); len(relayed) > 0 {
		h.unknown.addRule(t.destinationIn(t.addLeasedSet("left", relayed)), t.fromClient(), accept())
	}
	h.addReturned()
	h.addLimits()
	h.addForwards(toHead, toNext)
	h.addToEntryNode(desired.ToEntryNode)
	h.unknown.addRule(drop())
	return toHandoffVIPs
}

// addDetection adds the base chain that sends packets to h.unknown: TCP packets other than SYNs that conntrack
// classifies as new or invalid, and invalid ICMP packets. It runs before the mangle table, where firewalls commonly
// drop exactly these packets.
func (h *handoffRules) addDetection(toHandoffVIPs exprs) {
	handoff := h.addFilter("handoff", nftables.ChainHookPrerouting, beforeMangle)
	handoff.addRule(hasState(expr.CtStateBitESTABLISHED), accept())
	notTracked := hasState(expr.CtStateBitNEW | expr.CtStateBitINVALID)
	handoff.addRule(notTracked, matchTCP(), noFlag(syn), toHandoffVIPs, goTo(h.unknown))
	handoff.addRule(hasState(expr.CtStateBitINVALID), matchProtocol(h.icmp), toHandoffVIPs, goTo(h.unknown))
}

// addReturned adds the rules for packets that the last node has sent back. The entry node accepts its copy, as it would
// have without Herald. That can save the connection: after a conntrack flush, kube-proxy may pick the same Pod again.
// The other nodes drop their copies.
func (h *handoffRules) addReturned() {
	h.unknown.addRule(h.isReturned(), h.acceptAtEntryNode())
	h.unknown.addRule(h.isReturned(), drop())
}

// acceptAtEntryNode accepts a packet if its flow is in h.flows, and removes the flow from the set.
func (h *handoffRules) acceptAtEntryNode() exprs {
	return slices.Concat(h.loadFlow(), inSet(h.flows), h.loadFlow(), changeSet(h.flows, dynsetDelete), accept())
}

// addLimits adds the rate limits, and records the flows that pass them in h.flows. The flow of a real connection stays
// in the set, whereas that of a stray packet is removed when the packet is returned. A flood of stray packets therefore
// hits the lower limit for new flows, and leaves the rest of the rate to handed-off connections.
func (h *handoffRules) addLimits() {
	rate := h.settings.ForwardRate
	h.dropOver(rate/newFlowShare, h.fromClient(), h.loadFlow(), notInSet(h.flows))
	h.dropOver(rate) // regardless of the TTL, which a client can forge
	h.unknown.addRule(h.fromClient(), h.loadFlow(), changeSet(h.flows, unix.NFT_DYNSET_OP_UPDATE))
	h.limitChain = h.unknown.chain
}

// dropOver adds a rule that counts and drops the matching packets in excess of rate per second.
func (h *handoffRules) dropOver(rate uint32, match ...exprs) {
	h.unknown.addRule(slices.Concat(match...), overRate(max(rate, 1)), exprs{&expr.Counter{}}, drop())
}

// addForwards adds the rules that pass packets on to the first node and to the next one.
func (h *handoffRules) addForwards(toHead, toNext []ruleset.Forward) {
	beginSearch := slices.Concat(h.fromClient(), h.setTTL(searchTTL))
	for i, forward := range toHead {
		toVIPs := h.destinationIn(h.addLeasedSet(fmt.Sprint("head", i), forward.VIPs))
		h.unknown.addRule(toVIPs, beginSearch, duplicateTo(forward.To), drop())
	}
	// Conntrack also classifies a FIN or RST as invalid if it has no entry at all, so the state says nothing about the
	// TCP window for these packets. They can safely be returned.
	outsideWindow := slices.Concat(hasState(expr.CtStateBitINVALID), matchTCP(), noFlag(fin|rst))
	h.unknown.addRule(h.inStage(searchTTL), outsideWindow, h.loadFlow(), notInSet(h.flows), h.setTTL(noReturnTTL))
	h.unknown.addRule(beginSearch)
	for i, forward := range toNext {
		toVIPs := h.destinationIn(h.addLeasedSet(fmt.Sprint("next", i), forward.VIPs))
		for _, stage := range []byte{searchTTL, noReturnTTL} {
			h.unknown.addRule(toVIPs, h.inStage(stage), duplicateTo(forward.To), drop())
		}
	}
}

// addToEntryNode adds the rules for the last node of a handoff chain. A packet does not identify its entry node, so
// every other member gets a copy, unless this node is the entry node itself.
func (h *handoffRules) addToEntryNode(fanOuts []ruleset.FanOut) {
	for i, fanOut := range fanOuts {
		if !h.has(fanOut.VIPs[0]) {
			continue
		}
		toVIPs := h.destinationIn(h.addLeasedSet(fmt.Sprint("returned", i), fanOut.VIPs))
		unknownToAll := slices.Concat(toVIPs, h.inStage(searchTTL))
		h.unknown.addRule(unknownToAll, h.acceptAtEntryNode())
		h.dropOver(h.settings.ForwardRate/uint32(len(fanOut.To)), unknownToAll)
		copies := h.addChain(fmt.Sprint("copies", i), "", nil, 0)
		h.unknown.addRule(unknownToAll, matchTCP(), h.setTTL(returnTTL), goTo(copies))
		for _, hop := range fanOut.To {
			copies.addRule(toVIPs, duplicateTo(hop))
		}
		copies.addRule(drop())
	}
}

// loadFlow matches a TCP packet, and loads its key for h.flows: source IP, source port and VIP.
func (h *handoffRules) loadFlow() exprs {
	afterIP := unix.NFT_REG32_00 + h.addrSize/registerSize
	return slices.Concat(
		matchTCP(),
		h.loadSource(),
		loadTCPHeader(tcpSourcePort, 2, afterIP),
		loadPayload(expr.PayloadBaseNetworkHeader, h.destinationOffset, h.addrSize, afterIP+1),
	)
}

// fromClient matches the packets that no node has forwarded.
func (f ipFamily) fromClient() exprs { return f.matchTTLRange(expr.CmpOpNeq, returnTTL-2, searchTTL) }

// wasForwarded is the inverse of fromClient. Its range extends to returnTTL-2, because a returned packet is decremented
// once by "dup", and once more by routing before the forward hook.
func (f ipFamily) wasForwarded() exprs { return f.matchTTLRange(expr.CmpOpEq, returnTTL-2, searchTTL) }

// inStage matches the packets whose TTL was set to ttl at most maxHops hops ago.
func (f ipFamily) inStage(ttl byte) exprs { return f.matchTTLRange(expr.CmpOpEq, ttl-maxHops, ttl) }

// isReturned matches the packets that the last node of a handoff chain has sent back.
func (f ipFamily) isReturned() exprs { return f.matchTTL(expr.CmpOpEq, returnTTL-1) }

// addLoopGuard drops packets that have been through their handoff chain, and that kube-proxy has not translated. They
// are still addressed to the VIP, so the node would route them back out, and they could start another search.
func (t *speakerTable) addLoopGuard(toHandoffVIPs exprs) {
	if toHandoffVIPs != nil {
		t.addFilter("loop-guard", nftables.ChainHookForward, afterNAT).addRule(t.wasForwarded(), toHandoffVIPs, drop())
	}
}

// filterForwards returns the forwards of this IP family.
func (t *speakerTable) filterForwards(all []ruleset.Forward) []ruleset.Forward {
	return slices.DeleteFunc(slices.Clone(all), func(f ruleset.Forward) bool { return !t.has(f.To.Addr) })
}

// vipsOf returns the VIPs of some forwards, each once.
func vipsOf(forwards []ruleset.Forward) (vips []netip.Addr) {
	for _, forward := range forwards {
		vips = append(vips, forward.VIPs...)
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return slices.Compact(vips)
}

// duplicateTo sends a copy of the packet to a neighbour. The copy gets a new checksum for its IPv4 header.
func duplicateTo(to ruleset.Hop) exprs {
	return slices.Concat(
		loadValue(to.Addr.AsSlice()),
		// A random number modulo 1, plus an offset, is a constant. "nft list" would print a plain constant as the
		// interface's name, and a saved ruleset would then fail to load at boot, before the interface exists.
		exprs{&expr.Numgen{
			Register: unix.NFT_REG_2,
			Type:     unix.NFT_NG_RANDOM,
			Modulus:  1,
			Offset:   uint32(to.Interface),
		}},
		exprs{&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true}},
	)
}
