// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// quotaLimits returns the quota of the shop namespace for each range.
func quotaLimits() map[string]int {
	return map[string]int{"192.0.2.0/24": 10, "2001:db8::/64": 7, "198.51.100.0/24": 3}
}

// quotaWatcher checks a namespace's quota usage after every Service event.
type quotaWatcher struct {
	mu          sync.Mutex // guards everything below
	services    map[string]*corev1.Service
	violations  []string
	allocations int
}

func (m *quotaWatcher) observe(kind watch.EventType, s *corev1.Service) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.services[s.Name]
	delete(m.services, s.Name)
	if kind == watch.Deleted {
		return
	}
	m.services[s.Name] = s
	if before != nil && len(addressesOf(before)) < len(addressesOf(s)) {
		m.allocations++
	}
	for prefix, limit := range quotaLimits() {
		if n := m.usage(prefix); n > limit {
			m.violations = append(
				m.violations,
				fmt.Sprintf("after an update of %s, the namespace holds %d IPs of %s, want at most %d",
					s.Name, n, prefix,
					limit),
			)
		}
	}
}

// usage counts the assigned IPs in a prefix. The caller must hold m.mu.
func (m *quotaWatcher) usage(prefix string) int {
	p := netip.MustParsePrefix(prefix)
	seen := map[string]bool{}
	for _, s := range m.services {
		for _, a := range addressesOf(s) {
			if p.Contains(netip.MustParseAddr(a)) {
				seen[a] = true
			}
		}
	}
	return len(seen)
}

func (m *quotaWatcher) failed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.violations) > 0
}

func (m *quotaWatcher) allocationCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.allocations
}

// converged returns an error until all quotas are exhausted and every Service has the expected Allocated condition.
func (m *quotaWatcher) converged(services int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.violations) > 0 {
		return nil // stop waiting; the caller reports them
	}
	if len(m.services) != services {
		return fmt.Errorf("%d Services, want %d", len(m.services), services)
	}
	for prefix, limit := range quotaLimits() {
		if n := m.usage(prefix); n != limit {
			return fmt.Errorf("the namespace holds %d of %s, want %d", n, prefix, limit)
		}
	}
	for name, s := range m.services {
		has := len(addressesOf(s))
		policy := *s.Spec.IPFamilyPolicy
		got := ""
		for _, c := range s.Status.Conditions {
			if c.Type == "heraldlb.io/Allocated" {
				got = c.Reason + ": " + c.Message
			}
		}
		want := "QuotaExceeded: "
		switch {
		case has == 2 || (has == 1 && policy == corev1.IPFamilyPolicySingleStack):
			want = "AddressAssigned: "
		case has == 1 && policy == corev1.IPFamilyPolicyPreferDualStack:
			want = "SecondFamilyMissing: "
		}
		if !strings.HasPrefix(got, want) || (has == 0 && !strings.Contains(got, "namespace shop, which holds ")) {
			return fmt.Errorf("%s (%s) has %v and reports %q, want %s", name, policy, addressesOf(s), got, want)
		}
	}
	return nil
}

// TestQuotaAcrossLeaderChange concurrently creates 100 single-stack and dual-stack Services under quotas, and kills the
// leader partway. The next leader must not exceed the quotas. Later rounds recreate the Services that have IPs, while
// the pending ones compete for them.
func TestQuotaAcrossLeaderChange(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	leader := c.start(t)
	leader.waitReady(t)
	c.waitForLeader(t, "")
	c.createObject(t, pools, heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main},
spec: {addresses: [192.0.2.0/24, "2001:db8::/64"], quotas: [{namespaces: [shop], ipv4: 10}, {ipv6: 7}]}}`)
	c.createObject(t, pools, heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: more},
spec: {addresses: [198.51.100.0/24], quotas: [{ipv4: 3}]}}`)
	m := &quotaWatcher{services: map[string]*corev1.Service{}}
	onServiceEvent(t, c.kube, "shop", m.observe)
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, problem := range m.violations[:min(5, len(m.violations))] {
			t.Error(problem)
		}
	}()
	const services = 100
	for round := 0; round < 3 && !m.failed(); round++ {
		next := c.start(t)
		next.waitReady(t)
		enough := m.allocationCount() + 3
		missing := c.deleteAllocated(t, m)
		if round == 0 {
			for i := range services {
				missing = append(missing, i)
			}
		}
		var wg sync.WaitGroup
		for _, i := range missing {
			wg.Go(func() {
				if err := c.createMixedFamilyService(t.Context(), "shop", i); err != nil {
					t.Error(err)
				}
			})
		}
		eventually(t, "allocation has started", func(context.Context) error {
			if m.allocationCount() < enough {
				return errors.New("not yet")
			}
			return nil
		})
		leader.requireRunning(t)
		leader.kill()
		t.Logf("round %d: killed the leader after %d allocations", round, m.allocationCount())
		c.deleteLease(t)
		wg.Wait()
		leader = next
		eventually(t, "the quotas are exhausted", func(context.Context) error { return m.converged(services) })
	}
}

// createMixedFamilyService creates the i-th Service, cycling through IP families and policies.
func (c *cluster) createMixedFamilyService(ctx context.Context, ns string, i int) error {
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("web-%02d", i)},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	policies := []corev1.IPFamilyPolicy{
		corev1.IPFamilyPolicySingleStack, corev1.IPFamilyPolicySingleStack, corev1.IPFamilyPolicyPreferDualStack,
		corev1.IPFamilyPolicyRequireDualStack,
	}
	s.Spec.IPFamilyPolicy = &policies[i%4]
	s.Spec.IPFamilies = [][]corev1.IPFamily{
		{corev1.IPv4Protocol}, {corev1.IPv6Protocol}, {corev1.IPv4Protocol, corev1.IPv6Protocol},
		{corev1.IPv6Protocol, corev1.IPv4Protocol},
	}[i%4]
	_, err := c.kube.CoreV1().Services(ns).Create(ctx, s, metav1.CreateOptions{})
	return err
}

// deleteAllocated deletes all but two of the Services that have IPs, and returns their indexes.
func (c *cluster) deleteAllocated(t *testing.T, m *quotaWatcher) []int {
	t.Helper()
	m.mu.Lock()
	var out []int
	for name, s := range m.services {
		var i int
		if _, err := fmt.Sscanf(name, "web-%d", &i); err != nil {
			t.Fatal(err)
		}
		if len(addressesOf(s)) > 0 {
			out = append(out, i)
		}
	}
	m.mu.Unlock()
	out = out[min(2, len(out)):]
	for _, i := range out {
		c.must(t,
			c.kube.CoreV1().Services("shop").Delete(t.Context(), fmt.Sprintf("web-%02d", i), metav1.DeleteOptions{}))
	}
	return out
}

// deleteLease lets the next replica become the leader without waiting for the Lease to expire.
func (c *cluster) deleteLease(t *testing.T) {
	t.Helper()
	err := c.kube.CoordinationV1().Leases(heraldNamespace).Delete(t.Context(), "herald-controller",
		metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		t.Fatal(err)
	}
}
