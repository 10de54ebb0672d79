// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// quotas enforces the ResourceQuotas on the number of Services and IPReservations, by namespace.
type quotas map[string]*namespaceQuotas

type namespaceQuotas struct {
	// hard has the limits of each ResourceQuota, by name.
	hard map[string]corev1.ResourceList
	used map[corev1.ResourceName]int64
}

func (q quotas) in(namespace string) *namespaceQuotas {
	if q[namespace] == nil {
		q[namespace] = &namespaceQuotas{hard: map[string]corev1.ResourceList{}, used: map[corev1.ResourceName]int64{}}
	}
	return q[namespace]
}

// usageOf returns the resources of which an object uses one each. The object may be nil.
func usageOf(obj snapshot.Object) []corev1.ResourceName {
	switch obj := obj.(type) {
	case *v1alpha1.IPReservation:
		return []corev1.ResourceName{"count/ipreservations." + api.GroupHerald}
	case *corev1.Service:
		usage := []corev1.ResourceName{corev1.ResourceServices, "count/services"}
		if obj.Spec.Type == corev1.ServiceTypeLoadBalancer {
			usage = append(usage, corev1.ResourceServicesLoadBalancers)
		}
		return usage
	}
	return nil
}

// record counts an object in place of its previous version, which may be nil.
func (q quotas) record(previous, obj snapshot.Object) {
	namespace := q.in(obj.GetNamespace())
	if quota, isQuota := obj.(*corev1.ResourceQuota); isQuota {
		namespace.hard[quota.Name] = quota.Spec.Hard
	}
	for _, resource := range usageOf(previous) {
		namespace.used[resource]--
	}
	for _, resource := range usageOf(obj) {
		namespace.used[resource]++
	}
}

// check returns an error if an object needs more of a resource than its previous version, and none is left.
func (q quotas) check(previous, obj snapshot.Object) error {
	namespace := q.in(obj.GetNamespace())
	for _, resource := range usageOf(obj) {
		if slices.Contains(usageOf(previous), resource) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(namespace.hard)) {
			limit, isLimited := namespace.hard[name][resource]
			if used := namespace.used[resource]; isLimited && used >= limit.Value() {
				return fmt.Errorf("exceeds ResourceQuota %s: %s is limited to %s, and %d would already be in use",
					name, resource, limit.String(), used)
			}
		}
	}
	return nil
}
