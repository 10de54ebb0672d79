// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// ownersOf returns the nodes that answer ARP and NDP for an IP now. Usually there is at most one.
func (x *networkChange) ownersOf(key model.ServiceKey, ip netip.Addr) (owners []announce.Report) {
	part := x.before.plan.PartWith(key, ip)
	group := x.before.groupOf(part, ip)
	if group == nil {
		return nil
	}
	reports := x.reports[part]
	if len(reports) == 0 {
		reports = []announce.Report{{Node: group.Owner}}
	}
	for _, report := range reports {
		if _, isCandidate := group.Candidate(report.Node); isCandidate && !report.Suppressed {
			owners = append(owners, report)
		}
	}
	return owners
}

// whyMoves returns why an owner would stop answering for an IP, or "" if it would not.
func (x *networkChange) whyMoves(key model.ServiceKey, ip netip.Addr, owner announce.Report) string {
	node := owner.Node
	part := x.after.plan.PartWith(key, ip)
	before := x.before.groupOf(x.before.plan.PartWith(key, ip), ip)
	after := x.after.groupOf(part, ip)
	if after == nil {
		return fmt.Sprintf("no L2Advertisement covers %s, so clients in its subnet get no answer", ip)
	}
	if !x.after.withSpeaker.Has(node) {
		return fmt.Sprintf("%s leaves %s, which would have no speaker", ip, node)
	}
	if _, isCandidate := after.Candidate(node); !isCandidate {
		return fmt.Sprintf("%s leaves %s: %s", ip, node, x.after.plan.Explain(announce.ProtocolL2, part, node).Text)
	}
	if losesInterface(owner.Interfaces, interfacesFor(before, ip, node), interfacesFor(after, ip, node)) {
		return fmt.Sprintf("%s may no longer answer for %s on all the interfaces that it uses", node, ip)
	}
	if _, canMove := after.Candidate(after.Move.To); canMove && after.Move != before.Move && after.Move.To != node {
		return fmt.Sprintf("%s leaves %s: an annotation moves it to %s", ip, node, after.Move.To)
	}
	preferredBefore := preferredTo(before, node)
	for _, other := range preferredTo(after, node) {
		if _, wasPreferred := slices.BinarySearch(preferredBefore, other); !wasPreferred {
			return fmt.Sprintf("%s leaves %s: %s is preferred", ip, node, other)
		}
	}
	return ""
}

// interfacesFor returns the interfaces on which a candidate may answer for an IP. Nil means all.
func interfacesFor(g *announce.Group, ip netip.Addr, node model.NodeName) []string {
	candidate, _ := g.CandidateFor(slices.Index(g.Addresses, ip), node)
	return candidate.Interfaces
}

// losesInterface reports whether a node may no longer answer on an interface that it uses. used is empty if unknown.
func losesInterface(used, allowedBefore, allowedAfter []string) bool {
	if len(used) == 0 {
		used = allowedBefore
	}
	if allowedAfter == nil {
		return false
	}
	isExcluded := func(name string) bool { return !slices.Contains(allowedAfter, name) }
	return len(used) == 0 || slices.ContainsFunc(used, isExcluded)
}

// preferredTo returns the candidates to which an owner would hand a group, sorted. It keeps a group that was moved to
// it on request.
func preferredTo(g *announce.Group, owner model.NodeName) (nodes []model.NodeName) {
	if g.Move.To == owner {
		return nil
	}
	own, _ := g.Candidate(owner)
	for i := range g.Candidates {
		if g.Candidates[i].Score > own.Score {
			nodes = append(nodes, g.Candidates[i].Node)
		}
	}
	return nodes
}
