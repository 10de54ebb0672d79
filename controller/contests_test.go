// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// contestCluster runs the allocator with its contests on the old Service of a recordCluster.
type contestCluster struct {
	*recordCluster
	contests contests
	now      time.Time
	// onlyFallbacks makes each write fail that has a Fallback, as when the other controller is always faster.
	onlyFallbacks bool
}

func newContestCluster(t *testing.T) *contestCluster {
	t.Helper()
	c := &contestCluster{recordCluster: newRecordCluster(t), now: time.Unix(1_800_001_000, 0)}
	c.objs.Services = c.objs.Services[:1]
	return c
}

func (c *contestCluster) service() *corev1.Service { return c.objs.Services[oldService] }

func (c *contestCluster) has(ip string) bool {
	return slices.Equal(snapshot.Assigned(c.service()), []netip.Addr{netip.MustParseAddr(ip)})
}

func (c *contestCluster) overwrite(ip string) {
	c.service().Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}}
}

// step runs one reconcile, lets 5 seconds pass, and returns the expiry of the plan.
func (c *contestCluster) step() time.Duration {
	snap, _ := snapshot.Build(c.objs, snapshot.Options{Namespace: ns})
	expiry := c.contests.mark(snap.Services, c.now)
	plan := ipam.Plan(snap)
	writes := status.Controller(c.objs, plan, nil, status.ControllerOptions{Namespace: ns, Now: c.now})
	c.contests.follow(snap.Services, &plan, writes, c.now)
	for _, w := range writes {
		if c.onlyFallbacks && w.Fallback != nil {
			w = *w.Fallback
		}
		c.apply([]status.Write{w})
		if w.Succeeded != nil {
			w.Succeeded()
		}
	}
	c.now = c.now.Add(5 * time.Second)
	return expiry
}

// A rival restores its IP immediately, for 100 seconds, and is then switched off.
func TestContestBacksOff(t *testing.T) {
	t.Parallel()
	const rival = "203.0.113.1"
	for _, onlyFallbacks := range []bool{false, true} {
		c := newContestCluster(t)
		c.onlyFallbacks = onlyFallbacks
		start := c.now
		var seconds []int
		for c.now.Sub(start) < 100*time.Second {
			c.overwrite(rival)
			at := c.now
			c.step()
			if !c.has(rival) {
				seconds = append(seconds, int(at.Sub(start).Seconds()))
			}
		}
		if want := []int{0, 5, 10, 25, 40, 55, 70, 85}; !slices.Equal(seconds, want) {
			t.Errorf("only fallbacks: %t: revoked in the seconds %v, want %v", onlyFallbacks, seconds, want)
		}
		if !snapshot.LeftToOtherLB(c.service()) {
			t.Errorf("conditions: %v", c.service().Status.Conditions)
		}
		expiry := c.step()
		c.now = c.now.Add(expiry)
		c.step()
		c.step()
		if !c.has("192.0.2.0") || snapshot.LeftToOtherLB(c.service()) {
			t.Errorf("only fallbacks: %t: after the pause: %v", onlyFallbacks, c.service().Status)
		}
	}
}

// Neither a user who keeps requesting other IPs nor occasional manual edits make a contest.
func TestNoContest(t *testing.T) {
	t.Parallel()
	c := newContestCluster(t)
	for i := range 10 {
		ip := []string{"192.0.2.1", "192.0.2.2"}[i%2]
		c.service().Annotations[api.AnnotationLoadBalancerIPs] = ip
		c.step()
		if !c.has(ip) {
			t.Fatalf("request %d: %v", i, c.service().Status)
		}
	}
	for i := range 10 {
		c.now = c.now.Add(contestMemory)
		c.overwrite("203.0.113.1")
		c.step()
		if !c.has("192.0.2.2") {
			t.Fatalf("edit %d: %v", i, c.service().Status)
		}
	}
}

// Another controller writes a used IP on an older Service, which Herald has recorded too.
func TestOverwriteEvictsNoService(t *testing.T) {
	t.Parallel()
	const held = "192.0.2.1"
	for name, overwrite := range map[string]func(*contestCluster){
		"while there is no pool": func(c *contestCluster) {
			pools := c.objs.Pools
			c.objs.Pools = nil
			c.overwrite(held)
			c.step()
			c.step()
			c.objs.Pools = pools
		},
		"with a stale record": func(c *contestCluster) {
			c.overwrite(held)
			for i, condition := range c.service().Status.Conditions {
				if condition.Type == api.ConditionPrefixIP+"192.0.2.0" {
					c.service().Status.Conditions[i].Type = api.ConditionPrefixIP + held
				}
			}
		},
	} {
		c := &contestCluster{recordCluster: newRecordCluster(t), now: time.Unix(1_800_001_000, 0)}
		c.objs.Services[youngService].Annotations = map[string]string{api.AnnotationLoadBalancerIPs: held}
		c.step()
		overwrite(c)
		c.step()
		if got, want := c.results(), "[192.0.2.0@ 192.0.2.1@]"; got != want {
			t.Errorf("%s: the Services have %s, want %s", name, got, want)
		}
	}
}
