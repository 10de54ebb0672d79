// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Services with different Pods may share an IP, even with externalTrafficPolicy Local
// (docs/development/design.md#shared-ips-with-different-pods). Normally, the oldest one alone determines the nodes that
// can announce it. If all of them consent, the nodes of each one can, and they are ranked. So none of the Services
// loses a backup, and all fail over without the API server.

const (
	// maxPlacement is how many Services can determine the nodes of one IP. Each has a bit in a Missing.
	maxPlacement = 8
	// sharerWeight is the unit of the highest part of a Candidate's Score. It exceeds the sum of the other parts.
	sharerWeight = 1 << 16
)

// A placement lists the Services that determine the nodes of an IP, oldest first. A node can announce the IP if it
// serves any of them. It is empty if no Service has a serving endpoint.
type placement []*part

// Missing has a bit for each Service of a placement, which is set if a node lacks its Pods. Older Services have higher
// bits, and the node with the lowest value is preferred. So no number of newer Services can draw an IP away from an
// older one.
type Missing uint8

// MissingOldest is the bit of the oldest Service. A node that lacks its Pods is a last resort. It is the highest bit
// however few Services there are, which gives such a node the longest AS path.
const MissingOldest Missing = 1 << (maxPlacement - 1)

// isRanked reports whether some of the nodes may be better than others.
func (p placement) isRanked() bool { return len(p) > 1 }

// local returns the oldest Service if its externalTrafficPolicy is Local, and otherwise nil.
func (p placement) local() *model.Service {
	if len(p) == 0 || !p[0].Local {
		return nil
	}
	return p[0].Service
}

// firstServed returns the oldest Service that a node serves, or nil if the node cannot announce the IP.
func (p placement) firstServed(node model.NodeName) *part {
	for _, svc := range p {
		if servesOn(svc.Service, node) {
			return svc
		}
	}
	return nil
}

// missingOn returns which of the Services have no serving endpoint on a node. It is 0 unless the nodes are ranked.
func (p placement) missingOn(node model.NodeName) (missing Missing) {
	if !p.isRanked() {
		return 0
	}
	for _, svc := range p[1:] {
		missing <<= 1
		if !servesOn(svc.Service, node) {
			missing |= 1
		}
	}
	if !servesOn(p[0].Service, node) {
		missing |= MissingOldest
	}
	return missing
}

// place returns the placement for the parts that share an IP. They must be in placingOrder.
func (r *Result) place(sharers []int) placement {
	first := r.placingPart(sharers)
	if first == nil {
		return nil
	}
	if len(sharers) == 1 || r.IsNodeIP(first.Assigned[0]) { // a node's own IP cannot move
		return placement{first}
	}
	p := placement{first}
	mayEvict := !r.podsCompatible(sharers)
	hasCluster := !first.Local // one Service with that policy admits all nodes, so further ones make no difference
	for _, i := range sharers {
		svc := &r.parts[i]
		switch {
		case svc.changed && mayEvict: // it is about to lose the IP, so it has no say
		case !svc.DifferentPods:
			return placement{first}
		case svc == first || !serves(svc.Service) || len(p) == maxPlacement:
		case svc.Local || !hasCluster:
			p = append(p, svc)
			hasCluster = hasCluster || !svc.Local
		}
	}
	return p
}

// podsCompatible reports whether the oldest Service keeps a shared IP wherever the Pods are: all others consent, or
// all are Local and have equal selectors. If it consents too, the controller evicts no Service because of its Pods.
func (r *Result) podsCompatible(sharers []int) bool {
	oldest := &r.parts[slices.Min(sharers)]
	newerConsent := true
	equalSelectors := oldest.BackendKey != ""
	for _, i := range sharers {
		p := &r.parts[i]
		newerConsent = newerConsent && (p.DifferentPods || p == oldest)
		equalSelectors = equalSelectors && p.Local && p.BackendKey == oldest.BackendKey
	}
	return newerConsent || equalSelectors
}

// placingOrder returns the sharers in the order in which their Pods count. A changed Service keeps its place while the
// Pods are compatible. Otherwise, a new port would move the IP to another Service's nodes and back.
func (r *Result) placingOrder(sharers []int) []int {
	if len(sharers) > 1 && r.podsCompatible(sharers) {
		return slices.Sorted(slices.Values(sharers))
	}
	return r.unchangedFirst(sharers)
}

// setCandidates fills in the fields of a group that follow from its placement. selected are the nodes that its
// advertisements select.
func (r *Result) setCandidates(g *Group, p placement, selected []Candidate) {
	if len(p) == 0 {
		return
	}
	g.Candidates = selected
	if oldest := p.local(); oldest != nil {
		g.Local = true
		g.HealthPort = oldest.HealthPort
		g.Candidates, g.Terminating = splitByEndpoints(selected, oldest.Endpoints)
		if _, ok := findCandidate(g.Terminating, r.Self); ok {
			r.keepForTerminating(g, oldest)
		}
	}
	if p.isRanked() {
		r.rankCandidates(g, p, selected)
	}
}

// rankCandidates makes the nodes of all Services of a placement candidates, and raises their scores for the Services
// that they serve. That outweighs any preferredNodeSelectors.
func (r *Result) rankCandidates(g *Group, p placement, selected []Candidate) {
	g.Candidates = nil
	for _, c := range selected {
		if p.firstServed(c.Node) != nil {
			served := ^p.missingOn(c.Node)
			c.Score += int(served) * sharerWeight
			g.Candidates = append(g.Candidates, c)
		}
	}
	g.Terminating = slices.DeleteFunc(g.Terminating, func(c Candidate) bool { return p.firstServed(c.Node) != nil })
	if !servesOn(p[0].Service, g.Move.To) {
		g.Move = model.Move{} // a request outranks any score, and would keep the VIP away from the oldest Service
	}
	if _, isCandidate := g.Candidate(r.Self); !isCandidate {
		return
	}
	g.HealthPort = p.firstServed(r.Self).HealthPort
	// The oldest Service that the node does not serve decides its rank. So that one's terminating Pod keeps the VIP.
	if i := slices.IndexFunc(p, func(svc *part) bool { return !servesOn(svc.Service, r.Self) }); i >= 0 {
		r.keepForTerminating(g, p[i].Service)
	}
}

// keepForTerminating lets Self keep a group for the terminating endpoints of a Service that has no ready one there.
func (r *Result) keepForTerminating(g *Group, svc *model.Service) {
	g.KeepsTerminating = slices.ContainsFunc(svc.Endpoints, func(e model.NodeEndpoints) bool {
		return e.Node == r.Self && e.Terminating > 0
	})
	g.TerminatingPorts = svc.TerminatingPorts[r.Self]
}

// Preference returns the part of the Score that comes from preferredNodeSelectors.
func (c Candidate) Preference() int { return c.Score % stayingWeight }

// ServesMoreThan reports whether c is preferred to another candidate because of the Services that share their VIP.
func (c Candidate) ServesMoreThan(other Candidate) bool {
	return c.Score/sharerWeight > other.Score/sharerWeight
}

// routedElsewhere explains that routers send traffic for a shared IP to a node that cannot serve one of the Services.
// It returns the zero Reason if they do not.
func (r *Outcomes) routedElsewhere(svc *model.Service) reason.Reason {
	if !svc.Local || !serves(svc) {
		return reason.Reason{}
	}
	for _, ip := range svc.Assigned {
		for _, node := range r.PreferredNextHops(ip, r.pathsOf, r.hasLiveSpeaker) {
			if !servesOn(svc, node) {
				return noCommonNode(node, "advertises", ip)
			}
		}
	}
	return reason.Reason{}
}

// PreferredNextHops returns the usable nodes that advertise a shared IP, and serve the most of its Services. pathsOf
// returns an entry of Paths. It returns nil if the IP is not shared.
func (r *Result) PreferredNextHops(
	ip netip.Addr, pathsOf func(model.Part) []Path, usable func(model.NodeName) bool,
) (nodes []model.NodeName) {
	shared := r.shared[ip]
	if shared == nil {
		return nil
	}
	var best Missing
	for _, svc := range shared.placement {
		for _, p := range pathsOf(svc.id()) {
			if !p.Announces() || !usable(p.Node) {
				continue
			}
			switch missing := shared.placement.missingOn(p.Node); {
			case nodes == nil || missing < best:
				nodes = []model.NodeName{p.Node}
				best = missing
			case missing == best:
				nodes = append(nodes, p.Node)
			}
		}
		if nodes != nil {
			return nodes // they outrank all nodes that serve only newer Services
		}
	}
	return nil
}

// noCommonNode explains that a node attracts the traffic for a shared IP, but cannot serve one of the Services.
func noCommonNode(node model.NodeName, verb string, ip netip.Addr) reason.Reason {
	return reason.New(reason.NoCommonNode,
		"node %q %s %s for another Service that shares it, but has no serving endpoint of this Service, which "+
			"externalTrafficPolicy Local requires: run a Pod on that node, or use a separate IP", node, verb, ip)
}

// sharedIP is the plan for an IP that several Services use.
type sharedIP struct {
	placement placement
	// allAdvertise means that all nodes of the placement advertise the IP with BGP. Otherwise, only those of the oldest
	// Service do.
	allAdvertise bool
	// first is the first part that has endpoints, or nil.
	first *part
}

// newSharedIP plans an IP for the parts that use it, which must be in placingOrder.
func (r *Result) newSharedIP(ip netip.Addr, sharers []int) *sharedIP {
	shared := &sharedIP{placement: r.place(sharers)}
	shared.allAdvertise = shared.placement.isRanked() && r.routersFollowRanking(ip, shared.placement[0])
	if n := slices.IndexFunc(sharers, func(i int) bool { return serves(r.parts[i].Service) }); n >= 0 {
		shared.first = &r.parts[sharers[n]]
	}
	return shared
}

// routersFollowRanking reports whether a longer AS path and a higher MED decide between the routes to an IP. They do
// not if it is part of an aggregate, if its advertisements differ in an attribute that routers compare, or if a router
// gets no route from a node of the oldest Service.
func (r *Result) routersFollowRanking(ip netip.Addr, oldest *part) bool {
	ads := r.bgpAdsFor(ip, nil)
	for _, i := range ads {
		ad := &r.snapshot.BGPAdvertisements[i]
		first := &r.snapshot.BGPAdvertisements[ads[0]]
		sameAttributes := ad.LocalPref == first.LocalPref && ad.Prepend == first.Prepend && ad.MED == first.MED
		if !sameAttributes || !ad.Aggregate(ip).IsSingleIP() {
			return false
		}
	}
	for i := range r.snapshot.Peers {
		if peer := &r.snapshot.Peers[i]; r.advertisedTo(ads, peer) && !r.peersWithNodeOf(peer, oldest) {
			return false
		}
	}
	return true
}

// peersWithNodeOf reports whether a BGPPeer selects a node that serves a Service.
func (r *Result) peersWithNodeOf(peer *model.Peer, svc *part) bool {
	return slices.ContainsFunc(r.possibleNodes(svc.Service), func(name model.NodeName) bool {
		node := r.snapshot.Node(name)
		return node != nil && peer.Selects(node)
	})
}

// missingAt returns Announcement.Missing for an IP on a node.
func (r *Result) missingAt(ip netip.Addr, node model.NodeName) Missing {
	if shared := r.shared[ip]; shared != nil {
		return shared.placement.missingOn(node)
	}
	return 0
}

// isRanked returns Announcement.Ranked for an IP.
func (r *Result) isRanked(ip netip.Addr) bool {
	shared := r.shared[ip]
	return shared != nil && shared.placement.isRanked()
}

// LastResortVIPs returns the shared VIPs for which Self lacks the Pods of the oldest Service, but may have others.
func (r *Result) LastResortVIPs() map[netip.Addr]bool {
	vips := map[netip.Addr]bool{}
	for ip := range r.shared { // in any order
		if r.missingAt(ip, r.Self)&MissingOldest != 0 {
			vips[ip] = true
		}
	}
	return vips
}
