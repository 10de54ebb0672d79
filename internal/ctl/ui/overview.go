// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"slices"

	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/addresses"
	"github.com/heraldlb/herald/internal/ctl/bgp"
	"github.com/heraldlb/herald/internal/ctl/status"
)

// overview is the data that heraldctl ui draws: the results of several other commands for one View.
type overview struct {
	Status    status.Status       `json:"status"`
	Addresses []addresses.Address `json:"addresses"`
	Sessions  []bgp.Session       `json:"sessions"`
	// Nodes maps every node to its problem or that of its speaker, or to "" if both are healthy.
	Nodes map[string]string `json:"nodes"`
	// Connections counts, for each node that has any, the connections that it still serves for VIPs that have moved.
	Connections map[string]int32 `json:"connections,omitempty"`
	// Pods counts the serving endpoints by Service and node. The node "" has those outside the cluster.
	Pods  map[string]map[string]int `json:"pods"`
	Notes []string                  `json:"notes"`
}

// maxDrawnNodes limits the nodes that an overview lists for one IP.
const maxDrawnNodes = 100

// newOverview collects everything that the web UI shows.
func newOverview(v *ctl.View) (overview, error) {
	list, err := addresses.List(v, addresses.Filter{})
	if err != nil {
		return overview{}, err
	}
	o := overview{
		Status:      status.New(v),
		Addresses:   list,
		Sessions:    bgp.DesiredSessions(v),
		Nodes:       map[string]string{},
		Connections: map[string]int32{},
		Pods:        map[string]map[string]int{},
		Notes:       v.Cluster.Notes,
	}
	if slices.ContainsFunc(list, func(a addresses.Address) bool { return len(a.Nodes) > maxDrawnNodes }) {
		note := fmt.Sprintf("Only %d of the nodes that announce an address are drawn.", maxDrawnNodes)
		o.Notes = append(slices.Clip(o.Notes), note)
	}
	for i := range list {
		list[i].Nodes = list[i].Nodes[:min(len(list[i].Nodes), maxDrawnNodes)]
	}
	for i := range o.Sessions { // a BGPPeer is drawn as one router
		o.Sessions[i].Peer, _ = corebgp.SplitName(o.Sessions[i].Peer)
	}
	for i := range v.Snapshot.Nodes {
		name := v.Snapshot.Nodes[i].Name
		o.Nodes[string(name)] = nodeProblem(v, name)
		if rules := v.SpeakerState(string(name)).Rules; rules != nil && rules.Connections > 0 && !v.Dead[name] {
			o.Connections[string(name)] = rules.Connections
		}
	}
	for i := range v.Snapshot.Services {
		svc := &v.Snapshot.Services[i]
		o.Pods[svc.Key.String()] = endpointsByNode(svc)
	}
	return o, nil
}

// endpointsByNode counts the serving endpoints of a Service on each node that has any.
func endpointsByNode(svc *model.Service) map[string]int {
	counts := map[string]int{}
	for _, e := range svc.Endpoints {
		if e.Count > 0 {
			counts[string(e.Node)] = e.Count
		}
	}
	return counts
}

// nodeProblem says in a few words what is wrong with a node or its speaker. It returns "" if nothing is.
func nodeProblem(v *ctl.View, node model.NodeName) string {
	if fault := v.Faults[node]; fault.Harmful() {
		return "fails a health check: " + string(fault.Code)
	}
	return v.WhyStale(node)
}
