// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"cmp"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// restartGracePeriod is how long a node without a report still counts as a voter.
const restartGracePeriod = 2 * time.Minute

// MissingReports remembers since when nodes have no report. A report is deleted with the Pod of its speaker.
// Without this memory, the last speaker that is left during a rollout would decide alone.
//
// The zero value is ready for use. It assumes that all nodes have had a report until the first call of Await.
type MissingReports struct {
	since map[model.NodeName]time.Time
}

// Await returns the reports, and one with Awaited set for each node whose report is missing only since recently.
// The result is sorted by node. again is when it changes without new input, or the zero time.
func (m *MissingReports) Await(
	nodes []model.Node, reports []NodeReport, now time.Time,
) (_ []NodeReport, again time.Time) {
	byNode := map[model.NodeName]NodeReport{}
	for _, r := range reports {
		byNode[r.Node] = r
	}
	previous := m.since
	m.since = map[model.NodeName]time.Time{}
	for i := range nodes {
		node := nodes[i].Name
		if len(byNode[node].Subnets) > 0 {
			continue
		}
		m.since[node] = cmp.Or(previous[node], now)
		if end := m.since[node].Add(restartGracePeriod); now.Before(end) {
			byNode[node] = NodeReport{Node: node, Awaited: true}
			again = pace.Earlier(again, end)
		}
	}
	out := make([]NodeReport, 0, len(byNode))
	for _, r := range byNode { // sorted below
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b NodeReport) int { return cmp.Compare(a.Node, b.Node) })
	return out, again
}
