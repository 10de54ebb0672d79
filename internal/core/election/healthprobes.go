// SPDX-License-Identifier: Apache-2.0

package election

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// runHealthChecks steps the checker, and sends the probes that it asks for.
func (m *Machine) runHealthChecks() {
	checked := m.health.checker.Ready()
	m.ready.Watch = checked.Watch
	if checked.Changed {
		m.scheduler.requestSweep()
		m.updateWithdrawn()
	}
	for _, r := range checked.Requests {
		if r.Prober == m.cfg.Self {
			m.sendSYN(r.Probe, r.Through, m.cfg.Self)
		} else {
			m.sendHealthMessage(r.Prober, health.Message{Probe: &r.Probe})
		}
	}
}

func (m *Machine) sendHealthMessage(to model.NodeName, msg health.Message) {
	msg.Sender = m.cfg.Self
	m.ready.HealthMessages = append(m.ready.HealthMessages, health.Envelope{To: to, Message: msg})
}

// ReceiveHealthMessage takes an authenticated message about a data path probe from another speaker.
func (m *Machine) ReceiveHealthMessage(msg *health.Message) {
	if !m.cfg.HealthChecks || !m.running() {
		return
	}
	if msg.Result != nil {
		m.health.checker.Receive(*msg.Result)
		return
	}
	// A peer can only have VIPs probed, and only through itself.
	isVIP := len(m.health.directory.ServicesAt(msg.Probe.Target.Addr())) > 0
	if isVIP && m.health.peerBudget.Take(m.now, 1) {
		m.sendSYN(*msg.Probe, msg.Sender, msg.Sender)
	}
}

// ReceiveTraffic takes the SYNs that clients have sent to this node, and the packets that Ready.Watch has asked for.
func (m *Machine) ReceiveTraffic(t *health.Traffic) {
	if m.cfg.HealthChecks && m.running() {
		m.health.checker.ReceiveTraffic(t)
	}
}

// ReceiveOutcome takes the outcome of one of Ready.SYNs.
func (m *Machine) ReceiveOutcome(outcome health.Outcome) {
	if outcome.Requester == m.cfg.Self {
		m.health.checker.Receive(outcome.Result)
	} else {
		m.sendHealthMessage(outcome.Requester, health.Message{Result: &outcome.Result})
	}
}

// ReceiveUserSpaceResult takes the result of one of Ready.UserSpaceChecks.
func (m *Machine) ReceiveUserSpaceResult(node model.NodeName, result liveness.UserSpaceResult) {
	m.peers.ReceiveUserSpaceResult(node, result)
}

// sendSYN sends a probe through another node. It does nothing if this node has no IP on the segment of that node's NIC.
func (m *Machine) sendSYN(probe health.Probe, through, requester model.NodeName) {
	remotes := m.table.Record(through).Interfaces
	i := slices.IndexFunc(remotes, func(nic replication.Interface) bool { return nic.Name == probe.Interface })
	if i < 0 {
		return
	}
	for _, nic := range m.local.interfaces {
		source, ok := probeSource(nic.Assigned, &remotes[i], probe.Target.Addr())
		if !ok || !nic.usable() {
			continue
		}
		m.ready.SYNs = append(m.ready.SYNs, health.SYN{
			ID:        probe.ID,
			Target:    probe.Target,
			Requester: requester,
			MAC:       remotes[i].MAC,
			Interface: nic.Index,
			Source:    source,
		})
		return
	}
}

// probeSource returns the one of a NIC's IPs from which it can probe a VIP through a remote NIC. That IP is in a subnet
// of the remote NIC, so the SYN-ACK comes straight back.
func probeSource(addrs []netip.Prefix, remote *replication.Interface, vip netip.Addr) (netip.Addr, bool) {
	for _, p := range addrs {
		ip := p.Addr()
		if ip.Is4() == vip.Is4() && ip.IsGlobalUnicast() && remote.OnSubnet(ip) {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// healthCluster implements health.Cluster.
type healthCluster struct{ m *Machine }

// Services implements health.Cluster.
func (h healthCluster) Services(vip netip.Addr) []*model.Service {
	return h.m.health.directory.ServicesAt(vip)
}

// Role implements health.Cluster.
func (h healthCluster) Role(vip netip.Addr) health.Role {
	m := h.m
	g := m.groupOf(vip)
	if g != nil && g.state.owns() {
		return health.Announcing
	}
	advertises := m.advertises(m.cfg.Self, vip)
	if advertises && !m.health.withdrawn[vip] {
		return health.Announcing
	}
	if advertises {
		return health.Standby
	}
	if g != nil {
		if _, isCandidate := g.Candidate(m.cfg.Self); isCandidate {
			return health.Standby
		}
	}
	return health.Uninvolved
}

// Peers implements health.Cluster: the nodes that would get the VIP from this one, or else those that advertise it.
func (h healthCluster) Peers(vip netip.Addr, nic int) (peers []health.Peer) {
	m := h.m
	var nodes iter.Seq[model.NodeName]
	var preferred []string // this node's NICs on which the clients arrive
	if g := m.groupOf(vip); g != nil {
		m.locateVIPs(g)
		backups := m.backups(g, m.cfg.Self)
		m.sortByRank(g, backups)
		nodes = slices.Values(backups)
		preferred = m.localClientInterfaces(g)
	} else {
		nodes = m.otherAdvertisers(vip)
	}
	for _, local := range m.local.interfaces {
		if local.Index == nic {
			preferred = slices.Insert(preferred, 0, local.Name)
		}
	}
	for node := range nodes {
		if peer, ok := h.onCommonSegment(node, vip, preferred); ok {
			peers = append(peers, peer)
		}
		if len(peers) == maxBackups {
			break
		}
	}
	return h.preferWithoutPods(peers, vip)
}

// preferWithoutPods leaves out the peers that run a Pod behind a VIP, unless all do. A NetworkPolicy usually admits a
// Pod's own node, so probes may pass there although the policy is meant to keep the clients out.
func (h healthCluster) preferWithoutPods(peers []health.Peer, vip netip.Addr) []health.Peer {
	services := h.Services(vip)
	withoutPods := slices.DeleteFunc(slices.Clone(peers), func(peer health.Peer) bool {
		return slices.ContainsFunc(services, func(svc *model.Service) bool { return svc.EndpointsOn(peer.Node) > 0 })
	})
	if len(withoutPods) == 0 {
		return peers
	}
	return withoutPods
}

// onCommonSegment finds two NICs over which this node and another can probe a VIP through each other. It tries the
// preferred NICs of this node first, and then all.
func (h healthCluster) onCommonSegment(node model.NodeName, vip netip.Addr, preferred []string) (health.Peer, bool) {
	names := slices.Clone(preferred)
	for _, local := range h.m.local.interfaces {
		names = append(names, local.Name)
	}
	remotes := h.m.table.Record(node).Interfaces
	for _, name := range names {
		local := h.m.local.interfaceNamed(name)
		if local == nil || !local.usable() {
			continue
		}
		for i := range remotes {
			if _, shared := probeSource(local.Assigned, &remotes[i], vip); shared && remotes[i].Up {
				return health.Peer{Node: node, RemoteNIC: remotes[i].Name, LocalNIC: name}, true
			}
		}
	}
	return health.Peer{}, false
}

// Unhealthy implements health.Cluster.
func (h healthCluster) Unhealthy(node model.NodeName) bool { return h.m.unhealthy(node) }

// IsLocalMAC implements health.Cluster.
func (h healthCluster) IsLocalMAC(mac l2.MAC) bool {
	return slices.ContainsFunc(h.m.local.interfaces, func(nic *localInterface) bool {
		return nic.MAC == mac || slices.Contains(nic.MemberMACs, mac)
	})
}
