// SPDX-License-Identifier: Apache-2.0

package churn

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/heraldlb/herald/internal/testing/seeds"
)

const (
	// settleTime is longer than a daemon delays a reconcile, and than the lookupTime.
	settleTime = 10 * time.Second
	// relistTime is longer than the backoff after an expired watch.
	relistTime = 2 * time.Minute
)

// Run calls test with a number of new clusters, each in a parallel subtest and a synctest bubble of its own. With
// -short, it uses only a tenth of them.
func Run(t *testing.T, clusters int, test func(*testing.T, *Cluster)) {
	t.Helper()
	if testing.Short() {
		clusters /= 10
	}
	for seed := range seeds.Range(t, clusters) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := New(seed)
				t.Cleanup(func() {
					if t.Failed() {
						t.Logf("the edits of the last step:\n%s", strings.Join(c.edits, "\n"))
					}
				})
				test(t, c)
			})
		})
	}
}

// Step advances the cluster's clock, and makes up to two edits. Occasionally, it expires all watches, and makes more
// edits that clients can see only in a new list. It returns when the goroutines of the bubble have caught up.
func (c *Cluster) Step() {
	c.edits = nil
	c.Now = c.Now.Add(time.Duration(c.IntN(6)) * time.Second)
	edits, wait := pick(c.Rand, []int{0, 1, 1, 1, 2}), settleTime
	if c.OneIn(50) {
		c.expireWatches()
		edits, wait = 10, wait+relistTime
	}
	for range edits {
		c.Edit()
	}
	time.Sleep(wait)
	synctest.Wait()
}

// Start runs a Manager until the test ends. It returns when the Manager's cache has synced.
func Start(t *testing.T, mgr manager.Runnable) {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- mgr.Start(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Errorf("run the Manager: %v", err)
		}
	})
	time.Sleep(settleTime)
	synctest.Wait()
}
