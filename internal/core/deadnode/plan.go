// SPDX-License-Identifier: Apache-2.0

package deadnode

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// Plan returns the nodes to probe or, once s.Reached has all the results that it needs, the Pods to patch. To mark a
// Pod is to set it not ready, so that it gets no new connections.
func Plan(s *Snapshot) Result {
	p := newPlanner(s)
	markable := p.markablePodsByNode()
	recovering := p.recoveringNodes()
	result := Result{
		Probe:   p.missingProbes(len(markable) > 0, recovering),
		Recheck: len(markable) > 0 || len(recovering) > 0,
	}
	if len(result.Probe) > 0 {
		result.NeedsKubelet = p.needsKubelet()
		return result
	}
	for _, node := range slices.Sorted(maps.Keys(markable)) {
		if p.Reached[node] {
			continue
		}
		result.Silent = append(result.Silent, node)
		since := p.History[node].SilentSince
		// The probes repeat every second, so a millisecond of jitter must not postpone the decision to the next one.
		silence := p.Now.Sub(since).Round(100 * time.Millisecond)
		if !since.IsZero() && silence >= requiredSilence(p.Speakers[node]) {
			result.Changes = append(result.Changes, p.planMarking(node, markable[node]))
		}
	}
	for _, node := range recovering {
		if p.Reached[node] {
			result.Changes = append(result.Changes, p.planRecovery(node))
		}
	}
	return result
}

// planner is a Snapshot with the indexes that Plan needs.
type planner struct {
	*Snapshot
	// suspects are the nodes whose speakers are dead according to other speakers (announce.Reports.Dead). The node
	// itself is dead only if the controller's probe (Reached) fails too.
	suspects map[model.NodeName]bool
	// trusted are the nodes whose speakers' reports count, by name; see indexReports.
	trusted []model.NodeName
	// reporters lists for each node the trusted nodes that report it as unreachable, by name.
	reporters map[model.NodeName][]model.NodeName
	// endpointsOn holds the endpoints on each suspect.
	endpointsOn map[model.NodeName][]Endpoint
	// lastReady are the Pods of Services that have no ready endpoint on a live node.
	lastReady map[Pod]bool
	// needsReadiness are the Pods whose established connections would break if they were marked; see
	// Endpoint.NeedsReadiness.
	needsReadiness map[Pod]bool
}

func newPlanner(s *Snapshot) *planner {
	reports := announce.Reports{Speakers: s.Speakers}
	p := &planner{
		Snapshot:       s,
		suspects:       reports.Dead(),
		reporters:      map[model.NodeName][]model.NodeName{},
		endpointsOn:    map[model.NodeName][]Endpoint{},
		lastReady:      map[Pod]bool{},
		needsReadiness: map[Pod]bool{},
	}
	p.indexReports()
	p.indexEndpoints()
	return p
}

// indexReports fills in trusted and reporters. A suspect's reports are normally ignored. They still count if only one
// speaker accuses it, and it reports an unreachable node itself. Otherwise, an attacker with one speaker's token could
// suppress all other reports by listing every node as unreachable.
func (p *planner) indexReports() {
	reportsAgainst := map[model.NodeName]int{}
	for _, speaker := range p.Speakers { // iteration order does not affect the result
		for _, peer := range speaker.Unreachable {
			reportsAgainst[peer]++
		}
	}
	for _, node := range slices.Sorted(maps.Keys(p.Speakers)) {
		unreachable := p.Speakers[node].Unreachable
		mayBeFramed := reportsAgainst[node] < minConfirmations && len(unreachable) > 0
		if p.suspects[node] && !mayBeFramed {
			continue
		}
		p.trusted = append(p.trusted, node)
		for _, peer := range unreachable {
			p.reporters[peer] = append(p.reporters[peer], node)
		}
	}
}

// indexEndpoints fills in endpointsOn, lastReady and needsReadiness.
func (p *planner) indexEndpoints() {
	hasLiveEndpoint := map[model.ServiceKey]bool{}
	for _, e := range p.Endpoints {
		alive := !p.suspects[e.Node] || p.Reached[e.Node]
		if e.Node != "" && alive {
			hasLiveEndpoint[e.Service] = true
		}
	}
	for _, e := range p.Endpoints {
		if !hasLiveEndpoint[e.Service] {
			p.lastReady[e.Pod] = true
		}
		if e.NeedsReadiness {
			p.needsReadiness[e.Pod] = true
		}
		if p.suspects[e.Node] {
			p.endpointsOn[e.Node] = append(p.endpointsOn[e.Node], e)
		}
	}
}

// markablePodsByNode returns the suspects that have enough reporters and Pods to mark, with those Pods.
func (p *planner) markablePodsByNode() map[model.NodeName][]Pod {
	needed := min(minReporters, len(p.trusted))
	out := map[model.NodeName][]Pod{}
	for node := range p.suspects {
		if pods := p.markablePods(node); len(pods) > 0 && len(p.reporters[node]) >= needed {
			out[node] = pods
		}
	}
	return out
}

// markablePods returns a node's ready Pods that can be marked not ready, sorted. Such a Pod backs a Service that Herald
// serves, keeps its established connections when marked, and has not been marked since the node failed.
func (p *planner) markablePods(node model.NodeName) []Pod {
	var pods []Pod
	for _, e := range p.endpointsOn[node] {
		_, marked := p.History[node].Marked[e.Pod]
		isPod := e.Pod != Pod{}
		markable := isPod && p.Served[e.Service] && !p.needsReadiness[e.Pod]
		if markable && !marked {
			pods = append(pods, e.Pod)
		}
	}
	return sorted.SetFunc(pods, comparePods)
}

// recoveringNodes returns the nodes with marked Pods that no trusted speaker reports as unreachable any more, by name.
func (p *planner) recoveringNodes() []model.NodeName {
	var nodes []model.NodeName
	for _, node := range p.trusted {
		if len(p.History[node].Marked) > 0 && len(p.reporters[node]) == 0 {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// missingProbes returns the nodes that the controller has yet to probe, sorted. It needs the recovering nodes and, if
// Pods may be marked, all suspects and their reporters.
func (p *planner) missingProbes(mayMark bool, recovering []model.NodeName) []model.NodeName {
	nodes := slices.Clone(recovering)
	if mayMark {
		for node := range p.suspects { // sorted below
			nodes = append(nodes, node)
			nodes = append(nodes, p.reportersToProbe(node)...)
		}
	}
	return slices.DeleteFunc(sorted.Set(nodes), func(node model.NodeName) bool {
		_, probed := p.Reached[node]
		return probed
	})
}

// reportersToProbe returns the reporters of a node that the controller probes, to rule out that it is isolated itself.
// The caller may change the result.
func (p *planner) reportersToProbe(node model.NodeName) []model.NodeName {
	all := p.reporters[node]
	return slices.Clone(all[:min(maxProbedReporters, len(all))])
}

// hung reports whether enough of a node's reporters say that its kernel runs, while none of its processes responds.
func (p *planner) hung(node model.NodeName) bool {
	reports := 0
	for _, reporter := range p.reporters[node] {
		if slices.Contains(p.Speakers[reporter].Hung, node) {
			reports++
		}
	}
	return reports >= minConfirmations
}

// needsKubelet returns the nodes whose probes must wait for the kubelet to answer a TLS handshake. Hung suspects need
// this because their kernels still accept TCP connections. Their reporters get the same probe, to show that it can
// succeed: the controller may be overloaded, or its network may drop large TLS packets.
func (p *planner) needsKubelet() map[model.NodeName]bool {
	nodes := map[model.NodeName]bool{}
	for node := range p.suspects { // iteration order does not affect the result
		if !p.hung(node) {
			continue
		}
		nodes[node] = true
		for _, reporter := range p.reportersToProbe(node) {
			nodes[reporter] = true
		}
	}
	return nodes
}

// planMarking decides which of the ready Pods of a dead node are marked.
func (p *planner) planMarking(node model.NodeName, ready []Pod) Change {
	if dead := p.recentlyDead(); 3*len(dead) > len(p.Speakers) {
		why := reason.New(reason.TooManyDeadNodes,
			"Pods on the dead node stay ready: %d of %d nodes are or were recently dead: %v; "+
				"more than a third suggests a network failure",
			len(dead), len(p.Speakers), dead)
		return Change{Node: node, Why: why, MassFailure: true}
	}
	if why := p.reasonToWait(node); why.Code != "" {
		return Change{Node: node, Why: why}
	}
	pods := slices.DeleteFunc(slices.Clone(ready), func(pod Pod) bool { return p.lastReady[pod] })
	kept := len(ready) - len(pods)
	if len(pods) == 0 {
		why := reason.New(reason.LastReadyPods, "%d Pods on the dead node stay ready: "+
			"they are a Service's last endpoints", kept)
		return Change{Node: node, Why: why}
	}
	pods = limitPerNamespace(pods)
	evidence := "The node is unreachable from the controller and from the speakers that monitor it"
	if p.hung(node) {
		evidence = "The node is hung: its kernel is running, but its speaker, kube-proxy and kubelet do not respond"
	}
	why := reason.New(reason.NodeDead,
		"Pods marked not ready to stop new connections to this node: %d. %s", len(pods), evidence)
	if kept > 0 {
		why.Text += fmt.Sprintf(". %d Pods stay ready: they are a Service's last endpoints", kept)
	}
	return Change{Node: node, Pods: pods, Why: why}
}

// reasonToWait says why the failure of a node is not certain yet. It returns the zero Reason if it is.
func (p *planner) reasonToWait(node model.NodeName) reason.Reason {
	if p.Now.Sub(p.History[node].LastMassFailure) < massFailureGrace {
		return reason.New(reason.TooManyDeadNodes,
			"Pods on the dead node stay ready: other nodes are recovering, and this one may too")
	}
	confirmed := slices.DeleteFunc(p.reportersToProbe(node), func(n model.NodeName) bool { return !p.Reached[n] })
	if len(confirmed) < minConfirmations {
		return reason.New(reason.DeadNodeUnconfirmed,
			"Pods on the dead node stay ready: the controller must reach %d of the nodes whose speakers "+
				"report it as unreachable, but reaches only %d: %v",
			minConfirmations, len(confirmed), confirmed)
	}
	return reason.Reason{}
}

// limitPerNamespace returns the first maxPodsPerNamespace Pods of each namespace.
func limitPerNamespace(pods []Pod) []Pod {
	var limited []Pod
	count := map[string]int{}
	for _, pod := range pods {
		count[pod.Namespace]++
		if count[pod.Namespace] <= maxPodsPerNamespace {
			limited = append(limited, pod)
		}
	}
	return limited
}

// planRecovery decides which marked Pods of a recovered node become ready again. None do if Kubernetes has lost contact
// with the node's kubelet: Kubernetes then considers the Pods not ready too, and only the kubelet may restore them.
func (p *planner) planRecovery(node model.NodeName) Change {
	change := Change{
		Node:  node,
		Alive: true,
		Why: reason.New(reason.NodeRecovered,
			"The node has recovered. Its Pods are ready again, or the kubelet will update their readiness"),
	}
	if p.Speakers[node].KubeletLost {
		return change
	}
	for pod, version := range p.History[node].Marked { // sorted below
		if version != "" { // the resource version is empty if the Pod was deleted, or changed by someone else
			change.Pods = append(change.Pods, pod)
		}
	}
	slices.SortFunc(change.Pods, comparePods)
	return change
}

// recentlyDead lists the nodes that are dead, or whose Pods were marked within the Window, sorted.
func (p *planner) recentlyDead() []model.NodeName {
	var nodes []model.NodeName
	for node := range p.suspects { // sorted below
		if !p.Reached[node] {
			nodes = append(nodes, node)
		}
	}
	for node, history := range p.History {
		if p.Speakers[node] != nil && p.Now.Sub(history.LastMarked) < Window {
			nodes = append(nodes, node)
		}
	}
	return sorted.Set(nodes)
}
