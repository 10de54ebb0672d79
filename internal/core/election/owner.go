// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"math"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
)

// takeOver replaces the claim on a group by one of this node, and begins to answer. With probeFirst, the node probes
// even the VIPs that were announced before (section 6.9).
func (m *Machine) takeOver(g *group, old replication.Claim, cause Cause, probeFirst bool) {
	c := replication.Claim{
		Owner:          m.cfg.Self,
		ServiceID:      g.IDs[0],
		PreviousOwners: m.previousOwnersAfterTakeover(g, old, cause),
	}
	if g.invalidClaim.holds {
		c.PartitionSize = math.MaxUint16 // an owner with a stale plan must not defend its claim, whatever its side
	}
	if probeFirst {
		m.writeClaim(g, c, announcedNone)
	} else {
		m.writeClaim(g, c, announcedIfKnown)
	}
	if old.Announced && old.Owner != "" {
		takeover := Takeover{Key: g.Key, From: old.Owner, Cause: cause, Probing: probeFirst}
		m.ready.Takeovers = append(m.ready.Takeovers, takeover)
	}
	if cause == CauseNodeFailed && !m.alive(old.Owner) {
		m.sendClaims(g, old.Owner) // it may only be unable to send, and then cannot ask for the table
	}
	g.invalidClaim.clear()
	g.conflicts.recordTakeover(m.now, old.Owner, cause)
	m.resetHealth(g, old.Owner, cause)
	g.becomeProbing(m.claim(g), g.answers) // ends what went before; actAsOwner finds out whether there is any to probe
	m.actAsOwner(g, m.claim(g))
}

// actAsOwner handles a group whose claim names this node. It keeps the claim up to date, answers for the VIPs, and
// offers the group to a node that ranks higher (section 6.7).
func (m *Machine) actAsOwner(g *group, current replication.Claim) {
	eligible, _ := m.eligibility(g, m.cfg.Self)
	canKeep := eligible && m.local.lifecycle == operating
	h := m.planHandover(g, current, canKeep)

	c := m.updatedClaim(g, current, h)
	claimedByOther := func(ip netip.Addr) bool { return m.table.Claim(ip).Owner != m.cfg.Self }
	if c != current || slices.ContainsFunc(g.claimedIPs(), claimedByOther) {
		m.writeClaim(g, c, announcedIfKnown)
	}

	answers := m.ownerAnswers(g)
	written := m.table.Claim(g.Key)
	switch {
	case c.Owner == "":
		g.becomeUnowned()
	case c.OfferedTo != "":
		if !canKeep {
			answers = g.remainingAnswers()
		}
		for i := range answers {
			answers[i].AnswerOnly = true // the network must believe the announcement of the next owner
		}
		g.becomeOffering(h.since, written, answers)
	case !canKeep || len(answers) == 0:
		g.becomeHolding()
	case slices.ContainsFunc(answers, isProbed):
		g.becomeProbing(written, answers)
	default:
		g.becomeOwner(written, answers)
		g.conflicts.announced = true
	}
}

// updatedClaim returns this node's claim on a group as it should be now.
func (m *Machine) updatedClaim(g *group, current replication.Claim, h handover) replication.Claim {
	c := current
	c.OfferedTo = h.to
	c.NoCandidates = len(g.Candidates) == 0
	if !g.hasService(c.ServiceID) {
		c.ServiceID = g.IDs[0]
	}
	if c.OfferedTo != "" {
		return c // any other change would raise the epoch, and could win over the claim that accepts the offer
	}
	c.PreviousOwners = m.unexpiredPreviousOwners(g, current)
	if m.local.lifecycle == leavingCluster {
		c.Owner = "" // nobody takes the group: release it
	}
	return c
}

// remainingAnswers returns what an owner that is no longer eligible answers until its offer is accepted: a copy of what
// it has answered so far with its own MAC address, for the VIPs that are still in the group.
func (g *group) remainingAnswers() (answers []l2.VIP) {
	for _, a := range g.answers {
		if g.Has(a.IP) && !isProxied(a) {
			answers = append(answers, a)
		}
	}
	return answers
}

// ownerAnswers returns what this node answers for a group that it owns.
func (m *Machine) ownerAnswers(g *group) (answers []l2.VIP) {
	for i, vip := range g.Addresses {
		probe := l2.NoProbe
		if !m.wasAnnounced(g, vip) {
			if _, interfacesUp := m.eligibility(g, m.cfg.Self); !interfacesUp {
				continue // a probe on the remaining interfaces would prove nothing
			}
			probe = m.probeMode(g, vip)
		}
		nics := m.answeringInterfaces(g, i)
		if probe != l2.NoProbe {
			nics = m.probedInterfaces(g, vip, nics)
		}
		for _, nic := range nics {
			answers = append(answers, m.ownerAnswer(g, vip, nic, probe))
		}
	}
	return answers
}

// ownerAnswer returns what this node answers for one of its VIPs on one interface.
func (m *Machine) ownerAnswer(g *group, vip netip.Addr, nic l2.Interface, probe l2.ProbeMode) l2.VIP {
	answer := l2.VIP{IP: vip, Interface: nic, Probe: probe, Generation: g.generation}
	if probe == l2.NoProbe {
		return answer
	}
	answer.PreviouslyAnnounced = g.Owner != ""
	answer.ProxyWhileProbing = g.proxiedMAC(vip, nic)
	if vip.Is6() && g.isInherited(vip) {
		answer.SolicitFrom = m.solicitationSource(nic.Name)
	}
	return answer
}

// probedInterfaces returns those of some interfaces on which this node probes a VIP, in their memory. An owner that has
// failed on the client interfaces may still answer on others, which must not keep this node from taking over.
func (m *Machine) probedInterfaces(g *group, vip netip.Addr, nics []l2.Interface) []l2.Interface {
	if g.conflicts.cause != CauseNodeFailed || slices.Contains(g.Tentative, vip) {
		return nics
	}
	clientInterfaces := m.localClientInterfaces(g)
	return slices.DeleteFunc(nics, func(nic l2.Interface) bool { return !slices.Contains(clientInterfaces, nic.Name) })
}

// proxiedMAC returns the MAC address of the other node with which this one has answered for a VIP so far, or zero.
func (g *group) proxiedMAC(vip netip.Addr, nic l2.Interface) l2.MAC {
	for _, a := range g.answers {
		if a.IP == vip && a.Interface == nic {
			return cmp.Or(a.ProxyFor, a.ProxyWhileProbing)
		}
	}
	return l2.MAC{}
}

// probeMode decides whose reply keeps this node from announcing a VIP (section 6.9). Only a node of the cluster may
// take a VIP that was announced for a Service before. But any host counts if that node's MAC address may be unknown.
func (m *Machine) probeMode(g *group, vip netip.Addr) l2.ProbeMode {
	if slices.Contains(g.Tentative, vip) {
		return l2.ProbeAll
	}
	ownerMayBeUnknown := m.coldStart.active
	if g.Owner != "" {
		record := m.table.Record(g.Owner)
		ownerMayBeUnknown = !record.Known()
	}
	if ownerMayBeUnknown {
		return l2.ProbeAll
	}
	return l2.ProbeNodes
}

// isProbed reports whether the responder probes a VIP before it announces it.
func isProbed(a l2.VIP) bool { return a.Probe != l2.NoProbe }

// isProxied reports whether the responder answers for a VIP with the MAC address of another node.
func isProxied(a l2.VIP) bool { return a.ProxyFor != l2.MAC{} }
