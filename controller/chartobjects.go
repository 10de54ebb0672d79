// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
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

// chartKinds returns the kinds that the chart values can define.
func chartKinds() (kinds []client.Object) {
	for _, list := range new(snapshot.Objects).Configuration() {
		kinds = append(kinds, list.New())
	}
	return kinds
}

// chartAction is the type of a chartWrite. Writes happen in this order, so that a new pool exists before another one
// gives up addresses to it, and before an existing advertisement refers to it.
type chartAction int

const (
	chartCreate chartAction = iota
	chartUpdate
	// chartRelabel records that an unchanged entry has moved to another value. It keeps edits made with kubectl.
	chartRelabel
	chartDelete
)

// chartWrite is a change that the chart values require.
type chartWrite struct {
	action chartAction
	object *unstructured.Unstructured
}

func (w chartWrite) String() string {
	verbs := [...]string{chartCreate: "create", chartUpdate: "update", chartRelabel: "label", chartDelete: "delete"}
	return fmt.Sprintf("%s %s %s", verbs[w.action], w.object.GetKind(), w.object.GetName())
}

// chartObjectReconciler creates, updates and deletes the objects that the chart values define.
// docs/development/design.md#configuration-in-chart-values explains why Helm does not.
type chartObjectReconciler struct {
	client     client.Client
	cache      laggingCache
	namespace  string
	wanted     chartobject.Values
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
		WatchesRawSource(r.cache.Source(chartKinds(), 0)).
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
	if w.action == chartRelabel {
		origin, _ := json.Marshal(chartobject.OriginLabels(object)) // cannot fail for strings
		patch := fmt.Appendf(nil, `{"metadata": {"labels": %s}}`, origin)
		return writer.Patch(ctx, object, client.RawPatch(types.MergePatchType, patch))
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
	stored, err := kube.Read(ctx, r.client, chartKinds())
	if err != nil {
		return nil, err
	}
	var writes []chartWrite
	for _, list := range stored.Configuration() {
		kind := kube.KindOf(list.New(), r.client.Scheme())
		objects := list.Items()
		for _, want := range r.wanted.Objects(list.ChartValue) {
			want.SetGroupVersionKind(kind)
			pending, err := writesFor(want, objects)
			if err != nil {
				return nil, err
			}
			writes = append(writes, pending...)
		}
		for _, object := range objects {
			if r.wanted.Deletes(list.ChartValue, object, stored.Pools) {
				writes = append(writes, deletionOf(kind, object))
			}
		}
	}
	slices.SortStableFunc(writes, compareWrites)
	return writes, nil
}

// compareWrites orders writes by action, and then by kind.
func compareWrites(a, b chartWrite) int {
	return cmp.Or(cmp.Compare(a.action, b.action), cmp.Compare(a.object.GetKind(), b.object.GetKind()))
}

// writesFor returns the write that an object needs, or none if it was last applied from an identical value.
func writesFor(want *unstructured.Unstructured, stored []snapshot.Object) ([]chartWrite, error) {
	i := slices.IndexFunc(stored, func(object snapshot.Object) bool { return object.GetName() == want.GetName() })
	if i < 0 {
		return []chartWrite{{chartCreate, want}}, nil
	}
	switch has := labels.Set(stored[i].GetLabels()); {
	case has[chartobject.LabelManagedBy] != chartobject.Manager:
		return nil, fmt.Errorf("%s %s already exists and is not managed by the chart; "+
			"remove it from the chart values, or label it %s=%s",
			want.GetKind(), want.GetName(), chartobject.LabelManagedBy, chartobject.Manager)
	case !chartobject.IsCurrent(stored[i], want):
		return []chartWrite{{chartUpdate, want}}, nil
	case !labels.SelectorFromSet(chartobject.OriginLabels(want)).Matches(has):
		return []chartWrite{{chartRelabel, want}}, nil
	}
	return nil, nil
}

func deletionOf(kind schema.GroupVersionKind, object snapshot.Object) chartWrite {
	removed := &unstructured.Unstructured{}
	removed.SetGroupVersionKind(kind)
	removed.SetName(object.GetName())
	removed.SetUID(object.GetUID())
	return chartWrite{chartDelete, removed}
}
