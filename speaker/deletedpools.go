// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// deletedPoolTime is how long a deleted pool stays selected. The controller normally revokes its IPs well before then.
const deletedPoolTime = 10 * time.Second

// deletedPools remembers pools for a moment after their deletion. Their Services keep their IPs for the controller's
// grace period, and an advertisement with ipAddressPoolSelectors needs the pool's labels to keep announcing them. The
// zero value is ready to use.
type deletedPools struct {
	existing []*v1beta1.IPAddressPool
	until    map[*v1beta1.IPAddressPool]time.Time
}

// update takes the current pools, and returns those that were just deleted, sorted by name.
func (d *deletedPools) update(pools []*v1beta1.IPAddressPool, now time.Time) []*v1beta1.IPAddressPool {
	if len(d.until) == 0 && slices.Equal(pools, d.existing) {
		return nil
	}
	if d.until == nil {
		d.until = map[*v1beta1.IPAddressPool]time.Time{}
	}
	for _, pool := range d.existing {
		d.until[pool] = now.Add(deletedPoolTime)
	}
	d.existing = pools
	exists := make(map[string]bool, len(pools))
	for _, pool := range pools {
		exists[pool.Name] = true
	}
	maps.DeleteFunc(d.until, func(pool *v1beta1.IPAddressPool, until time.Time) bool {
		return exists[pool.Name] || !now.Before(until)
	})
	byName := func(a, b *v1beta1.IPAddressPool) int { return snapshot.CompareNames(a, b) }
	return slices.SortedFunc(maps.Keys(d.until), byName)
}

// nextExpiry returns when update next forgets a pool, or the zero time.
func (d *deletedPools) nextExpiry() (next time.Time) {
	for _, until := range d.until { // in any order
		next = pace.Earlier(next, until)
	}
	return next
}
