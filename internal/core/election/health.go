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

// healthChecks is what a Machine knows about the health of its own node.
type healthChecks struct {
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

func newHealthChecks(m *Machine) healthChecks {
	return healthChecks{
		checker:    health.New(m.cfg.Self, healthCluster{m}, m.cfg.Liveness.Clock),
		peerBudget: pace.TokenBucket{Rate: health.MaxRate, Size: health.MaxRate},
	}
}

// SetReadiness sets the state of the readiness gate.
func (m *Machine) SetReadiness(s readiness.State) {
	m.health.openVIPs = s.Open
	m.health.notReady = !s.Node.HasRules || s.Fault != ""
	m.health.checker.SetSymmetric(s.Node.ProxyMode != "" && !s.Node.DataPlane.BypassesNetfilter())
	for _, g := range m.plan.groups {
		if g.gated {
			g.gated = false
			m.scheduler.schedule(g, m.now)
		}
	}
}

// checkGate reports whether this node is ready to begin announcing a group. If it is not, the group is reconciled
// again when the gate changes. One open VIP is enough: a VIP that has just joined must not delay a failover.
func (m *Machine) checkGate(g *group) bool {
	isOpen := func(vip netip.Addr) bool { return m.health.openVIPs[vip] }
	g.gated = m.cfg.Gated && !slices.ContainsFunc(g.Addresses, isOpen)
	return !g.gated
}

// SetForwardingOff tells whether a sysctl keeps this node from forwarding the traffic of a VIP that it may get.
func (m *Machine) SetForwardingOff(off bool) { m.health.forwardingOff = off }

// setDirectory sets Plan.Directory.
func (m *Machine) setDirectory(directory Directory) {
	if m.cfg.HealthChecks {
		m.health.directory = directory
		m.health.checker.RetainCounts(directory.HasService)
	}
}

// ClientCounts returns the connections that clients have opened through this node, sorted by Service.
func (m *Machine) ClientCounts() []health.Counts { return m.health.checker.Counts() }

// healthy reports whether this node should get new VIPs. That it should not is no reason to move those that it has.
func (m *Machine) healthy() bool {
	return !m.health.notReady && !m.health.forwardingOff && m.health.checker.Healthy()
}

// unhealthy reports whether the record of a node says that it should get no new VIPs.
func (m *Machine) unhealthy(node model.NodeName) bool { return m.table.Record(node).Unhealthy }

// healthTarget returns the node that should get a group because clients fail on this one, its owner. It is empty if
// they do not, or if no node is known to do better.
//
// The VIP that fails must be one of all the group's Services. Otherwise a tenant could move the others with its own.
func (m *Machine) healthTarget(g *group, c replication.Claim) model.NodeName {
	if !c.Announced {
		return ""
	}
	for _, vip := range g.Addresses {
		better := m.health.checker.BetterNode(vip)
		if better == "" || !m.canOwn(g, better) {
			continue
		}
		if len(m.health.directory.ServicesAt(vip)) == len(g.Services) {
			return better
		}
	}
	return ""
}

// resetHealth is called when this node takes a group from another one.
func (m *Machine) resetHealth(g *group, from model.NodeName, cause Cause) {
	var failedOn model.NodeName
	if cause == CauseHandover && m.unhealthy(from) {
		failedOn = from
	}
	for _, vip := range g.Addresses {
		m.health.checker.TakeOver(vip, failedOn)
	}
}

// updateWithdrawn decides which BGP routes this node leaves to others: those of the VIPs that fail here, for as long as
// a healthy node advertises them, or the node through which the probes have passed. That one may be unhealthy because
// of another VIP. Two nodes cannot leave a VIP to each other: a probe that passes through a node ends its failure.
func (m *Machine) updateWithdrawn() {
	withdrawn := map[netip.Addr]bool{}
	for _, failure := range m.health.checker.Failures() {
		vip := failure.Target.Addr()
		better := m.health.checker.BetterNode(vip)
		if better == "" || !m.advertises(m.cfg.Self, vip) {
			continue
		}
		for node := range m.otherAdvertisers(vip) {
			if node == better || !m.unhealthy(node) {
				withdrawn[vip] = true
				break
			}
		}
	}
	if !maps.Equal(withdrawn, m.health.withdrawn) {
		m.health.withdrawn = withdrawn
		m.ready.Withdrawn = withdrawn
	}
}

// advertises reports whether a node has a route to a VIP in its plan, and a BGP session to send it on.
func (m *Machine) advertises(node model.NodeName, vip netip.Addr) bool {
	return m.health.directory.Advertises(node, m.table.Record(node).BGPPeers, vip)
}

// otherAdvertisers yields the other live nodes that advertise a VIP, nearest in the ring first.
func (m *Machine) otherAdvertisers(vip netip.Addr) iter.Seq[model.NodeName] {
	return func(yield func(model.NodeName) bool) {
		for node := range m.cluster.speakers.Around(m.cfg.Self) {
			runs := m.table.Record(node).Stage == replication.StageReady && m.alive(node)
			if runs && m.advertises(node, vip) && !yield(node) {
				return
			}
		}
	}
}

// groupOf returns the group that has a VIP, or nil if no L2Advertisement covers the VIP.
func (m *Machine) groupOf(vip netip.Addr) *group {
	if g := m.plan.byVIP[vip]; g != nil && g.Has(vip) {
		return g
	}
	return nil
}
