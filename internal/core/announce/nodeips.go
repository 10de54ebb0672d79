// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// A Service may have a node's own IP as its VIP. Only that node may answer ARP and NDP for it: any other node would
// attract all of its traffic, including that from the API server. That node is called the IP's host.

// servedByHost narrows the Services (as indexes in r.parts) that share a node's IP to those that this node can serve.
// They may have different Pods, and one whose Pods run elsewhere must not stop the node from announcing the others. If
// the IP is an ordinary VIP, or if the node serves none of them, it returns all.
func (r *Result) servedByHost(sharers []int) []int {
	var served []int
	for _, i := range sharers {
		svc := r.parts[i].Service
		if hosts := r.hosts[svc.Assigned[0]]; hosts != nil && servesOn(svc, hosts[0]) {
			served = append(served, i)
		}
	}
	if len(served) == 0 {
		return sharers
	}
	return served
}

// IsNodeIP reports whether a VIP is a node's own IP.
func (r *Result) IsNodeIP(vip netip.Addr) bool { return r.hosts[vip] != nil }

// IsOwnIP reports whether a node uses an IP itself.
func (r *Result) IsOwnIP(node model.NodeName, ip netip.Addr) bool {
	return slices.Contains(r.hosts[ip], node)
}

// ipOfOtherNode returns a VIP of the group that belongs to other nodes than the given one.
func (r *Result) ipOfOtherNode(g *Group, node model.NodeName) (vip netip.Addr, found bool) {
	for _, ip := range g.Addresses {
		if r.IsNodeIP(ip) && !r.IsOwnIP(node, ip) {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// onlyHosts filters out the candidates that would have to answer for another node's own IP if they owned the group.
func (r *Result) onlyHosts(g *Group, candidates []Candidate) []Candidate {
	return slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool {
		_, found := r.ipOfOtherNode(g, c.Node)
		return found
	})
}

// KernelOwner returns the node that serves a part without a speaker's help, or the empty name. A kernel answers ARP and
// NDP for its own IPs, even if the node is drained or excluded, or has no speaker. live must not include dead nodes.
func (r *Result) KernelOwner(id model.Part, live *Reports) model.NodeName {
	p := r.part(id)
	g, ok := r.groupOf(p)
	if !ok || !g.HasNodeIP {
		return ""
	}
	for _, host := range r.hosts[p.Assigned[0]] {
		_, isCandidate := g.Candidate(host)
		speakerReports := isCandidate && live.Speakers[host] != nil
		needsSpeaker := slices.ContainsFunc(p.Assigned, func(ip netip.Addr) bool { return !r.IsOwnIP(host, ip) })
		if live.NodesUp[host] && servesOn(p.Service, host) && !speakerReports && !needsSpeaker {
			return host
		}
	}
	return ""
}

// explainHost says why no node can announce a part whose group includes a node's own IP. It returns the zero Reason if
// the host can.
func (r *Result) explainHost(p *part, g *Group) reason.Reason {
	if len(g.Candidates) > 0 && servesOn(p.Service, g.Candidates[0].Node) {
		return reason.Reason{}
	}
	vip := g.Addresses[slices.IndexFunc(g.Addresses, r.IsNodeIP)]
	host := r.hosts[vip][0]
	return reason.New(reason.NoCandidate, "no other node may answer for %s, the IP of node %q, and %s",
		vip, host, r.Explain(ProtocolL2, p.id(), host).Text)
}
