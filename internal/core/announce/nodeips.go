// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// A Service may have a node's own IP as its VIP. Only that node may answer ARP and NDP for it: any other node would
// attract all of its traffic, including that from the API server.

// findNodeIPs fills in r.hosts. The records of the Services cover machines whose Node objects have been deleted.
func (r *Result) findNodeIPs() {
	r.hosts = map[netip.Addr][]model.NodeName{}
	for i := range r.snapshot.Nodes {
		node := &r.snapshot.Nodes[i]
		for _, ip := range slices.Concat(node.Addresses, node.ExternalAddresses) {
			if r.users[ip] != nil {
				r.hosts[ip] = append(r.hosts[ip], node.Name)
			}
		}
	}
	for i := range r.snapshot.Services {
		for _, record := range r.snapshot.Services[i].Records {
			if record.Host != "" && !r.isNodeIP(record.IP) {
				r.hosts[record.IP] = []model.NodeName{record.Host}
			}
		}
	}
}

// isNodeIP reports whether a VIP is a node's own IP.
func (r *Result) isNodeIP(vip netip.Addr) bool { return r.hosts[vip] != nil }

// ipOfOtherNode returns a VIP of the group that belongs to other nodes than the given one.
func (r *Result) ipOfOtherNode(g *Group, node model.NodeName) (vip netip.Addr, found bool) {
	for _, ip := range g.Addresses {
		if r.isNodeIP(ip) && !slices.Contains(r.hosts[ip], node) {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// onlyHosts returns those of the candidates for which no VIP of the group is another node's IP.
func (r *Result) onlyHosts(g *Group, candidates []Candidate) []Candidate {
	return slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool {
		_, found := r.ipOfOtherNode(g, c.Node)
		return found
	})
}

// explainHost is the verdict on a part whose group has a node's IP, and no candidate.
func (r *Result) explainHost(id model.Part, g *Group) reason.Reason {
	vip := g.Addresses[slices.IndexFunc(g.Addresses, r.isNodeIP)]
	host := r.hosts[vip][0]
	return reason.New(reason.NoCandidate, "no other node may answer for %s, the IP of node %q, and %s",
		vip, host, r.Explain(ProtocolL2, id, host).Text)
}
