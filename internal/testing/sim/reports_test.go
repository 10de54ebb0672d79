// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// Each change of a speaker's status is an API write. There are none at rest, and the number that a failed node causes
// does not grow with the cluster.
func TestStatusChangesAreBounded(t *testing.T) {
	t.Parallel()
	runWithSeeds(t, sim.Config{}, []int{20, 60}, 1, func(w *world, owner model.NodeName) nodeList {
		if n := w.countStatusChanges(w.Nodes()); n > 0 {
			w.fail("%d changes at rest", n)
		}
		w.PowerOff(owner)
		if n := w.countStatusChanges(w.allExcept(owner)); n == 0 || n > announce.ReportedPeers {
			w.fail("%d changes after a node failed, want 1 to %d", n, announce.ReportedPeers)
		}
		return nodeList{owner}
	})
}

// countStatusChanges runs the cluster for longer than memberlist takes to notice a failure.
func (w *world) countStatusChanges(nodes nodeList) (changes int) {
	last := map[model.NodeName]string{}
	for end := w.Now() + 30*time.Second; w.Now() < end; w.Run(250 * ms) {
		for _, node := range nodes {
			status := fmt.Sprint(w.Status(node))
			if last[node] != "" && last[node] != status {
				changes++
			}
			last[node] = status
		}
	}
	return changes
}
