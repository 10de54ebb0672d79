// SPDX-License-Identifier: Apache-2.0

package election

import "slices"

// vipSearch caches the search for a group with a VIP on a local interface. Without it, an interface that has none
// would cost a pass over all groups in many steps.
type vipSearch struct {
	// done is false until the first search, and topologyVersion is the cluster.topologyVersion at the last one.
	done            bool
	topologyVersion uint64
	// found is nil if there is no such group.
	found *group
}

// vipInterfaces returns the names of this node's interfaces on whose segments there is a VIP.
func (n *localNode) vipInterfaces(plan *groupPlan, c *cluster) (names []string) {
	for _, nic := range n.interfaces {
		matches := func(g *group) bool { return n.hasVIPOn(g, nic, c.segments) }
		search := &nic.vips
		lost := search.found != nil && (!plan.has(search.found) || !matches(search.found))
		if lost || !search.done || search.topologyVersion != c.topologyVersion {
			*search = vipSearch{done: true, topologyVersion: c.topologyVersion}
			if i := slices.IndexFunc(plan.groups, matches); i >= 0 {
				search.found = plan.groups[i]
			}
		}
		if search.found != nil {
			names = append(names, nic.Name)
		}
	}
	return names
}

// noteVIPs looks at a group that has just been reconciled. It reports whether an interface has got its first VIP.
func (n *localNode) noteVIPs(g *group, c *cluster) (first bool) {
	for _, nic := range n.interfaces {
		if nic.vips.found == nil && n.hasVIPOn(g, nic, c.segments) {
			nic.vips.found = g
			first = true
		}
	}
	return first
}

// hasVIPOn reports whether a VIP of a group is on the segment of a local interface, is advertised on it by name, or is
// in no candidate's subnet while the interface is the default for such VIPs.
func (n *localNode) hasVIPOn(g *group, nic *nicState, segments segmentIndex) bool {
	for i, vip := range g.Addresses {
		candidate, _ := g.CandidateFor(i, n.cfg.Self)
		offSubnet := i >= len(g.onSubnet) || !g.onSubnet[i]
		if segments.onVIPSegment(&nic.NICRecord, vip) || slices.Contains(candidate.Interfaces, nic.Name) {
			return true
		}
		if offSubnet && n.isDefault(nic) {
			return true
		}
	}
	return false
}

// isDefault reports whether the clients of a VIP that is in no candidate's subnet are expected on an interface; see
// clientInterfaces.
func (n *localNode) isDefault(nic *nicState) bool {
	hasSpeakerIP := func(nic *nicState) bool { return nic.OnSubnet(n.cfg.Addr) }
	return hasSpeakerIP(nic) || !slices.ContainsFunc(n.interfaces, hasSpeakerIP)
}
