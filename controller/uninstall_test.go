// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube"
)

// TestUninstall: the conditions of Herald go, and its Lease. The address, its pool, conditions of others and Services
// of other classes stay.
func TestUninstall(t *testing.T) {
	t.Parallel()
	service := func(name string, class *string) *corev1.Service {
		svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{
			Namespace:   "shop",
			Name:        name,
			UID:         "1",
			Annotations: map[string]string{api.AnnotationAllocatedFromPool: "pool"},
		}}
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		svc.Spec.LoadBalancerClass = class
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
		for _, kind := range []string{
			api.ConditionAllocated,
			"example.com/Other",
			api.ConditionAnnounced,
			api.ConditionPrefixL2 + "node1",
			api.ConditionPrefixIP + "192.0.2.1",
		} {
			svc.Status.Conditions = append(svc.Status.Conditions, metav1.Condition{
				Type:   kind,
				Status: metav1.ConditionTrue,
			})
		}
		return svc
	}
	s := kube.NewScheme()
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: api.LeaseController}}
	c := fake.NewClientBuilder().WithScheme(s).WithStatusSubresource(&corev1.Service{}).
		WithObjects(service("web", nil), service("api", nil), service("other", new("example.com/other")), lease).Build()
	for range 2 { // a Job may run again
		if err := uninstall(t.Context(), c, ns, "", slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(lease), lease); !apierrors.IsNotFound(err) {
		t.Errorf("the Lease: %v, want that it is gone", err)
	}
	var services corev1.ServiceList
	if err := c.List(t.Context(), &services); err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	for _, svc := range services.Items {
		got[svc.Name] = len(svc.Status.Conditions)
		if len(svc.Status.LoadBalancer.Ingress) != 1 || svc.Annotations[api.AnnotationAllocatedFromPool] != "pool" {
			t.Errorf("%s has lost its address or its pool: %+v", svc.Name, svc)
		}
	}
	if diff := cmp.Diff(map[string]int{"web": 1, "api": 1, "other": 5}, got); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
}
