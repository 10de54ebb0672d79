// SPDX-License-Identifier: Apache-2.0

package status

import (
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// reportKind describes ServiceL2Status or ServiceBGPStatus. T is the object, and S is its status.
type reportKind[T snapshot.Object, S any] struct {
	statusOf func(T) *S
	// partOf returns what a report is about.
	partOf    func(*S) model.Part
	newObject func(*S) T
}

// sync returns the writes that leave this node with exactly the desired reports. There is one report per Service, or
// per IP if they have separate L2 owners (see model.Part). A report is never updated: an outdated one is deleted, and a
// new one is created, which takes only one request.
func (k reportKind[T, S]) sync(speaker Speaker, current []T, desired []S) []Write {
	missing := make(map[model.Part]*S, len(desired))
	for i := range desired {
		missing[k.partOf(&desired[i])] = &desired[i]
	}
	byName := func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) }

	var out []Write
	for _, obj := range slices.SortedFunc(slices.Values(current), byName) {
		labels := obj.GetLabels()
		if labels[api.LabelNode] != string(speaker.Node) {
			continue // the report of another node
		}
		part := k.partOf(k.statusOf(obj))
		labeled := model.ServiceKey{Namespace: labels[api.LabelServiceNamespace], Name: labels[api.LabelServiceName]}
		sameMeta := labeled == part.Service && sameOwner(obj.GetOwnerReferences(), speaker.DaemonSet)
		if status := missing[part]; status != nil && sameMeta && k.hasStatus(obj, status) {
			delete(missing, part)
		} else {
			out = append(out, Write{Object: obj, Delete: true})
		}
	}
	for i := range desired {
		if status := &desired[i]; missing[k.partOf(status)] != nil {
			out = append(out, Write{
				Object:    k.newObject(status),
				Create:    true,
				PatchType: types.MergePatchType,
				Patch:     encode(map[string]any{"status": status}),
				Complete:  func(created snapshot.Object) bool { return k.hasStatus(created.(T), status) },
			})
		}
	}
	return out
}

// hasStatus reports whether an object has a status. The first test is much faster, and the second one also accepts an
// empty list for a missing one.
func (k reportKind[T, S]) hasStatus(obj T, status *S) bool {
	return reflect.DeepEqual(k.statusOf(obj), status) || equality.Semantic.DeepEqual(k.statusOf(obj), status)
}

// reportMeta returns the metadata of a new report about the Service with the given namespace and name.
func (s Speaker) reportMeta(generateName, namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		GenerateName: generateName,
		Namespace:    s.Namespace,
		Labels: map[string]string{
			api.LabelNode:             string(s.Node),
			api.LabelServiceName:      name,
			api.LabelServiceNamespace: namespace,
		},
		OwnerReferences: s.DaemonSet,
	}
}

// sameOwner compares owner references by UID, because an owner may have been recreated with the same name.
func sameOwner(a, b []metav1.OwnerReference) bool {
	return slices.EqualFunc(a, b, func(x, y metav1.OwnerReference) bool { return x.UID == y.UID })
}
