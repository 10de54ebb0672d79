// SPDX-License-Identifier: Apache-2.0

package api

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

var (
	chaosFor     = flag.Duration("chaos", 35*time.Second, "minimum duration of TestControllerChaos")
	chaosProgram = flag.String("chaos-controller", "",
		"controller binary for TestControllerChaos (default: bin/controller)")
)

// chaos is a cluster with two controllers, random edits and random faults.
type chaos struct {
	*cluster
	*rand.Rand
	watcher     *watcher
	replicas    [2]*replica
	pausedUntil [2]time.Time // zero while the replica is running
	counts      map[string]int
}

// TestControllerChaos runs two controllers against a real API server while users edit Services and pools. Controllers
// are killed, leaders are paused, replaced and resumed, and requests and responses are lost or delayed. A watcher
// checks every Service event.
func TestControllerChaos(t *testing.T) {
	t.Parallel()
	seed := randomSeed(t)
	c := &chaos{cluster: dedicatedCluster(t), Rand: rand.New(rand.NewPCG(seed, 0)), counts: map[string]int{}}
	c.program = cmp.Or(*chaosProgram, c.program)
	t.Logf("rerun with SEED=%d (timing is not reproducible)", seed)
	c.watcher = watchServices(t, c.kube)
	for _, p := range chaosPools() {
		c.createPool(t, p.name, p.variants[0])
		if p.namespace != "" {
			c.patchPool(t, p.name, fmt.Sprintf(`{"spec":{"serviceAllocation":{"namespaces":[%q]}}}`, p.namespace))
		}
		c.watcher.setPool(p, 0)
	}
	var proxy *faultProxy
	c.config, proxy = startFaultProxy(t, c.config, seed)
	for i := range c.replicas {
		c.replicas[i] = c.start(t)
	}
	c.replicas[0].waitReady(t)
	// On a slow host, keep going until enough faults and IP changes have occurred.
	enough := func() bool { return c.counts["kill"] > 0 && c.counts["pause"] > 0 && c.watcher.changes() >= 20 }
	sleep := func() { time.Sleep(time.Duration(c.IntN(60)) * time.Millisecond) }
	for end := time.Now().Add(*chaosFor); !c.watcher.failed(); sleep() {
		if over := time.Since(end); over > 0 && enough() {
			break
		} else if over > waitTimeout {
			t.Fatalf("timed out with too little coverage: %v, %d IP changes", c.counts, c.watcher.changes())
		}
		c.disruptControllers(t)
		c.editRandomObject(t)
	}
	for i, r := range c.replicas {
		if !c.pausedUntil[i].IsZero() {
			_ = r.cmd.Process.Signal(syscall.SIGCONT)
		}
	}
	proxy.mu.Lock()
	t.Logf("%v; %v; %d IP changes", c.counts, proxy.counts, c.watcher.changes())
	proxy.mu.Unlock()
	eventually(t, "the cluster converges", func(ctx context.Context) error {
		c.keepRunning(t)
		if c.watcher.failed() {
			return nil
		}
		list, err := c.kube.CoreV1().Services("").List(ctx, metav1.ListOptions{FieldSelector: "spec.type=LoadBalancer"})
		if err != nil {
			return err
		}
		return c.watcher.converged(list.Items)
	})
	for _, problem := range c.watcher.problems() {
		t.Error(problem)
	}
}

func chaosNamespaces() []string { return []string{"blue", "green"} }

// chaosPool is a pool whose addresses change.
type chaosPool struct {
	name, namespace string // an empty namespace admits all
	variants        []string
}

func chaosPools() []chaosPool {
	return []chaosPool{
		{
			name: "main",
			variants: []string{
				"192.0.2.0-192.0.2.9",
				"192.0.2.0-192.0.2.13",
				"192.0.2.4-192.0.2.13",
				"192.0.2.0-192.0.2.11",
			},
		},
		{name: "pinned", namespace: "blue",
			variants: []string{"198.51.100.0-198.51.100.3", "198.51.100.2-198.51.100.5"}},
	}
}

func (c *chaos) patchPool(t *testing.T, name, patch string) {
	t.Helper()
	eventually(t, "edit pool "+name, func(ctx context.Context) error {
		_, err := c.objects.Resource(pools).
			Namespace(heraldNamespace).
			Patch(ctx, name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
		return err
	})
}

// keepRunning restarts controllers that have exited, like a kubelet.
func (c *chaos) keepRunning(t *testing.T) {
	for i, r := range c.replicas {
		if r.hasExited() {
			c.counts["exited"]++
			t.Logf("%s replica %d exited: %v", time.Now().Format("15:04:05.000"), i, r.err)
			c.replicas[i] = c.start(t)
		}
	}
}

// disruptControllers injects a random controller fault. Deleting the Lease simulates its expiry, after which both
// replicas may believe that they are the leader.
func (c *chaos) disruptControllers(t *testing.T) {
	c.keepRunning(t)
	for i, r := range c.replicas {
		if until := c.pausedUntil[i]; !until.IsZero() && time.Now().After(until) {
			_ = r.cmd.Process.Signal(syscall.SIGCONT)
			c.pausedUntil[i] = time.Time{}
		}
	}
	i := c.IntN(2)
	r := c.replicas[i]
	switch x := c.IntN(80); {
	case x == 0:
		c.counts["kill"]++
		r.kill()
		if r.err == nil {
			t.Error("a killed controller exited with status 0")
		}
		c.pausedUntil[i] = time.Time{}
		c.replicas[i] = c.start(t)
		c.deleteLease(t)
	case x <= 2 && c.pausedUntil[i].IsZero() && c.pausedUntil[1-i].IsZero():
		c.counts["pause"]++
		_ = r.cmd.Process.Signal(syscall.SIGSTOP)
		c.pausedUntil[i] = time.Now().Add(time.Duration(500+c.IntN(4000)) * time.Millisecond)
		c.deleteLease(t)
	case x == 3:
		c.counts["lose the Lease"]++
		c.deleteLease(t)
	}
}

// editRandomObject makes one random change to a Service or pool.
func (c *chaos) editRandomObject(t *testing.T) {
	ns := chaosNamespaces()[c.IntN(2)]
	name := fmt.Sprintf("s%d", c.IntN(12))
	services := c.kube.CoreV1().Services(ns)
	var err error
	switch x := c.IntN(40); {
	case x < 1:
		p := chaosPools()[c.IntN(2)]
		n := c.IntN(len(p.variants))
		c.watcher.setPool(p, n)
		c.patchPool(t, p.name, fmt.Sprintf(`{"spec":{"addresses":[%q]}}`, p.variants[n]))
	case x < 8:
		err = services.Delete(t.Context(), name, metav1.DeleteOptions{})
	case x < 11:
		requested := []string{"null", `"192.0.2.5"`, `"192.0.2.12"`, `"198.51.100.2"`}[c.IntN(4)]
		_, err = services.Patch(t.Context(), name, types.MergePatchType,
			fmt.Appendf(nil, `{"metadata":{"annotations":{"metallb.io/loadBalancerIPs":%s}}}`, requested),
			metav1.PatchOptions{})
	case x < 13:
		kind := []string{"ClusterIP", "LoadBalancer"}[c.IntN(2)]
		_, err = services.Patch(t.Context(), name, types.MergePatchType, fmt.Appendf(nil, `{"spec":{"type":%q}}`, kind),
			metav1.PatchOptions{})
	default:
		s := &corev1.Service{
			Name:        name,
			Annotations: map[string]string{},
			Spec: corev1.ServiceSpec{
				Type:  corev1.ServiceTypeLoadBalancer,
				Ports: []corev1.ServicePort{{Port: int32(8000 + c.IntN(4))}},
			},
		}
		if c.IntN(3) == 0 {
			s.Annotations["metallb.io/allow-shared-ip"] = "together"
		}
		_, err = services.Create(t.Context(), s, metav1.CreateOptions{})
	}
	lostRace := apierrors.IsNotFound(err) || apierrors.IsAlreadyExists(err)
	if err != nil && !lostRace && !strings.Contains(err.Error(), "is invalid") {
		t.Fatal(err)
	}
}

// addressesOf returns the sorted ingress IPs of a Service.
func addressesOf(s *corev1.Service) []string {
	var out []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		out = append(out, in.IP)
	}
	slices.Sort(out)
	return out
}
