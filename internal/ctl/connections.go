// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// BGPConnections says what happens to the established connections of a Service when a router hashes them anew.
type BGPConnections struct {
	// Handoff means that the nodes forward TCP packets to the node that has their connection.
	Handoff bool `json:"handoff"`
	// Notes are sentences about the connections that survive, and those that break.
	Notes []string `json:"notes"`
	// Remedies say how to keep more connections.
	Remedies []string `json:"remedies,omitempty"`
}

// Values of BGPConnections.Remedies.
const (
	netAdminRemedy = "Set speaker.netAdmin: true in the chart values. Connection handoff then keeps TCP connections, " +
		"except those through a node that dies."
	hashingRemedy = "Turn on resilient hashing on the router. It keeps most connections through the other nodes."
)

// bgpConnections returns nil if no node announces the Service with BGP.
func (v *View) bgpConnections(p part) *BGPConnections {
	svc := p.Service
	paths := v.bgpPaths[p.id]
	nodes := announcers(paths)
	if len(nodes) == 0 {
		return nil
	}
	why := "it covers only TCP"
	if hasTCPPort(svc) {
		why = v.whyNoChain(nodes)
	}
	if why == "" {
		return v.handedOffConnections(svc, nodes)
	}

	c := &BGPConnections{Notes: []string{
		fmt.Sprintf("Connection handoff does not keep them: %s.", why),
		"They break, even on other nodes, when a node starts or stops advertising the Service:",
		"- a node joins, is drained or dies, or loses its BGP session",
	}}
	if svc.Local {
		c.Notes = append(c.Notes,
			"- a node gets its first ready Pod or loses its last one, as in a rollout (externalTrafficPolicy Local)")
	}
	if peers := v.peersWithoutGracefulRestart(paths); len(peers) > 0 {
		c.Notes = append(c.Notes, "- a speaker restarts, as in a Herald upgrade")
		c.Remedies = append(c.Remedies, fmt.Sprintf("Set enableGracefulRestart in BGPPeer %s, and turn on graceful "+
			"restart on the router. It keeps connections when a speaker restarts.", enumerate(peers, 3)))
	}
	c.Remedies = append(c.Remedies, hashingRemedy)
	lacksNetAdmin := func(node model.NodeName) bool {
		speaker := v.speakers[node]
		return speaker != nil && !speaker.NetAdmin
	}
	if hasTCPPort(svc) && slices.ContainsFunc(nodes, lacksNetAdmin) {
		c.Remedies = append(c.Remedies, netAdminRemedy)
	}
	return c
}

// handedOffConnections describes the connections of a Service whose announcing nodes all have connection handoff.
func (v *View) handedOffConnections(svc *model.Service, nodes []model.NodeName) *BGPConnections {
	c := &BGPConnections{Handoff: true}
	text := fmt.Sprintf("Connection handoff keeps TCP connections when routes change. The Service is on %s.",
		plural(len(nodes), "node"))
	c.Notes = append(c.Notes, text)

	var others []string
	for _, p := range svc.Ports {
		if !isTCP(p) {
			others = append(others, fmt.Sprintf("%d/%s", p.Number, p.Protocol))
		}
	}
	if len(others) > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("It does not cover %s: such a flow may go to another node, "+
			"and then to another Pod.", enumerate(others, 5)))
		c.Remedies = append(c.Remedies, hashingRemedy)
	}
	c.Notes = append(c.Notes, v.ruleWarnings(nodes)...)
	return c
}

// ruleWarnings returns a sentence for each limit of connection handoff that some of the nodes have met, and for each
// problem with their firewalls. These may concern other VIPs. The nodes must report their rules.
func (v *View) ruleWarnings(nodes []model.NodeName) (notes []string) {
	seen := map[string]bool{}
	for _, node := range nodes {
		rules := v.speakerState(string(node)).Rules
		for _, problem := range slices.Concat(limitProblems(rules), rules.Firewall) {
			if !seen[problem] {
				seen[problem] = true
				notes = append(notes, fmt.Sprintf("Node %s reports: %s.", node, problem))
			}
		}
	}
	return notes
}

// peersWithoutGracefulRestart returns the BGPPeers that have routes of these paths, and drop them when a speaker stops.
func (v *View) peersWithoutGracefulRestart(paths []announce.Path) (names []string) {
	for i := range v.snap.Peers {
		peer := &v.snap.Peers[i]
		hasRoute := func(p announce.Path) bool { return p.Announces() && slices.Contains(p.Up, peer.Name) }
		if !peer.GracefulRestart && slices.ContainsFunc(paths, hasRoute) {
			names = append(names, peer.Name)
		}
	}
	return names
}

// whyNoChain says why the nodes that announce a VIP with BGP do not pass its connections on to each other. It returns
// "" if they do.
func (v *View) whyNoChain(nodes []model.NodeName) string {
	if why := firstReason(nodes, v.whyNoHandoff); why != "" {
		return why
	}
	if len(nodes) > handoffchain.MaxLength {
		return fmt.Sprintf("more than %d nodes advertise the Service: select fewer in the BGPAdvertisement",
			handoffchain.MaxLength)
	}
	if why := v.whySubnetsDiffer(nodes); why != "" {
		return why
	}
	return firstReason(nodes, func(node model.NodeName) string {
		if v.speakerState(string(node)).Rules.LongestChain > 0 {
			return ""
		}
		off := fmt.Sprintf("node %q reports no chain, as with speaker.connectionHandoffTimeout: 0s", node)
		return cmp.Or(v.whyVIPsLackChain(node), off)
	})
}

// whySubnetsDiffer names two of the nodes that are in different subnets, or returns "". The nodes must report their
// rules.
func (v *View) whySubnetsDiffer(nodes []model.NodeName) string {
	for _, node := range nodes {
		for _, other := range v.speakerState(string(node)).Rules.NodesInOtherSubnets {
			if slices.Contains(nodes, model.NodeName(other)) {
				return fmt.Sprintf("nodes %q and %q are in different subnets: "+
					"select nodes of one subnet in the BGPAdvertisement", node, other)
			}
		}
	}
	return ""
}

// whyVIPsLackChain says which VIPs of a node have no connection handoff because their nodes are too many or span
// subnets, or returns "". The node must report its rules.
func (v *View) whyVIPsLackChain(node model.NodeName) string {
	for _, l := range v.speakerState(string(node)).Rules.Limits {
		if l.Limit == string(ruleset.LimitChainLength) || l.Limit == string(ruleset.LimitSubnets) {
			return fmt.Sprintf("node %q: %s", node, l.Problem)
		}
	}
	return ""
}

// whyNoHandoff says why a node cannot forward packets to the node that has their connection, or returns "".
func (v *View) whyNoHandoff(node model.NodeName) string {
	if why := v.whyDataPlanePreventsHandoff(node); why != "" {
		return why
	}
	state := v.states[string(node)]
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

// firstReason returns the first result of why for some nodes that is not empty, or "".
func firstReason(nodes []model.NodeName, why func(model.NodeName) string) string {
	for _, node := range nodes {
		if text := why(node); text != "" {
			return text
		}
	}
	return ""
}

// announcers returns the nodes of the paths from which a router has a route.
func announcers(paths []announce.Path) (nodes []model.NodeName) {
	for i := range paths {
		if paths[i].Announces() {
			nodes = append(nodes, paths[i].Node)
		}
	}
	return nodes
}

func hasTCPPort(svc *model.Service) bool { return slices.ContainsFunc(svc.Ports, isTCP) }

func isTCP(p model.Port) bool { return p.Protocol == "TCP" }

// whyDataPlanePreventsHandoff returns "" unless a node's data plane prevents connection handoff, or may do so.
func (v *View) whyDataPlanePreventsHandoff(node model.NodeName) string {
	dataPlane := v.dataPlane(node)
	if why := dataPlane.Prevents(model.ConnectionHandoff); why != "" {
		return fmt.Sprintf("node %q: %s", node, why)
	}
	if dataPlane == model.DataPlaneUnknown && v.speakerState(string(node)).Rules != nil {
		return fmt.Sprintf("node %q cannot tell whether its Service traffic passes through netfilter, "+
			"which connection handoff requires", node)
	}
	return ""
}

// checkCountsConnections returns an error unless a node's speaker can hand off connections, and report how many are
// left.
func (v *View) checkCountsConnections(node string) error {
	name := model.NodeName(node)
	if v.states[node] == nil || v.dead[name] {
		return fmt.Errorf("no speaker is reporting from node %q, so its connections are unknown: see heraldctl status",
			node)
	}
	if why := v.whyDataPlanePreventsHandoff(name); why != "" {
		return fmt.Errorf("%s. To drain the node even though connections may break, omit --wait", why)
	}
	if v.states[node].Rules == nil {
		return errors.New("--wait requires speaker.netAdmin: true in the chart values. Without it, " +
			"draining breaks the node's connections")
	}
	if why := v.whyNoHandoff(name); why != "" {
		return errors.New(why)
	}
	return nil
}

// resetWarning returns a warning if a node's data plane prevents connection handoff, or if its speaker is known to run
// without speaker.netAdmin.
func (v *View) resetWarning(node string) string {
	if why := v.whyDataPlanePreventsHandoff(model.NodeName(node)); why != "" {
		return "established connections may be reset: " + why
	}
	if state := v.states[node]; state == nil || state.Rules != nil {
		return ""
	}
	return fmt.Sprintf("established connections will be reset, because connection handoff is disabled on node %q. "+
		"To keep TCP connections, set speaker.netAdmin: true in the chart values", node)
}
