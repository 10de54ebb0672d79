// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// Overview is the data that heraldctl ui draws: the results of several other commands for one View.
type Overview struct {
	Status    Status    `json:"status"`
	Addresses []Address `json:"addresses"`
	Sessions  []Session `json:"sessions"`
	// Nodes maps every node to its problem or that of its speaker, or to "" if both are healthy.
	Nodes map[string]string `json:"nodes"`
	// Connections counts, for each node that has any, the connections that it still serves for VIPs that have moved.
	Connections map[string]int32 `json:"connections,omitempty"`
	// Pods counts the serving endpoints by Service and node. The node "" has those outside the cluster.
	Pods  map[string]map[string]int `json:"pods"`
	Notes []string                  `json:"notes"`
}

// maxDrawnNodes limits the nodes that an Overview lists for one IP.
const maxDrawnNodes = 100

// Overview collects everything that the page of heraldctl ui shows.
func (v *View) Overview() (Overview, error) {
	addresses, err := v.Addresses(Filter{})
	o := Overview{
		Status:      v.Status(),
		Addresses:   addresses,
		Sessions:    v.desiredSessions(),
		Nodes:       map[string]string{},
		Connections: map[string]int32{},
		Pods:        map[string]map[string]int{},
		Notes:       v.cluster.Notes,
	}
	if slices.ContainsFunc(addresses, func(a Address) bool { return len(a.Nodes) > maxDrawnNodes }) {
		note := fmt.Sprintf("Only %d of the nodes that announce an address are drawn.", maxDrawnNodes)
		o.Notes = append(slices.Clip(o.Notes), note)
	}
	for i := range addresses {
		addresses[i].Nodes = addresses[i].Nodes[:min(len(addresses[i].Nodes), maxDrawnNodes)]
	}
	for i := range o.Sessions { // a BGPPeer is drawn as one router
		o.Sessions[i].Peer, _ = bgp.SplitName(o.Sessions[i].Peer)
	}
	for i := range v.snap.Nodes {
		name := v.snap.Nodes[i].Name
		o.Nodes[string(name)] = v.nodeProblem(name)
		if rules := v.speakerState(string(name)).Rules; rules != nil && rules.Connections > 0 && !v.dead[name] {
			o.Connections[string(name)] = rules.Connections
		}
	}
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		o.Pods[svc.Key.String()] = endpointsByNode(svc)
	}
	return o, err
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
