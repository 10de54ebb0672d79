// SPDX-License-Identifier: Apache-2.0

// Warmup gives nodes time to get ready for traffic.
//
// With externalTrafficPolicy Local, an address follows the endpoints. When a Pod is
// replaced on another node, that node becomes a candidate. But its kube-proxy needs
// up to a second to make the rules (minSyncPeriod), and drops new connections until
// then. The node of the old Pod still has rules, and the old Pod still serves while
// it terminates.
//
// The node of the old Pod also has the established connections, and a move would break them.
//
// So the machine changes the candidates of a plan before core/election gets them:
//
//	announce.Plan --groups--> Apply --groups--> core/election
//
//	order of preference:
//	1. nodes that have been candidates for Delay
//	2. new candidates
//	3. nodes whose endpoints terminate: for Warmup.Drain, and as long as all candidates are new
//
// The last two have scores below zero. An owner with such a score keeps its address.
//
// All nodes do the same with their own clocks. They may differ for a moment, just
// as they may when news of the API server arrive at different times.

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

// WarmupDelay is how long a node must be a candidate to count as ready: the interval
// between two changes of kube-proxy's rules, and as much again to make them.
const WarmupDelay = 2 * time.Second

// DefaultEndpointDrain is the usual Warmup.Drain: the default grace period of a Pod.
const DefaultEndpointDrain = 30 * time.Second

// A malus is larger than any score: a score is a sum of weights up to 100.
const (
	newMalus      = 1 << 24
	drainingMalus = 2 << 24
)

// Warmup remembers since when nodes have been candidates. Only one goroutine may
// use it.
type Warmup struct {
	// Drain is how long a node stays a candidate after its last ready endpoint began to terminate, if the endpoint still serves.
	Drain time.Duration

	since map[membership]time.Time // only of groups with Local
}

type membership struct {
	group    netip.Addr // its key
	node     model.NodeName
	draining bool
}

// Apply returns the groups with the candidates that count now. next is when to call
// it again although the plan did not change; zero: not at all. Apply does not change
// its argument.
func (m *Warmup) Apply(now time.Time, groups []announce.Group) (out []announce.Group, next time.Time) {
	before := m.since
	m.since = map[membership]time.Time{}
	if !slices.ContainsFunc(groups, func(g announce.Group) bool { return g.Local }) {
		return groups, next
	}
	out = slices.Clone(groups)
	for i := range out {
		if out[i].Local {
			next = pace.Earlier(next, m.order(now, before, &out[i]))
		}
	}
	return out, next
}

// order gives the candidates of a group new scores, and returns the time until which
// they are valid. The time is zero if the candidates of the plan are right.
func (m *Warmup) order(now time.Time, before map[membership]time.Time, g *announce.Group) (until time.Time) {
	// within reports whether a node has been in its role for less than a limit.
	within := func(key membership, limit time.Duration) bool {
		m.since[key] = cmp.Or(before[key], now)
		end := m.since[key].Add(limit)
		if now.Before(end) {
			until = pace.Earlier(until, end)
		}
		return now.Before(end)
	}
	warm, candidates := 0, slices.Clone(g.Candidates)
	for i := range candidates {
		if within(membership{g.Key, candidates[i].Node, false}, WarmupDelay) {
			candidates[i].Score -= newMalus
		} else {
			warm++
		}
	}
	if warm == 0 {
		candidates = slices.Clone(g.Candidates) // they are all equal
	}
	for _, c := range g.Draining {
		if within(membership{g.Key, c.Node, true}, m.Drain) || warm == 0 {
			c.Score -= drainingMalus
			candidates = append(candidates, c)
		}
	}
	if warm == 0 && len(g.Draining) == 0 {
		return time.Time{}
	}
	slices.SortFunc(candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Node, b.Node) })
	g.Candidates = candidates
	return until
}
