// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"
)

func TestOnlyConditionUpdatesWait(t *testing.T) {
	t.Parallel()
	waits := conditionUpdates()
	before := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
	after := &corev1.Service{ObjectMeta: metav1.ObjectMeta{ResourceVersion: "2"}, Spec: before.Spec}
	after.Status.Conditions = []metav1.Condition{{Type: "l2.heraldlb.io/node1"}}
	update := event.UpdateEvent{ObjectOld: before, ObjectNew: after}
	if !waits.Update(update) {
		t.Error("a new owner is planned immediately")
	}
	after.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	if waits.Update(update) {
		t.Error("a new IP waits")
	}
	if waits.Create(event.CreateEvent{Object: after}) || waits.Delete(event.DeleteEvent{Object: after}) {
		t.Error("a new or deleted Service waits")
	}
}
