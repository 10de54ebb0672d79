// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// edit applies a manifest. isCandidate selects the managers that may be applying it.
func (p *preview) edit(
	ctx context.Context, k *kind, manifest *unstructured.Unstructured, isCandidate func(cluster.Manager) bool,
) Edit {
	id := cluster.IDOf(k.Kind, manifest)
	obj, err := p.admit(ctx, k, manifest, isCandidate)
	if err != nil {
		return Edit{ObjectID: id, Action: Reject, Why: err.Error()}
	}
	stored := p.objects[id]
	edit := Edit{ObjectID: id, Action: Update, Object: obj}
	switch stored := stored.(type) {
	case *corev1.Service:
		edit.Target = p.compareTargets(stored, obj.(*corev1.Service), setsPorts(manifest))
	case *corev1.Node:
		p.checkNodeLabels(stored, obj.(*corev1.Node))
	}
	_, _ = k.strip(obj) // it works in place, and cannot fail
	if err := p.quotas.check(stored, obj); err != nil {
		return Edit{ObjectID: id, Action: Reject, Why: err.Error()}
	}
	if isConfiguration := k.ChartValue != ""; isConfiguration && id.Namespace != p.state.Namespace {
		why := "Herald reads only namespace " + p.state.Namespace + ": set metadata.namespace"
		return Edit{ObjectID: id, Action: Ignore, Why: why}
	}
	if stored == nil {
		edit.Action = Create
	} else if p.sameContent(stored, obj) {
		edit.Action = Keep
	}
	p.store(id, obj)
	return edit
}

// admit returns the object that the API server would store, or its reason for rejecting the manifest.
func (p *preview) admit(
	ctx context.Context, k *kind, manifest *unstructured.Unstructured, isCandidate func(cluster.Manager) bool,
) (snapshot.Object, error) {
	id := cluster.IDOf(k.Kind, manifest)
	if id.Name == "" {
		return nil, errors.New("metadata.name is missing, or is not a string")
	}
	if !p.hasNamespace(id.Namespace) {
		return nil, fmt.Errorf("namespace %q does not exist: create it first", id.Namespace)
	}
	delete(manifest.Object, "status")
	stored := p.objects[id]
	merged, old, err := p.merged(k, manifest, isCandidate)
	if err != nil {
		return nil, err
	}
	obj, err := k.admit(ctx, merged, old)
	if err != nil {
		return nil, err
	}
	if svc, isService := obj.(*corev1.Service); isService {
		previous, _ := stored.(*corev1.Service)
		if err := checkService(svc, previous, setsPorts(manifest)); err != nil {
			return nil, err
		}
	}
	p.setBuiltInDefaults(obj)
	return obj, nil
}

func setsPorts(manifest *unstructured.Unstructured) bool {
	_, isSet, _ := unstructured.NestedFieldNoCopy(manifest.Object, "spec", "ports")
	return isSet
}

func (p *preview) hasNamespace(name string) bool {
	exists := p.objects[cluster.ObjectID{Kind: cluster.KindNamespace, Name: name}] != nil
	return exists || name == "" || name == p.state.Namespace
}

// merged returns the result of merging a manifest into the stored object, and that object. Neither has a status.
func (p *preview) merged(
	k *kind, manifest *unstructured.Unstructured, isCandidate func(cluster.Manager) bool,
) (merged *unstructured.Unstructured, old map[string]any, err error) {
	id := cluster.IDOf(k.Kind, manifest)
	stored := p.objects[id]
	if stored == nil {
		return manifest, nil, nil
	}
	if peer, isPeer := stored.(*v1beta2.BGPPeer); isPeer {
		p.redactPassword(manifest, peer)
	}
	if svc, isService := stored.(*corev1.Service); isService {
		stored = p.withSelector(svc)
	}
	if old, err = runtime.DefaultUnstructuredConverter.ToUnstructured(stored); err != nil {
		return nil, nil, err
	}
	delete(old, "status")
	managers, isKnown := p.managers[id]
	if !isKnown {
		managers = p.assumeManagers(stored, old)
		isCandidate = isApplier
	}
	merged = &unstructured.Unstructured{Object: runtime.DeepCopyJSON(old)}
	if k.Kind == cluster.KindService {
		keepAssignedFields(manifest.Object, old)
	}
	apply(merged.Object, manifest.Object, managers, isCandidate)
	return merged, old, nil
}

// assumeManagers returns the managers of an object for which none are recorded, as in the dumps of earlier versions. It
// assumes that a manifest has set all fields, except on a Node, which the kubelet creates.
func (p *preview) assumeManagers(stored snapshot.Object, fields map[string]any) []cluster.Manager {
	switch stored := stored.(type) {
	case *corev1.Node:
		p.note("A Node has no record of who set its fields, so diff assumes that it loses no label.")
		return nil
	case *corev1.Service:
		if stored.Spec.Type != corev1.ServiceTypeLoadBalancer {
			break // a State never has its managers
		}
		p.note(noManagersNote)
	default:
		p.note(noManagersNote)
	}
	return []cluster.Manager{{Method: cluster.ServerSideApply, Fields: cluster.FieldsOf(fields)}}
}

const noManagersNote = "An object has no record of who set its fields, so diff assumes that its manifest is complete."

// sameContent reports whether an edit has left the labels, the annotations and the spec of an object as they were.
func (p *preview) sameContent(stored, edited snapshot.Object) bool {
	stored = stored.DeepCopyObject().(snapshot.Object)
	p.setBuiltInDefaults(stored)
	return equality.Semantic.DeepEqual(stored.GetLabels(), edited.GetLabels()) &&
		equality.Semantic.DeepEqual(userAnnotations(stored), userAnnotations(edited)) &&
		equality.Semantic.DeepEqual(specOf(stored), specOf(edited))
}

// userAnnotations returns the annotations of an object other than those that the controller writes.
func userAnnotations(obj snapshot.Object) map[string]string {
	annotations := maps.Clone(obj.GetAnnotations())
	delete(annotations, api.AnnotationAllocatedFromPool)
	delete(annotations, api.AnnotationAssignedAt)
	return annotations
}

func specOf(obj snapshot.Object) any {
	return reflect.ValueOf(obj).Elem().FieldByName("Spec").Interface()
}
