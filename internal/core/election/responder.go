// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// responderLink connects the election to the ARP and NDP responder (package l2). It builds the responder's desired
// state, and handles the results of its VIP probes, which check that no other host has a VIP before it is announced.
//
// A group is a set of VIPs that must have the same owner, and a claim is the entry in the replicated table that names a
// VIP's owner. Section numbers refer to docs/development/protocol.md.
type responderLink struct {
	*view
	cluster   *cluster
	scheduler *scheduler
	local     *localNode
	plan      *groupPlan
	claims    *claimWriter
	gate      *gate

	// stale means that the responder needs a new l2.Desired, even if the VIPs are the same.
	stale bool
	// settings is the last l2.Desired without its VIPs, which are in vips.
	settings l2.Desired
	vips     l2.VIPs

	// peerMACs maps MAC addresses to the other nodes. topologyVersion is the cluster.topologyVersion at its last
	// rebuild.
	peerMACs        map[l2.MAC]model.NodeName
	topologyVersion uint64

	// probing means that the last l2.Desired has VIPs to probe.
	probing bool
	// lastRead is when SetResponderState was last called. readNow asks for a call in the next step.
	lastRead time.Time
	readNow  bool
}

// emit puts the VIPs that this node answers for into Ready, if anything has changed for the responder.
func (r *responderLink) emit(ready *Ready) {
	vips := r.updatedVIPs()
	r.probing = r.plan.census.probed.Len() > 0
	if !r.stale && vips == r.vips {
		return
	}
	r.stale = false
	r.vips = vips
	desired := r.settings
	desired.Gateways = r.local.gateways()
	desired.VIPs = vips
	ready.Responder = &desired
}

// updatedVIPs returns r.vips with the current answers for the outdated IPs of the plan, and empties that list.
func (r *responderLink) updatedVIPs() l2.VIPs {
	changes := map[netip.Addr]*[]l2.VIP{}
	for _, ip := range r.plan.outdatedIPs {
		answers := r.currentAnswers(ip)
		switch {
		case slices.Equal(answers, l2.Listed(r.vips.Get(ip))):
		case len(answers) == 0:
			changes[ip] = nil
		default:
			changes[ip] = new(answers)
		}
	}
	r.plan.outdatedIPs = nil
	return r.vips.WithAll(changes)
}

// currentAnswers returns what this node answers for an IP. Callers must not change the result.
func (r *responderLink) currentAnswers(ip netip.Addr) []l2.VIP {
	g := r.plan.byVIP[ip]
	if g == nil {
		return nil
	}
	forOtherIP := func(a l2.VIP) bool { return a.IP != ip }
	if !slices.ContainsFunc(g.answers, forOtherIP) {
		return g.answers
	}
	return slices.DeleteFunc(slices.Clone(g.answers), forOtherIP)
}

// updateSettings updates what the responder must know besides the VIPs. A node that is off the cluster network cannot
// reach Pods on other nodes, so it ignores its peers' VIP probes, which lets them take its VIPs.
func (r *responderLink) updateSettings(monitored []model.NodeName) {
	old := r.settings
	next := l2.Desired{PeerMACs: r.updatePeerMACs(monitored), IgnorePeerProbes: r.local.offClusterNetwork()}
	next.ReceiveAll = next.IgnorePeerProbes // see onPeerAnnouncement
	for _, nic := range r.local.interfaces {
		next.ProbeInterfaces = append(next.ProbeInterfaces, nic.Index)
		if nic.Up && r.peers.Isolated(nic.Name) {
			// Listen to all requests to discover clients. Any of them can be probed to show that the NIC works again.
			next.ReceiveAll = true
		}
	}
	unchanged := next.ReceiveAll == old.ReceiveAll &&
		next.IgnorePeerProbes == old.IgnorePeerProbes &&
		slices.Equal(next.PeerMACs, old.PeerMACs) &&
		slices.Equal(next.ProbeInterfaces, old.ProbeInterfaces)
	if !unchanged {
		r.stale = true
	}
	r.settings = next
}

// updatePeerMACs updates responderLink.peerMACs, and returns its keys, sorted. It avoids work if they are unchanged:
// there may be thousands.
func (r *responderLink) updatePeerMACs(monitored []model.NodeName) []l2.MAC {
	sorted := r.settings.PeerMACs
	if r.topologyVersion != r.cluster.topologyVersion {
		r.peerMACs = r.cluster.publishedMACs()
		r.topologyVersion = r.cluster.topologyVersion
		sorted = nil
	}
	r.addProbedMACs(r.peerMACs, monitored)
	if len(sorted) == len(r.peerMACs) { // the map has only grown since the slice was made
		return sorted
	}
	return slices.SortedFunc(maps.Keys(r.peerMACs), func(a, b l2.MAC) int { return slices.Compare(a[:], b[:]) })
}

// NodesByMAC returns the other nodes by their MAC addresses, in a new map.
func (m *Machine) NodesByMAC() map[l2.MAC]model.NodeName {
	nodes := m.cluster.publishedMACs()
	m.responder.addProbedMACs(nodes, m.cluster.nodes)
	return nodes
}

// addProbedMACs adds the MAC addresses from which the given nodes have answered liveness probes. It does not overwrite
// existing entries.
func (r *responderLink) addProbedMACs(byMAC map[l2.MAC]model.NodeName, nodes []model.NodeName) {
	for _, node := range nodes {
		for _, nic := range r.local.interfaces {
			if mac, ok := r.peers.MAC(node, nic.Name); ok {
				byMAC[mac] = cmp.Or(byMAC[mac], node)
			}
		}
	}
}

// NeedsResponderState reports whether the caller should call SetResponderState in this step.
func (m *Machine) NeedsResponderState() bool { return m.responder.needsState() }

func (r *responderLink) needsState() bool {
	return r.probing && (r.readNow || r.now.Sub(r.lastRead) >= probeResultInterval)
}

// awaitProbeResults postpones a group whose VIPs are being probed to the next step, unless the responder's state was
// read in this step. The responder announces a VIP by itself when the probes finish. Without a fresh read, the election
// could treat a VIP as unused although clients have just started connecting to it.
func (r *responderLink) awaitProbeResults(g *group) (postponed bool) {
	if !slices.ContainsFunc(g.answers, isProbed) || r.lastRead.Equal(r.now) {
		return false
	}
	r.readNow = true
	r.scheduler.schedule(g, r.now.Add(time.Nanosecond))
	return true
}

// SetResponderState handles the results of the responder's VIP probes (section 6.9).
func (m *Machine) SetResponderState(s l2.Status) { m.responder.setState(s) }

func (r *responderLink) setState(s l2.Status) {
	r.lastRead = r.now
	r.readNow = false
	for _, conflict := range s.Conflicts {
		// The reply to an IPv6 probe is a multicast, which ReceivePacket does not get.
		r.onVIPReply(conflict.Address, conflict.MAC, conflict.LastSeen)
		r.onProbeAnswered(conflict)
	}
	for g := range r.plan.census.probed.Values() {
		for _, ip := range g.Addresses {
			if vip := s.VIPs.Get(ip); vip != nil && len(vip.Interfaces) > 0 && !vip.Contested {
				r.onAnnounced(g, ip)
			}
		}
	}
}

// onProbeAnswered handles another host's reply for a VIP that this node has claimed but not yet announced. If the host
// is a node whose speaker is unreachable, this node cedes the group to it. For example, when a firewall blocks the
// speakers' port, the owner appears to be down but is still answering for its VIPs.
func (r *responderLink) onProbeAnswered(conflict l2.Conflict) {
	g := r.plan.byVIP[conflict.Address]
	c := r.table.Claim(conflict.Address)
	if g == nil || c.Owner != r.cfg.Self || c.Announced {
		return
	}
	node, isPeer := r.peerMACs[conflict.MAC]
	if !isPeer || r.alive(node) {
		return
	}
	// The node is not hung, since it answers for the VIP. A firewall may be rejecting the HTTP checks, too.
	r.peers.DistrustUserSpaceChecks(node)
	// The rival is the node that this one last took the group from, or defended it against.
	if node == g.conflicts.rival {
		g.conflicts.rivalAnsweredAt = r.now
		r.plan.census.update(g)
	}
	r.cede(g, node)
}

// onPeerAnnouncement handles a gratuitous or unicast ARP or NDP packet that maps ip to mac. It only acts while this
// node is off the cluster network, meaning that the NIC with the speaker's IP reaches no other host. The node then
// receives no claims, so such a packet is its only way to learn that a backup has taken one of its groups.
func (r *responderLink) onPeerAnnouncement(ip netip.Addr, mac l2.MAC) {
	if !r.settings.IgnorePeerProbes {
		return
	}
	g := r.plan.byVIP[ip]
	node, isPeer := r.peerMACs[mac]
	if g != nil && isPeer && g.state == Owner && !r.alive(node) {
		r.cede(g, node)
	}
}

// cede gives up a group to a node that is answering for it. That node's speaker is unreachable, so this node writes the
// claim on its behalf.
func (r *responderLink) cede(g *group, to model.NodeName) {
	r.claims.write(g, replication.Claim{Owner: to, ServiceID: r.claim(g).ServiceID}, announcedAll)
	g.serving = replication.Claim{} // there is no conflict left to resolve
	r.scheduler.schedule(g, r.now)
}

// onAnnounced records in the claim that the responder has announced a VIP, so that the next owner need not probe it.
func (r *responderLink) onAnnounced(g *group, vip netip.Addr) {
	c := r.table.Claim(vip)
	if c.Owner != r.cfg.Self {
		if g.isServing() {
			// Another node's claim has arrived in the meantime. Let resolveConflict know that clients may already be
			// using this node.
			g.serving.Announced = true
		}
		return
	}
	if c.Announced {
		return
	}
	// The last probes got no reply, so no other load balancer answers for the VIP (see incumbent.go).
	g.incumbency.replies = nodeReplies{}
	r.plan.census.update(g)
	r.claims.markAnnounced(c)
	if key := r.table.Claim(g.Key); !g.Has(g.Key) && key.Owner == r.cfg.Self {
		// view.claim reads the claim of the key, the IP that identifies the group, so mark it even though the responder
		// never announces it. For example, the key may be the IPv4 address of a dual-stack Service while only the IPv6
		// address has an L2Advertisement.
		r.claims.markAnnounced(key)
	}
	r.scheduler.schedule(g, r.now)
}
