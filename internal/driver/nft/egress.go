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

	"github.com/heraldlb/herald/internal/core/ruleset"
)

// egressRules is a ruleset.Egress with the match for the packets of its Pods. The Pods of a Service use its VIP, the
// egress IP, as their source IP outside the cluster. Interfaces are the NICs on which this node announces the VIP and
// translates; there are none unless it owns the VIP. Exits are the NICs on which untranslated packets are blocked:
// Interfaces, those of the default route, and those in the VIP's subnet.
type egressRules struct {
	*ruleset.Egress
	fromPods exprs
}

// addEgress adds the rules that translate the Pods' source IPs to their egress IP, and block the packets that cannot be
// translated. It returns a match for the packets that leave the cluster, or nil if this IP family has no egress rules.
func (t *speakerTable) addEgress(desired *ruleset.Desired) (leavesCluster exprs) {
	var all []egressRules
	for i := range desired.Egress {
		if e := &desired.Egress[i]; t.has(e.Pods[0]) {
			all = append(all, egressRules{e, t.sourceIn(t.addLeasedSet(fmt.Sprint("egress", i), e.Pods))})
		}
	}
	if len(all) == 0 {
		return nil
	}
	inside := t.addPrefixSet("inside", desired.ClusterPrefixes)
	leavesCluster = slices.Concat(lacksStatus(statusDNAT), t.loadDestination(), notInSet(inside))
	// A packet that is routed to another node is for a Pod there, whatever its destination is.
	loadNexthop := exprs{&expr.Rt{Key: t.nexthopKey, Register: unix.NFT_REG_1}}
	viaNode := slices.Concat(loadNexthop, inSet(t.addLeasedSet("nodes", t.filter(desired.Nodes))))

	snat := t.addChain("egress", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, beforeMasquerade)
	snat.addRule(viaNode, accept())
	for _, e := range all {
		for _, iface := range e.Interfaces {
			snat.addRule(e.fromPods, leavesBy(iface), leavesCluster, t.nat(expr.NATTypeSourceNAT, e.VIP))
		}
	}

	guard := t.addFilter("egress-only", nftables.ChainHookForward, beforeTracking)
	guard.addRule(hasDirection(directionReply), accept())
	// A packet without a conntrack entry has no direction, so it may be a reply too. TCP packets other than a SYN are
	// safe to accept: they are never masqueraded, and cannot open a connection. UDP offers no such distinction.
	noEntry := hasState(expr.CtStateBitUNTRACKED | expr.CtStateBitINVALID)
	guard.addRule(noEntry, matchTCP(), matchFlags(syn|ack, expr.CmpOpNeq, syn), accept())
	guard.addRule(hasStatus(statusDNAT), accept())
	guard.addRule(t.destinationIn(inside), accept())
	guard.addRule(viaNode, accept())
	t.acceptTranslated(guard, all)
	for _, e := range all { // after all accepts: a Pod may have two egress Services
		refuseUntranslated(guard, e)
	}
	return leavesCluster
}

// acceptTranslated adds the rules that accept the packets which will leave with their egress IP.
func (t *speakerTable) acceptTranslated(guard chain, all []egressRules) {
	var vips []netip.Addr
	for _, e := range all {
		if !e.VIP.IsValid() {
			continue
		}
		vips = append(vips, e.VIP)
		translated := slices.Concat(t.loadConntrackDestination(directionReply), equal(e.VIP.AsSlice()))
		t.addCounted(guard, entering(ruleset.TrafficEgress), slices.Concat(e.fromPods, translated), accept())
		for _, iface := range e.Interfaces {
			first := slices.Concat(e.fromPods, leavesBy(iface), lacksStatus(statusConfirmed))
			t.addCounted(guard, entering(ruleset.TrafficEgress), first, accept())
		}
	}
	if len(vips) > 0 {
		fromVIPs := slices.Concat(hasDirection(directionOriginal), t.sourceIn(t.addLeasedSet("sources", vips)))
		t.addCounted(t.counting(nftables.ChainHookPostrouting), leaving(ruleset.TrafficEgress), fromVIPs)
	}
}

// refuseUntranslated blocks the packets that acceptTranslated has not accepted. The first packet of a connection is
// dropped, so that a retransmission succeeds once this node owns the VIP. A TCP connection that can never be translated
// is reset: it was established with another source IP, or its Service only has an IP of the other family. A Service
// that has no IP at all (AwaitsIP) may still get one of this family.
func refuseUntranslated(guard chain, e egressRules) {
	neverTranslated := matchTCP()
	if e.VIP.IsValid() || e.AwaitsIP {
		neverTranslated = slices.Concat(matchTCP(), hasStatus(statusConfirmed))
	}
	for _, iface := range e.Exits {
		guard.addRule(e.fromPods, leavesBy(iface), neverTranslated, rejectWithReset())
		guard.addRule(e.fromPods, leavesBy(iface), drop())
	}
}
