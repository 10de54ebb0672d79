// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// This file explains the results of the health checks: for a node, and for the Services that it announces.

// Health is what a speaker reports about the health of its own node. The zero value means that nothing is wrong.
type Health struct {
	// Unanswered are the ports at which most clients get no answer on the node. The list may be incomplete.
	Unanswered []health.Port
	// KubeProxy is the state of the node's kube-proxy if that is broken, and otherwise empty.
	KubeProxy readiness.KubeProxyState
	// ForwardingOff are the sysctls that keep the node from forwarding the traffic of VIPs.
	ForwardingOff []string
	// ConntrackFull means that the node's conntrack table is full.
	ConntrackFull bool
}

// Fault is the most serious problem that the health checks have found on a node. Its text starts by naming the node.
type Fault struct{ reason.Reason }

// Harmful reports whether clients would not get through the node. Otherwise the fault is only a warning.
func (f Fault) Harmful() bool { return f.Code == reason.NodeHung || f.Code == reason.ForwardingOff }

// Recovered returns the reason for a node that no longer has a Fault.
func Recovered(node model.NodeName) reason.Reason {
	return reason.New(reason.NodeHealthy, "node %q passes its health checks again", node)
}

// Faults returns the nodes that fail a health check. It ignores what dead speakers have reported.
func (r *Reports) Faults() map[model.NodeName]Fault {
	faults := map[model.NodeName]Fault{}
	live := maps.Clone(r.Speakers)
	for node := range r.Dead() {
		delete(live, node)
	}
	for node, speaker := range live { // iteration order does not affect the result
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

// fault returns what is wrong with the speaker's node, or the zero Reason. Unanswered clients do not count,
// because their cause is unknown.
func (s *Speaker) fault(node model.NodeName) reason.Reason {
	h := &s.Health
	switch {
	case len(h.ForwardingOff) > 0:
		return reason.New(reason.ForwardingOff, "node %q: %s", node, h.forwardingText())
	case h.KubeProxy.Broken():
		return reason.New(reason.KubeProxyDown, "node %q: %s", node, s.proxyText())
	}
	return reason.Reason{}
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

// hungOwner explains that the owner of a Service is hung. It returns the zero Reason if it is not known to be.
func (r *Outcomes) hungOwner(id model.Part, owner model.NodeName) reason.Reason {
	if fault := r.faults[owner]; fault.Code == reason.NodeHung && !r.service(id.Service).NoHealthChecks {
		return reason.New(fault.Code, "but %s", fault.Text)
	}
	return reason.Reason{}
}

// Unanswered says where the clients of a Service get no answer.
type Unanswered struct {
	// Nodes are the nodes on which they get none, sorted.
	Nodes  []model.NodeName
	Reason reason.Reason
}

// unansweredPort is a port at which most clients get no answer on a node.
type unansweredPort struct {
	health.Port
	node model.NodeName
}

// unansweredPorts returns the ports that live speakers report as unanswered, by Service and in no particular order.
func (r *Reports) unansweredPorts() map[model.ServiceKey][]unansweredPort {
	ports := map[model.ServiceKey][]unansweredPort{}
	dead := r.Dead()
	for node, speaker := range r.Speakers {
		if dead[node] {
			continue
		}
		for _, port := range speaker.Health.Unanswered {
			ports[port.Service] = append(ports[port.Service], unansweredPort{Port: port, node: node})
		}
	}
	return ports
}

// Unanswered returns the live nodes that announce a Service, and on which its clients get no answer. The result is zero
// if there are none.
func (r *Outcomes) Unanswered(key model.ServiceKey) Unanswered {
	var nodes []model.NodeName
	var targets []netip.AddrPort
	for _, port := range r.unanswered[key] {
		if r.announces(port.node, port.Port) {
			nodes = append(nodes, port.node)
			targets = append(targets, port.Target)
		}
	}
	if len(nodes) == 0 {
		return Unanswered{}
	}
	nodes = sorted.Set(nodes)
	return Unanswered{Nodes: nodes, Reason: r.unansweredReason(sorted.SetFunc(targets, netip.AddrPort.Compare), nodes)}
}

// announces reports whether a port still belongs to its Service, and a node announces that Service.
func (r *Outcomes) announces(node model.NodeName, port health.Port) bool {
	if !r.HasService(port.Service) || !slices.Contains(r.service(port.Service).Assigned, port.Target.Addr()) {
		return false
	}
	id := r.PartWith(port.Service, port.Target.Addr())
	if path := PathOf(r.pathsOf(id), node); path != nil && path.Announces() {
		return true
	}
	answers := func(report Report) bool { return report.Node == node && !report.Suppressed }
	return slices.ContainsFunc(r.reports.current(id), answers)
}

// unansweredReason describes what the speakers of some nodes have seen. It does not guess at the cause.
func (r *Outcomes) unansweredReason(targets []netip.AddrPort, nodes []model.NodeName) reason.Reason {
	names := make([]string, len(nodes))
	for i, node := range nodes {
		names[i] = fmt.Sprintf("%q", node)
	}
	noun := "node"
	if len(nodes) > 1 {
		noun = "nodes"
	}
	why := reason.New(reason.ClientsUnanswered,
		"most new TCP connections to %s get no answer on %s %s: clients retransmit their SYNs",
		list(targets), noun, list(names))
	for _, node := range nodes {
		if problems := r.reports.Speakers[node].observedProblems(); len(problems) > 0 {
			why.Text += fmt.Sprintf("; on node %q, %s", node, strings.Join(problems, "; "))
			break
		}
	}
	return why
}

// observedProblems lists what the speaker has found on its node that can leave clients unanswered, each with its fix.
func (s *Speaker) observedProblems() (problems []string) {
	h := &s.Health
	if len(h.ForwardingOff) > 0 {
		problems = append(problems, h.forwardingText())
	}
	if h.ConntrackFull {
		problems = append(problems, "the conntrack table is full: raise net.netfilter.nf_conntrack_max")
	}
	if h.KubeProxy.Broken() {
		problems = append(problems, s.proxyText())
	}
	return problems
}
