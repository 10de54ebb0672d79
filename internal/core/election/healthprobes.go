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

// run steps the checker, and sends the probes that it asks for.
func (h *healthChecks) run() {
	checked := h.checker.Ready()
	h.ready.Watch = checked.Watch
	if checked.Changed {
		h.scheduler.requestSweep()
		h.updateWithdrawn()
	}
	for _, r := range checked.Requests {
		if r.Prober == h.cfg.Self {
			h.sendSYN(r.Probe, r.Through, h.cfg.Self)
		} else {
			h.send(r.Prober, health.Message{Probe: &r.Probe})
		}
	}
}

func (h *healthChecks) send(to model.NodeName, msg health.Message) {
	msg.Sender = h.cfg.Self
	h.ready.HealthMessages = append(h.ready.HealthMessages, health.Envelope{To: to, Message: msg})
}

// ReceiveHealthMessage takes an authenticated message about a data path probe from another speaker.
func (m *Machine) ReceiveHealthMessage(msg *health.Message) {
	if m.cfg.HealthChecks && m.running() {
		m.health.receive(msg)
	}
}

// receive takes the result of a probe from a peer, or sends the probe that the peer asks for.
func (h *healthChecks) receive(msg *health.Message) {
	if msg.Result != nil {
		h.checker.Receive(*msg.Result)
		return
	}
	// A peer can only have VIPs probed, and only through itself.
	isVIP := len(h.directory.ServicesAt(msg.Probe.Target.Addr())) > 0
	if isVIP && h.peerBudget.Take(h.now, 1) {
		h.sendSYN(*msg.Probe, msg.Sender, msg.Sender)
	}
}

// ReceiveTraffic takes the SYNs that clients have sent to this node, and the packets that Ready.Watch has asked for.
func (m *Machine) ReceiveTraffic(t *health.Traffic) {
	if m.cfg.HealthChecks && m.running() {
		m.health.checker.ReceiveTraffic(t)
	}
}

// ReceiveOutcome takes the outcome of one of Ready.SYNs.
func (m *Machine) ReceiveOutcome(outcome health.Outcome) { m.health.receiveOutcome(outcome) }

func (h *healthChecks) receiveOutcome(outcome health.Outcome) {
	if outcome.Requester == h.cfg.Self {
		h.checker.Receive(outcome.Result)
	} else {
		h.send(outcome.Requester, health.Message{Result: &outcome.Result})
	}
}

// ReceiveUserSpaceResult takes the result of one of Ready.UserSpaceChecks.
func (m *Machine) ReceiveUserSpaceResult(node model.NodeName, result liveness.UserSpaceResult) {
	m.peers.ReceiveUserSpaceResult(node, result)
}

// sendSYN sends a probe through another node. It does nothing if this node has no IP on the segment of that node's NIC.
func (h *healthChecks) sendSYN(probe health.Probe, through, requester model.NodeName) {
	remotes := h.table.Record(through).Interfaces
	i := slices.IndexFunc(remotes, func(nic replication.Interface) bool { return nic.Name == probe.Interface })
	if i < 0 {
		return
	}
	for _, nic := range h.local.interfaces {
		source, ok := probeSource(nic.Assigned, &remotes[i], probe.Target.Addr())
		if !ok || !nic.usable() {
			continue
		}
		h.ready.SYNs = append(h.ready.SYNs, health.SYN{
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

// Services implements health.Cluster.
func (h *healthChecks) Services(vip netip.Addr) []*model.Service {
	return h.directory.ServicesAt(vip)
}

// Role implements health.Cluster.
func (h *healthChecks) Role(vip netip.Addr) health.Role {
	g := h.plan.groupOf(vip)
	if g != nil && g.state.owns() {
		return health.Announcing
	}
	advertises := h.advertises(h.cfg.Self, vip)
	if advertises && !h.withdrawn[vip] {
		return health.Announcing
	}
	if advertises {
		return health.Standby
	}
	if g != nil {
		if _, isCandidate := g.Candidate(h.cfg.Self); isCandidate {
			return health.Standby
		}
	}
	return health.Uninvolved
}

// Peers implements health.Cluster: the nodes that would get the VIP from this one, or else those that advertise it.
func (h *healthChecks) Peers(vip netip.Addr, nic int) (peers []health.Peer) {
	var nodes iter.Seq[model.NodeName]
	var preferred []string // this node's NICs on which the clients arrive
	if g := h.plan.groupOf(vip); g != nil {
		h.cluster.locateVIPs(g)
		backups := h.ranker.backups(g, h.cfg.Self)
		h.ranker.sortByRank(g, backups)
		nodes = slices.Values(backups)
		preferred = h.cluster.localClientInterfaces(g)
	} else {
		nodes = h.otherAdvertisers(vip)
	}
	for _, local := range h.local.interfaces {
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
func (h *healthChecks) preferWithoutPods(peers []health.Peer, vip netip.Addr) []health.Peer {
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
func (h *healthChecks) onCommonSegment(node model.NodeName, vip netip.Addr, preferred []string) (health.Peer, bool) {
	names := slices.Clone(preferred)
	for _, local := range h.local.interfaces {
		names = append(names, local.Name)
	}
	remotes := h.table.Record(node).Interfaces
	for _, name := range names {
		local := h.local.interfaceNamed(name)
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
func (h *healthChecks) Unhealthy(node model.NodeName) bool { return h.unhealthy(node) }

// IsLocalMAC implements health.Cluster.
func (h *healthChecks) IsLocalMAC(mac l2.MAC) bool {
	return slices.ContainsFunc(h.local.interfaces, func(nic *localInterface) bool {
		return nic.MAC == mac || slices.Contains(nic.MemberMACs, mac)
	})
}
