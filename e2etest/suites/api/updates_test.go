// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
)

// TestServiceUpdates makes every kind of edit that affects a Service's IPs, and checks the IPs and the reason after
// each. Changing IP families must never disturb the first IP, even briefly.
func TestServiceUpdates(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.start(t).waitReady(t)
	c.createObject(
		t,
		pools,
		heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main}, spec: {addresses: `+
			`[192.0.2.0/30]}}`,
	)
	changes := serviceEvents(t, c.kube, "shop")
	c.must(t, c.createLoadBalancer(t.Context(), "shop", "web"))
	// Wait, or both Services could be allocated together, in name order.
	eventually(t, "an address", func(ctx context.Context) error {
		s, err := c.kube.CoreV1().Services("shop").Get(ctx, "web", metav1.GetOptions{})
		if err == nil && len(s.Status.LoadBalancer.Ingress) == 0 {
			err = errors.New("no IP assigned")
		}
		return err
	})
	c.must(t, c.createLoadBalancer(t.Context(), "shop", "other"))

	const single, dual = `{"spec":{"ipFamilyPolicy":"SingleStack","ipFamilies":["IPv4"]}}`,
		`{"spec":{"ipFamilyPolicy":%q,"ipFamilies":["IPv4","IPv6"]}}`
	const requestIP = `{"metadata":{"annotations":{"metallb.io/loadBalancerIPs":%s}}}`
	for _, step := range []struct{ name, patch, pool, want string }{
		{"created", "", "", `192.0.2.0; AddressAssigned: `},
		{"PreferDualStack with an IPv4 pool", fmt.Sprintf(dual, "PreferDualStack"), "",
			`192.0.2.0; SecondFamilyMissing: 192.0.2.0 from pool "main"; pool "main" has no IPv6 addresses`},
		{"RequireDualStack with an IPv4 pool", fmt.Sprintf(dual, "RequireDualStack"), "",
			`192.0.2.0; DualStackUnavailable: pool "main" has no IPv6 addresses`},
		{"IPv6 is added to the pool", "", `{"spec":{"addresses":["192.0.2.0/30","2001:db8::/126"]}}`,
			`192.0.2.0 2001:db8::; AddressAssigned: `},
		{"PreferDualStack with a dual-stack pool", fmt.Sprintf(dual, "PreferDualStack"), "",
			`192.0.2.0 2001:db8::; AddressAssigned: `},
		{"back to SingleStack", single, "", `192.0.2.0; AddressAssigned: `},
		{"SingleStack to RequireDualStack", fmt.Sprintf(dual, "RequireDualStack"), "",
			`192.0.2.0 2001:db8::; AddressAssigned: `},
		{"RequireDualStack to SingleStack", single, "", `192.0.2.0; AddressAssigned: `},
		{"type NodePort", `{"spec":{"type":"NodePort"}}`, "", `; `},
		{"another loadBalancerClass", `{"spec":{"type":"LoadBalancer","loadBalancerClass":"other/class"}}`, "", `; `},
		{"type ClusterIP", `{"spec":{"type":"ClusterIP","loadBalancerClass":null}}`, "", `; `},
		{"type LoadBalancer again", `{"spec":{"type":"LoadBalancer"}}`, "", `192.0.2.0; AddressAssigned: `},
		{"requests an IP that is in use", fmt.Sprintf(requestIP, `"192.0.2.1"`), "",
			`; AddressInUse: 192.0.2.1 belongs to Service shop/other`},
		{"requests a free IP", fmt.Sprintf(requestIP, `"192.0.2.3"`), "", `192.0.2.3; AddressAssigned: `},
		{"requests an IP outside all pools", fmt.Sprintf(requestIP, `"198.51.100.1"`), "",
			`192.0.2.3; AddressNotInPool: 198.51.100.1 is not in any pool`},
		{"removes the request", fmt.Sprintf(requestIP, "null"), "", `192.0.2.3; AddressAssigned: `},
	} {
		if step.patch != "" {
			_, err := c.kube.CoreV1().
				Services("shop").
				Patch(t.Context(), "web", types.MergePatchType, []byte(step.patch), metav1.PatchOptions{})
			c.must(t, err)
		}
		if step.pool != "" {
			_, err := c.objects.Resource(pools).
				Namespace(heraldNamespace).
				Patch(t.Context(), "main", types.MergePatchType, []byte(step.pool), metav1.PatchOptions{})
			c.must(t, err)
		}
		eventually(t, step.name+": "+step.want, func(ctx context.Context) error {
			s, err := c.kube.CoreV1().Services("shop").Get(ctx, "web", metav1.GetOptions{})
			if err != nil {
				return err
			}
			if got := allocationSummary(s); !strings.HasPrefix(got, step.want) ||
				(step.want == "; " && got != step.want) {
				return fmt.Errorf("got %q", got)
			}
			return nil
		})
	}
	checkFirstIPStable(t, changes, "web", "192.0.2.0")
}

// checkFirstIPStable checks that a Service keeps its first IP in every event, from allocation until its type changes.
func checkFirstIPStable(t *testing.T, changes <-chan watch.Event, name, address string) {
	t.Helper()
	seen := 0
	for e := range changes {
		s, ok := e.Object.(*corev1.Service)
		switch {
		case !ok:
			t.Fatalf("the watch ended with %v", e.Object)
		case s.Name != name:
		case s.Spec.Type != corev1.ServiceTypeLoadBalancer:
			if seen < 10 {
				t.Errorf("got %d events, want at least 10", seen)
			}
			return
		case firstIP(s) == address:
			seen++
		case seen > 0:
			t.Errorf("change %d: the first address is %q", seen, firstIP(s))
		}
	}
	t.Fatal("the watch ended before the Service's type changed")
}

// allocationSummary formats the IPs and the Allocated condition of a Service.
func allocationSummary(s *corev1.Service) string {
	var has []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		has = append(has, in.IP)
	}
	out := strings.Join(has, " ") + "; "
	for _, cond := range s.Status.Conditions {
		if cond.Type == "heraldlb.io/Allocated" {
			out += cond.Reason + ": " + cond.Message
		}
	}
	return out
}
