// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestForgetEarlierHerald(t *testing.T) {
	t.Parallel()
	service := func(name string, class *string) *corev1.Service {
		svc := &corev1.Service{Namespace: "shop", Name: name}
		svc.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: class}
		svc.Status.Conditions = []metav1.Condition{{Type: "l2.heraldlb.io/node1"}, {Type: "example.com/Ready"}}
		return svc
	}
	api := fake.NewClientBuilder().WithScheme(fakeScheme).
		WithObjects(service("migrated", nil), service("other-class", new("example.com/other"))).Build()
	if err := forgetEarlierHerald("").run(t.Context(), Cluster{Client: api}); err != nil {
		t.Fatal(err)
	}
	var services corev1.ServiceList
	if err := api.List(t.Context(), &services); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, svc := range services.Items {
		for _, c := range svc.Status.Conditions {
			got = append(got, svc.Name+" "+c.Type)
		}
	}
	want := []string{"migrated example.com/Ready", "other-class l2.heraldlb.io/node1", "other-class example.com/Ready"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
}
