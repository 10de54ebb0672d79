// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
)

// Kind is a kind of object that users name on the command line.
type Kind int

// The kinds whose names the shell can complete.
const (
	Services Kind = iota // of type LoadBalancer
	Namespaces
	Nodes
	Pools
	Peers
)

// newList returns an empty list of the kind.
func (k Kind) newList() client.ObjectList {
	return [...]client.ObjectList{
		Services:   &corev1.ServiceList{},
		Namespaces: &corev1.NamespaceList{},
		Nodes:      &corev1.NodeList{},
		Pools:      &v1beta1.IPAddressPoolList{},
		Peers:      &v1beta2.BGPPeerList{},
	}[k]
}

// Names returns the sorted names of all objects of one kind, from a single list. The namespace applies only to
// Services. If it is empty, their names have the form NAMESPACE/NAME.
func Names(ctx context.Context, from client.Reader, kind Kind, namespace string) ([]string, error) {
	if kind != Services {
		namespace = ""
	}
	list := kind.newList()
	if err := from.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return nil, err
	}
	var names []string
	err := meta.EachListItem(list, func(item runtime.Object) error {
		if svc, ok := item.(*corev1.Service); ok && svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
			return nil
		}
		key := client.ObjectKeyFromObject(item.(client.Object))
		if kind == Services && namespace == "" {
			names = append(names, key.String())
		} else {
			names = append(names, key.Name)
		}
		return nil
	})
	slices.Sort(names)
	return names, err
}
