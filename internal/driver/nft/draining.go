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

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// The TTL, or the hop limit of IPv6, tells a packet that a node has forwarded from one that comes straight from a
// client. Clients start with 64, 128 or 255, and are fewer than 64 hops away. So none of theirs is from 129 to 191.
const (
	// highestForwardedTTL is what a packet gets when it is first forwarded. Each node takes one off.
	highestForwardedTTL = 191
	lowestForwardedTTL  = 129
	// exhaustedTTL ends a loop, which only nodes that disagree about a chain of L2 mode can cause. It is well above
	// lowestForwardedTTL, so that routers between two nodes cannot make a packet look new.
	exhaustedTTL = 144
)

// addDraining adds the rules that forward, drop or reset the packets of connections that the kernel does not know.
// strict is the result of strictConntrack.
func (t *speakerTable) addDraining(desired *ruleset.Desired, strict bool) {
	toHead := t.filterForwards(desired.ToHead)
	toNext := t.filterForwards(desired.ToNext)
	dropped := t.filter(desired.Drop)
	reset := t.filter(desired.Reset)
	if len(toHead)+len(toNext)+len(dropped)+len(reset) > 0 {
		unknown := t.addChain("unknown", "", nil, 0)
		t.addUnknownDetection(unknown, strict)
		t.addForwarding(unknown, toHead, toNext)
		t.addChainEnd(unknown, dropped, reset)
	}
	if vips := t.filter(desired.ChainEnd); len(vips) > 0 {
		end := t.addFilter("end", nftables.ChainHookForward, afterNAT)
		end.addRule(t.matchForwarded(expr.CmpOpEq), t.destinationIn(t.addLeasedSet("last", vips)), drop())
	}
}

// addUnknownDetection adds the chain that sends the packets of unknown connections to the chain unknown. It leaves
// other invalid packets alone, such as those outside the TCP window: the last node would reset their connection.
func (t *speakerTable) addUnknownDetection(unknown chain, strict bool) {
	invalid := hasState(expr.CtStateBitINVALID)
	// Firewalls like to drop just these packets in the table mangle.
	drain := t.addFilter("drain", nftables.ChainHookPrerouting, beforeMangle)
	drain.addRule(hasState(expr.CtStateBitESTABLISHED), accept())
	drain.addRule(hasState(expr.CtStateBitNEW), matchTCP(), noFlag(syn), goTo(unknown))
	drain.addRule(invalid, matchProtocol(t.icmp), goTo(unknown))
	if strict {
		drain.addRule(invalid, matchTCP(), goTo(unknown))
	} else {
		drain.addRule(invalid, matchTCP(), anyFlag(fin|rst), goTo(unknown))
	}
}

// addForwarding adds the rules that pass unknown packets on to other nodes. The rate limit applies at each node,
// whatever the TTL says: a client can forge that.
func (t *speakerTable) addForwarding(unknown chain, toHead, toNext []ruleset.Forward) {
	all := vipsOf(slices.Concat(toHead, toNext))
	if len(all) == 0 {
		return
	}
	toAny := t.destinationIn(t.addLeasedSet("forwarded", all))
	unknown.addRule(toAny, overRate(t.settings.ForwardRate), exprs{&expr.Counter{}}, drop())
	t.limitChain = unknown.chain
	t.countSent(ruleset.TrafficDraining, toAny)

	firstHop := slices.Concat(t.matchForwarded(expr.CmpOpNeq), t.setTTL(highestForwardedTTL))
	for i, forward := range toHead {
		toVIPs := t.destinationIn(t.addLeasedSet(fmt.Sprint("head", i), forward.VIPs))
		unknown.addRule(toVIPs, firstHop, t.duplicate(forward.To), drop())
	}
	for i, forward := range toNext {
		toVIPs := t.destinationIn(t.addLeasedSet(fmt.Sprint("next", i), forward.VIPs))
		unknown.addRule(toVIPs, firstHop)
		unknown.addRule(toVIPs, t.matchTTL(expr.CmpOpGt, exhaustedTTL), t.duplicate(forward.To))
		unknown.addRule(toVIPs, drop())
	}
}

// addChainEnd adds the rules for the unknown packets that are not forwarded.
func (t *speakerTable) addChainEnd(unknown chain, dropped, reset []netip.Addr) {
	if len(dropped) > 0 {
		unknown.addRule(t.destinationIn(t.addLeasedSet("unsettled", dropped)), drop())
	}
	if len(reset) > 0 {
		// Only the state NEW: with strict tracking, an invalid packet may belong to a connection that works.
		toVIPs := t.destinationIn(t.addLeasedSet("reset", reset))
		unknown.addRule(hasState(expr.CtStateBitNEW), toVIPs, matchTCP(), noFlag(fin|rst), rejectWithReset())
	}
}

// matchForwarded matches the packets that another node has forwarded. With expr.CmpOpNeq, it matches all others.
func (t *speakerTable) matchForwarded(op expr.CmpOp) exprs {
	return t.matchTTLRange(op, lowestForwardedTTL, highestForwardedTTL)
}

// duplicate sends a copy of the packet to a hop. It does nothing if that needs the tunnel, and there is no device.
func (t *speakerTable) duplicate(to ruleset.Hop) exprs {
	if to.Interface == ruleset.TunnelInterface {
		to.Interface = t.settings.TunnelIndex
	}
	if to.Interface == 0 {
		return nil
	}
	return duplicateTo(to)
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

// addTunnelGuard adds the rules that let only nodes send into the tunnel, and only packets of established connections
// come out of it. The chain unknown has forwarded the others by then. So the tunnel cannot open a connection past a
// firewall. The device outlives the lease, so these rules drop everything when that is over.
func (t *speakerTable) addTunnelGuard(tunnel *ruleset.Tunnel) {
	if !tunnel.Needed() || !tunnel.Filtered[t.family()] {
		return
	}
	inner := t.addFilter("tunnel-inner", nftables.ChainHookPrerouting, afterDraining)
	fromTunnel := arrivesOn(ruleset.TunnelName)
	if vips := t.filter(tunnel.VIPs); len(vips) > 0 {
		known := hasState(expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED)
		inner.addRule(fromTunnel, known, t.destinationIn(t.addLeasedSet("tunneled", vips)), accept())
	}
	inner.addRule(fromTunnel, drop())

	if t.settings.TunnelIndex == 0 || !t.has(tunnel.Peers[0]) {
		return // the device has no socket in this family, so the port may be another program's
	}
	port := model.PortRange{First: t.settings.TunnelPort, Last: t.settings.TunnelPort}
	toTunnel := slices.Concat(matchProtocol(unix.IPPROTO_UDP), toPorts(port))
	fromNodes := t.sourceIn(t.addLeasedSet("senders", t.filter(tunnel.Senders)))
	outer := t.addFilter("tunnel-outer", nftables.ChainHookInput, beforeFirewalls)
	t.addCounted(outer, entering(ruleset.TrafficTunnel), slices.Concat(toTunnel, fromNodes), accept())
	outer.addRule(toTunnel, drop())
	arrived := t.addFilter("count-arrived", nftables.ChainHookInput, afterFirewalls)
	t.addCounted(arrived, leaving(ruleset.TrafficTunnel), toTunnel)
}
