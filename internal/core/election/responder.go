// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// responderOutput is the machine's side of its exchange with the ARP and NDP responder (package l2).
type responderOutput struct {
	// stale means that the responder needs a new l2.Desired.
	stale bool
	// settings is the last l2.Desired without its VIPs.
	settings l2.Desired

	// peerMACs has the other nodes by their MAC addresses. It was last rebuilt for the cluster.topology in topology.
	peerMACs map[l2.MAC]model.NodeName
	topology uint64

	// probing means that the last l2.Desired has VIPs to probe.
	probing bool
	// lastRead is when SetResponderState was last called. readNow asks for a call before responderPollInterval is over.
	lastRead time.Time
	readNow  bool
}

// emitResponder puts the answers of all groups into Ready, if anything has changed for the responder.
func (m *Machine) emitResponder() {
	if !m.responder.stale {
		return
	}
	count := 0
	for _, g := range m.plan.groups {
		count += len(g.answers)
	}
	desired := m.responder.settings
	desired.Gateways = m.local.gateways()
	desired.VIPs = slices.Grow(desired.VIPs, count) // or garbage collection would take most of the time
	for _, g := range m.plan.groups {
		desired.VIPs = append(desired.VIPs, g.answers...)
	}
	m.responder.probing = slices.ContainsFunc(desired.VIPs, isProbed)
	m.responder.stale = false
	m.ready.Responder = &desired
}

// updateResponderSettings updates what the responder must know besides the VIPs.
func (m *Machine) updateResponderSettings(monitored []model.NodeName) {
	old := m.responder.settings
	next := l2.Desired{PeerMACs: m.updatePeerMACs(monitored)}
	for _, nic := range m.local.interfaces {
		next.ProbeInterfaces = append(next.ProbeInterfaces, nic.Index)
		if nic.Up && m.peers.Isolated(nic.Name) {
			next.ReceiveAll = true // any client that sends a request can become a reference host
		}
	}
	unchanged := next.ReceiveAll == old.ReceiveAll &&
		slices.Equal(next.PeerMACs, old.PeerMACs) &&
		slices.Equal(next.ProbeInterfaces, old.ProbeInterfaces)
	if !unchanged {
		m.responder.stale = true
	}
	m.responder.settings = next
}

// updatePeerMACs updates responderOutput.peerMACs, and returns its keys, sorted. It avoids work if they are unchanged:
// there may be thousands.
func (m *Machine) updatePeerMACs(monitored []model.NodeName) []l2.MAC {
	r := &m.responder
	sorted := r.settings.PeerMACs
	if r.topology != m.cluster.topology {
		r.peerMACs = m.publishedMACs()
		r.topology = m.cluster.topology
		sorted = nil
	}
	m.addProbedMACs(r.peerMACs, monitored)
	if len(sorted) == len(r.peerMACs) { // the map has only grown since the slice was made
		return sorted
	}
	return slices.SortedFunc(maps.Keys(r.peerMACs), func(a, b l2.MAC) int { return slices.Compare(a[:], b[:]) })
}

// NodesByMAC returns the other nodes by their MAC addresses, in a new map.
func (m *Machine) NodesByMAC() map[l2.MAC]model.NodeName {
	nodes := m.publishedMACs()
	m.addProbedMACs(nodes, m.cluster.nodes)
	return nodes
}

// publishedMACs returns the other nodes by the MAC addresses in their records.
func (m *Machine) publishedMACs() map[l2.MAC]model.NodeName {
	nodes := map[l2.MAC]model.NodeName{}
	for _, record := range m.table.Records() {
		if record.Node == m.cfg.Self {
			continue
		}
		for _, nic := range record.Interfaces {
			nodes[nic.MAC] = record.Node
			for _, mac := range nic.MemberMACs {
				nodes[mac] = record.Node
			}
		}
	}
	return nodes
}

// addProbedMACs adds the MAC addresses with which some nodes answer probes, unless the map has them.
func (m *Machine) addProbedMACs(byMAC map[l2.MAC]model.NodeName, nodes []model.NodeName) {
	for _, node := range nodes {
		for _, nic := range m.local.interfaces {
			if mac, ok := m.peers.MAC(node, nic.Name); ok {
				byMAC[mac] = cmp.Or(byMAC[mac], node)
			}
		}
	}
}

// NeedsResponderState reports whether the caller should call SetResponderState in this step.
func (m *Machine) NeedsResponderState() bool {
	r := &m.responder
	return r.probing && (r.readNow || m.now.Sub(r.lastRead) >= responderPollInterval)
}

// awaitProbeResults postpones a group whose VIPs are being probed to the next step, unless this step has read the
// responder's state. The probes may have ended since the last read, and the rules must know whether there are clients.
func (m *Machine) awaitProbeResults(g *group) (postponed bool) {
	if !slices.ContainsFunc(g.answers, isProbed) || m.responder.lastRead.Equal(m.now) {
		return false
	}
	m.responder.readNow = true
	m.scheduler.schedule(g, m.now.Add(time.Nanosecond))
	return true
}

// SetResponderState takes the results of the responder's probes (section 6.9).
func (m *Machine) SetResponderState(s l2.State) {
	m.responder.lastRead = m.now
	m.responder.readNow = false
	for _, conflict := range s.Conflicts {
		// The reply to an IPv6 probe is a multicast, which ReceivePacket does not get.
		m.onVIPReply(conflict.Address, conflict.MAC, conflict.LastSeen)
		m.onProbeAnswered(conflict)
	}
	for _, vip := range s.Addresses {
		if len(vip.Interfaces) > 0 && !vip.Contested {
			m.onAnnounced(vip)
		}
	}
}

// onProbeAnswered handles a host that has a VIP of this node. If this node is still probing, and the host is a node
// whose speaker cannot be reached, this node writes that node's claim for it.
func (m *Machine) onProbeAnswered(conflict l2.Conflict) {
	g := m.plan.byVIP[conflict.Address]
	c := m.table.Claim(conflict.Address)
	if g == nil || c.Owner != m.cfg.Self || c.Announced {
		return
	}
	node, isPeer := m.responder.peerMACs[conflict.MAC]
	if !isPeer || m.alive(node) {
		return
	}
	m.peers.DistrustUserSpaceChecks(node)
	m.writeClaim(g, replication.Claim{Owner: node, ServiceID: c.ServiceID}, announcedAll)
	g.serving = replication.Claim{} // this node has not answered, so there is no conflict to resolve
	m.scheduler.schedule(g, m.now)
}

// onAnnounced records in the claim that the responder has announced a VIP, so that the next owner need not probe it.
func (m *Machine) onAnnounced(vip l2.VIPState) {
	g := m.plan.byVIP[vip.IP]
	if g == nil {
		return
	}
	c := m.table.Claim(vip.IP)
	if c.Owner != m.cfg.Self {
		if g.isServing() {
			g.serving.Announced = true // another claim has won meanwhile, and resolveConflict must know of the clients
		}
		return
	}
	if c.Announced {
		return
	}
	g.incumbency.replies = nodeReplies{} // the last probes got no reply
	m.markAnnounced(c)
	if key := m.table.Claim(g.Key); !g.Has(g.Key) && key.Owner == m.cfg.Self {
		m.markAnnounced(key) // the key is no VIP, but its claim is the one that counts
	}
	m.scheduler.schedule(g, m.now)
}

func (m *Machine) markAnnounced(c replication.Claim) {
	c.Epoch++
	c.Announced = true
	m.replicator.Write(c)
}
