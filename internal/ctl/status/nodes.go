// SPDX-License-Identifier: Apache-2.0

package status

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// currentSpeakers returns the sorted nodes whose speakers' reports are up to date.
func currentSpeakers(v *ctl.View) []model.NodeName {
	isStale := func(node model.NodeName) bool { return v.WhyStale(node) != "" }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.Speakers)), isStale)
}

// checkFirewalls warns about traffic between the nodes, such as probes and health checks, that a host firewall or a
// switch blocks.
func (s *Status) checkFirewalls(v *ctl.View) {
	blockedFrom := map[string][]model.NodeName{}
	for _, node := range currentSpeakers(v) {
		state := v.SpeakerState(string(node))
		for _, checked := range state.ChecksBlocked {
			blockedFrom[checked] = append(blockedFrom[checked], node)
		}
		for _, name := range state.UnmonitoredInterfaces {
			s.warning(named("Node", string(node)), "", "no other node answers its liveness probes on %s, "+
				"so its VIPs may be unreachable there without failing over: check the VLAN of its switch port, "+
				"and allow ARP and NDP between the nodes", name)
		}
		if state.Rules == nil {
			continue
		}
		for _, problem := range state.Rules.Firewall {
			s.warning(named("Node", string(node)), "", "%s", problem)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(blockedFrom)) {
		s.warning(named("Node", node), "", "neither %s nor the kubelet responds to the health checks of %s, "+
			"so its VIPs move after 5 s, whether it hangs or only its speaker stalls: "+
			"open TCP port 10250 between the nodes, and 10256 except on k3s, RKE2 and MicroK8s",
			v.ServiceProxy(), render.Enumerate(blockedFrom[node], 3))
	}
}

// checkKernels warns about the features that the kernels of the nodes lack.
func (s *Status) checkKernels(v *ctl.View) {
	s.warnOfRules(v, func(rules *v1beta1.RulesStatus) (problems []string) {
		for _, u := range rules.Unsupported {
			problems = append(problems, u.Problem)
		}
		return problems
	})
}

// checkHandoffLimits warns about the limits of connection handoff that the nodes have reached. Handoff keeps
// connections alive when a VIP moves, by forwarding their packets to the node that accepted them.
func (s *Status) checkHandoffLimits(v *ctl.View) { s.warnOfRules(v, ctl.LimitProblems) }

// warnOfRules warns about the problems that problemsOf finds in the speakers' current reports on their nftables and
// routing rules. Many nodes usually have the same problem, so each problem gets one warning.
func (s *Status) warnOfRules(v *ctl.View, problemsOf func(*v1beta1.RulesStatus) []string) {
	nodesWith := map[string][]model.NodeName{}
	for _, node := range currentSpeakers(v) {
		rules := v.SpeakerState(string(node)).Rules
		if rules == nil {
			continue
		}
		for _, problem := range problemsOf(rules) {
			nodesWith[problem] = append(nodesWith[problem], node)
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(nodesWith)) {
		nodes := nodesWith[problem]
		if len(nodes) > 1 {
			problem += ". Also on " + render.Enumerate(nodes[1:], 3)
		}
		s.warning(named("Node", string(nodes[0])), "", "%s", problem)
	}
}

// checkDrainedNodes warns about the nodes that heraldctl drain (not kubectl drain) has taken out of service, so that
// nobody forgets to put them back.
func (s *Status) checkDrainedNodes(v *ctl.View) {
	for i := range v.Snapshot.Nodes {
		node := string(v.Snapshot.Nodes[i].Name)
		if !v.Snapshot.Nodes[i].Drained {
			continue
		}
		text := "it is drained"
		if rules := v.SpeakerState(node).Rules; rules != nil && rules.Connections > 0 {
			text += ", and still serves " + render.Plural(int(rules.Connections), "connection")
		}
		s.warning(named("Node", node), reason.NodeDrained, "%s. To return it to service: heraldctl drain %s --undo",
			text, node)
	}
}

// checkLeavingNodes warns about the nodes that Herald drains by itself, and names the signal.
func (s *Status) checkLeavingNodes(v *ctl.View) {
	for i := range v.Snapshot.Nodes {
		if node := &v.Snapshot.Nodes[i]; node.Departure != "" && !node.Drained {
			s.warning(named("Node", string(node.Name)), reason.NodeLeaving,
				"%s, so it gets only the traffic that no other node can take", node.Departure.Describe())
		}
	}
}

// checkMisspeltNodes warns about the nodes that someone has tried in vain to drain or exclude.
func (s *Status) checkMisspeltNodes(v *ctl.View) {
	for _, node := range v.Cluster.Nodes {
		for _, m := range snapshot.MisspeltOnNode(node) {
			s.warning(named("Node", node.Name), reason.NodeMisspelt, "%s", m)
		}
	}
}

// checkFailover lists the failover times, and warns about bonds that recover from a failed link too slowly for failover
// to wait for them. Both concern only L2 mode.
func (s *Status) checkFailover(v *ctl.View) {
	if len(v.Snapshot.L2Advertisements) == 0 {
		return
	}
	nodes := currentSpeakers(v)
	if len(nodes) > 1 { // otherwise no node could take over
		s.Failover = v.FailoverTimes(nodes)
	}
	s.checkFastFailover(v, nodes)

	var slowBonds []v1beta1.BondStatus
	nodesWith := map[v1beta1.BondStatus][]model.NodeName{}
	for _, node := range nodes {
		reported := v.SpeakerState(string(node)).Failover
		if reported == nil {
			continue
		}
		for _, b := range reported.Bonds {
			if b.Warning != "" && nodesWith[b] == nil {
				slowBonds = append(slowBonds, b)
			}
			nodesWith[b] = append(nodesWith[b], node)
		}
	}
	for _, b := range slowBonds {
		s.warning(named("bond", b.Name), "", "on %s: %s", render.Enumerate(nodesWith[b], 3), b.Warning)
	}
}

// checkFastFailover warns about the first node whose dead interval is under a second without working handoff. The dead
// interval is how long a node may be silent before its VIPs move.
func (s *Status) checkFastFailover(v *ctl.View, nodes []model.NodeName) {
	for _, node := range nodes {
		interval := v.Speakers[node].DeadInterval
		if why := v.WhyNodeCannotHandOff(node); why != "" && 0 < interval && interval < time.Second {
			s.warning(whole("speaker.failoverAfter"), "", "a node that pauses for %v loses its connections: "+
				"use at least 1s while connection handoff is unavailable (%s)", interval, why)
			return
		}
	}
}

// checkSavedPlans finds the speakers that cannot save their plans.
func (s *Status) checkSavedPlans(v *ctl.View) {
	for _, node := range currentSpeakers(v) {
		if why := v.SpeakerState(string(node)).SaveError; why != "" {
			s.problem(onNode(kindSpeaker, string(node)), "", "it cannot save its plan, which it needs to restart "+
				"without the API server: check the volume that holds it (%s)", why)
		}
	}
}

// checkHealth finds the nodes that fail a health check.
func (s *Status) checkHealth(v *ctl.View) {
	for _, node := range slices.Sorted(maps.Keys(v.Faults)) {
		fault := v.Faults[node]
		about := named("Node", string(node))
		text := render.TrimNodeName(fault.Text, string(node))
		if fault.Harmful() {
			s.problem(about, fault.Code, "%s", text)
		} else {
			s.warning(about, fault.Code, "%s", text)
		}
	}
}
