// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// This file finds the nodes that could serve a VIP right now, and the VIPs that depend on a single node.

// Servers yields the candidates that could answer for a group now, sorted by name: their speakers run, they have an
// interface for each VIP, and they have no harmful fault. runs reports whether a node's speaker runs.
func (r *Outcomes) Servers(g *Group, runs func(model.NodeName) bool) iter.Seq[Candidate] {
	return func(yield func(Candidate) bool) {
		required := r.segments.requiredSegments(g)
		for _, c := range g.Candidates {
			faulty := !g.NoHealthChecks && r.faults[c.Node].Harmful()
			if faulty || !runs(c.Node) {
				continue
			}
			if _, lacks := g.lacksInterface(r.reports.Speakers[c.Node], required); !lacks && !yield(c) {
				return
			}
		}
	}
}

// lacksInterface returns the index of the first VIP for which a candidate is known to have no working interface.
// required is the result of requiredSegments. The speaker may be nil.
func (g *Group) lacksInterface(speaker *Speaker, required []*segment) (vip int, lacks bool) {
	if speaker == nil || speaker.Interfaces == nil {
		return 0, false
	}
	isUp := func(name string) bool { return slices.Contains(speaker.Interfaces, name) }
	for i, ip := range g.Addresses {
		if c, _ := g.CandidateFor(i, speaker.Node); c.Interfaces != nil {
			lacks = !slices.ContainsFunc(c.Interfaces, isUp)
		} else {
			inOtherNetwork := required[i] != nil && !required[i].attached[speaker.Node]
			lacks = inOtherNetwork || len(speaker.Interfaces) == 0 || speaker.failedLink(ip) != ""
		}
		if lacks {
			return i, true
		}
	}
	return 0, false
}

// SoleNode returns the only node that can announce a part, if its Pods would allow more. Otherwise it returns the empty
// name. L2 takes precedence, because the routes of other nodes do not help the clients that use ARP or NDP. runs is as
// for Servers. Results are cached, so it must give the same answers in all calls.
func (r *Outcomes) SoleNode(id model.Part, runs func(model.NodeName) bool) model.NodeName {
	p := r.part(id)
	if p == nil || !r.allowsSeveralNodes(p.Service) {
		return ""
	}
	nodes := r.twoServers(id, runs)
	if len(nodes) == 0 {
		nodes = r.twoAdvertisers(id)
	}
	if len(nodes) != 1 {
		return ""
	}
	return nodes[0]
}

// allowsSeveralNodes reports whether the cluster, the IPs and the Pods of a Service leave room for a second node.
func (r *Result) allowsSeveralNodes(svc *model.Service) bool {
	if len(r.snapshot.Nodes) < 2 || len(svc.Assigned) == 0 || slices.ContainsFunc(svc.Assigned, r.IsNodeIP) {
		return false
	}
	placing := svc // the Service whose endpoints determine the nodes
	if !svc.Local {
		placing = cmp.Or(r.placingAt(svc.Assigned[0]), svc)
	}
	if !placing.Local {
		return serves(svc)
	}
	nodesWithPods := 0
	for _, e := range placing.Endpoints {
		if e.Node != "" && e.Count > 0 {
			nodesWithPods++
		}
	}
	return nodesWithPods > 1
}

// twoServers returns up to two of the Servers of a part's group that can serve its Service. That is enough to tell
// whether the owner has a backup.
func (r *Outcomes) twoServers(id model.Part, runs func(model.NodeName) bool) []model.NodeName {
	g, ok := r.Group(id)
	if !ok {
		return nil
	}
	p := r.part(id)
	key, isShared := r.serversKeyOf(g, p)
	if !isShared {
		return r.findTwoServers(g, p.Service, runs)
	}
	nodes, isCached := r.servers[key]
	if !isCached {
		nodes = r.findTwoServers(g, p.Service, runs)
		r.servers[key] = nodes
	}
	return nodes
}

// serversKey has all that the result of twoServers depends on, for a group with at most two VIPs. Like GroupComparer,
// it identifies the selection's lists of nodes by their first elements.
type serversKey struct {
	candidates     *Candidate
	covers         [2]*Candidate
	subnets        [2]netip.Prefix
	vips           int
	noHealthChecks bool
}

// serversKeyOf returns the key for a part of a group. It returns false if the candidates are the group's own, and not
// the selection's. Planning has then examined each of them too.
func (r *Outcomes) serversKeyOf(g *Group, p *part) (key serversKey, isShared bool) {
	key = serversKey{candidates: firstOf(g.Candidates), vips: len(g.Addresses), noHealthChecks: g.NoHealthChecks}
	hasAllSelected := key.candidates == firstOf(p.selected) && len(g.Candidates) == len(p.selected) && !g.HasNodeIP
	anyNodeServes := !p.Local && serves(p.Service)
	if !hasAllSelected || !anyNodeServes || key.vips > len(key.subnets) {
		return serversKey{}, false
	}
	for i, vip := range g.Addresses {
		key.subnets[i] = r.segments.narrowestSubnet(vip)
	}
	for i, nodes := range g.Covers {
		key.covers[i] = firstOf(nodes)
	}
	return key, true
}

func firstOf(candidates []Candidate) *Candidate {
	if len(candidates) == 0 {
		return nil
	}
	return &candidates[0]
}

func (r *Outcomes) findTwoServers(
	g *Group, svc *model.Service, runs func(model.NodeName) bool,
) (nodes []model.NodeName) {
	for c := range r.Servers(g, runs) {
		if servesOn(svc, c.Node) {
			nodes = append(nodes, c.Node)
		}
		if len(nodes) == 2 {
			break
		}
	}
	return nodes
}

// twoAdvertisers returns up to two of the nodes that advertise a part with BGP.
func (r *Outcomes) twoAdvertisers(id model.Part) (nodes []model.NodeName) {
	paths := r.pathsOf(id)
	for i := 0; i < len(paths) && len(nodes) < 2; i++ {
		if paths[i].Announces() {
			nodes = append(nodes, paths[i].Node)
		}
	}
	return nodes
}
