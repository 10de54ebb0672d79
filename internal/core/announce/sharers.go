// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Services with different Pods may share an IP, even with externalTrafficPolicy Local (decision 0051). The oldest one
// alone determines the nodes that can announce it; see placingService. If all of them consent, the newer ones rank
// these nodes. They remove none, so the oldest Service keeps its backups, and fails over without the API server.

const (
	// maxRanking is how many Services rank the nodes of one IP. Each has a bit in a Missing.
	maxRanking = 8
	// sharerWeight separates the two parts of a Candidate's Score. It exceeds any realistic sum of preferences.
	sharerWeight = 1 << 16
)

// Missing has a bit for each of the Services that rank the nodes of a shared IP, which is set if a node lacks its Pods.
// Older Services have higher bits, and the node with the lowest value is preferred. So no number of newer Services can
// draw an IP away from an older one.
type Missing uint8

// podsCompatible reports whether Services may share an IP wherever their Pods are: all consent, or all are Local and
// have equal selectors. The controller then evicts none of them because of its Pods.
func (r *Result) podsCompatible(sharers []int) bool {
	first := &r.parts[sharers[0]]
	allConsent := true
	equalSelectors := first.BackendKey != ""
	for _, i := range sharers {
		p := &r.parts[i]
		allConsent = allConsent && p.DifferentPods
		equalSelectors = equalSelectors && p.Local && p.BackendKey == first.BackendKey
	}
	return allConsent || equalSelectors
}

// placingOrder returns the sharers in the order in which their Pods count. A changed Service keeps its place while the
// Pods are compatible. Otherwise, a new port would move the IP to another Service's nodes and back.
func (r *Result) placingOrder(sharers []int) []int {
	if len(sharers) > 1 && r.podsCompatible(sharers) {
		return slices.Sorted(slices.Values(sharers))
	}
	return r.unchangedFirst(sharers)
}

// rankingServices returns the Services that rank the nodes of a shared IP, oldest first. placing, which may be nil, is
// the Service that all these nodes serve. sharers must be in placingOrder.
func (r *Result) rankingServices(sharers []int, placing *model.Service) (ranking []*model.Service) {
	mayEvict := !r.podsCompatible(sharers)
	for _, i := range sharers {
		p := &r.parts[i]
		leaving := p.changed && mayEvict
		if !p.DifferentPods && !leaving {
			return nil
		}
		if p.DifferentPods && p.Local && p.Service != placing && serves(p.Service) && len(ranking) < maxRanking {
			ranking = append(ranking, p.Service)
		}
	}
	return ranking
}

// missingOn returns which of the ranking Services have no serving endpoint on a node.
func missingOn(ranking []*model.Service, node model.NodeName) (missing Missing) {
	for _, svc := range ranking {
		missing <<= 1
		if !servesOn(svc, node) {
			missing |= 1
		}
	}
	return missing
}

// rankCandidates raises the scores of a group's candidates for the Services that they serve. That outweighs any
// preferredNodeSelectors.
func (r *Result) rankCandidates(g *Group, ranking []*model.Service) {
	if len(ranking) == 0 {
		return
	}
	g.Candidates = slices.Clone(g.Candidates)
	for i := range g.Candidates {
		c := &g.Candidates[i]
		served := ^missingOn(ranking, c.Node)
		c.Score += int(served) * sharerWeight
	}
	// Like the Pods of the oldest Service, a terminating Pod keeps the VIP for as long as it accepts connections.
	_, isCandidate := g.Candidate(r.Self)
	for _, svc := range ranking {
		if isCandidate && !servesOn(svc, r.Self) {
			g.TerminatingPorts = append(g.TerminatingPorts, svc.TerminatingPorts[r.Self]...)
		}
	}
}

// Preference returns the part of the Score that comes from preferredNodeSelectors.
func (c Candidate) Preference() int { return c.Score % sharerWeight }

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
		for _, node := range r.preferredNextHops(ip) {
			if !servesOn(svc, node) {
				return noCommonNode(node, "advertises", ip)
			}
		}
	}
	return reason.Reason{}
}

// preferredNextHops returns the nodes that advertise a shared IP, and serve the most of its Services.
func (r *Outcomes) preferredNextHops(ip netip.Addr) (nodes []model.NodeName) {
	shared := r.shared[ip]
	if shared == nil || shared.first == nil {
		return nil
	}
	var best Missing
	for _, p := range r.paths[shared.first.id()] {
		if !p.Announces() || !r.hasLiveSpeaker(p.Node) {
			continue
		}
		switch missing := missingOn(shared.ranking, p.Node); {
		case nodes == nil || missing < best:
			nodes = []model.NodeName{p.Node}
			best = missing
		case missing == best:
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

// noCommonNode explains that a node attracts the traffic for a shared IP, but cannot serve one of the Services.
func noCommonNode(node model.NodeName, verb string, ip netip.Addr) reason.Reason {
	return reason.New(reason.NoCommonNode,
		"node %q %s %s for an older Service that shares it, but has no serving endpoint of this Service, which "+
			"externalTrafficPolicy Local requires: run a Pod on that node, or use a separate IP", node, verb, ip)
}

// sharedIP is the plan for an IP that several Services use.
type sharedIP struct {
	// placing is the result of placingService, and ranking that of rankingServices.
	placing *model.Service
	ranking []*model.Service
	// first is the first part that has endpoints, or nil. Every node that advertises the IP serves it.
	first *part
}

// newSharedIP plans an IP for the parts that use it, which must be in placingOrder.
func (r *Result) newSharedIP(sharers []int) *sharedIP {
	shared := &sharedIP{}
	shared.placing, _ = r.placingService(sharers)
	shared.ranking = r.rankingServices(sharers, shared.placing)
	if n := slices.IndexFunc(sharers, func(i int) bool { return serves(r.parts[i].Service) }); n >= 0 {
		shared.first = &r.parts[sharers[n]]
	}
	return shared
}

// missingAt returns Announcement.Missing for an IP on a node.
func (r *Result) missingAt(ip netip.Addr, node model.NodeName) Missing {
	if shared := r.shared[ip]; shared != nil {
		return missingOn(shared.ranking, node)
	}
	return 0
}
