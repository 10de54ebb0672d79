// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
)

var ipReservations = schema.GroupVersionResource{Group: "heraldlb.io", Version: "v1alpha1", Resource: "ipreservations"}

// TestQuotasAndReservations tests quotas under load, reservations, and that a new leader remembers the IPs of deleted
// Services.
func TestQuotasAndReservations(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	first := c.start(t)
	c.createObject(t, pools, heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main},
spec: {addresses: [192.0.2.0/24], quotas: [{namespaces: [shop], ipv4: 10}]}}`)
	first.waitReady(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a quota holds under 100 parallel creations", c.testQuota},
		{"a reservation outlives its Service", c.testReservation},
		{"a recreated Service regains its IP", func(t *testing.T) { c.testRecreatedService(t, first) }},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (c *cluster) createObject(t *testing.T, gvr schema.GroupVersionResource, ns, manifest string) {
	t.Helper()
	u := object(t, manifest)
	u.SetNamespace(ns)
	eventually(t, "create "+u.GetName(), func(ctx context.Context) error {
		_, err := c.objects.Resource(gvr).Namespace(ns).Create(ctx, u, metav1.CreateOptions{})
		return err
	})
}

func (c *cluster) createLoadBalancer(ctx context.Context, ns, name string) error {
	_, err := c.kube.CoreV1().Services(ns).Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{})
	return err
}

// testQuota concurrently creates 100 Services in a namespace with a quota of 10, and checks every event.
func (c *cluster) testQuota(t *testing.T) {
	changes := serviceEvents(t, c.kube, "shop")
	var wg sync.WaitGroup
	for i := range 100 {
		wg.Go(func() {
			if err := c.createLoadBalancer(t.Context(), "shop", fmt.Sprintf("web-%02d", i)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	const message = `pool "main" has a quota of 10 for the IPv4 addresses of namespace shop, which holds 10`
	state := map[string]string{}
	deadline := time.After(waitTimeout)
	for {
		assigned, pending := countQuota(state, message)
		if assigned > 10 {
			t.Fatalf("%d addresses, more than the quota of 10: %v", assigned, state)
		}
		if assigned == 10 && pending == 90 {
			return
		}
		select {
		case e := <-changes:
			s, ok := e.Object.(*corev1.Service)
			if !ok {
				t.Fatalf("the watch ended with %v", e.Object)
			}
			if e.Type != watch.Deleted {
				state[s.Name] = ipOrReason(s)
			}
		case <-deadline:
			t.Fatalf("got %d assigned and %d over quota, want 10 and 90: %v", assigned, pending, state)
		}
	}
}

// countQuota counts the Services that have an IP, and those that report QuotaExceeded with the given message.
func countQuota(state map[string]string, message string) (assigned, pending int) {
	for _, s := range state {
		switch {
		case strings.HasPrefix(s, "192.0.2."):
			assigned++
		case s == "QuotaExceeded: "+message:
			pending++
		}
	}
	return assigned, pending
}

// ipOrReason returns the first IP of a Service, or the reason why it has none.
func ipOrReason(s *corev1.Service) string {
	if a := firstIP(s); a != "" {
		return a
	}
	for _, cond := range s.Status.Conditions {
		if cond.Type == "heraldlb.io/Allocated" {
			return cond.Reason + ": " + cond.Message
		}
	}
	return ""
}

func (c *cluster) waitForAllocation(t *testing.T, ns, name, want string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s/%s has %q", ns, name, want), func(ctx context.Context) error {
		s, err := c.kube.CoreV1().Services(ns).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if got := ipOrReason(s); got != want {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
}

func (c *cluster) testReservation(t *testing.T) {
	c.createObject(
		t,
		ipReservations,
		"bank",
		`{apiVersion: heraldlb.io/v1alpha1, kind: IPReservation, metadata: {name: desk}, spec: {pool: main, ipv4: `+
			`2, services: [desk]}}`,
	)
	c.waitForReservation(t, "2/2", "192.0.2.10 192.0.2.11", "Free", "Free")
	c.must(t, c.createLoadBalancer(t.Context(), "bank", "other"))
	c.waitForAllocation(t, "bank", "other", "192.0.2.12")
	for range 2 {
		c.must(t, c.createLoadBalancer(t.Context(), "bank", "desk"))
		c.waitForAllocation(t, "bank", "desk", "192.0.2.10")
		c.waitForReservation(t, "2/2", "192.0.2.10 192.0.2.11", "InUse", "Free")
		c.must(t, c.kube.CoreV1().Services("bank").Delete(t.Context(), "desk", metav1.DeleteOptions{}))
		c.waitForReservation(t, "2/2", "192.0.2.10 192.0.2.11", "Free", "Free")
	}
}

func (c *cluster) must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// waitForReservation waits until the bank/desk reservation has the given status.
func (c *cluster) waitForReservation(t *testing.T, held, list string, states ...string) {
	t.Helper()
	eventually(t, "the reservation holds "+held, func(ctx context.Context) error {
		u, err := c.objects.Resource(ipReservations).Namespace("bank").Get(ctx, "desk", metav1.GetOptions{})
		if err != nil {
			return err
		}
		gotHeld, _, _ := unstructured.NestedString(u.Object, "status", "held")
		gotList, _, _ := unstructured.NestedString(u.Object, "status", "addressList")
		addresses, _, _ := unstructured.NestedSlice(u.Object, "status", "addresses")
		var got []string
		for _, a := range addresses {
			state, _, _ := unstructured.NestedString(a.(map[string]any), "state")
			got = append(got, state)
		}
		if gotHeld != held || gotList != list || strings.Join(got, " ") != strings.Join(states, " ") {
			return fmt.Errorf("got %s: %s, %v", gotHeld, gotList, got)
		}
		return nil
	})
}

// testRecreatedService deletes a Service and kills the controller. It then creates another Service before it recreates
// the first.
func (c *cluster) testRecreatedService(t *testing.T, first *replica) {
	c.waitForAllocation(t, "bank", "other", "192.0.2.12")
	c.must(t, c.kube.CoreV1().Services("bank").Delete(t.Context(), "other", metav1.DeleteOptions{}))
	eventually(t, "the former IP is persisted", func(ctx context.Context) error {
		m, err := c.kube.CoreV1().ConfigMaps(heraldNamespace).Get(ctx, "herald-allocations", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if !strings.Contains(m.Data["remembered"], `"Name":"other"},"Addresses":["192.0.2.12"]`) {
			return fmt.Errorf("remembered: %q", m.Data["remembered"])
		}
		return nil
	})
	first.requireRunning(t)
	first.kill()
	c.deleteLease(t)
	c.start(t)
	c.must(t, c.createLoadBalancer(t.Context(), "bank", "next"))
	c.waitForAllocation(t, "bank", "next", "192.0.2.13")
	c.must(t, c.createLoadBalancer(t.Context(), "bank", "other"))
	c.waitForAllocation(t, "bank", "other", "192.0.2.12")
}
