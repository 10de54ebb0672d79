// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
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

// ReportedPeers is the number of other speakers whose reachability a speaker reports in its status. So when a node
// fails, only that many speakers write to the API server. The relation is symmetric: two speakers report on each other,
// or neither does.
const ReportedPeers = 16

// Speaker is the status that a node's speaker reports about itself.
type Speaker struct {
	Node model.NodeName
	// Unreachable are the nodes whose speakers it cannot reach, sorted. See ReportedPeers.
	Unreachable []model.NodeName
	// Hung lists the nodes whose kernel responds to this speaker while their processes do not, sorted.
	Hung []model.NodeName
	// Health is what the health checks have found wrong on its node.
	Health Health
	// WaitingFor lists the conditions for which the readiness gate has been waiting unusually long. The gate delays
	// announcements until the node can forward their traffic, and is unrelated to a Pod's readiness gates.
	WaitingFor []readiness.Condition
	// Proxying are the nodes for which it does proxy ARP and NDP, because their own speakers are down.
	Proxying []model.NodeName
	// ARPOnly are the nodes that answer ARP or NDP for their VIPs, while nothing else on them responds to it.
	ARPOnly []model.NodeName
	// DeadInterval is how long a node may be silent before its VIPs move (--failover-after), or 0 if it does not report
	// that.
	DeadInterval time.Duration
	// Port is where it listens for other speakers, or 0 if it does not report that.
	Port int
	// LostIP is the IP on which it listens, if its node no longer has that IP.
	LostIP string
	// Interfaces are the interfaces on which it can answer, or nil if it does not report them.
	Interfaces []string
	// Subnets are the subnets of those interfaces. DownSubnets maps the CIDRs of failed interfaces to their names.
	Subnets     []netip.Prefix
	DownSubnets map[string]string
	// SecondarySubnets are those of Subnets that are not on the interface with the default route.
	SecondarySubnets []netip.Prefix
	// DataPlane is what forwards the Service traffic of its node.
	DataPlane model.DataPlane
	// KubeletLost means that Kubernetes has lost contact with the node's kubelet.
	KubeletLost bool
	// NetAdmin means that it has CAP_NET_ADMIN, and sets nftables and routing rules.
	NetAdmin bool
	// RulesProblem says which of those rules do not work. It is empty if all do.
	RulesProblem string
	// Unsupported maps each feature that the node's kernel lacks to a description of what it requires.
	Unsupported map[model.Feature]string
	// Egress has an entry for each Service whose Pods on this node use their egress IP. The value describes any
	// connections that are dropped nevertheless, and is usually empty.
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
		return "waiting for speaker.announceDelay to pass"
	case slices.Contains(s.WaitingFor, readiness.HealthCheckNodePort) && healthPort != 0:
		return fmt.Sprintf("waiting for %s to report a local endpoint on port %d", s.ServiceProxy(), healthPort)
	}
	return ""
}

// failedLink names the node's failed interface in the subnet of an IP. It returns "" if there is none, or if another
// interface in that subnet works.
func (s *Speaker) failedLink(ip netip.Addr) string {
	if len(s.DownSubnets) == 0 {
		return ""
	}
	for _, cidr := range slices.Sorted(maps.Keys(s.DownSubnets)) {
		subnet, err := netip.ParsePrefix(cidr)
		if err == nil && subnet.Contains(ip) && !anyContains(s.Subnets, ip) {
			return s.DownSubnets[cidr]
		}
	}
	return ""
}

// reaches reports whether the speaker does not list a node as unreachable.
func (s *Speaker) reaches(node model.NodeName) bool {
	_, unreachable := slices.BinarySearch(s.Unreachable, node)
	return !unreachable
}

// Report is what a node's speaker reports about one part (see model.Part) that it owns, and so should answer ARP and
// NDP for.
type Report struct {
	Node model.NodeName
	// At is when the speaker first made the report.
	At time.Time
	// Interfaces are those on which the node answers, sorted.
	Interfaces []string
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
	// NodesUp is the set of nodes that Kubernetes is in contact with, including those without a speaker.
	NodesUp map[model.NodeName]bool
	// NodesInService is the set of nodes that are Ready, and are not being removed. On any other node, a speaker that
	// stops withdraws its routes despite graceful restart.
	NodesInService map[model.NodeName]bool

	// stopped has the speakers that Forget has removed. Only their subnets still matter.
	stopped map[model.NodeName]*Speaker
}

// Dead returns the nodes whose speakers have stopped, although their status objects may still exist. The controller and
// heraldctl both use this rule.
//
// Speaker A is dead if speaker B reports A as unreachable, and A does not report the same about B. If each reports the
// other, both are alive but partitioned, and both may be announcing the same VIP.
//
// Stale reports can mislead. Suppose that B fails, A reports it, A fails too, and then B comes back and reports A: this
// looks like a partition. Therefore, if Kubernetes has lost contact with exactly one of the two kubelets, only that
// node can be the dead one, regardless of its last report.
func (r *Reports) Dead() map[model.NodeName]bool {
	dead := map[model.NodeName]bool{}
	for _, reporter := range r.Speakers { // iteration order does not affect the result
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

// Unconfirmed returns the nodes whose speakers may have stopped without being Dead, because too few are left to report
// that. For example, if all nodes lose power, the last reports say that all speakers reach each other.
//
// A speaker is in doubt if Kubernetes has lost contact with its kubelet, or if inDoubt says so, which may be nil. The
// other speakers are witnesses: as long as they do not list it as unreachable, it still runs. Each reports on only
// ReportedPeers others, so a large cluster needs a majority of witnesses.
//
// A speaker that has crashed is no witness, even if its kubelet is alive. Once those that reported the crash have lost
// their kubelets, it no longer counts as Dead, but their last reports still show it.
func (r *Reports) Unconfirmed(inDoubt func(model.NodeName) bool) map[model.NodeName]bool {
	doubtful := map[model.NodeName]bool{}
	for node, speaker := range r.Speakers { // iteration order does not affect the result
		if speaker.KubeletLost || (inDoubt != nil && inDoubt(node)) {
			doubtful[node] = true
		}
	}
	unconfirmed := r.silent()
	maps.Copy(unconfirmed, doubtful)
	witnesses := len(r.Speakers) - len(unconfirmed)
	allReportOnAll := len(r.Speakers) <= 1+ReportedPeers
	if len(doubtful) == 0 || witnesses > len(doubtful) || (allReportOnAll && witnesses > 0) {
		return nil
	}
	return unconfirmed
}

// silent returns the speakers that another one lists as unreachable, and that do not report the same about that one.
func (r *Reports) silent() map[model.NodeName]bool {
	silent := map[model.NodeName]bool{}
	for _, reporter := range r.Speakers { // iteration order does not affect the result
		for _, node := range reporter.Unreachable {
			if suspect := r.Speakers[node]; suspect != nil && suspect.reaches(reporter.Node) {
				silent[node] = true
			}
		}
	}
	return silent
}

// Proxies maps each node for which others do proxy ARP and NDP to the first of those others, by name.
func (r *Reports) Proxies() map[model.NodeName]model.NodeName {
	proxies := map[model.NodeName]model.NodeName{}
	for proxy, speaker := range r.Speakers { // iteration order does not affect the result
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
	for _, speaker := range r.Speakers { // iteration order does not affect the result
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

// PartitionHint tells the user what to check when a node's speaker is alive but unreachable.
func (r *Reports) PartitionHint(node model.NodeName) string {
	speaker := cmp.Or(r.Speakers[node], &Speaker{})
	for _, name := range append([]model.NodeName{node}, speaker.Unreachable...) {
		if s := r.Speakers[name]; s != nil && s.LostIP != "" {
			return fmt.Sprintf("node %q no longer has %s, the IP that its speaker listens on: "+
				"restore that IP, or delete the speaker Pod once the Node shows the new one", name, s.LostIP)
		}
	}
	port := "the memberlist port"
	if speaker.Port != 0 {
		port = fmt.Sprintf("port %d", speaker.Port)
	}
	return "open " + port + " (TCP and UDP) between the nodes; if it is open, " +
		"check that both speakers have the same key"
}

// Forget removes all reports of the given nodes. It also removes the reports of nodes without a Speaker. Those exist
// because reports outlive a speaker's Pod, so that the next Pod need not write them again.
func (r *Reports) Forget(nodes map[model.NodeName]bool) {
	for name := range nodes {
		if speaker := r.Speakers[name]; speaker != nil {
			if r.stopped == nil {
				r.stopped = map[model.NodeName]*Speaker{}
			}
			r.stopped[name] = speaker
		}
		delete(r.Speakers, name)
		delete(r.NodesUp, name)
	}
	maps.DeleteFunc(r.Sessions, func(node model.NodeName, _ Sessions) bool { return r.Speakers[node] == nil })
	r.forgetOrphanedL2Reports()
}

// forgetOrphanedL2Reports removes the L2 reports of nodes without a Speaker.
func (r *Reports) forgetOrphanedL2Reports() {
	for key, reports := range r.Services {
		r.Services[key] = slices.DeleteFunc(reports, func(report Report) bool { return r.Speakers[report.Node] == nil })
	}
}

// Answering returns the current reports of the nodes that answer ARP and NDP for a part, sorted by node.
func (r *Reports) Answering(id model.Part) []Report {
	return slices.DeleteFunc(r.current(id), func(report Report) bool { return report.Suppressed })
}

// current returns the L2 reports about a part, without the stale ones. A report is stale if there is a newer one from
// the same node, or from a node that it can reach: connected speakers agree on one owner, so the VIP must have moved.
// During a partition, the reports from both sides are returned.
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
