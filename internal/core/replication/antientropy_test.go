// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

// allAlive is a Peers in which every speaker is alive, and none is a heartbeat peer.
type allAlive struct{}

func (allAlive) Alive(model.NodeName) bool        { return true }
func (allAlive) HeartbeatPeers() []model.NodeName { return nil }

// Two tables stay different. The pauses between sync requests grow to their limit, and differ from node to node.
func TestSyncRequestsBackOff(t *testing.T) {
	t.Parallel()
	const heartbeatInterval = 100 * time.Millisecond
	nodes := []model.NodeName{"a", "b"}
	lastPauses := map[time.Duration]bool{}
	for seed := range uint64(10) {
		r := NewReplicator(Config{Self: "a", Seed: seed}, NewTable(), allAlive{})
		r.SetCluster(nodes, ring.New(nodes...))
		now := time.Unix(1_800_000_000, 0)
		var requests []time.Time
		for range 100 {
			now = now.Add(heartbeatInterval)
			r.Tick(now)
			r.RequestSync("b", 2)
			if len(r.Flush()) > 0 {
				requests = append(requests, now)
			}
		}
		first := requests[1].Sub(requests[0])
		last := requests[len(requests)-1].Sub(requests[len(requests)-2])
		lastPauses[last] = true
		if first != heartbeatInterval || last < maxSyncBackoff*3/4 || last > maxSyncBackoff {
			t.Errorf("the first pause is %v, and the last one %v", first, last)
		}
	}
	if len(lastPauses) == 1 {
		t.Errorf("all nodes make the same pause: %v", lastPauses)
	}
}
