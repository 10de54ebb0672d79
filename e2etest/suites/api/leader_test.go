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

// TestLeaderKilled kills the leader while 100 Services are being created. The standby takes over when the Lease
// expires. Each Service must get a unique IP, and keep it across another leader change.
func TestLeaderKilled(t *testing.T) {
	c := dedicatedCluster(t)
	pool := chaosPool{name: "main", variants: []string{"192.0.2.128-192.0.2.250"}}
	c.createPool(t, pool.name, pool.variants[0])
	w := watchServices(t, c.kube) // fails if an IP is ever lost or assigned twice
	w.setPool(pool, 0)
	first := c.start(t)
	leader := c.waitForLeader(t, "")
	second := c.start(t)
	second.waitReady(t)

	var wg sync.WaitGroup
	defer wg.Wait()
	create := func(from, to int) {
		for i := from; i < to; i++ {
			wg.Go(func() {
				if err := c.createLoadBalancer(t.Context(), "shop", fmt.Sprintf("web-%02d", i)); err != nil {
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
	first.requireRunning(t)
	first.kill()
	create(80, 100) // however quick the first leader was, some work is left
	wg.Wait()
	t.Parallel() // only now, so that other tests run while the Lease expires
	leader = c.waitForLeader(t, leader)
	before := c.waitForUniqueIPs(t, "shop", 100)

	third := c.start(t)
	c.waitForIdle(t, "shop", "web-00")
	third.waitReady(t)
	second.stop(t)
	c.waitForLeader(t, leader)
	c.waitForReconcile(t)
	c.waitForIdle(t, "shop", "web-01")
	if diff := cmp.Diff(before, c.waitForUniqueIPs(t, "shop", 100)); diff != "" {
		t.Errorf("Services by IP (-before +after):\n%s", diff)
	}
	for _, problem := range w.problems() {
		t.Error(problem)
	}
}

// waitForUniqueIPs waits until the Services in a namespace have n distinct IPs, and returns their names by IP.
func (c *cluster) waitForUniqueIPs(t *testing.T, ns string, n int) map[string]string {
	t.Helper()
	out := map[string]string{}
	eventually(t, "each Service has a unique IP", func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Services(ns).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		clear(out)
		for _, s := range list.Items {
			out[firstIP(&s)] = s.Name
		}
		delete(out, "")
		if len(out) != n {
			return fmt.Errorf("%d Services have %d addresses", len(list.Items), len(out))
		}
		return nil
	})
	return out
}
