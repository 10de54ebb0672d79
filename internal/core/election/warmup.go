// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// The penalties exceed any score, which is a sum of weights up to 100. So they make a score negative.
const (
	newPenalty         = 1 << 24
	terminatingPenalty = 2 << 24
)

// Warmup adjusts the candidates of groups with externalTrafficPolicy Local before a Machine gets them (section 6.3).
//
// Such a group follows its endpoints. When a Pod is replaced on another node, that node becomes a candidate, but drops
// new connections until its kube-proxy has synced, which takes up to a second. The node of the old Pod still has its
// rules and the established connections, and the Pod serves while it terminates. So the order of preference is:
//
//  1. nodes that have been candidates for WarmupDelay;
//  2. newer candidates;
//  3. nodes whose endpoints are terminating: for Drain, and for as long as all candidates are new.
//
// The last two get negative scores. An owner with a negative score keeps its group; see Machine.rankAsOwner.
//
// Each speaker does this by its own clock. They may disagree for a moment, as they do whenever they get a change from
// the API server at different times. The zero value is ready to use. It is not safe for concurrent use.
type Warmup struct {
	// Drain is how long a node stays a candidate after its last ready endpoint began to terminate, if that still
	// serves.
	Drain time.Duration

	// since has the time at which each candidacy was first seen.
	since map[candidacy]time.Time
}

// candidacy is a node that has ready, or only terminating, endpoints for a group.
type candidacy struct {
	group       netip.Addr // the key
	node        model.NodeName
	terminating bool
}

// Apply returns the groups with the candidates and scores that count now. It does not change its argument. next is when
// to call it again even if the groups stay the same, or zero if there is no need.
func (w *Warmup) Apply(now time.Time, groups []announce.Group) (adjusted []announce.Group, next time.Time) {
	earlier := w.since
	w.since = map[candidacy]time.Time{}
	if !slices.ContainsFunc(groups, func(g announce.Group) bool { return g.Local }) {
		return groups, next
	}
	adjusted = slices.Clone(groups)
	for i := range adjusted {
		if adjusted[i].Local {
			next = pace.Earlier(next, w.adjust(now, earlier, &adjusted[i]))
		}
	}
	return adjusted, next
}

// adjust replaces the candidates of one group, and returns until when they are valid, or zero if they do not expire.
// earlier is Warmup.since of the last Apply.
func (w *Warmup) adjust(now time.Time, earlier map[candidacy]time.Time, g *announce.Group) (validUntil time.Time) {
	// youngerThan records a candidacy, and reports whether it has lasted less than the limit.
	youngerThan := func(c candidacy, limit time.Duration) bool {
		w.since[c] = cmp.Or(earlier[c], now)
		end := w.since[c].Add(limit)
		if !now.Before(end) {
			return false
		}
		validUntil = pace.Earlier(validUntil, end)
		return true
	}
	candidates := slices.Clone(g.Candidates)
	allNew := true
	for i, c := range candidates {
		if youngerThan(candidacy{group: g.Key, node: c.Node}, WarmupDelay) {
			candidates[i].Score -= newPenalty
		} else {
			allNew = false
		}
	}
	if allNew {
		if len(g.Draining) == 0 {
			return time.Time{} // there is no better node to wait for
		}
		candidates = slices.Clone(g.Candidates) // none of them is warmer than another
	}
	for _, c := range g.Draining {
		if youngerThan(candidacy{group: g.Key, node: c.Node, terminating: true}, w.Drain) || allNew {
			c.Score -= terminatingPenalty
			candidates = append(candidates, c)
		}
	}
	slices.SortFunc(candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Node, b.Node) })
	g.Candidates = candidates
	return validUntil
}
