// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// syncReports returns the writes that leave this node with exactly the desired reports of one kind, ServiceL2Status or
// ServiceBGPStatus. There is one report per Service, or per IP if they have separate L2 owners (see model.Part), and
// statusOf returns its status. A report is never updated: an outdated one is deleted, and a new one is created, which
// takes only one request.
func syncReports[T snapshot.Object](speaker Speaker, current, desired []T, statusOf func(T) any) []Write {
	missing := make(map[model.Part]T, len(desired))
	for _, obj := range desired {
		missing[reportedPart(obj)] = obj
	}
	sameStatus := func(a, b T) bool { return equality.Semantic.DeepEqual(statusOf(a), statusOf(b)) }
	byName := func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) }

	var out []Write
	for _, obj := range slices.SortedFunc(slices.Values(current), byName) {
		if obj.GetLabels()[api.LabelNode] != string(speaker.Node) {
			continue // the report of another node
		}
		key := reportedPart(obj)
		match, found := missing[key]
		if found && sameOwner(obj.GetOwnerReferences(), match.GetOwnerReferences()) && sameStatus(obj, match) {
			delete(missing, key)
		} else {
			out = append(out, Write{Object: obj, Delete: true})
		}
	}
	for _, obj := range desired {
		if _, isMissing := missing[reportedPart(obj)]; isMissing {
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

// reportedPart returns what a report is about. Only a ServiceL2Status can be about a single IP.
func reportedPart(report snapshot.Object) model.Part {
	labels := report.GetLabels()
	part := model.ServiceKey{Namespace: labels[api.LabelServiceNamespace], Name: labels[api.LabelServiceName]}.Whole()
	if l2, ok := report.(*v1beta1.ServiceL2Status); ok {
		part.IP = snapshot.ReportedPart(l2).IP
	}
	return part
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
