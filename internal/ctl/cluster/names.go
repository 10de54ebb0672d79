// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Names fills the list, and returns the sorted names of its objects. Services count only if they are of type
// LoadBalancer. The namespace applies only to Services. If it is empty, their names have the form NAMESPACE/NAME.
func Names(ctx context.Context, from client.Reader, list client.ObjectList, namespace string) ([]string, error) {
	_, ofServices := list.(*corev1.ServiceList)
	if !ofServices {
		namespace = ""
	}
	if err := from.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return nil, err
	}
	var names []string
	err := meta.EachListItem(list, func(item runtime.Object) error {
		if svc, ok := item.(*corev1.Service); ok && svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
			return nil
		}
		key := client.ObjectKeyFromObject(item.(client.Object))
		if ofServices && namespace == "" {
			names = append(names, key.String())
		} else {
			names = append(names, key.Name)
		}
		return nil
	})
	slices.Sort(names)
	return names, err
}
