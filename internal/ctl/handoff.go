// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// WhyECMPGroupCannotHandOff explains why the nodes that advertise a VIP over BGP do not form a handoff chain, in
// which they forward packets to the node that has the connection. It returns "" if they do.
func (v *View) WhyECMPGroupCannotHandOff(nodes []model.NodeName) string {
	if why := FirstReason(nodes, v.WhyNodeCannotHandOff); why != "" {
		return why
	}
	if len(nodes) > handoffchain.MaxLength {
		return fmt.Sprintf("more than %d nodes advertise the Service: select fewer in the BGPAdvertisement",
			handoffchain.MaxLength)
	}
	if why := v.whySubnetsDiffer(nodes); why != "" {
		return why
	}
	return FirstReason(nodes, func(node model.NodeName) string {
		if v.SpeakerState(string(node)).Rules.LongestChain > 0 {
			return ""
		}
		off := fmt.Sprintf("node %q reports no handoff chain, which happens with speaker.connectionHandoffTimeout: 0s",
			node)
		return cmp.Or(v.ExceededHandoffLimit(node), off)
	})
}

// whySubnetsDiffer names two of the nodes that are in different subnets, or returns "". Each node's status must have
// Rules; see WhyNodeCannotHandOff.
func (v *View) whySubnetsDiffer(nodes []model.NodeName) string {
	for _, node := range nodes {
		for _, other := range v.SpeakerState(string(node)).Rules.NodesInOtherSubnets {
			if slices.Contains(nodes, model.NodeName(other)) {
				return fmt.Sprintf("nodes %q and %q are in different subnets: "+
					"select nodes of one subnet in the BGPAdvertisement", node, other)
			}
		}
	}
	return ""
}

// ExceededHandoffLimit says which VIPs of a node have no connection handoff because their nodes are too many or span
// subnets, or returns "". The node's status must have Rules; see WhyNodeCannotHandOff.
func (v *View) ExceededHandoffLimit(node model.NodeName) string {
	for _, l := range v.SpeakerState(string(node)).Rules.Limits {
		if l.Limit == string(ruleset.LimitChainLength) || l.Limit == string(ruleset.LimitSubnets) {
			return fmt.Sprintf("node %q: %s", node, l.Problem)
		}
	}
	return ""
}

// WhyNodeCannotHandOff says why a node cannot forward packets to the node that has their connection, or returns "". In
// the latter case, the node's status has Rules: the state of its nftables and routing rules, which is nil without
// speaker.netAdmin.
func (v *View) WhyNodeCannotHandOff(node model.NodeName) string {
	if why := v.WhyDataPlanePreventsHandoff(node); why != "" {
		return why
	}
	state := v.States[string(node)]
	unsupported := v.unsupported(node, model.ConnectionHandoff)
	switch {
	case state == nil:
		return fmt.Sprintf("no speaker is reporting from node %q", node)
	case state.Rules == nil:
		return fmt.Sprintf("the speaker on node %q runs without speaker.netAdmin", node)
	case unsupported != "":
		return fmt.Sprintf("node %q: %s", node, unsupported)
	case state.Rules.Problem != "":
		return fmt.Sprintf("the rules of node %q do not work: %s", node, state.Rules.Problem)
	case state.Rules.HandoffBlocked:
		return fmt.Sprintf("packets that are forwarded to or from node %q are dropped: see heraldctl status", node)
	}
	return ""
}

// FirstReason calls why for each node in turn, and returns the first non-empty result, or "".
func FirstReason(nodes []model.NodeName, why func(model.NodeName) string) string {
	for _, node := range nodes {
		if text := why(node); text != "" {
			return text
		}
	}
	return ""
}

// Announcers returns the nodes in paths that advertise the route to at least one router.
func Announcers(paths []announce.Path) (nodes []model.NodeName) {
	for i := range paths {
		if paths[i].Announces() {
			nodes = append(nodes, paths[i].Node)
		}
	}
	return nodes
}

// HasTCPPort reports whether a Service has at least one TCP port.
func HasTCPPort(svc *model.Service) bool { return slices.ContainsFunc(svc.Ports, isTCP) }

func isTCP(p model.Port) bool { return p.Protocol == "TCP" }

// WhyDataPlanePreventsHandoff returns "" unless a node's data plane prevents connection handoff, or may do so.
func (v *View) WhyDataPlanePreventsHandoff(node model.NodeName) string {
	dataPlane := v.dataPlane(node)
	if why := dataPlane.Prevents(model.ConnectionHandoff); why != "" {
		return fmt.Sprintf("node %q: %s", node, why)
	}
	if dataPlane == model.DataPlaneUnknown && v.SpeakerState(string(node)).Rules != nil {
		return fmt.Sprintf("node %q cannot tell whether its Service traffic passes through netfilter, "+
			"which connection handoff requires", node)
	}
	return ""
}

// ResetWarning returns a warning if a node's data plane prevents connection handoff, or if its speaker is known to run
// without speaker.netAdmin.
func (v *View) ResetWarning(node string) string {
	if why := v.WhyDataPlanePreventsHandoff(model.NodeName(node)); why != "" {
		return "established connections may be reset: " + why
	}
	if state := v.States[node]; state == nil || state.Rules != nil {
		return ""
	}
	return fmt.Sprintf("established connections will be reset, because connection handoff is disabled on node %q. "+
		"To keep TCP connections, set speaker.netAdmin: true in the chart values", node)
}

// dataPlane returns what forwards Service traffic on a node, such as kube-proxy or Cilium, as its speaker reports it.
func (v *View) dataPlane(node model.NodeName) model.DataPlane {
	return model.DataPlane(v.SpeakerState(string(node)).DataPlane)
}

// DataPlanes returns the nodes that report each data plane, sorted.
func (v *View) DataPlanes() map[model.DataPlane][]model.NodeName {
	nodes := map[model.DataPlane][]model.NodeName{}
	for _, node := range slices.Sorted(maps.Keys(v.Speakers)) {
		if dataPlane := v.dataPlane(node); dataPlane != "" {
			nodes[dataPlane] = append(nodes[dataPlane], node)
		}
	}
	return nodes
}

// ServiceProxy names kube-proxy or its replacement, for advice that is not about one node.
func (v *View) ServiceProxy() string {
	var common model.DataPlane
	for dataPlane := range v.DataPlanes() {
		if common != "" {
			return model.DataPlaneUnknown.Component()
		}
		common = dataPlane
	}
	return common.Component()
}

// LimitProblems describes the connection handoff limits that a node has reached.
func LimitProblems(rules *v1beta1.RulesStatus) (problems []string) {
	for _, l := range rules.Limits {
		problems = append(problems, l.Problem)
	}
	return problems
}

// unsupported says what the kernel of a node needs for a feature. It returns "" unless the node's speaker reports that
// the kernel lacks it.
func (v *View) unsupported(node model.NodeName, feature model.Feature) string {
	if speaker := v.Speakers[node]; speaker != nil {
		return speaker.Unsupported[feature]
	}
	return ""
}
