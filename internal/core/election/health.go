// SPDX-License-Identifier: Apache-2.0

package election

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/replication"
)

// This file decides what the readiness gate holds back, and what the verdicts of package health move (section 6.12).
// healthprobes.go connects that package with the cluster.

// healthChecks knows whether this node can serve clients. It implements health.Cluster for its checker.
type healthChecks struct {
	*view
	cluster   *cluster
	scheduler *scheduler
	local     *localNode
	plan      *groupPlan
	ranker    *ranker
	ready     *Ready

	checker   *health.Checker
	directory Directory
	// peerBudget limits the probes that this node sends for its peers, all together.
	peerBudget pace.TokenBucket
	// withdrawn is the last Ready.Withdrawn.
	withdrawn map[netip.Addr]bool

	// openVIPs are those for which the readiness gate is open.
	openVIPs map[netip.Addr]bool
	// notReady means that the node lacks Service rules, or that its kube-proxy has been broken for a while.
	notReady bool
	// forwardingOff is the argument of SetForwardingOff.
	forwardingOff bool
}

// SetReadiness sets the state of the readiness gate.
func (m *Machine) SetReadiness(s readiness.State) { m.health.setReadiness(s) }

func (h *healthChecks) setReadiness(s readiness.State) {
	h.openVIPs = s.Open
	h.notReady = !s.Node.HasRules || s.Fault != ""
	h.checker.SetSymmetric(s.Node.ProxyMode != "" && !s.Node.DataPlane.BypassesNetfilter())
	for _, g := range h.plan.groups {
		if g.gated {
			g.gated = false
			h.scheduler.schedule(g, h.now)
		}
	}
}

// checkGate reports whether this node is ready to begin announcing a group. If it is not, the group is reconciled
// again when the gate changes. One open VIP is enough: a VIP that has just joined must not delay a failover.
func (h *healthChecks) checkGate(g *group) bool {
	isOpen := func(vip netip.Addr) bool { return h.openVIPs[vip] }
	g.gated = h.cfg.Gated && !slices.ContainsFunc(g.Addresses, isOpen)
	return !g.gated
}

// SetForwardingOff tells whether a sysctl keeps this node from forwarding the traffic of a VIP that it may get.
func (m *Machine) SetForwardingOff(off bool) { m.health.forwardingOff = off }

// setDirectory sets Plan.Directory.
func (h *healthChecks) setDirectory(directory Directory) {
	if h.cfg.HealthChecks {
		h.directory = directory
		h.checker.RetainCounts(directory.HasService)
	}
}

// ClientCounts returns the connections that clients have opened through this node, sorted by Service.
func (m *Machine) ClientCounts() []health.Counts { return m.health.checker.Counts() }

// healthy reports whether this node should get new VIPs. That it should not is no reason to move those that it has.
func (h *healthChecks) healthy() bool {
	return !h.notReady && !h.forwardingOff && h.checker.Healthy()
}

// betterOwner returns the node that should get a group because clients fail on this one, its owner. It is empty if
// they do not, or if no node is known to do better.
//
// The VIP that fails must be one of all the group's Services. Otherwise a tenant could move the others with its own.
func (h *healthChecks) betterOwner(g *group, c replication.Claim) model.NodeName {
	if !c.Announced {
		return ""
	}
	for _, vip := range g.Addresses {
		better := h.checker.BetterNode(vip)
		if better == "" || !h.ranker.canOwn(g, better) {
			continue
		}
		if len(h.directory.ServicesAt(vip)) == len(g.Services) {
			return better
		}
	}
	return ""
}

// onTakeover is called when this node takes a group from another one.
func (h *healthChecks) onTakeover(g *group, from model.NodeName, cause Cause) {
	var failedOn model.NodeName
	if cause == CauseHandover && h.unhealthy(from) {
		failedOn = from
	}
	for _, vip := range g.Addresses {
		h.checker.TakeOver(vip, failedOn)
	}
}

// updateWithdrawn decides which BGP routes this node leaves to others: those of the VIPs that fail here, for as long as
// a healthy node advertises them, or the node through which the probes have passed. That one may be unhealthy because
// of another VIP. Two nodes cannot leave a VIP to each other: a probe that passes through a node ends its failure.
func (h *healthChecks) updateWithdrawn() {
	withdrawn := map[netip.Addr]bool{}
	for _, failure := range h.checker.Failures() {
		vip := failure.Target.Addr()
		better := h.checker.BetterNode(vip)
		if better == "" || !h.advertises(h.cfg.Self, vip) {
			continue
		}
		for node := range h.otherAdvertisers(vip) {
			if node == better || !h.unhealthy(node) {
				withdrawn[vip] = true
				break
			}
		}
	}
	if !maps.Equal(withdrawn, h.withdrawn) {
		h.withdrawn = withdrawn
		h.ready.Withdrawn = withdrawn
	}
}

// advertises reports whether a node has a route to a VIP in its plan, and a BGP session to send it on.
func (h *healthChecks) advertises(node model.NodeName, vip netip.Addr) bool {
	return h.directory.Advertises(node, h.table.Record(node).BGPPeers, vip)
}

// otherAdvertisers yields the other live nodes that advertise a VIP, nearest in the ring first.
func (h *healthChecks) otherAdvertisers(vip netip.Addr) iter.Seq[model.NodeName] {
	return func(yield func(model.NodeName) bool) {
		for node := range h.cluster.speakers.Around(h.cfg.Self) {
			runs := h.table.Record(node).Stage == replication.StageReady && h.alive(node)
			if runs && h.advertises(node, vip) && !yield(node) {
				return
			}
		}
	}
}
