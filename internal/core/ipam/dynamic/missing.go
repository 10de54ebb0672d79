// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// restartGracePeriod is how long a node without a report still counts as a voter.
const restartGracePeriod = 2 * time.Minute

// MissingReports tracks how long each node has been without a report, so that a restarting speaker still counts towards
// the quorum for DHCP leases and IPv6 prefixes. A report is deleted together with its speaker's Pod. During a rollout
// on two nodes, the remaining speaker would otherwise appear to be the only one, and could decide alone.
//
// The zero value is ready to use. It assumes that all nodes had a report until the first call to Await.
type MissingReports struct {
	since map[model.NodeName]time.Time
}

// Await returns the reports, plus a placeholder with Awaited set for each node whose report has been missing for less
// than restartGracePeriod. A report without subnets counts as missing. The result is sorted by node. again is when the
// next placeholder expires, or the zero time.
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
	byName := func(a, b NodeReport) int { return cmp.Compare(a.Node, b.Node) }
	return slices.SortedFunc(maps.Values(byNode), byName), again
}
