// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestLeaderKilled kills the leader in the middle of 100 new Services. The other replica takes over when the Lease has
// run out. Each Service gets an address of its own, and keeps it, also when a third replica leads.
func TestLeaderKilled(t *testing.T) {
	c := ownCluster(t)
	pool := chaosPool{name: "main", variants: []string{"192.0.2.128-192.0.2.250"}}
	c.pool(t, pool.name, pool.variants[0])
	w := watchServices(t, c.kube) // no address is lost or given twice, also not for a moment
	w.pool(pool, 0)
	first := c.start(t)
	leader := c.leader(t, "")
	second := c.start(t)
	second.ready(t)

	var wg sync.WaitGroup
	defer wg.Wait()
	create := func(from, to int) {
		for i := from; i < to; i++ {
			wg.Go(func() {
				if err := c.balancer(t.Context(), "shop", fmt.Sprintf("web-%02d", i)); err != nil {
					t.Error(err)
				}
			})
		}
	}
	create(0, 80)
	eventually(t, "20 Services have an address", func(context.Context) error {
		if n := w.changes(); n < 20 {
			return fmt.Errorf("%d have one", n)
		}
		return nil
	})
	first.mustRun(t)
	first.kill()
	create(80, 100) // however quick the first leader was, some work is left
	wg.Wait()
	t.Parallel() // only now, so that the other tests run while the Lease runs out
	leader = c.leader(t, leader)
	before := c.distinct(t, "shop", 100)

	third := c.start(t)
	c.rest(t, "shop", "web-00")
	third.ready(t)
	second.stop(t)
	c.leader(t, leader)
	c.caughtUp(t)
	c.rest(t, "shop", "web-01")
	if diff := cmp.Diff(before, c.distinct(t, "shop", 100)); diff != "" {
		t.Errorf("the Service of each address (-before +after):\n%s", diff)
	}
	for _, problem := range w.problems() {
		t.Error(problem)
	}
}

// distinct waits until the Services of a namespace have n different addresses, and returns the Service of each.
func (c *controllers) distinct(t *testing.T, ns string, n int) map[string]string {
	t.Helper()
	out := map[string]string{}
	eventually(t, "each Service has an address of its own", func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Services(ns).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		clear(out)
		for _, s := range list.Items {
			out[address0(&s)] = s.Name
		}
		delete(out, "")
		if len(out) != n {
			return fmt.Errorf("%d Services have %d addresses", len(list.Items), len(out))
		}
		return nil
	})
	return out
}
