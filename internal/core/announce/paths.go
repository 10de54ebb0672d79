// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Sessions is what the speaker of a node says of its routers. It names no Service that it announces: a thousand nodes would
// all write that for each new Service. It announces what the plan says, but for the exceptions.
type Sessions struct {
	// Up are the BGPPeers that it has an established session with.
	Up []string
	// Unsent are for each model.Family those of Up that it cannot send the family to.
	Unsent [2][]string
	// Waiting are the Services whose routes it holds back until kube-proxy serves them.
	Waiting []model.ServiceKey
}

// Path is the way of the routes of a Service from one node to its routers.
type Path struct {
	Node model.NodeName
	// Peers are the BGPPeers that are to get a route, and Up those of them with an established session that can carry one.
	Peers, Up []string
	// Carried says for each model.Family whether one of Peers is to get an address of it, and Reached whether one of Up is.
	Carried, Reached [2]bool
	// Waiting means that the node holds the routes back.
	Waiting bool
}

// Announces reports whether a router has a route from the node.
func (p *Path) Announces() bool { return len(p.Up) > 0 && !p.Waiting }

// Paths returns for each Service the nodes that may announce it with BGP, by name, with what their speakers say. Services that
// are announced alike share a list, so the work grows with nodes plus Services. Callers must not change the lists.
func (r *Result) Paths(all *Reports) map[model.ServiceKey][]Path {
	out := map[model.ServiceKey][]Path{}
	if len(r.snapshot.BGPAdvertisements) == 0 {
		return out
	}
	waiting := map[model.ServiceKey][]model.NodeName{}
	for node, s := range all.Sessions { // the order does not reach the result
		for _, key := range s.Waiting {
			waiting[key] = append(waiting[key], node)
		}
	}
	alike := map[string][]Path{}
	for i := range r.snapshot.Services {
		svc := &r.snapshot.Services[i]
		kind := r.kindOf(svc)
		paths, known := alike[kind]
		if !known {
			paths = r.pathsOf(svc, all)
		}
		if kind != "" {
			alike[kind] = paths
		}
		if len(waiting[svc.Key]) > 0 {
			paths = slices.Clone(paths)
		}
		for _, node := range waiting[svc.Key] {
			if p := PathOf(paths, node); p != nil {
				p.Waiting = true
			}
		}
		out[svc.Key] = paths
	}
	return out
}

// PathOf finds the path from a node in a list of Paths. It returns nil if there is none.
func PathOf(paths []Path, node model.NodeName) *Path {
	if i, ok := slices.BinarySearchFunc(paths, node, func(p Path, n model.NodeName) int { return cmp.Compare(p.Node, n) }); ok {
		return &paths[i]
	}
	return nil
}

// kindOf returns a text that is equal for Services with equal paths. It is empty if the paths depend on the endpoints.
func (r *Result) kindOf(svc *model.Service) (kind string) {
	for _, ip := range svc.Assigned {
		if decides, _ := r.decidesWhere(r.users[ip]); decides != nil || svc.Local || !serves(svc) {
			return ""
		}
		kind += fmt.Sprint(ip.Is4(), r.bgpAdsFor(ip, nil))
	}
	return kind
}

func (r *Result) pathsOf(svc *model.Service, all *Reports) (out []Path) {
	add := func(name model.NodeName) {
		if node, _ := r.usable(name); node != nil && servesOn(svc, name) {
			if p, ok := r.path(svc.Assigned, node, all.Sessions[name]); ok {
				out = append(out, p)
			}
		}
	}
	switch {
	case len(svc.Assigned) == 0 || !serves(svc):
	case svc.Local:
		for _, e := range svc.Endpoints {
			add(e.Node)
		}
	default:
		for i := range r.snapshot.Nodes {
			add(r.snapshot.Nodes[i].Name)
		}
	}
	return out
}

// path reports false unless the node has a peer that an advertisement of the addresses is for.
func (r *Result) path(addresses []netip.Addr, node *model.Node, s Sessions) (p Path, ok bool) {
	p.Node = node.Name
	for _, ip := range addresses {
		if !r.sharersServe(ip, node.Name) {
			continue
		}
		ads, family := r.bgpAdsFor(ip, node), model.FamilyOf(ip)
		for i := range r.snapshot.Peers {
			peer := &r.snapshot.Peers[i]
			if !r.isFor(ads, peer) || !peer.Selects(node) {
				continue
			}
			if ok = true; !peer.Carries(family) {
				continue
			}
			p.Peers, p.Carried[family] = append(p.Peers, peer.Name), true
			if slices.Contains(s.Up, peer.Name) && !slices.Contains(s.Unsent[family], peer.Name) {
				p.Up, p.Reached[family] = append(p.Up, peer.Name), true
			}
		}
	}
	slices.Sort(p.Peers)
	slices.Sort(p.Up)
	p.Peers, p.Up = slices.Compact(p.Peers), slices.Compact(p.Up)
	return p, ok
}
