// SPDX-License-Identifier: Apache-2.0

package status

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
)

// patch is the body of a merge patch or a strategic merge patch. A nil value in a map removes the key.
type patch struct {
	Metadata patchMeta `json:"metadata"`
	Status   any       `json:"status,omitempty"`
}

// patchMeta is the metadata of a patch. ResourceVersion and UID are preconditions.
type patchMeta struct {
	ResourceVersion string         `json:"resourceVersion,omitempty"`
	UID             string         `json:"uid,omitempty"`
	Annotations     map[string]any `json:"annotations,omitempty"`
}

// servicePatch returns the write that gives svc the annotations and the status of next, and whether they differ.
func servicePatch(svc, next *corev1.Service) (Write, bool) {
	annotations := annotationChanges(svc.Annotations, next.Annotations)
	status := map[string]any{}
	if !reflect.DeepEqual(svc.Status.LoadBalancer, next.Status.LoadBalancer) {
		status["loadBalancer"] = next.Status.LoadBalancer
	}
	if conditions := conditionChanges(svc.Status.Conditions, next.Status.Conditions); len(conditions) > 0 {
		status["conditions"] = conditions
	}
	if len(annotations)+len(status) == 0 {
		return Write{}, false
	}
	// The UID keeps the patch from being applied to a new Service of the same name.
	p := patch{
		Metadata: patchMeta{ResourceVersion: svc.ResourceVersion, UID: string(svc.UID), Annotations: annotations},
	}
	if len(status) > 0 {
		p.Status = status
	}
	return Write{Object: svc, PatchType: types.StrategicMergePatchType, Patch: encode(p)}, true
}

// annotationChanges returns the merge patch between two sets of annotations.
func annotationChanges(before, after map[string]string) map[string]any {
	changes := map[string]any{}
	for name := range before {
		if _, stays := after[name]; !stays {
			changes[name] = nil
		}
	}
	for name, value := range after {
		if before[name] != value {
			changes[name] = value
		}
	}
	return changes
}

// conditionChanges returns the strategic merge patch between two lists of conditions. It names only those that
// differ, because other controllers write conditions too, and the cache leaves theirs out.
func conditionChanges(before, after []metav1.Condition) []any {
	var changes []any
	for _, c := range after {
		if old := meta.FindStatusCondition(before, c.Type); old == nil || *old != c {
			changes = append(changes, c)
		}
	}
	for _, c := range before {
		if meta.FindStatusCondition(after, c.Type) == nil {
			changes = append(changes, map[string]string{"$patch": "delete", "type": c.Type})
		}
	}
	return changes
}

// editableCopy returns a shallow copy of a Service whose annotations and conditions may be changed.
func editableCopy(svc *corev1.Service) *corev1.Service {
	next := *svc
	next.Annotations = map[string]string{}
	maps.Copy(next.Annotations, svc.Annotations)
	next.Status.Conditions = slices.Clone(svc.Status.Conditions)
	return &next
}

// OwnCondition reports whether a condition of a Service is Herald's.
func OwnCondition(c metav1.Condition) bool {
	domain, _, _ := strings.Cut(c.Type, "/")
	return domain == api.GroupHerald || strings.HasSuffix(domain, "."+api.GroupHerald)
}
