// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// Overview is what heraldctl ui draws: what other commands say, at one moment.
type Overview struct {
	Status    Status    `json:"status"`
	Addresses []Address `json:"addresses"`
	Sessions  []Session `json:"sessions"`
	// Nodes are all nodes, with what is wrong with their speakers. Empty: nothing.
	Nodes map[string]string `json:"nodes"`
	// Connections counts those that a node still serves for addresses that have left it, if there are any.
	Connections map[string]int32 `json:"connections,omitempty"`
	// Pods counts the serving endpoints of each Service on each node. The node "" is for
	// those outside the cluster.
	Pods  map[string]map[string]int `json:"pods"`
	Notes []string                  `json:"notes"`
}

// mostDrawn is how many nodes a picture has for one address.
const mostDrawn = 100

// Overview looks at everything once.
func (v *View) Overview() (Overview, error) {
	addresses, err := v.Addresses(Filter{})
	p := Overview{
		Status: v.Status(), Addresses: addresses, Sessions: v.peerings(),
		Nodes: map[string]string{}, Connections: map[string]int32{}, Pods: map[string]map[string]int{}, Notes: v.cluster.Notes,
	}
	if slices.ContainsFunc(addresses, func(a Address) bool { return len(a.Nodes) > mostDrawn }) {
		p.Notes = append(slices.Clip(p.Notes), fmt.Sprintf("Only %d of the nodes that announce an address are drawn.", mostDrawn))
	}
	for i := range p.Sessions { // a BGPPeer is drawn as one router
		p.Sessions[i].Peer, _ = bgp.SplitName(p.Sessions[i].Peer)
	}
	for i := range addresses {
		addresses[i].Nodes = addresses[i].Nodes[:min(len(addresses[i].Nodes), mostDrawn)]
	}
	for i := range v.snap.Nodes {
		name := v.snap.Nodes[i].Name
		p.Nodes[string(name)] = v.silent(name)
		if r := v.says(string(name)).Rules; r != nil && r.Connections > 0 && !v.dead[name] {
			p.Connections[string(name)] = r.Connections
		}
	}
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		on := map[string]int{}
		for _, e := range svc.Endpoints {
			if e.Count > 0 {
				on[string(e.Node)] = e.Count
			}
		}
		p.Pods[svc.Key.String()] = on
	}
	return p, err
}
