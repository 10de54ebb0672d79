// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

const dumpNote = "With a dump, diff assumes that each manifest is complete, and skips CEL rules and admission."

// storedInDump returns the object that a manifest would update, or nil. A dump lacks the previous manifests, so it
// assumes that they set everything but the fields that Kubernetes fills in.
func storedInDump(k *kind, manifest *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	obj := k.known[keyOf(manifest)]
	if obj == nil {
		return nil, nil
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	if err != nil {
		return nil, err
	}
	stored := &unstructured.Unstructured{Object: fields}
	stored.SetGroupVersionKind(manifest.GroupVersionKind())
	if k.Kind == kindNode { // the kubelet creates it
		return stored, nil
	}
	previous := stored.DeepCopy()
	for _, name := range []string{"clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "healthCheckNodePort"} {
		unstructured.RemoveNestedField(previous.Object, "spec", name)
	}
	encoded, err := json.Marshal(map[string]any{
		"metadata": metav1.ObjectMeta{Labels: obj.GetLabels(), Annotations: obj.GetAnnotations()},
		"spec":     previous.Object["spec"],
	})
	if err != nil {
		return nil, err
	}
	path := []string{"metadata", "annotations", corev1.LastAppliedConfigAnnotation}
	return stored, unstructured.SetNestedField(stored.Object, string(encoded), path...)
}

// aliasSharingKeys replaces the sharing keys in the manifests with their aliases in the dump. It learns those from the
// Services that are in both. It returns a note if there are any keys.
func (p *previewer) aliasSharingKeys(objects []*unstructured.Unstructured) (notes []string) {
	services := corev1.SchemeGroupVersion.WithKind(kindService)
	sharingKey := func(obj metav1.Object) (key, annotation string) {
		return snapshot.SharingKey(&corev1.Service{Annotations: obj.GetAnnotations()})
	}
	var sharing []*unstructured.Unstructured
	aliases := map[string]string{}
	for _, obj := range objects {
		key, _ := sharingKey(obj)
		if key == "" || obj.GroupVersionKind() != services {
			continue
		}
		sharing = append(sharing, obj)
		if dumped := p.kinds[services].known[keyOf(obj)]; dumped != nil && aliases[key] == "" {
			aliases[key], _ = sharingKey(dumped)
		}
	}
	for _, obj := range sharing {
		if key, annotation := sharingKey(obj); aliases[key] != "" {
			annotations := obj.GetAnnotations()
			annotations[annotation] = aliases[key]
			obj.SetAnnotations(annotations)
		}
	}
	if len(sharing) == 0 {
		return nil
	}
	return []string{"A dump hides sharing keys, so diff assumes that existing Services keep theirs."}
}
