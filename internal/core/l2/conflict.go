// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"slices"
	"time"
)

// rivalClaim is another host's claim on the VIP of a target (a VIP on one interface). A host claims an IP by sending an
// ARP or NDP packet that maps it to its MAC. Only one host is remembered at a time, because a second one would not
// change the conflict.
//
// Two nodes of the cluster may claim one VIP for a moment, while it moves between them or after a network partition
// heals. So a claim on an announced VIP is a conflict only if it is seen again later. The Machine sends conflict checks
// (requests for the VIP) for that, because the other host may have no reason to send anything by itself:
//
//	seen ── check every Recheck ─┬─> seen again after Confirm: a conflict ── check every 5 Recheck ─┐
//	                             └─> no reply: the claim expires <──────────────────────────────────┘
//
// While a VIP is probed, a claim from outside the cluster is a conflict at once. It stays one until a later probe gets
// no reply.
type rivalClaim struct {
	mac                 MAC // of the other host; zero if there is no claim
	firstSeen, lastSeen time.Time
	nextCheck           time.Time // when the next conflict check is due, while the VIP is announced
	confirmed           bool      // the claim is reported as a conflict
	onlyProbing         bool      // the other host has only probed for the VIP, and does not use it yet
}

// exists reports whether a host claims the VIP.
func (c *rivalClaim) exists() bool { return !c.mac.isZero() }

const (
	// confirmedFactor stretches the check interval of a confirmed conflict, which lasts until somebody fixes it.
	confirmedFactor = 5
	// maxUnanswered is the number of unanswered checks after which a claim expires. One or two may get lost.
	maxUnanswered = 3
)

// checkInterval returns the time between two conflict checks for a claim.
func (m *Machine) checkInterval(c *rivalClaim) time.Duration {
	if c.confirmed {
		return confirmedFactor * m.cfg.Recheck
	}
	return m.cfg.Recheck
}

// expiry returns when a claim expires, unless it is seen again.
func (m *Machine) expiry(c *rivalClaim) time.Time {
	return c.lastSeen.Add(maxUnanswered * m.checkInterval(c))
}

// isRemote reports whether a MAC belongs to another host, inside or outside the cluster.
func (m *Machine) isRemote(mac MAC) bool {
	return mac.IsUnicast() && !slices.Contains(m.localMACs, mac)
}

// isPeer reports whether a MAC belongs to another node of the cluster.
func (m *Machine) isPeer(mac MAC) bool {
	return m.isRemote(mac) && slices.Contains(m.peerMACs, mac)
}

// handleClaim handles a packet in which the host with this MAC claims the VIP of a target.
func (m *Machine) handleClaim(now time.Time, t *target, mac MAC, in *Packet) {
	if !m.isRemote(mac) {
		return
	}
	fromPeer := m.isPeer(mac)
	if t.isProxy() {
		if fromPeer && mac != t.ProxyFor {
			t.state = proxyEnded
		}
		return
	}
	if fromPeer && mac != t.ProxyWhileProbing {
		t.previousOwnerReplaced = true
	}
	// The target of a switchover has accepted. The election may need a long step to learn that, and each reply until
	// then would draw a client back to this node.
	if fromPeer && t.AnswerOnly && in.isGratuitous() {
		t.takenOver = true
	}
	if t.state != announcing && !t.blocksProbing(in, fromPeer) {
		return
	}
	// The reply may come from a switch's ARP cache, so probe the node by unicast before believing it.
	if fromPeer && t.needsConfirmation(mac) {
		m.confirmWith(now, t, mac)
		return
	}
	if t.rival.onlyProbing {
		m.dropClaim(t)
	}
	m.recordClaim(now, t, mac, fromPeer)
	switch {
	case t.state == probing:
		m.backOff(now, t)
	case t.state == announcing && !fromPeer:
		m.defend(now, t)
	}
}

// blocksProbing reports whether a claim counts against a VIP that is not announced yet.
func (t *target) blocksProbing(in *Packet, fromPeer bool) bool {
	if fromPeer {
		// An announcement means that another node is taking over the VIP, which gossip will report soon. Only a reply
		// to a probe counts: it may come from a kernel that has the VIP on an interface.
		return in.isReply()
	}
	return t.Probe != ProbeNodes
}

// handleRivalProbe handles another host's probe for a VIP that this node is also probing. Under RFC 5227 section 2.1.1
// and RFC 4862 section 5.4.3, both hosts would give up. Herald lets the lower MAC continue instead, so that two
// speakers that cannot gossip still end up with one owner. A host that follows the RFCs gives up when it sees this
// node's probes.
func (m *Machine) handleRivalProbe(now time.Time, t *target, mac MAC) {
	if t.state != probing || !m.isRemote(mac) {
		return
	}
	fromPeer := m.isPeer(mac)
	if !fromPeer && t.Probe != ProbeAll {
		return
	}
	rivalWins := slices.Compare(mac[:], t.Interface.MAC[:]) < 0
	if !rivalWins {
		return
	}
	isFirstClaim := !t.rival.exists()
	m.recordClaim(now, t, mac, fromPeer)
	if isFirstClaim {
		t.rival.onlyProbing = true
	}
	m.backOff(now, t)
}

// recordClaim records that the host with this MAC claims the VIP of a target, and confirms the conflict when it is due.
// It ignores the claim if another host's is recorded already.
func (m *Machine) recordClaim(now time.Time, t *target, mac MAC, fromPeer bool) {
	c := &t.rival
	if !c.exists() {
		*c = rivalClaim{mac: mac, firstSeen: now, nextCheck: now.Add(m.cfg.Recheck)}
		m.activate(t)
		m.revision++
		if m.cfg.Recheck > 0 {
			m.wakeBy(c.nextCheck)
		}
	}
	if c.mac != mac {
		return
	}
	c.lastSeen = now
	if c.confirmed {
		return
	}
	persists := now.Sub(c.firstSeen) >= m.cfg.Confirm
	usedOutsideCluster := t.state != announcing && !fromPeer
	if persists || usedOutsideCluster {
		c.confirmed = true
		m.revision++
	}
}

// dropClaim forgets the claim on the VIP of a target, if there is one.
func (m *Machine) dropClaim(t *target) {
	if t.rival.exists() {
		t.rival = rivalClaim{}
		m.revision++
	}
}

// defend announces the VIP of a target at once, so that clients that followed the other host come back. It does so at
// most once per Config.Defend: two hosts that both defend would flood the segment otherwise. It is not called for nodes
// of the cluster, because the VIP may be moving to them.
func (m *Machine) defend(now time.Time, t *target) {
	defendedRecently := !t.defendedAt.IsZero() && now.Sub(t.defendedAt) < m.cfg.Defend
	if m.cfg.Defend <= 0 || defendedRecently {
		return
	}
	t.defendedAt = now
	t.defending = true
	t.replyDue = false
	t.due = now
	m.activate(t)
	m.wakeBy(t.due)
}

// recheck appends a conflict check if one is due for the claim on the VIP of a target, and drops a claim that has
// expired. It does nothing while the VIP is probed, because the probes serve the same purpose.
func (m *Machine) recheck(now time.Time, t *target, out []Packet) []Packet {
	c := &t.rival
	if !c.exists() || t.state != announcing || m.cfg.Recheck <= 0 {
		return out
	}
	if !now.Before(m.expiry(c)) {
		m.dropClaim(t)
		return out
	}
	if !now.Before(c.nextCheck) {
		if m.allows(now, t.IP, 1, repeatPriority) {
			m.budgetFor(t.IP).announcements.add(now, 1)
			c.nextCheck = now.Add(m.checkInterval(c))
			out = append(out, t.conflictCheck())
		} else {
			c.nextCheck = now.Add(budgetRetry)
		}
	}
	m.wakeBy(c.nextCheck)
	m.wakeBy(m.expiry(c))
	return out
}
