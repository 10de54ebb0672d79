// SPDX-License-Identifier: Apache-2.0

//go:build linux && !noalpha

package nft

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/handoffchain"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ruleset"
)

// The TTL, or the hop limit of IPv6, tells at which stage of its chain a packet is. Clients start with 64, 128 or 255,
// and are fewer than 50 hops away, so none of their packets has one of these values. Each "dup" takes one off.
const (
	// searchTTL is what a packet gets when it is first forwarded.
	searchTTL = 205
	// noReturnTTL is what it gets from a node that tracks its ports, but finds it outside the TCP window. The entry may
	// be that of an earlier connection, so the search goes on. But the packet may also be a late duplicate. Back at its
	// entry node, that would get a working connection reset.
	noReturnTTL = searchTTL - stageTTLs
	// returnTTL is what the last node gives the copies that it returns.
	returnTTL = noReturnTTL - stageTTLs
	// maxHops ends a loop, which only nodes that disagree about a chain of L2 mode can cause.
	maxHops = handoffchain.MaxLength
	// stageTTLs is the number of values for a stage. The spare ones keep a packet in its stage if it passes a router.
	stageTTLs = maxHops + 5
)

const (
	// maxFlows is the size of the set of flows that a node has sent into a chain. A large set slows down
	// every run of nft on the node.
	maxFlows = 1 << 16
	// newFlowShare is the divisor of Settings.ForwardRate for the packets of flows that are not in that set.
	newFlowShare = 10
)

// handoffRules builds the rules for the packets of unknown connections.
type handoffRules struct {
	*speakerTable
	// unknown is the chain that gets these packets.
	unknown chain
	// flows has the flows that entered the cluster at this node, were forwarded, and have not come back.
	flows *nftables.Set
}

// addConnectionHandoff adds the rules that forward the packets of connections that the kernel does not know. It returns
// the match for the VIPs that have such rules, or nil if there are none.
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

// addDetection adds the chain that sends the packets of unknown connections to h.unknown. It comes before the mangle
// table, in which firewalls like to drop just these packets.
func (h *handoffRules) addDetection(toHandoffVIPs exprs) {
	handoff := h.addFilter("handoff", nftables.ChainHookPrerouting, beforeMangle)
	handoff.addRule(hasState(expr.CtStateBitESTABLISHED), accept())
	notTracked := hasState(expr.CtStateBitNEW | expr.CtStateBitINVALID)
	handoff.addRule(notTracked, matchTCP(), noFlag(syn), toHandoffVIPs, goTo(h.unknown))
	handoff.addRule(hasState(expr.CtStateBitINVALID), matchProtocol(h.icmp), toHandoffVIPs, goTo(h.unknown))
}

// addReturned adds the rules for returned packets. The node at which one entered lets it pass, as it would have without
// Herald: after a flush of conntrack, kube-proxy may well pick the same Pod again. The other nodes drop their copies.
func (h *handoffRules) addReturned() {
	h.unknown.addRule(h.isReturned(), h.acceptAtEntryNode())
	h.unknown.addRule(h.isReturned(), drop())
}

// acceptAtEntryNode accepts a packet whose flow has entered at this node, and forgets the flow.
func (h *handoffRules) acceptAtEntryNode() exprs {
	return slices.Concat(h.loadFlow(), inSet(h.flows), h.loadFlow(), changeSet(h.flows, dynsetDelete), accept())
}

// addLimits adds the rate limits. A stray packet comes back, so its flow does not stay in h.flows. A flood therefore
// competes only for the share of new flows, and not with the connections that are being forwarded.
func (h *handoffRules) addLimits() {
	rate := h.settings.ForwardRate
	h.dropOver(rate/newFlowShare, h.fromClient(), h.loadFlow(), notInSet(h.flows))
	h.dropOver(rate) // whatever the TTL says: a client can forge that
	h.unknown.addRule(h.fromClient(), h.loadFlow(), changeSet(h.flows, unix.NFT_DYNSET_OP_UPDATE))
	h.limitChain = h.unknown.chain
}

// dropOver adds a rule that counts and drops the matching packets beyond so many per second.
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
	// Without a conntrack entry, a FIN or RST is invalid too. It resets nothing when it returns.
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

// addToEntryNode adds the rules of the last node of a chain.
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

// wasForwarded matches all other packets, also after routing has taken one more off their TTL.
func (f ipFamily) wasForwarded() exprs { return f.matchTTLRange(expr.CmpOpEq, returnTTL-2, searchTTL) }

// inStage matches the packets that have got a TTL at most maxHops nodes ago.
func (f ipFamily) inStage(ttl byte) exprs { return f.matchTTLRange(expr.CmpOpEq, ttl-maxHops, ttl) }

// isReturned matches the packets that the last node of a chain has returned.
func (f ipFamily) isReturned() exprs { return f.matchTTL(expr.CmpOpEq, returnTTL-1) }

// addLoopGuard adds the rule that drops a packet which has been through its chain, and which kube-proxy does not take.
// The node would route it back to the VIP, where it could begin the search again with a new TTL.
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
		// This is a constant. But "nft list" would print a plain one as the interface's name, and a saved ruleset would
		// then fail to load at boot, before the interface exists.
		exprs{&expr.Numgen{
			Register: unix.NFT_REG_2,
			Type:     unix.NFT_NG_RANDOM,
			Modulus:  1,
			Offset:   uint32(to.Interface),
		}},
		exprs{&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true}},
	)
}
