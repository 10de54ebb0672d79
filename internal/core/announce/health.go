// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/reason"
)

// This file explains the results of the health checks: for a node, and for the Services that it owns.

// Health is what a speaker reports about the health of its own node. The zero value means that nothing is wrong.
type Health struct {
	// Failures are the VIPs whose clients fail on the node. The list may be incomplete.
	Failures []health.Failure
	// KubeProxy is the state of the node's kube-proxy if that is broken, and otherwise empty.
	KubeProxy readiness.KubeProxyState
	// ForwardingOff are the sysctls that keep the node from forwarding the traffic of VIPs.
	ForwardingOff []string
	// ConntrackFull means that the node's conntrack table is full.
	ConntrackFull bool
}

// Fault is the most serious thing that the health checks have found wrong with a node. Its text begins with the node.
type Fault struct{ reason.Reason }

// MovesVIPs reports whether the node loses its VIPs to healthy nodes.
func (f Fault) MovesVIPs() bool { return slices.Contains(FailoverCodes(), f.Code) }

// Harmful reports whether clients would not get through the node. Otherwise the fault is only a warning.
func (f Fault) Harmful() bool { return f.MovesVIPs() || f.Code == reason.ForwardingOff }

// Recovered returns the reason for a node that no longer has a Fault.
func Recovered(node model.NodeName) reason.Reason {
	return reason.New(reason.NodeHealthy, "node %q no longer fails a health check", node)
}

// FailoverCodes returns the codes of the faults that move VIPs.
func FailoverCodes() []reason.Code {
	return []reason.Code{reason.NodeHung, reason.DataPathFailed}
}

// FailsHealthCheck reports whether a code of an Outcome means that a node announces the Service, but that its clients
// fail.
func FailsHealthCheck(code reason.Code) bool {
	return code == reason.ConnectionsUnanswered || slices.Contains(FailoverCodes(), code)
}

// nodeCauses explains connections that fail only on the speaker's node.
func (s *Speaker) nodeCauses() string {
	if s.DataPlane.BypassesNetfilter() {
		return s.causesOr("check that " + s.ServiceProxy() + " runs there and is attached to the NIC, " +
			"and check the node's Pod network")
	}
	return s.causesOr("restart " + s.ServiceProxy() + " there if a firewall reload has removed its rules, " +
		"and check the node's FORWARD policy and its Pod network")
}

// serviceCauses explains unanswered connections for which the speaker's node is not known to be at fault.
func (s *Speaker) serviceCauses() string {
	return s.causesOr("check that the Pods accept connections, that no NetworkPolicy or firewall drops them, " +
		"that " + s.ServiceProxy() + "'s rules are in place, and that the node can route the replies")
}

// Faults returns the nodes that fail a health check. It ignores what dead speakers have reported.
func (r *Reports) Faults() map[model.NodeName]Fault {
	faults := map[model.NodeName]Fault{}
	live := maps.Clone(r.Speakers)
	for node := range r.Dead() {
		delete(live, node)
	}
	for node, speaker := range live { // a map does not depend on the order
		if why := speaker.fault(node); why.Code != "" {
			faults[node] = Fault{why}
		}
	}
	for _, speaker := range live {
		for _, node := range speaker.Hung {
			faults[node] = Fault{reason.New(reason.NodeHung,
				"node %q is hung: its kernel responds, but its speaker, kubelet and %s do not; "+
					"check its disk and memory, or reboot it", node, r.Speakers[node].ServiceProxy())}
		}
	}
	return faults
}

// fault returns what is wrong with the speaker's node, or the zero Reason. Clients that fail on all nodes
// say nothing about this one.
func (s *Speaker) fault(node model.NodeName) reason.Reason {
	h := &s.Health
	local := slices.DeleteFunc(slices.Clone(h.Failures), func(f health.Failure) bool { return !f.NodeAtFault() })
	switch {
	case len(local) > 0:
		return reason.New(reason.DataPathFailed, "node %q: %s; %s", node, localText(local), s.nodeCauses())
	case len(h.ForwardingOff) > 0:
		return reason.New(reason.ForwardingOff, "node %q: %s", node, h.forwardingText())
	case h.KubeProxy.Broken():
		return reason.New(reason.KubeProxyDown, "node %q: %s", node, s.proxyText())
	}
	return reason.Reason{}
}

// localText describes failures that are all local. There must be one.
func localText(failures []health.Failure) string {
	first := &failures[0]
	more := ""
	if len(failures) > 1 {
		more = fmt.Sprintf(" and %d more", len(failures)-1)
	}
	return fmt.Sprintf("connections to %s (%s)%s fail there, but succeed through node %q",
		first.Target, first.Service, more, first.PassesThrough)
}

// causesOr names the causes of unanswered connections that the node's speaker sees, each with its fix. If it sees none,
// it returns the likely ones.
func (s *Speaker) causesOr(likely string) string {
	h := &s.Health
	var causes []string
	if len(h.ForwardingOff) > 0 {
		causes = append(causes, h.forwardingText())
	}
	if h.ConntrackFull {
		causes = append(causes, "the conntrack table is full: raise net.netfilter.nf_conntrack_max")
	}
	if h.KubeProxy.Broken() {
		causes = append(causes, s.proxyText())
	}
	if len(causes) == 0 {
		return likely
	}
	return strings.Join(causes, "; ")
}

func (h *Health) forwardingText() string {
	return "IP forwarding is off: set " + strings.Join(h.ForwardingOff, "=1 and ") + "=1"
}

func (s *Speaker) proxyText() string {
	if s.Health.KubeProxy == readiness.KubeProxyDown {
		return s.ServiceProxy() + " is not running, so its rules are not updated: check why its Pod has exited"
	}
	return s.ServiceProxy() +
		" is unresponsive or unhealthy, so its rules are not updated: check its log, and restart it"
}

// failedHealthCheck explains why clients of a Service fail on the node that owns it. It returns the zero Reason if they
// are not known to.
func (r *Outcomes) failedHealthCheck(key model.ServiceKey, owner model.NodeName) reason.Reason {
	if fault := r.faults[owner]; fault.Code == reason.NodeHung && !r.service(key).NoHealthChecks {
		return reason.New(fault.Code, "but %s", fault.Text)
	}
	return r.failedClients(key, owner)
}

// failedRoute explains why clients of a Service fail on one of the nodes that advertise it with BGP. It returns the
// zero Reason if they are not known to.
func (r *Outcomes) failedRoute(key model.ServiceKey) reason.Reason {
	for _, node := range r.failingNodes {
		if why := r.failedClients(key, node); why.Code != "" {
			return why
		}
	}
	return reason.Reason{}
}

// failedClients explains the first failure on a node that concerns a Service, or returns the zero Reason. A fault of
// the node concerns all Services that share the VIP. Otherwise the Pods of the others may be fine.
func (r *Outcomes) failedClients(key model.ServiceKey, node model.NodeName) reason.Reason {
	speaker := r.reports.Speakers[node]
	if speaker == nil {
		return reason.Reason{}
	}
	h := &speaker.Health
	for i := range h.Failures {
		f := &h.Failures[i]
		if !f.Announced || !slices.Contains(r.service(key).Assigned, f.Target.Addr()) {
			continue
		}
		if f.NodeAtFault() {
			return reason.New(reason.DataPathFailed,
				"but connections to %s fail on node %q, and succeed through node %q; %s",
				f.Target, node, f.PassesThrough, speaker.nodeCauses())
		}
		if f.Service == key {
			return reason.New(reason.ConnectionsUnanswered, "but connections to %s get no response on node %q; %s",
				f.Target, node, speaker.serviceCauses())
		}
	}
	return reason.Reason{}
}

// failingNodes returns the live nodes on which clients fail, sorted.
func (r *Reports) failingNodes() (nodes []model.NodeName) {
	dead := r.Dead()
	for node, speaker := range r.Speakers { // sorted below
		if len(speaker.Health.Failures) > 0 && !dead[node] {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}
