// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Release is what Herald's own rendered chart changes.
type Release struct {
	// LBClass, IgnoreExcludeLB, DrainOnCordon and NoSpeakers replace the fields of the State.
	LBClass         string
	IgnoreExcludeLB bool
	DrainOnCordon   bool
	NoSpeakers      bool
	// Speaker has the fields of the speakers' Pod spec that select nodes. It is nil if the manifests lack them.
	Speaker *corev1.PodSpec
	// RestartsSpeakers means that the running speakers are replaced.
	RestartsSpeakers bool
	// Edits are what the controller does with the objects in the chart values. It pauses the allocator meanwhile.
	Edits []Edit
}

// templateOf returns the Pod template and the arguments of a component, if obj is Herald's workload of that kind for
// it.
func templateOf(obj *unstructured.Unstructured, kind, component string) (*corev1.PodTemplateSpec, cluster.Args) {
	if obj.GroupVersionKind() != appsv1.SchemeGroupVersion.WithKind(kind) {
		return nil, nil
	}
	fields, _, _ := unstructured.NestedMap(obj.Object, "spec", "template")
	template := &corev1.PodTemplateSpec{}
	if runtime.DefaultUnstructuredConverter.FromUnstructured(fields, template) != nil {
		return nil, nil
	}
	args, isHerald := cluster.ComponentArgs(obj, &template.Spec, component)
	if !isHerald {
		return nil, nil
	}
	return template, args
}

func isControllerDeployment(obj *unstructured.Unstructured) bool {
	template, _ := templateOf(obj, cluster.KindDeployment, api.ComponentController)
	return template != nil
}

// unchangedRelease returns a Release with the flags that Herald runs with.
func (p *preview) unchangedRelease() *Release {
	return &Release{
		LBClass:         p.state.LBClass,
		IgnoreExcludeLB: p.state.IgnoreExcludeLB,
		DrainOnCordon:   p.state.DrainOnCordon,
		NoSpeakers:      p.state.NoSpeakers,
	}
}

// addRelease reads the flags of Herald's workloads, if they are among the manifests.
func (p *preview) addRelease(ctx context.Context, manifests []*unstructured.Unstructured) error {
	release := p.unchangedRelease()
	var controller *unstructured.Unstructured
	for _, obj := range manifests {
		isOwn := obj.GetNamespace() == p.state.Namespace
		if template, args := templateOf(obj, cluster.KindDaemonSet, api.ComponentSpeaker); template != nil && isOwn {
			p.applySpeakers(release, obj, template)
			p.checkFlags(args)
			release.DrainOnCordon = args.Bool("drain-on-cordon", false)
			release.IgnoreExcludeLB = args.Bool("ignore-exclude-lb", false)
			p.changes.Release = release
		}
		switch {
		case !isControllerDeployment(obj):
		case isOwn:
			controller = obj
		default:
			why := "Herald runs in another namespace: render the chart with --namespace " + p.state.Namespace
			id := cluster.IDOf(obj.GetKind(), obj)
			p.changes.Edits = append(p.changes.Edits, Edit{ObjectID: id, Action: Ignore, Why: why})
		}
	}
	if controller == nil {
		return nil
	}
	_, args := templateOf(controller, cluster.KindDeployment, api.ComponentController)
	text, _ := args.Value("chart-objects")
	values, err := chartobject.Parse(text)
	if err != nil {
		return fmt.Errorf("read Deployment %s: %w", controller.GetName(), err)
	}
	release.LBClass, _ = args.Value("lb-class")
	release.IgnoreExcludeLB = args.Bool("ignore-exclude-lb", false)
	release.NoSpeakers = args.Bool("no-speakers", false)
	release.Edits = p.applyValues(ctx, values)
	p.changes.Release = release
	return nil
}

// applyValues does what the controller does with the chart values. If any object is rejected, it writes nothing.
func (p *preview) applyValues(ctx context.Context, values chartobject.Values) (edits []Edit) {
	var pools []*v1beta1.IPAddressPool
	for _, obj := range p.stored(snapshot.KindPool) {
		pools = append(pools, obj.(*v1beta1.IPAddressPool))
	}
	for _, list := range p.state.Configuration() {
		for _, obj := range p.stored(list.Kind) {
			if values.Deletes(list.ChartValue, obj, pools) {
				edits = append(edits, p.delete(cluster.IDOf(list.Kind, obj), "the chart values no longer define it"))
			}
		}
		for _, want := range values.Objects(list.ChartValue) {
			edits = append(edits, p.applyEntry(ctx, p.kinds.byName[list.Kind], want))
		}
	}
	rejected := slices.DeleteFunc(slices.Clone(edits), func(e Edit) bool { return e.Action != Reject })
	if len(rejected) > 0 {
		return rejected
	}
	return edits
}

// applyEntry applies an object of the chart values.
func (p *preview) applyEntry(ctx context.Context, k *kind, want *unstructured.Unstructured) Edit {
	want.SetGroupVersionKind(k.gvk)
	want.SetNamespace(p.state.Namespace)
	id := cluster.IDOf(k.Kind, want)
	stored := p.objects[id]
	if stored != nil && stored.GetLabels()[chartobject.LabelManagedBy] != chartobject.Manager {
		why := fmt.Sprintf("it already exists and is not managed by the chart: remove it from the values, "+
			"or label it %s=%s", chartobject.LabelManagedBy, chartobject.Manager)
		return Edit{ObjectID: id, Action: Reject, Why: why}
	}
	if stored != nil && chartobject.IsCurrent(stored, want) { // manual edits are kept until the entry changes
		return Edit{ObjectID: id, Action: Keep, Object: stored}
	}
	// The values have floating-point numbers, where the API server would decode integers.
	manifest := &unstructured.Unstructured{}
	encoded, err := want.MarshalJSON()
	if err := errors.Join(err, utiljson.Unmarshal(encoded, &manifest.Object)); err != nil {
		return Edit{ObjectID: id, Action: Reject, Why: err.Error()}
	}
	return p.edit(ctx, k, manifest, isController)
}

// stored returns the objects of a kind, sorted by namespace and name.
func (p *preview) stored(kind string) (objects []snapshot.Object) {
	for id, obj := range p.objects {
		if id.Kind == kind {
			objects = append(objects, obj)
		}
	}
	slices.SortFunc(objects, func(a, b snapshot.Object) int {
		return cluster.IDOf(kind, a).Compare(cluster.IDOf(kind, b))
	})
	return objects
}
