// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
)

// chartConfigMap holds the hash of the release's current values. Only the chart writes it.
const chartConfigMap = "herald-chart-values"

// chartApplyTimeout limits how long applying the chart values can hold up the allocator.
const chartApplyTimeout = time.Minute

// chartKinds returns the kind that each chart value lists.
func chartKinds() map[string]client.Object {
	kinds := map[string]client.Object{}
	for _, list := range new(snapshot.Objects).Configuration() {
		kinds[list.ChartValue] = list.New()
	}
	return kinds
}

// chartObjects maps each chart value that is set to the objects that it lists. An empty list means that the objects
// created for that value must be deleted. A missing key means that they are left alone, so that an upgrade without the
// values file causes no outage.
type chartObjects map[string][]*unstructured.Unstructured

// chartObjects parses o.ChartObjects.
func (o *Options) chartObjects() (chartObjects, error) {
	objects := chartObjects{}
	if o.ChartObjects == "" {
		return objects, nil
	}
	var values map[string][]chartobject.Entry
	if err := json.Unmarshal([]byte(o.ChartObjects), &values); err != nil {
		return nil, fmt.Errorf("parse --chart-objects: %w", err)
	}
	scheme := kube.NewScheme()
	for value, entries := range values {
		kind, ok := chartKinds()[value]
		if !ok {
			return nil, fmt.Errorf("--chart-objects: unknown key %q", value)
		}
		objects[value] = nil
		for _, entry := range entries {
			object := entry.Object(value)
			object.SetGroupVersionKind(kube.KindOf(kind, scheme))
			objects[value] = append(objects[value], object)
		}
	}
	return objects, nil
}

// storedObjects maps each chart value to all objects of its kind in Herald's namespace.
type storedObjects map[string][]snapshot.Object

// chartAction is the type of a chartWrite. Writes happen in this order, so that a new pool exists before another one
// gives up addresses to it, and before an existing advertisement refers to it.
type chartAction int

const (
	chartCreate chartAction = iota
	chartUpdate
	chartDelete
)

// chartWrite is a change that the chart values require.
type chartWrite struct {
	action chartAction
	object *unstructured.Unstructured
}

func (w chartWrite) String() string {
	verbs := [...]string{chartCreate: "create", chartUpdate: "update", chartDelete: "delete"}
	return fmt.Sprintf("%s %s %s", verbs[w.action], w.object.GetKind(), w.object.GetName())
}

// chartObjectReconciler creates, updates and deletes the objects that the chart values define.
// docs/development/decisions/0043-configuration-in-values.md explains why Helm does not.
type chartObjectReconciler struct {
	client     client.Client
	cache      laggingCache
	namespace  string
	wanted     chartObjects
	valuesHash string // see Options.ChartValuesHash
	log        *slog.Logger
	// allocator keeps the allocationReconciler from reading the cache while it is locked.
	allocator sync.Locker

	mu sync.Mutex // guards the state of checkAccepted, below
	// accepted holds the writes that passed a dry run, so that a probe that times out still makes progress.
	accepted    map[string]bool
	allAccepted bool
}

// SetupWithManager registers the reconciler and its watches, unless no value is set.
func (r *chartObjectReconciler) SetupWithManager(mgr ctrl.Manager) error {
	if len(r.wanted) == 0 {
		return nil
	}
	return ctrl.NewControllerManagedBy(mgr).
		Named("chartobjects").
		WithOptions(kube.Pace{}.Options()).
		WatchesRawSource(r.cache.Source(slices.Collect(maps.Values(chartKinds())), 0)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler. Partly applied values can renumber Services, so it writes nothing unless
// all writes pass a dry run, and it stops at the first error.
func (r *chartObjectReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	writes, err := r.plan(ctx)
	if err != nil || len(writes) == 0 {
		return kube.Result(0, err)
	}
	for _, w := range writes {
		if err := r.send(ctx, client.NewDryRunClient(r.client), w); err != nil {
			return kube.Result(0, fmt.Errorf("check the chart values: %s: %w", w, err))
		}
	}
	return kube.Result(0, r.apply(ctx, writes))
}

// apply sends the writes, and pauses the allocator until the cache shows the resulting pools. In between, a range that
// moves from one pool to another can be in neither.
func (r *chartObjectReconciler) apply(ctx context.Context, writes []chartWrite) error {
	r.allocator.Lock()
	defer r.allocator.Unlock()
	ctx, cancel := context.WithTimeout(ctx, chartApplyTimeout)
	defer cancel()
	for _, w := range writes {
		if err := r.send(ctx, r.client, w); err != nil {
			return fmt.Errorf("apply the chart values: %s: %w", w, err)
		}
		key := r.namespace + "/" + w.object.GetName()
		log := r.log.With(telemetry.KeyKind, w.object.GetKind(), telemetry.KeyObject, key)
		if w.action == chartDelete {
			log.Info("deleted an object that was removed from the chart values")
		} else {
			log.Info("applied an object from the chart values")
		}
	}
	return r.cache.CatchUp(ctx, []client.Object{&v1beta1.IPAddressPool{}})
}

// checkAccepted is a readiness check that fails until the API server has accepted each write in a dry run. An invalid
// value therefore stalls the rollout, which Helm and GitOps tools report.
func (r *chartObjectReconciler) checkAccepted(request *http.Request) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.allAccepted || len(r.wanted) == 0 {
		return nil
	}
	err := r.dryRunRemaining(request.Context())
	if err != nil && !errors.As(err, new(*kube.NotSyncedError)) {
		// /readyz withholds the reason.
		r.log.Error("not ready: cannot apply the chart values", telemetry.KeyError, err)
	}
	r.allAccepted = err == nil
	return err
}

func (r *chartObjectReconciler) dryRunRemaining(ctx context.Context) error {
	writes, err := r.plan(ctx)
	if err != nil {
		return err
	}
	for _, w := range writes {
		if r.accepted[w.String()] {
			continue
		}
		if err := r.send(ctx, client.NewDryRunClient(r.client), w); err != nil {
			return fmt.Errorf("%s: %w", w, err)
		}
		r.accepted[w.String()] = true
	}
	return nil
}

// send performs a write, unless this replica's values are out of date.
func (r *chartObjectReconciler) send(ctx context.Context, writer client.Writer, w chartWrite) error {
	if err := r.checkCurrent(ctx); err != nil {
		return err
	}
	object := w.object.DeepCopy() // the client overwrites it with the response
	object.SetNamespace(r.namespace)
	if w.action == chartDelete {
		return client.IgnoreNotFound(writer.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())}))
	}
	// With server-side apply, RBAC can limit even the creation of an object to a name.
	return writer.Apply(ctx, client.ApplyConfigurationFromUnstructured(object),
		client.FieldOwner(chartobject.Manager), client.ForceOwnership)
}

// checkCurrent fails if the release has different values than this replica. During a rolling update, an old replica can
// become the leader after a new one, and must not undo its writes. The client does not cache ConfigMaps.
func (r *chartObjectReconciler) checkCurrent(ctx context.Context) error {
	if r.valuesHash == "" {
		return nil
	}
	var current corev1.ConfigMap
	if err := r.client.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: chartConfigMap}, &current); err != nil {
		return fmt.Errorf("read ConfigMap %s: %w", chartConfigMap, err)
	}
	if current.Data["hash"] != r.valuesHash {
		return fmt.Errorf("this Pod's values do not match ConfigMap %s; waiting for the rollout to replace it",
			chartConfigMap)
	}
	return nil
}

// plan returns the pending writes, in order.
func (r *chartObjectReconciler) plan(ctx context.Context) ([]chartWrite, error) {
	stored, err := r.read(ctx)
	if err != nil {
		return nil, err
	}
	writes := r.deletions(stored)
	for _, value := range slices.Sorted(maps.Keys(r.wanted)) {
		for _, want := range r.wanted[value] {
			pending, err := writesFor(want, stored[value])
			if err != nil {
				return nil, err
			}
			writes = append(writes, pending...)
		}
	}
	slices.SortStableFunc(writes, func(a, b chartWrite) int { return cmp.Compare(a.action, b.action) })
	return writes, nil
}

func (r *chartObjectReconciler) read(ctx context.Context) (storedObjects, error) {
	objs, err := kube.Read(ctx, r.client, slices.Collect(maps.Values(chartKinds())))
	if err != nil {
		return nil, err
	}
	stored := storedObjects{}
	for _, list := range objs.Configuration() {
		stored[list.ChartValue] = list.Items()
	}
	return stored, nil
}

// writesFor returns the write that an object needs, or none if it was last applied from an identical value.
func writesFor(want *unstructured.Unstructured, stored []snapshot.Object) ([]chartWrite, error) {
	found, exists := findByName(stored, want.GetName())
	switch {
	case !exists:
		return []chartWrite{{chartCreate, want}}, nil
	case found.GetLabels()[chartobject.LabelManagedBy] != chartobject.Manager:
		return nil, fmt.Errorf("%s %s already exists and is not managed by the chart; "+
			"remove it from the chart values, or label it %s=%s",
			want.GetKind(), want.GetName(), chartobject.LabelManagedBy, chartobject.Manager)
	case !chartobject.IsCurrent(found, want):
		return []chartWrite{{chartUpdate, want}}, nil
	}
	return nil, nil
}

// deletions returns a write for each object that was removed from its list.
func (r *chartObjectReconciler) deletions(stored storedObjects) []chartWrite {
	var writes []chartWrite
	for _, value := range slices.Sorted(maps.Keys(r.wanted)) {
		for _, object := range stored[value] {
			if !r.wasRemoved(value, object) {
				continue
			}
			removed := &unstructured.Unstructured{}
			removed.SetGroupVersionKind(kube.KindOf(object, r.client.Scheme()))
			removed.SetName(object.GetName())
			removed.SetUID(object.GetUID())
			writes = append(writes, chartWrite{chartDelete, removed})
		}
	}
	return writes
}

func (r *chartObjectReconciler) wasRemoved(value string, object client.Object) bool {
	if !chartobject.CreatedFor(value, object) {
		return false
	}
	_, listed := findByName(r.wanted[value], object.GetName())
	return !listed
}

func findByName[T client.Object](objects []T, name string) (found T, ok bool) {
	for _, object := range objects {
		if object.GetName() == name {
			return object, true
		}
	}
	return found, false
}
