// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Protocols by which a node announces a Service.
const (
	ProtocolL2  = "layer2"
	ProtocolBGP = "bgp"
)

// ReportedPeers is the number of peers whose reachability a speaker reports in its status. So when a node fails, only
// that many speakers write to the API server. The relation is symmetric: two speakers report on each other, or neither
// does.
const ReportedPeers = 16

// Speaker is the status that a node's speaker reports about itself.
type Speaker struct {
	Node model.NodeName
	// Unreachable are the nodes whose speakers it cannot reach, sorted. See ReportedPeers.
	Unreachable []model.NodeName
	// Hung are the nodes whose kernels answer it while none of their processes does, sorted.
	Hung []model.NodeName
	// Health is what the health checks have found wrong on its node.
	Health Health
	// WaitingFor is what its readiness gate has been waiting for unusually long.
	WaitingFor []readiness.Condition
	// Proxying are the nodes for which it does proxy ARP and NDP, because their own speakers are down.
	Proxying []model.NodeName
	// ARPOnly are the nodes that answer ARP or NDP for their VIPs, while nothing else on them responds to it.
	ARPOnly []model.NodeName
	// DeadInterval is its speaker.failoverAfter, or 0 if it does not report that.
	DeadInterval time.Duration
	// Port is where it listens for other speakers, or 0 if it does not report that.
	Port int
	// Interfaces are the interfaces on which it can answer, or nil if it does not report them.
	Interfaces []string
	// DataPlane is what forwards the Service traffic of its node.
	DataPlane model.DataPlane
	// KubeletLost means that Kubernetes has lost contact with the node's kubelet.
	KubeletLost bool
	// NetAdmin means that it has CAP_NET_ADMIN, and sets rules in the kernel.
	NetAdmin bool
	// RulesProblem says which of those rules do not work. It is empty if all do.
	RulesProblem string
	// Unsupported has the features that its kernel lacks, each with what it needs.
	Unsupported map[model.Feature]string
	// Egress has the Services whose Pods on its node use their egress IP. The value says which of their connections
	// are dropped all the same, or is empty.
	Egress map[model.ServiceKey]string
}

// ServiceProxy names kube-proxy or its replacement on the speaker's node. The Speaker may be nil.
func (s *Speaker) ServiceProxy() string {
	if s == nil {
		return model.DataPlaneKubeProxy.Component()
	}
	return s.DataPlane.Component()
}

// WaitText says what the speaker's readiness gate waits for. healthPort is the health check node port of the Service in
// question, or 0. It returns "" if the speaker reports nothing that applies to that Service. The Speaker may be nil.
func (s *Speaker) WaitText(healthPort uint16) string {
	switch {
	case s == nil:
		return ""
	case slices.Contains(s.WaitingFor, readiness.ServiceRules):
		return fmt.Sprintf("waiting for %s to program the node's first Service rules", s.ServiceProxy())
	case slices.Contains(s.WaitingFor, readiness.AnnounceDelay):
		return "waiting for --announce-delay to pass"
	case slices.Contains(s.WaitingFor, readiness.HealthCheckNodePort) && healthPort != 0:
		return fmt.Sprintf("waiting for %s to report a local endpoint on port %d", s.ServiceProxy(), healthPort)
	}
	return ""
}

// reaches reports whether the speaker does not list a node as unreachable.
func (s *Speaker) reaches(node model.NodeName) bool {
	_, unreachable := slices.BinarySearch(s.Unreachable, node)
	return !unreachable
}

// Report is what a node's speaker reports about one part that it owns, and so should answer ARP and NDP for.
type Report struct {
	Node model.NodeName
	// At is when the speaker first made the report.
	At time.Time
	// Problem is why the node does not announce the Service although it should, or what is wrong although it does. It
	// is the zero Reason if all is well.
	Problem reason.Reason
	// Suppressed means that the node does not answer, because of the Problem.
	Suppressed bool
	// ConflictingNodes are the other nodes of the cluster that answer for the VIP that the Problem is about.
	ConflictingNodes []model.NodeName
}

// Reports holds the reports of all speakers.
type Reports struct {
	Speakers map[model.NodeName]*Speaker
	// Services holds the L2 reports on each part of a Service, sorted by node and then by time.
	Services map[model.Part][]Report
	// Sessions holds the BGP report of each node.
	Sessions map[model.NodeName]Sessions
}

// Dead returns the nodes whose speakers have stopped, although their reports are still there. The controller and
// heraldctl both use this rule.
//
// A speaker is dead if another speaker reports it as unreachable, and it does not report the same of that one. Two
// live speakers that cannot reach each other both say so. Both may then announce the same VIP, and both reports are
// true.
//
// That proves nothing if both speakers stopped, one after the other, and only one is back. So if Kubernetes has lost
// the kubelet of exactly one of the two nodes, only that node can be the dead one, whatever its last report says.
func (r *Reports) Dead() map[model.NodeName]bool {
	dead := map[model.NodeName]bool{}
	for _, reporter := range r.Speakers { // a set does not depend on the order
		for _, node := range reporter.Unreachable {
			if isDead(r.Speakers[node], reporter) {
				dead[node] = true
			}
		}
	}
	return dead
}

// isDead applies the rule of Dead to a suspect that the reporter lists as unreachable. The suspect is nil if it has no
// status.
func isDead(suspect, reporter *Speaker) bool {
	if suspect == nil {
		return true
	}
	if suspect.KubeletLost != reporter.KubeletLost {
		return suspect.KubeletLost
	}
	return suspect.reaches(reporter.Node)
}

// Proxies maps each node for which others do proxy ARP and NDP to the first of those others, by name.
func (r *Reports) Proxies() map[model.NodeName]model.NodeName {
	proxies := map[model.NodeName]model.NodeName{}
	for proxy, speaker := range r.Speakers { // the minimum does not depend on the order
		for _, node := range speaker.Proxying {
			proxies[node] = min(cmp.Or(proxies[node], proxy), proxy)
		}
	}
	return proxies
}

// arpOnly returns the nodes that some speaker lists as ARPOnly, except those whose own speakers still report. Such a
// node reaches the API server, so only the traffic between the nodes is blocked.
func (r *Reports) arpOnly() map[model.NodeName]bool {
	nodes := map[model.NodeName]bool{}
	for _, speaker := range r.Speakers { // a set does not depend on the order
		for _, node := range speaker.ARPOnly {
			if r.Speakers[node] == nil {
				nodes[node] = true
			}
		}
	}
	return nodes
}

// PartitionedPeer returns a peer of the node such that both speakers are alive but cannot reach each other. It returns
// the empty name if there is none.
func (r *Reports) PartitionedPeer(node model.NodeName) model.NodeName {
	speaker := r.Speakers[node]
	if speaker == nil || speaker.KubeletLost {
		return ""
	}
	for _, name := range speaker.Unreachable {
		if peer := r.Speakers[name]; peer != nil && !peer.KubeletLost && !peer.reaches(node) {
			return name
		}
	}
	return ""
}

// OpenPortHint tells the user what to check when a node's speaker is alive but unreachable.
func (r *Reports) OpenPortHint(node model.NodeName) string {
	port := "the memberlist port"
	if s := r.Speakers[node]; s != nil && s.Port != 0 {
		port = fmt.Sprintf("port %d", s.Port)
	}
	return "open " + port + " (TCP and UDP) between the nodes; if it is open, " +
		"check that both speakers have the same key"
}

// Forget removes all reports of the given nodes. It also removes the reports of nodes without a Speaker. Those exist
// because reports outlive a speaker's Pod, so that the next Pod need not write them again.
func (r *Reports) Forget(nodes map[model.NodeName]bool) {
	for name := range nodes {
		delete(r.Speakers, name)
	}
	maps.DeleteFunc(r.Sessions, func(node model.NodeName, _ Sessions) bool { return r.Speakers[node] == nil })
	for key, reports := range r.Services {
		r.Services[key] = slices.DeleteFunc(reports, func(report Report) bool { return r.Speakers[report.Node] == nil })
	}
}

// current returns the reports on a part that are not outdated. Only the latest one of each node counts. And among
// nodes that reach each other only one owns a VIP, so there only the latest report counts too.
func (r *Reports) current(id model.Part) []Report {
	var latest []Report
	for _, report := range r.Services[id] {
		if last := len(latest) - 1; last >= 0 && latest[last].Node == report.Node {
			latest = latest[:last]
		}
		latest = append(latest, report)
	}
	if len(latest) < 2 {
		return latest
	}
	return slices.DeleteFunc(slices.Clone(latest), func(report Report) bool {
		return slices.ContainsFunc(latest, func(other Report) bool {
			return other.At.After(report.At) && r.connected(report.Node, other.Node)
		})
	})
}

// connected reports whether the speakers of two nodes are known to reach each other.
func (r *Reports) connected(nodeA, nodeB model.NodeName) bool {
	a := r.Speakers[nodeA]
	b := r.Speakers[nodeB]
	if a == nil || b == nil {
		return false
	}
	if !a.reaches(nodeB) || !b.reaches(nodeA) {
		return false
	}
	if len(r.Speakers) <= 1+ReportedPeers {
		return true
	}
	// In a large cluster the two may not report on each other. If both miss some peer, they may be partitioned.
	return len(a.Unreachable) == 0 || len(b.Unreachable) == 0
}
