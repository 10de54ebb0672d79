// SPDX-License-Identifier: Apache-2.0

package install

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube"
)

// TestCleanUp: Herald's conditions and Lease are removed. The IP, its pool, its last owner, other conditions and
// Services of other classes are kept.
func TestCleanUp(t *testing.T) {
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
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "lb", Name: api.LeaseController}}
	c := fake.NewClientBuilder().WithScheme(s).WithStatusSubresource(&corev1.Service{}).
		WithObjects(service("web", nil), service("api", nil), service("other", new("example.com/other")), lease).Build()
	in := Installer{Out: io.Discard, Cluster: Cluster{Client: c, Namespace: "lb"}}
	for range 2 { // it is idempotent
		if err := in.cleanUp(t.Context(), ""); err != nil {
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
	got := map[string][]string{}
	for _, svc := range services.Items {
		for _, c := range svc.Status.Conditions {
			got[svc.Name] = append(got[svc.Name], c.Type+" "+c.Reason)
		}
		if len(svc.Status.LoadBalancer.Ingress) != 1 || svc.Annotations[api.AnnotationAllocatedFromPool] != "pool" {
			t.Errorf("%s has lost its address or its pool: %+v", svc.Name, svc)
		}
	}
	want := []string{"example.com/Other ", "l2.heraldlb.io/node1 LastNode"}
	for _, name := range []string{"web", "api"} {
		if diff := cmp.Diff(want, got[name]); diff != "" {
			t.Errorf("conditions of %s (-want +got):\n%s", name, diff)
		}
	}
	if len(got["other"]) != 5 {
		t.Errorf("the Service of another class has conditions %q, want all 5", got["other"])
	}
}

func TestNoCleanUpWhileHeraldRuns(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		namespace string
		app       string
		args      []string
		refused   bool
	}{
		"same namespace":     {"lb", "herald", []string{"--lb-class=other"}, true},
		"same class":         {"elsewhere", "herald", nil, true},
		"other installation": {"elsewhere", "herald", []string{"--lb-class=other"}, false},
		"MetalLB":            {"lb", "metallb", nil, false},
	} {
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{
			Namespace: tc.namespace,
			Name:      "controller",
			Labels:    map[string]string{kube.LabelComponent: api.ComponentController, "app.kubernetes.io/name": tc.app},
		}}
		d.Spec.Template.Spec.Containers = []corev1.Container{{Args: tc.args}}
		in := Installer{Cluster: Cluster{Client: fake.NewClientBuilder().WithObjects(d).Build(), Namespace: "lb"}}
		if err := in.requireRemoved(t.Context(), ""); (err != nil) != tc.refused {
			t.Errorf("%s: got %v, want refused: %t", name, err, tc.refused)
		}
	}
}

// A Pod on a dead node stays terminating forever.
func TestCleanUpWaitsForTheGracePeriod(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		deadline := metav1.NewTime(time.Now().Add(30 * time.Second))
		stuck := corev1.Pod{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &deadline}}
		in := Installer{Cluster: Cluster{Client: podClient{pods: []corev1.Pod{stuck}}, Timeout: DefaultTimeout}}
		if err := in.awaitTermination(t.Context()); err != nil || !time.Now().Equal(deadline.Time) {
			t.Errorf("got %v at %v, want success at %v", err, time.Now(), deadline)
		}
	})
}
