// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// nodeLine describes the role of one node in announcing a Service.
type nodeLine struct {
	name   string
	reason reason.Reason
	// eligible is true if the node may announce the Service, or announces it although it may not.
	eligible bool
}

// nodeGroup is a set of nodes with the same reason. It is printed as one line.
type nodeGroup struct {
	names  []string
	reason reason.Reason // its text names no node
}

// maxNodeGroups limits the lines that an explanation spends on nodes, for each protocol.
const maxNodeGroups = 8

// summarizeNodes returns one line for each group of nodes with the same reason, and the groups that are listed.
// Ineligible nodes are only counted, unless no node is eligible.
func summarizeNodes(all []nodeLine) (lines []string, shown []nodeGroup) {
	relevant := slices.DeleteFunc(slices.Clone(all), func(n nodeLine) bool { return !n.eligible })
	if len(relevant) == 0 {
		relevant = all
	}
	shown, truncated := groupNodes(relevant)

	omitted := map[string]bool{}
	for _, n := range all {
		omitted[n.name] = true
	}
	for _, g := range shown {
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s", render.Abbreviate(g.names, 3), g.reason.Code, g.reason.Text))
		for _, name := range g.names {
			delete(omitted, name)
		}
	}
	switch {
	case truncated:
		lines = append(lines, "and "+render.Plural(len(omitted), "more node"))
	case len(omitted) > 0:
		lines = append(lines, render.Plural(len(omitted), "other node")+" cannot announce it")
	case len(lines) == 0:
		lines = append(lines, "there are no nodes")
	}
	return lines, shown
}

// groupNodes groups nodes by reason, in the order of first appearance. It returns at most maxNodeGroups groups, and
// whether there are more.
func groupNodes(nodes []nodeLine) (groups []nodeGroup, truncated bool) {
	for _, n := range nodes {
		why := reason.Reason{Code: n.reason.Code, Text: render.TrimNodeName(n.reason.Text, n.name)}
		i := slices.IndexFunc(groups, func(g nodeGroup) bool { return g.reason == why })
		switch {
		case i >= 0:
			groups[i].names = append(groups[i].names, n.name)
		case len(groups) < maxNodeGroups:
			groups = append(groups, nodeGroup{names: []string{n.name}, reason: why})
		default:
			truncated = true
		}
	}
	return groups, truncated
}

// localPolicyFix is the advice for a Service with externalTrafficPolicy Local that no node may announce.
const localPolicyFix = "Run a Pod of the Service on an eligible node, or set externalTrafficPolicy to Cluster."

// adviseOnNodes adds advice for a Service that no node announces: how to remove each group's obstacle.
func (e *explanation) adviseOnNodes(code reason.Code, groups []nodeGroup) {
	for _, g := range groups {
		if slices.ContainsFunc(g.names, e.couldServe) {
			e.adviseFor(g.reason.Code)
		}
	}
	if !e.svc.Local || code != reason.NoCandidate {
		return
	}
	e.advise(localPolicyFix)
	if e.couldServe("") {
		e.advise("An endpoint has no node. If every node serves the Service, as with a Cilium Gateway, " +
			"set the " + api.AnnotationWithoutEndpoints + ` annotation to "true".`)
	}
}

// couldServe reports whether the Service's externalTrafficPolicy lets a node serve its traffic. With Local, that takes
// an endpoint on the node, and "" matches the endpoints that have no node.
func (e *explanation) couldServe(node string) bool {
	onNode := func(ep model.NodeEndpoints) bool { return string(ep.Node) == node }
	return !e.svc.Local || slices.ContainsFunc(e.svc.Endpoints, onNode)
}

// l2NodeLines describes each node's role for the Service: first the owners, then the other nodes by name. The planner
// decides whether a node is eligible. Whether it answers is taken from its ServiceL2Status.
func (e partExplanation) l2NodeLines() []nodeLine {
	owners := e.view.Owners(e.part.ID)
	group, _ := e.view.Announce.Group(e.part.ID)
	var ownerLines, otherLines []nodeLine
	for i := range e.view.Snapshot.Nodes {
		name := e.view.Snapshot.Nodes[i].Name
		why := e.view.Announce.Explain(announce.ProtocolL2, e.part.ID, name)
		if at := slices.IndexFunc(owners, func(o ctl.Owner) bool { return o.Node == string(name) }); at >= 0 {
			ownerLines = append(ownerLines, e.ownerLine(owners[at], group, why))
			continue
		}
		eligible := why.Code == "" && group != nil
		if eligible {
			why = e.candidateReason(group, name, len(owners) > 0)
		}
		otherLines = append(otherLines, nodeLine{name: string(name), reason: why, eligible: eligible})
	}
	for _, o := range owners {
		if !e.view.HasNode(o.Node) {
			deleted := reason.New(reason.NodeNotSelected, "node %q no longer exists", o.Node)
			ownerLines = append(ownerLines, nodeLine{name: o.Node, reason: ownerReason(o, deleted), eligible: true})
		}
	}
	return append(ownerLines, otherLines...)
}

// ownerLine describes an existing node that answers for a VIP group. The group may be nil. The reason is the planner's
// objection to the node, if it has one.
func (e *explanation) ownerLine(o ctl.Owner, group *announce.Group, objection reason.Reason) nodeLine {
	name := model.NodeName(o.Node)
	why := ownerReason(o, objection)
	isNode := func(c announce.Candidate) bool { return c.Node == name }
	if group != nil && slices.ContainsFunc(group.Terminating, isNode) {
		why = ownerReason(o, reason.Reason{})
		why.Text += " until its endpoints have terminated"
	}
	if group != nil && e.view.Announce.IsOwnIP(name, group.Key) {
		why = ownerReason(o, reason.Reason{})
		why.Text += " for its own IP, which cannot move"
	} else if departure := e.view.Snapshot.DepartureOf(name); departure != "" {
		why.Text += fmt.Sprintf("; it is leaving (%s), so it answers only until another node can", departure.Describe())
	}
	if proxy := e.view.Proxies[name]; proxy != "" {
		why.Text += fmt.Sprintf("; its speaker is unreachable, so %s answers on its behalf (see heraldctl status)",
			proxy)
	}
	if fault := e.view.HarmfulFault(group, name); fault.Code != "" {
		why.Text += fmt.Sprintf("; it fails a health check: %s (see heraldctl status)", fault.Code)
	}
	return nodeLine{name: o.Node, reason: why, eligible: true}
}

// ownerReason says on which interfaces an owner answers and, if there is an objection, why it should not.
func ownerReason(o ctl.Owner, objection reason.Reason) reason.Reason {
	on := ""
	if len(o.Interfaces) > 0 {
		on = " on " + render.Enumerate(o.Interfaces, 5)
	}
	if objection.Code == "" {
		return reason.New(reason.NodeOwner, "answers%s", on)
	}
	return reason.New(objection.Code, "reports that it answers%s, but is not eligible: %s", on, objection.Text)
}

// candidateReason says why an eligible node does not answer for a VIP group. If hasOwner is true, another node does.
func (e *explanation) candidateReason(g *announce.Group, name model.NodeName, hasOwner bool) reason.Reason {
	if fault := e.view.HarmfulFault(g, name); fault.Code != "" {
		return fault
	}
	if why := e.view.WhyStale(name); why != "" {
		return reason.New(reason.NodeNotAlive, "%s", why)
	}
	if e.view.Speakers[name] != nil {
		why := e.view.IdleReason(g, name)
		if why.Code == reason.NodeNoInterface || (!hasOwner && why.Code != reason.NodeNotElected) {
			return why
		}
	}
	if departure := e.view.Snapshot.DepartureOf(name); departure != "" {
		return reason.New(reason.NodeLeaving, "is the last resort: %s", departure.Describe())
	}
	c, _ := g.Candidate(name)
	var details []string
	if c.Preference() != 0 {
		details = append(details, fmt.Sprintf("preference %d", c.Preference()))
	}
	if slices.ContainsFunc(g.Candidates, func(other announce.Candidate) bool { return other.ServesMoreThan(c) }) {
		details = append(details, "but not for all Services on the IP")
	}
	if len(c.Interfaces) > 0 {
		details = append(details, "only on "+render.Enumerate(c.Interfaces, 5))
	}
	text := "could answer"
	if hasOwner {
		text = "could take over"
	}
	if fault := e.view.Faults[name]; fault.Code != "" {
		details = append(details, fmt.Sprintf("but see heraldctl status: %s", fault.Code))
	}
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	return reason.New(reason.NodeNotElected, "%s", text)
}

// deadNodeLines describes each dead node that has Pods of the Service. The controller marks such Pods not ready, or
// explains in an event why it does not.
func (e *explanation) deadNodeLines() []string {
	hasReadyPod := e.deadNodesWithEndpoints()
	var lines []string
	for _, node := range slices.Sorted(maps.Keys(hasReadyPod)) {
		text := "no speaker can reach it; its Pods are not ready, so connections go to other Pods"
		switch {
		case !e.view.NodeDown(node):
			text = "Kubernetes has lost contact with it, so its Pods are not ready: check that the node is up"
		case hasReadyPod[node]:
			text = "no speaker can reach it, but its Pods are ready: " +
				"see kubectl get events --field-selector involvedObject.name=" + string(node)
		}
		lines = append(lines, string(node)+"\t"+text)
	}
	return lines
}

// deadNodesWithEndpoints returns the dead nodes that have endpoints of the Service, each with whether any of these is
// ready.
func (e *explanation) deadNodesWithEndpoints() map[model.NodeName]bool {
	out := map[model.NodeName]bool{}
	for _, slice := range e.view.Cluster.EndpointSlices {
		if slice.Namespace != e.key.Namespace || slice.Labels[discoveryv1.LabelServiceName] != e.key.Name {
			continue
		}
		for _, ep := range slice.Endpoints {
			node := model.NodeName(ptr.Deref(ep.NodeName, ""))
			ready := ptr.Deref(ep.Conditions.Ready, true)
			if e.view.NodeDown(node) || (e.view.KubeletLost[node] && !ready) {
				out[node] = out[node] || ready
			}
		}
	}
	return out
}
