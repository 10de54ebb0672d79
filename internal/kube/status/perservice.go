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

// syncReports returns the writes that leave this node with exactly the desired reports of one kind. There is one
// report for each Service, and statusOf returns its status. A report is never updated: an outdated one is deleted, and
// a new one is created, which takes only one request.
func syncReports[T snapshot.Object](speaker Speaker, current, desired []T, statusOf func(T) any) []Write {
	missing := make(map[model.ServiceKey]T, len(desired))
	for _, obj := range desired {
		missing[reportedService(obj)] = obj
	}
	sameStatus := func(a, b T) bool { return equality.Semantic.DeepEqual(statusOf(a), statusOf(b)) }
	byName := func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) }

	var out []Write
	for _, obj := range slices.SortedFunc(slices.Values(current), byName) {
		if obj.GetLabels()[api.LabelNode] != string(speaker.Node) {
			continue // the report of another node
		}
		key := reportedService(obj)
		match, found := missing[key]
		if found && sameOwner(obj.GetOwnerReferences(), match.GetOwnerReferences()) && sameStatus(obj, match) {
			delete(missing, key)
		} else {
			out = append(out, Write{Object: obj, Delete: true})
		}
	}
	for _, obj := range desired {
		if _, isMissing := missing[reportedService(obj)]; isMissing {
			out = append(out, Write{
				Object:    obj,
				Create:    true,
				PatchType: types.MergePatchType,
				Patch:     encode(map[string]any{"status": statusOf(obj)}),
				Complete:  func(created snapshot.Object) bool { return sameStatus(created.(T), obj) },
			})
		}
	}
	return out
}

// reportedService returns the Service that a report is about.
func reportedService(report snapshot.Object) model.ServiceKey {
	labels := report.GetLabels()
	return model.ServiceKey{Namespace: labels[api.LabelServiceNamespace], Name: labels[api.LabelServiceName]}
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
		OwnerReferences: s.Set,
	}
}

// sameOwner compares owner references by UID, because a Pod of the same name may be another one.
func sameOwner(a, b []metav1.OwnerReference) bool {
	return slices.EqualFunc(a, b, func(x, y metav1.OwnerReference) bool { return x.UID == y.UID })
}
