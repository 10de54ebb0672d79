// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Connections describes what happens to a Service's established connections when the set of next hops changes and a
// router rehashes its flows.
type Connections struct {
	// Handoff means that the nodes forward TCP packets to the node that has their connection.
	Handoff bool `json:"handoff"`
	// Notes are sentences about the connections that survive, and those that break.
	Notes []string `json:"notes"`
	// Remedies say how to keep more connections.
	Remedies []string `json:"remedies,omitempty"`
}

// Values of Connections.Remedies.
const (
	netAdminRemedy = "Set speaker.netAdmin: true in the chart values. Connection handoff then keeps TCP connections, " +
		"except those through a node that dies."
	hashingRemedy = "Turn on resilient hashing on the router. It keeps most connections through the other nodes."
)

// describeConnections describes the connections to p, the IPs of a Service that are announced together. It returns nil
// if no node advertises them with BGP.
func describeConnections(v *ctl.View, p ctl.Part) *Connections {
	svc := p.Service
	paths := v.BGPPaths[p.ID]
	nodes := ctl.Announcers(paths)
	if len(nodes) == 0 {
		return nil
	}
	why := "it covers only TCP"
	if ctl.HasTCPPort(svc) {
		why = v.WhyECMPGroupCannotHandOff(nodes)
	}
	if why == "" {
		return handedOffConnections(v, svc, nodes)
	}

	c := &Connections{Notes: []string{
		fmt.Sprintf("Connection handoff does not preserve them: %s.", why),
		"They break, even on other nodes, when a node starts or stops advertising the Service:",
		"- a node joins, is drained or dies, or loses its BGP session",
	}}
	if svc.Local {
		c.Notes = append(c.Notes,
			"- a node gets its first ready Pod or loses its last one, as in a rollout (externalTrafficPolicy Local)")
	}
	if remedies := gracefulRestartRemedies(v, paths); len(remedies) > 0 {
		c.Notes = append(c.Notes, "- a speaker restarts, as in a Herald upgrade")
		c.Remedies = append(c.Remedies, remedies...)
	}
	c.Remedies = append(c.Remedies, hashingRemedy)
	lacksNetAdmin := func(node model.NodeName) bool {
		speaker := v.Speakers[node]
		return speaker != nil && !speaker.NetAdmin
	}
	if ctl.HasTCPPort(svc) && slices.ContainsFunc(nodes, lacksNetAdmin) {
		c.Remedies = append(c.Remedies, netAdminRemedy)
	}
	return c
}

// handedOffConnections describes the connections of a Service whose advertising nodes all have connection handoff.
func handedOffConnections(v *ctl.View, svc *model.Service, nodes []model.NodeName) *Connections {
	c := &Connections{Handoff: true}
	text := fmt.Sprintf("Connection handoff keeps TCP connections when routes change. The Service is on %s.",
		render.Plural(len(nodes), "node"))
	c.Notes = append(c.Notes, text)

	var others []string
	for _, p := range svc.Ports {
		if p.Protocol != "TCP" {
			others = append(others, fmt.Sprintf("%d/%s", p.Number, p.Protocol))
		}
	}
	if len(others) > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("It does not cover %s: such a flow may go to another node, "+
			"and then to another Pod.", render.Enumerate(others, 5)))
		c.Remedies = append(c.Remedies, hashingRemedy)
	}
	c.Notes = append(c.Notes, ruleWarnings(v, nodes)...)
	return c
}

// ruleWarnings returns a sentence for each limit of connection handoff that some of the nodes have reached, and for
// each problem with their firewalls. These may concern other VIPs. Each node's status must have Rules, the state of its
// nftables rules, as it does if WhyECMPGroupCannotHandOff has returned "".
func ruleWarnings(v *ctl.View, nodes []model.NodeName) (notes []string) {
	seen := map[string]bool{}
	for _, node := range nodes {
		rules := v.SpeakerState(string(node)).Rules
		for _, problem := range slices.Concat(ctl.LimitProblems(rules), rules.Firewall) {
			if !seen[problem] {
				seen[problem] = true
				notes = append(notes, fmt.Sprintf("Node %s reports: %s.", node, problem))
			}
		}
	}
	return notes
}

// gracefulRestartRemedies says how to make the routers keep the routes of these paths while a speaker restarts. It
// returns nothing if they already do.
func gracefulRestartRemedies(v *ctl.View, paths []announce.Path) (remedies []string) {
	var disabled, declined []string
	for i := range v.Snapshot.Peers {
		peer := &v.Snapshot.Peers[i]
		hasRoute := func(p announce.Path) bool { return p.Announces() && slices.Contains(p.Up, peer.Name) }
		dropsRoute := func(p announce.Path) bool { return hasRoute(p) && slices.Max(p.RestartTime[:]) == 0 }
		switch {
		case !peer.GracefulRestart && slices.ContainsFunc(paths, hasRoute):
			disabled = append(disabled, peer.Name)
		case slices.ContainsFunc(paths, dropsRoute):
			declined = append(declined, peer.Name)
		}
	}
	const benefit = ". It keeps connections when a speaker restarts."
	if len(disabled) > 0 {
		remedies = append(remedies, "Set enableGracefulRestart: true in BGPPeer "+render.Enumerate(disabled, 3)+benefit)
	}
	if len(declined) > 0 {
		peers := render.Enumerate(declined, 3)
		remedies = append(remedies, "Turn on graceful restart on the router of BGPPeer "+peers+benefit)
	}
	return remedies
}
