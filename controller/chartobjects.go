// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/telemetry"
)

// The chart values that list configuration objects.
const (
	valuePools             = "ipAddressPools"
	valueL2Advertisements  = "l2Advertisements"
	valueBGPAdvertisements = "bgpAdvertisements"
	valuePeers             = "bgpPeers"
	valueBFDProfiles       = "bfdProfiles"
	valueCommunities       = "communities"
)

// chartKinds returns the kind that each chart value lists.
func chartKinds() map[string]client.Object {
	return map[string]client.Object{
		valuePools:             &v1beta1.IPAddressPool{},
		valueL2Advertisements:  &v1beta1.L2Advertisement{},
		valueBGPAdvertisements: &v1beta1.BGPAdvertisement{},
		valuePeers:             &v1beta2.BGPPeer{},
		valueBFDProfiles:       &v1beta1.BFDProfile{},
		valueCommunities:       &v1beta1.Community{},
	}
}

// chartEntry is an item of a chart value such as ipAddressPools.
type chartEntry struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
	Spec   map[string]any    `json:"spec"`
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
	var values map[string][]chartEntry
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
			object := entry.object(value)
			object.SetGroupVersionKind(kube.KindOf(kind, scheme))
			object.SetNamespace(o.Namespace)
			objects[value] = append(objects[value], object)
		}
	}
	return objects, nil
}

func (e chartEntry) object(value string) *unstructured.Unstructured {
	text, _ := json.Marshal(e) // cannot fail: the entry was decoded from JSON
	sum := sha256.Sum256(text)
	labels := map[string]string{}
	maps.Copy(labels, e.Labels)
	labels[labelManagedBy] = chartPoolsManager
	labels[api.LabelChartValue] = value
	labels[api.LabelChartValueHash] = hex.EncodeToString(sum[:8])

	spec := map[string]any{} // never null
	maps.Copy(spec, e.Spec)
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetName(e.Name)
	object.SetLabels(labels)
	return object
}

// all returns the objects of all values, in a stable order.
func (c chartObjects) all() []*unstructured.Unstructured {
	var all []*unstructured.Unstructured
	for _, value := range slices.Sorted(maps.Keys(c)) {
		all = append(all, c[value]...)
	}
	return all
}

// storedObjects maps each chart value to all objects of its kind in Herald's namespace.
type storedObjects map[string][]client.Object

// chartObjectReconciler creates, updates and deletes the objects that chart values such as ipAddressPools list.
// docs/decisions/0043-configuration-in-values.md explains why Helm does not.
type chartObjectReconciler struct {
	client client.Client
	cache  *kube.Cache
	wanted chartObjects
	// shortcuts belong to chartPoolReconciler, even if a list contained them before.
	shortcuts []chartPool
	log       *slog.Logger

	mu sync.Mutex // guards unchecked
	// unchecked are the objects that checkAccepted has not yet seen the API server accept.
	unchecked []*unstructured.Unstructured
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

// Reconcile implements reconcile.Reconciler.
func (r *chartObjectReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	stored, err := r.read(ctx)
	if err != nil {
		return kube.Result(0, err)
	}
	var errs []error
	upToDate := true
	for _, want := range r.wanted.all() {
		if stored.contains(want) {
			continue
		}
		upToDate = false
		if err := r.apply(ctx, want, stored); err != nil {
			errs = append(errs, err)
			continue
		}
		r.log.Info("applied an object from the chart values",
			telemetry.KeyKind, want.GetKind(), telemetry.KeyObject, client.ObjectKeyFromObject(want).String())
	}
	// A removed object may have been renamed, so it stays until all listed objects exist. Each write causes another
	// reconcile.
	if !upToDate {
		return kube.Result(0, errors.Join(errs...))
	}
	return kube.Result(0, r.prune(ctx, stored))
}

// checkAccepted is a readiness check that fails until the API server has accepted each object in a dry run. Invalid
// values therefore stall the rollout, which Helm and GitOps tools report, while the previous leader keeps running.
func (r *chartObjectReconciler) checkAccepted(request *http.Request) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unchecked) == 0 {
		return nil
	}
	stored, err := r.read(request.Context())
	if err != nil {
		return err
	}
	r.unchecked = slices.DeleteFunc(r.unchecked, stored.contains)
	for len(r.unchecked) > 0 {
		if err := r.apply(request.Context(), r.unchecked[0], stored, client.DryRunAll); err != nil {
			// /readyz withholds the reason.
			r.log.Error("not ready: cannot apply the chart values", telemetry.KeyError, err)
			return err
		}
		r.unchecked = r.unchecked[1:]
	}
	return nil
}

func (r *chartObjectReconciler) read(ctx context.Context) (storedObjects, error) {
	objs, err := kube.Read(ctx, r.client, slices.Collect(maps.Values(chartKinds())))
	if err != nil {
		return nil, err
	}
	return storedObjects{
		valuePools:             asClientObjects(objs.Pools),
		valueL2Advertisements:  asClientObjects(objs.L2Advertisements),
		valueBGPAdvertisements: asClientObjects(objs.BGPAdvertisements),
		valuePeers:             asClientObjects(objs.Peers),
		valueBFDProfiles:       asClientObjects(objs.BFDProfiles),
		valueCommunities:       asClientObjects(objs.Communities),
	}, nil
}

func asClientObjects[T client.Object](typed []T) []client.Object {
	objects := make([]client.Object, 0, len(typed))
	for _, object := range typed {
		objects = append(objects, object)
	}
	return objects
}

// contains reports whether the object exists and was last applied from an identical entry.
func (s storedObjects) contains(want *unstructured.Unstructured) bool {
	labels := want.GetLabels()
	found, ok := findByName(s[labels[api.LabelChartValue]], want.GetName())
	return ok && found.GetLabels()[api.LabelChartValueHash] == labels[api.LabelChartValueHash]
}

// apply writes an object with server-side apply, unless someone else manages it.
func (r *chartObjectReconciler) apply(
	ctx context.Context,
	want *unstructured.Unstructured,
	stored storedObjects,
	options ...client.ApplyOption,
) error {
	value := want.GetLabels()[api.LabelChartValue]
	found, exists := findByName(stored[value], want.GetName())
	if exists && found.GetLabels()[labelManagedBy] != chartPoolsManager {
		return fmt.Errorf("%s: %s %s already exists and is not managed by the chart; "+
			"remove it from the values, or label it %s=%s",
			value, want.GetKind(), want.GetName(), labelManagedBy, chartPoolsManager)
	}
	options = append(options, client.FieldOwner(chartPoolsManager), client.ForceOwnership)
	// The client overwrites its argument with the response.
	if err := r.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(want.DeepCopy()), options...); err != nil {
		return fmt.Errorf("%s: apply %s %s: %w", value, want.GetKind(), want.GetName(), err)
	}
	return nil
}

// prune deletes the objects that were removed from their list.
func (r *chartObjectReconciler) prune(ctx context.Context, stored storedObjects) error {
	var errs []error
	for _, value := range slices.Sorted(maps.Keys(r.wanted)) {
		for _, object := range stored[value] {
			if r.wasRemoved(value, object) {
				errs = append(errs, r.remove(ctx, object.DeepCopyObject().(client.Object)))
			}
		}
	}
	return errors.Join(errs...)
}

func (r *chartObjectReconciler) wasRemoved(value string, object client.Object) bool {
	labels := object.GetLabels()
	if labels[labelManagedBy] != chartPoolsManager || labels[api.LabelChartValue] != value {
		return false
	}
	hasShortcuts := value == valuePools || value == valueL2Advertisements
	if hasShortcuts && slices.ContainsFunc(r.shortcuts, func(p chartPool) bool { return p.name == object.GetName() }) {
		return false
	}
	_, listed := findByName(r.wanted[value], object.GetName())
	return !listed
}

func (r *chartObjectReconciler) remove(ctx context.Context, object client.Object) error {
	kind := kube.KindOf(object, r.client.Scheme()).Kind
	if err := r.client.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())}); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("delete %s %s: %w", kind, object.GetName(), err))
	}
	r.log.Info("deleted an object that was removed from the chart values",
		telemetry.KeyKind, kind, telemetry.KeyObject, client.ObjectKeyFromObject(object).String())
	return nil
}
