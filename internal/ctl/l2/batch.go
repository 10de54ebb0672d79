// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"slices"
	"time"

	corel2 "github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// A node announces each VIP that it takes over, and switches police ARP. With one VIP per second, a node stays below 15
// packets per second, at which Dynamic ARP Inspection often disables a port. So a batch has one move for each target.
const (
	// batchInterval is the shortest time between the starts of two batches.
	batchInterval = time.Second
	// maxQuietVIPs is about how many VIPs a node can own before their refreshes leave no room for other packets. A node
	// that takes over more than that needs a port with a higher limit anyway, and gets them in about busyNodeBatches.
	maxQuietVIPs    = 100
	busyNodeBatches = 25
	// maxBatch limits the load on the API server and the speakers.
	maxBatch = 100
)

// batches splits moves into sets that can be requested together. A Service has only one annotation for that, so its
// moves are in different batches, in their original order.
func batches(moves []Move) (out [][]Move) {
	totals := map[string]int{}
	for _, m := range moves {
		totals[m.To]++
	}
	for len(moves) > 0 {
		var batch []Move
		batch, moves = nextBatch(moves, totals)
		out = append(out, batch)
	}
	return out
}

// nextBatch splits the first batch from the pending moves. totals counts all moves by target.
func nextBatch(pending []Move, totals map[string]int) (batch, rest []Move) {
	taken := map[string]int{}
	seen := map[model.ServiceKey]bool{}
	isSeen := func(key model.ServiceKey) bool { return seen[key] }
	for i, m := range pending {
		if len(batch) == maxBatch {
			return batch, append(rest, pending[i:]...)
		}
		services := m.services()
		if taken[m.To] < movesPerBatch(totals[m.To], m.RateLimit) && !slices.ContainsFunc(services, isSeen) {
			batch = append(batch, m)
			taken[m.To]++
		} else {
			rest = append(rest, m)
		}
		for _, key := range services {
			seen[key] = true
		}
	}
	return batch, rest
}

// movesPerBatch returns how many VIP groups a node takes over together, if it takes over total in all. A speaker
// with a rate limit delays the announcements that exceed it, and meanwhile clients keep sending to the previous owner.
func movesPerBatch(total, rateLimit int) int {
	switch {
	case total <= maxQuietVIPs:
		return 1
	case rateLimit > 0:
		return max(1, min(total/busyNodeBatches, rateLimit/corel2.MinLimit))
	}
	return total / busyNodeBatches
}
