// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// This file computes a group's answers. An answer (l2.VIP) tells the responder to reply to ARP or NDP requests for one
// VIP on one interface, either as the owner (section 6.9) or as a proxy for the owner (section 6.5).

// ownerAnswers returns what this node answers for a group that it owns. A VIP that was not announced yet is probed
// first, to check that no other host has it. Unless the L2Advertisement lists interfaces, the node also answers on the
// macvlans of each NIC (OnShims).
func (r *responderLink) ownerAnswers(g *group) (answers []l2.VIP) {
	for i, vip := range g.Addresses {
		probe := l2.NoProbe
		if !r.wasAnnounced(g, vip) {
			if _, interfacesUp := r.cluster.eligibility(g, r.cfg.Self); !interfacesUp {
				// A client interface is down, so a probe would miss any host that uses the VIP on that segment.
				continue
			}
			probe = r.probeMode(g, vip)
		}
		candidate, _ := g.CandidateFor(i, r.cfg.Self)
		nics := r.answeringInterfaces(g, i)
		if probe != l2.NoProbe {
			nics = r.probedInterfaces(g, vip, nics)
		}
		for _, nic := range nics {
			answer := r.ownerAnswer(g, vip, nic, probe)
			answer.OnShims = candidate.Interfaces == nil
			answers = append(answers, answer)
		}
	}
	return answers
}

// ownerAnswer returns what this node answers for one of its VIPs on one interface. A probed VIP is Held, that is, not
// announced, while it is new and this node cannot forward its traffic yet. An IPv6 VIP inherited from another load
// balancer is also probed with ordinary solicitations (SolicitFrom), because MetalLB ignores duplicate address
// detection.
func (r *responderLink) ownerAnswer(g *group, vip netip.Addr, nic l2.Interface, probe l2.ProbeMode) l2.VIP {
	answer := l2.VIP{IP: vip, Interface: nic, Probe: probe, Generation: g.generation}
	if probe == l2.NoProbe {
		return answer
	}
	answer.Held = r.gate.delaysAnnouncement(g, vip)
	answer.PreviouslyAnnounced = g.Owner != ""
	answer.ProxyWhileProbing = g.proxiedMAC(vip, nic)
	if vip.Is6() && g.isInherited(vip) {
		answer.SolicitFrom = r.local.solicitationSource(nic.Name)
	}
	return answer
}

// answeringInterfaces returns the interfaces on which this node answers for the i-th VIP of a group. In general, these
// are the allowed interfaces that are up.
//
// If the L2Advertisement does not list interfaces, and some are on the VIP's subnet and known to work, only the oldest
// of them (the lowest index) is used. For example, if eth0 and a macvlan created later are both on the subnet, only
// eth0 answers. Clients that cached the macvlan's MAC address would lose the VIP when the macvlan is deleted.
func (r *responderLink) answeringInterfaces(g *group, i int) (nics []l2.Interface) {
	var oldest *nicState
	for _, allowed := range r.cluster.allowedInterfaces(g, i, r.cfg.Self) {
		nic := r.local.interfaceNamed(allowed.Name)
		if nic == nil || !allowed.Up { // until the end of a step, the record may still have a NIC that is gone
			continue
		}
		nics = append(nics, nic.L2())
		preferred := nic.assignedSubnetContains(g.Addresses[i]) && r.peers.Verified(nic.Name)
		if preferred && (oldest == nil || nic.Index < oldest.Index) {
			oldest = nic
		}
	}
	if candidate, _ := g.CandidateFor(i, r.cfg.Self); oldest != nil && candidate.Interfaces == nil {
		return []l2.Interface{oldest.L2()}
	}
	return nics
}

// probedInterfaces filters nics in place, keeping those on which this node probes a VIP. After a NodeFailed takeover of
// a VIP that was in use, it keeps only the client interfaces. For example, an owner that has lost its link to the
// client VLAN may still answer on the management network, and that reply must not block the takeover.
func (r *responderLink) probedInterfaces(g *group, vip netip.Addr, nics []l2.Interface) []l2.Interface {
	if g.conflicts.cause != CauseNodeFailed || slices.Contains(g.Tentative, vip) {
		return nics
	}
	clientInterfaces := r.cluster.localClientInterfaces(g)
	return slices.DeleteFunc(nics, func(nic l2.Interface) bool { return !slices.Contains(clientInterfaces, nic.Name) })
}

// proxiedMAC returns the MAC address that this node currently gives out as a proxy for a VIP, or zero if it is not
// proxying.
func (g *group) proxiedMAC(vip netip.Addr, nic l2.Interface) l2.MAC {
	for _, a := range g.answers {
		if a.IP == vip && a.Interface == nic {
			return cmp.Or(a.ProxyFor, a.ProxyWhileProbing)
		}
	}
	return l2.MAC{}
}

// probeMode decides whose reply to a probe prevents this node from announcing a VIP (section 6.9).
//
// For a new (Tentative) VIP, a reply from any host does, because it indicates an IP conflict. For a VIP that is already
// in use, only a reply from another node does, so that a misconfigured host cannot block a failover. However, nodes are
// recognized by the MAC addresses in their records. If the previous owner's record may be missing, any reply counts.
// g.Owner is that owner according to the Services' status.
func (r *responderLink) probeMode(g *group, vip netip.Addr) l2.ProbeMode {
	if slices.Contains(g.Tentative, vip) {
		return l2.ProbeAll
	}
	ownerMayBeUnknown := !r.cluster.hasRecord(g.Owner)
	if g.Owner == "" {
		ownerMayBeUnknown = r.cluster.hasUnknownSpeaker()
	}
	if ownerMayBeUnknown {
		return l2.ProbeAll
	}
	return l2.ProbeNodes
}

// proxy answers for the announced VIPs of a group with the MAC addresses of its owner, as far as they are known.
func (r *responderLink) proxy(g *group, owner model.NodeName) {
	if answers := r.proxyAnswers(g, owner); len(answers) > 0 {
		g.becomeProxying(answers)
	}
}

// proxyAnswers returns what this node would answer on behalf of the owner of a group.
func (r *responderLink) proxyAnswers(g *group, owner model.NodeName) (answers []l2.VIP) {
	for i, vip := range g.Addresses {
		if !r.wasAnnounced(g, vip) {
			continue
		}
		for _, nic := range r.local.interfaces {
			if mac, known := r.ownerMAC(g, i, owner, nic); known && nic.usable() {
				answers = append(answers, l2.VIP{IP: vip, Interface: nic.L2(), ProxyFor: mac})
			}
		}
	}
	return answers
}

// ownerMAC returns the MAC address with which the owner would answer for the i-th VIP of a group, on the segment of a
// local interface. It comes from the owner's record or, if this node has none, from the replies to its probes.
func (r *responderLink) ownerMAC(g *group, i int, owner model.NodeName, nic *nicState) (mac l2.MAC, known bool) {
	theirs := r.cluster.allowedInterfaces(g, i, owner)
	if k := slices.IndexFunc(theirs, nic.SameSegment); k >= 0 {
		return theirs[k].MAC, theirs[k].MAC != l2.MAC{}
	}
	if slices.ContainsFunc(r.cluster.allowedInterfaces(g, i, r.cfg.Self), nic.SameSegment) {
		mac, _ = r.peers.MAC(owner, nic.Name)
	}
	return mac, mac != l2.MAC{}
}

// isProbed reports whether the responder probes a VIP before it announces it.
func isProbed(a l2.VIP) bool { return a.Probe != l2.NoProbe }

// isProxied reports whether the responder answers for a VIP with the MAC address of another node.
func isProxied(a l2.VIP) bool { return a.ProxyFor != l2.MAC{} }
