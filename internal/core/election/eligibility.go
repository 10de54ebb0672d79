// SPDX-License-Identifier: Apache-2.0

package election

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// canOwn reports whether a node can take a group now (section 6.3): its speaker is alive and ready, it is eligible, and
// its interfaces for the group are up.
func (m *Machine) canOwn(g *group, node model.NodeName) bool {
	return m.canOwnAtStage(g, node, replication.StageReady)
}

// canOwnSoon is canOwn, but also accepts a speaker that still waits for the table.
func (m *Machine) canOwnSoon(g *group, node model.NodeName) bool {
	return m.canOwnAtStage(g, node, replication.StageJoining)
}

func (m *Machine) canOwnAtStage(g *group, node model.NodeName, minStage replication.Stage) bool {
	m.scheduler.work += workPerNode
	if m.table.Record(node).Stage < minStage || !m.alive(node) {
		return false
	}
	_, interfacesUp := m.eligibility(g, node)
	return interfacesUp
}

// eligibility reports whether a node is a candidate with a client interface for each VIP of a group, and whether it
// also has one that is up for each. Only an eligible node has interfacesUp.
func (m *Machine) eligibility(g *group, node model.NodeName) (eligible, interfacesUp bool) {
	// Usually only candidates have allowed interfaces, so the loop below is test enough. But with Covers, different
	// L2Advertisements select different nodes for each VIP, and only those selected for all are candidates.
	if g.Covers != nil {
		if _, isCandidate := g.Candidate(node); !isCandidate {
			return false, false
		}
	}
	interfacesUp = true
	for i := range g.Addresses {
		nics := m.clientInterfaces(g, i, node)
		if len(nics) == 0 {
			return false, false
		}
		if !slices.ContainsFunc(nics, func(nic *replication.Interface) bool { return nic.Up }) {
			interfacesUp = false
		}
	}
	return true, interfacesUp
}

// allowedInterfaces returns the interfaces, up or down, on which a node may answer for the i-th VIP of a group:
//
//  1. those that the L2Advertisement names, if it names any;
//  2. else those on the VIP's subnet, if any candidate is on that subnet;
//  3. else all.
func (m *Machine) allowedInterfaces(g *group, i int, node model.NodeName) []*replication.Interface {
	candidate, isCandidate := g.CandidateFor(i, node)
	if !isCandidate {
		return nil
	}
	all := m.table.Record(node).Interfaces
	if named := candidate.Interfaces; named != nil {
		return selectInterfaces(all, func(nic *replication.Interface) bool { return slices.Contains(named, nic.Name) })
	}
	vip := g.Addresses[i]
	nics := selectInterfaces(all, func(nic *replication.Interface) bool { return !g.onSubnet[i] || nic.OnSubnet(vip) })
	if len(nics) > 0 {
		return nics
	}
	// During IPv6 renumbering, a Service has the same VIP in the old and the new prefix. The nodes do not gain and lose
	// a prefix at the same moment, and that must not move the group. So an interface in either prefix will do.
	return selectInterfaces(all, func(nic *replication.Interface) bool {
		return slices.ContainsFunc(g.Addresses, func(other netip.Addr) bool {
			return sameInterfaceID(other, vip) && nic.OnSubnet(other)
		})
	})
}

// selectInterfaces returns pointers to the interfaces that match.
func selectInterfaces(
	all []replication.Interface, match func(*replication.Interface) bool,
) (nics []*replication.Interface) {
	for i := range all {
		if match(&all[i]) {
			nics = append(nics, &all[i])
		}
	}
	return nics
}

// sameInterfaceID reports whether two IPs are IPv6, and have the same interface identifier (RFC 4291 section 2.5.1).
func sameInterfaceID(a, b netip.Addr) bool {
	bytesA := a.As16()
	bytesB := b.As16()
	return a.Is6() && b.Is6() && bytes.Equal(bytesA[8:], bytesB[8:])
}

// clientInterfaces returns those of a node's allowed interfaces on which the clients of the i-th VIP are expected, and
// whose failure therefore moves the group. If neither an L2Advertisement nor a subnet tells, that is the interface with
// the speaker's IP, if there is one.
func (m *Machine) clientInterfaces(g *group, i int, node model.NodeName) []*replication.Interface {
	nics := m.allowedInterfaces(g, i, node)
	if g.onSubnet[i] {
		return nics
	}
	if candidate, _ := g.CandidateFor(i, node); candidate.Interfaces != nil {
		return nics
	}
	speakerAddr := cmp.Or(m.cluster.SpeakerAddr(node), m.cfg.Addr)
	for j, nic := range nics {
		if nic.OnSubnet(speakerAddr) {
			return nics[j : j+1]
		}
	}
	return nics
}

// localClientInterfaces returns the names of this node's client interfaces for all VIPs of a group.
func (m *Machine) localClientInterfaces(g *group) (names []string) {
	for i := range g.Addresses {
		for _, nic := range m.clientInterfaces(g, i, m.cfg.Self) {
			names = append(names, nic.Name)
		}
	}
	return names
}

// vipInterfaces returns the names of this node's interfaces on whose segments there is a VIP.
func (m *Machine) vipInterfaces() (names []string) {
	hasSpeakerIP := func(nic *localInterface) bool { return nic.OnSubnet(m.cfg.Addr) }
	speakerIPOnNoNIC := !slices.ContainsFunc(m.local.interfaces, hasSpeakerIP)
	for _, nic := range m.local.interfaces {
		// The clients of a VIP that is in no subnet of this node are expected here; see clientInterfaces.
		isDefault := speakerIPOnNoNIC || hasSpeakerIP(nic)
		if slices.ContainsFunc(m.plan.groups, func(g *group) bool { return m.hasVIPOn(g, nic, isDefault) }) {
			names = append(names, nic.Name)
		}
	}
	return names
}

// hasVIPOn reports whether a VIP of a group is in the subnet of a local interface, is advertised on it by name, or is
// in no node's subnet while the interface is the default for such VIPs.
func (m *Machine) hasVIPOn(g *group, nic *localInterface, isDefault bool) bool {
	for i, vip := range g.Addresses {
		candidate, _ := g.CandidateFor(i, m.cfg.Self)
		offSubnet := i >= len(g.onSubnet) || !g.onSubnet[i]
		if nic.OnSubnet(vip) || slices.Contains(candidate.Interfaces, nic.Name) {
			return true
		}
		if offSubnet && isDefault {
			return true
		}
	}
	return false
}

// answeringInterfaces returns the interfaces on which this node answers for the i-th VIP of a group: the allowed ones
// that are up. If the L2Advertisement names none, and some are on the VIP's subnet and known to work, it is only the
// oldest of those. Clients must not learn the MAC address of an interface that comes and goes, such as a macvlan.
func (m *Machine) answeringInterfaces(g *group, i int) (nics []l2.Interface) {
	var oldest *localInterface
	for _, allowed := range m.allowedInterfaces(g, i, m.cfg.Self) {
		nic := m.local.interfaceNamed(allowed.Name)
		if nic == nil || !allowed.Up { // until the end of a step, the record may still have a NIC that is gone
			continue
		}
		nics = append(nics, nic.L2())
		preferred := nic.assignedSubnetContains(g.Addresses[i]) && m.peers.Verified(nic.Name)
		if preferred && (oldest == nil || nic.Index < oldest.Index) {
			oldest = nic
		}
	}
	if candidate, _ := g.CandidateFor(i, m.cfg.Self); oldest != nil && candidate.Interfaces == nil {
		return []l2.Interface{oldest.L2()}
	}
	return nics
}

// locateVIPs updates group.onSubnet, on which the other functions of this file depend.
func (m *Machine) locateVIPs(g *group) {
	g.onSubnet = g.onSubnet[:0]
	for _, vip := range g.Addresses {
		onSubnet := false
		for _, nodes := range m.cluster.subnets.containing(vip) {
			onSubnet = onSubnet || m.anyCandidate(g, nodes)
		}
		g.onSubnet = append(g.onSubnet, onSubnet)
	}
}

// anyCandidate reports whether one of the nodes is a candidate of a group, and should run a speaker. It iterates over
// the shorter of the two lists.
func (m *Machine) anyCandidate(g *group, nodes nodeSet) bool {
	if len(nodes) >= len(g.Candidates) {
		return slices.ContainsFunc(g.Candidates, func(c announce.Candidate) bool {
			return nodes[c.Node] && m.cluster.hasSpeaker(c.Node)
		})
	}
	for node := range nodes {
		if _, isCandidate := g.Candidate(node); isCandidate && m.cluster.hasSpeaker(node) {
			return true
		}
	}
	return false
}
