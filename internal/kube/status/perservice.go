// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// perService returns the writes that leave exactly the wanted objects of a kind of which a speaker has one for each
// Service that it says something about. An object is never changed: one that is not right any more is replaced by
// another. So the one request that creates it is all that it takes.
func perService[T snapshot.Object](who Speaker, have, want []T, status func(T) any) []Write {
	missing := make(map[model.ServiceKey]T, len(want))
	for _, obj := range want {
		missing[about(obj)] = obj
	}
	says := func(have, want T) bool { return equality.Semantic.DeepEqual(status(have), status(want)) }
	var out []Write
	for _, obj := range slices.SortedFunc(slices.Values(have), func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) }) {
		if obj.GetLabels()[api.LabelNode] != string(who.Node) {
			continue // another node's: not ours to touch
		}
		if w, ok := missing[about(obj)]; ok && sameOwner(obj.GetOwnerReferences(), w.GetOwnerReferences()) && says(obj, w) {
			delete(missing, about(obj))
		} else {
			out = append(out, Write{Object: obj, Delete: true})
		}
	}
	for _, obj := range want {
		if _, ok := missing[about(obj)]; ok {
			out = append(out, Write{
				Object: obj, Create: true, PatchType: types.MergePatchType, Patch: encode(map[string]any{"status": status(obj)}),
				Complete: func(made snapshot.Object) bool { return says(made.(T), obj) },
			})
		}
	}
	return out
}

// about returns the Service that an object is about.
func about(obj snapshot.Object) model.ServiceKey {
	set := obj.GetLabels()
	return model.ServiceKey{Namespace: set[api.LabelServiceNamespace], Name: set[api.LabelServiceName]}
}

// metaOf is the metadata of a new object about a Service.
func (who Speaker) metaOf(generateName, namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		GenerateName: generateName,
		Namespace:    who.Namespace,
		Labels: map[string]string{
			api.LabelNode:             string(who.Node),
			api.LabelServiceName:      name,
			api.LabelServiceNamespace: namespace,
		},
		OwnerReferences: who.Set,
	}
}

// sameOwner compares by UID: a Pod of the same name may be another one.
func sameOwner(a, b []metav1.OwnerReference) bool {
	return slices.EqualFunc(a, b, func(x, y metav1.OwnerReference) bool { return x.UID == y.UID })
}
