// SPDX-License-Identifier: Apache-2.0

package handoffchain

import (
	"net/netip"
	"time"
)

// phase tells whether this node may have connections to a VIP.
//
//	             it has no connections
//	unchecked -------------------------------------------------> idle
//	    |                                                        ^  |
//	    | it has some       no connection is left, or a timeout  |  | the plan has a route
//	    +--------------> withdrawn ------------------------------+  |
//	                       ^  |  the plan has a route               v
//	                       |  +-----------------------------> announcing
//	                       +-----------------------------------------+
//	                                    the route has gone
//
// Two transitions are not shown: unchecked becomes announcing if the plan has a route, and withdrawn becomes idle if
// the members span subnets.
type phase uint8

const (
	idle phase = iota
	// unchecked: the speaker has just started, and an earlier one may have announced the VIP.
	unchecked
	announcing
	withdrawn
)

// localVIP is the state of one VIP on this node.
type localVIP struct {
	addr  netip.Addr
	phase phase
	// goneSince is when the VIP was removed from the plan. It is zero while the VIP is in the plan.
	goneSince time.Time
	// withdrawnAt is when the route was withdrawn, and connections is the latest count of the remaining connections.
	// Both are valid only in the withdrawn phase.
	withdrawnAt time.Time
	connections int

	// member means that this node's Membership contains the VIP, either because the node may have connections to it, or
	// because the VIPSet has overflowed (see VIPSet.extend).
	member bool
	// publishedAt is when the membership was published. It is zero until then, and while member is false.
	publishedAt time.Time
	// forwardUntil is when this node removes its rules after leaving the chain. It waits for Config.Lease, the lifetime
	// of kernel rules that are not rewritten, because a node whose speaker is down keeps forwarding to it for that
	// long.
	forwardUntil time.Time

	// nodes are the chain's reachable members, and inDoubt means that the nodes may disagree about the members. Both
	// are as of the last Step.
	nodes   []Node
	inDoubt bool
	// acrossSubnets means that a member was in another subnet at the last step.
	acrossSubnets bool
	// unsettledUntil is SettleTime after the chain has last changed, or was last in doubt. Until then, the last node
	// drops a packet that no member has a connection for, rather than risk a reset; see Chain.Settled.
	unsettledUntil time.Time
}

// setAnnounced updates the phase when the plan adds or removes this node's route.
func (v *localVIP) setAnnounced(now time.Time, announced bool) {
	switch {
	case announced:
		v.phase = announcing
	case v.phase == announcing:
		v.withdraw(now)
	}
}

func (v *localVIP) withdraw(now time.Time) {
	v.phase = withdrawn
	v.withdrawnAt = now
	v.connections = 0
}

// setConnections updates the phase from a conntrack scan. It uses the time at which the scan began, because a scan can
// miss connections that are opened while it runs.
func (v *localVIP) setConnections(began time.Time, count int) {
	if v.phase == unchecked {
		v.phase = idle
		if count > 0 {
			v.withdraw(began)
		}
	}
	if v.phase != withdrawn {
		return
	}
	v.connections = count
	if count == 0 && began.Sub(v.withdrawnAt) >= MinStay {
		v.phase = idle
	}
}

// mayHaveConnections reports whether the node must be a member of the VIP's chain.
func (v *localVIP) mayHaveConnections() bool { return v.phase == announcing || v.phase == withdrawn }

// SetVIPs sets all VIPs that any node advertises over BGP. They must be sorted and unique.
func (t *Tracker) SetVIPs(now time.Time, vips []VIP) {
	isFirstPlan := t.byAddr == nil
	if isFirstPlan {
		t.byAddr = make(map[netip.Addr]*localVIP, len(vips))
	}
	for _, v := range t.vips {
		v.goneSince = now // unless the next loop finds it
	}
	t.vips = make([]*localVIP, len(vips))
	for i, vip := range vips {
		v := t.byAddr[vip.Addr]
		if v == nil {
			v = &localVIP{addr: vip.Addr}
		}
		if isFirstPlan {
			v.phase = unchecked
		}
		v.goneSince = time.Time{}
		v.setAnnounced(now, vip.Announced)
		t.vips[i] = v
		t.byAddr[vip.Addr] = v
	}
	t.forgetGoneVIPs(now)
}

// forgetGoneVIPs ends the membership for the VIPs that are no longer in the plan, but remembers their phase for one
// Lease. If a BGPAdvertisement is deleted and recreated, this node still has its connections, and must rejoin the chain
// even if it no longer advertises the VIP.
func (t *Tracker) forgetGoneVIPs(now time.Time) {
	for addr, v := range t.byAddr { // the order does not matter
		switch {
		case v.goneSince.IsZero():
		case now.Sub(v.goneSince) >= t.cfg.Lease:
			delete(t.byAddr, addr)
		default:
			v.member = false
			v.publishedAt = time.Time{}
			v.nodes = nil
		}
	}
}

// SetConnections records the number of this node's connections to each VIP in Ready.Watched. began is the start time of
// the conntrack scan.
func (t *Tracker) SetConnections(began time.Time, counts map[netip.Addr]int) {
	for addr, count := range counts { // the order does not matter
		if v := t.byAddr[addr]; v != nil {
			v.setConnections(began, count)
		}
	}
}

// SetPublished records that the last step's Membership has been published, which starts the JoinDelay. Call it even if
// writing the rules has failed, so that the failure does not hold back the routes.
func (t *Tracker) SetPublished(now time.Time) {
	for _, v := range t.vips {
		if v.member && v.publishedAt.IsZero() {
			v.publishedAt = now
			t.wakeAt(now.Add(JoinDelay))
		}
	}
}

// watched returns the VIPs whose connections must be counted, and whether any of them is unchecked.
func (t *Tracker) watched() (vips []netip.Addr, anyUnchecked bool) {
	for _, v := range t.vips {
		if v.phase == unchecked || v.phase == withdrawn {
			vips = append(vips, v.addr)
		}
		anyUnchecked = anyUnchecked || v.phase == unchecked
	}
	return vips, anyUnchecked
}

// expireWithdrawn ends the withdrawn phases that have reached the timeout, and returns the VIPs that still have
// connections.
func (t *Tracker) expireWithdrawn() (timedOut []netip.Addr) {
	for _, v := range t.vips {
		if v.phase != withdrawn || !t.passed(v.withdrawnAt.Add(t.cfg.Timeout)) {
			continue
		}
		v.phase = idle
		if v.connections > 0 {
			timedOut = append(timedOut, v.addr)
		}
	}
	return timedOut
}

// leaveAcrossSubnets gives up the connections of the withdrawn VIPs whose members span subnets. Such a VIP has no
// chain, because a router between the members would hash each packet again. Staying a member would only keep the
// remaining nodes from forming one.
func (t *Tracker) leaveAcrossSubnets() {
	for _, v := range t.vips {
		if v.phase == withdrawn && v.acrossSubnets {
			v.phase = idle
		}
	}
}

// updateMembership returns the set of VIPs whose chains this node belongs to, and updates localVIP.member to match.
func (t *Tracker) updateMembership() (set VIPSet) {
	for _, v := range t.vips {
		set = set.extend(v.addr, v.mayHaveConnections())
	}
	for _, v := range t.vips {
		t.setMember(v, set.Contains(v.addr))
	}
	return set
}

// setMember records whether the Membership has a VIP.
func (t *Tracker) setMember(v *localVIP, member bool) {
	if v.member && !member {
		v.publishedAt = time.Time{}
		v.forwardUntil = t.now.Add(t.cfg.Lease)
	}
	v.member = member
}

// announceable returns the VIPs for which this node published its membership at least JoinDelay ago.
func (t *Tracker) announceable() map[netip.Addr]bool {
	vips := map[netip.Addr]bool{}
	for _, v := range t.vips {
		if !v.publishedAt.IsZero() && t.passed(v.publishedAt.Add(JoinDelay)) {
			vips[v.addr] = true
		}
	}
	return vips
}
