// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// labelManagedBy has the value chartPoolsManager on the objects that chartPoolReconciler may change.
	labelManagedBy = "app.kubernetes.io/managed-by"
	// chartPoolsManager is also the field manager for server-side apply.
	chartPoolsManager = "herald-controller"
)

// chartPool is a pool that a value of the chart asks for. An L2Advertisement of the same name announces it.
type chartPool struct {
	name string
	// addresses is the pool's spec.addresses. Without any, the pool leases its IPs by DHCP.
	addresses []string
}

// chartPools returns the pools that the options ask for. The static one is first, because Services prefer it.
func (o *Options) chartPools() []chartPool {
	var pools []chartPool
	if len(o.DefaultPool) > 0 {
		pools = append(pools, chartPool{name: "default", addresses: o.DefaultPool})
	}
	if o.DHCPPool {
		pools = append(pools, chartPool{name: "dhcp"})
	}
	return pools
}

// hash returns the value of api.LabelChartValueHash. The addresses themselves would not be a valid label value.
func (p chartPool) hash() string {
	sum := sha256.Sum256([]byte(strings.Join(p.addresses, ",")))
	return hex.EncodeToString(sum[:8])
}

func (p chartPool) pool() *unstructured.Unstructured {
	spec := map[string]any{"addresses": p.addresses}
	if len(p.addresses) == 0 {
		spec = map[string]any{"dhcp": map[string]any{}}
	}
	pool := p.object("IPAddressPool", spec)
	pool.SetLabels(map[string]string{labelManagedBy: chartPoolsManager, api.LabelChartValueHash: p.hash()})
	return pool
}

func (p chartPool) advertisement() *unstructured.Unstructured {
	advertisement := p.object("L2Advertisement", map[string]any{"ipAddressPools": []string{p.name}})
	advertisement.SetLabels(map[string]string{labelManagedBy: chartPoolsManager})
	return advertisement
}

func (p chartPool) object(kind string, spec map[string]any) *unstructured.Unstructured {
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(kind))
	object.SetName(p.name)
	return object
}

// chartPoolReconciler creates the pools of the chart values "addresses" and "dhcp", each with an advertisement. It
// writes a pool again only when its value has changed, so the user may edit both objects, and delete the advertisement.
// It never deletes anything.
//
// The chart cannot contain these objects. Helm cannot create them together with their CRDs, except as hooks. It does
// not roll back hooks, and Helm 3 does not update a custom resource that it adopts from a hook or an earlier release.
type chartPoolReconciler struct {
	client    client.Client
	cache     *kube.Cache
	namespace string
	wanted    []chartPool
	log       *slog.Logger
}

// SetupWithManager registers the reconciler and its watches.
func (r *chartPoolReconciler) SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).
		Named("chartpools").
		WithOptions(kube.Pace{}.Options()).
		WatchesRawSource(r.cache.Source([]client.Object{&v1beta1.IPAddressPool{}}, 0)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *chartPoolReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	objs, err := kube.Read(ctx, r.client, []client.Object{&v1beta1.IPAddressPool{}, &v1beta1.L2Advertisement{}})
	if err != nil {
		return kube.Result(0, err)
	}
	var errs []error
	for _, want := range r.wanted {
		errs = append(errs, r.ensure(ctx, want, objs))
	}
	return kube.Result(0, errors.Join(errs...))
}

// ensure creates a missing pool with its advertisement, and updates a pool that was written for another value.
func (r *chartPoolReconciler) ensure(ctx context.Context, want chartPool, objs snapshot.Objects) error {
	pool, exists := findByName(objs.Pools, want.name)
	if exists && pool.Labels[labelManagedBy] != chartPoolsManager {
		return fmt.Errorf("IPAddressPool %s is defined in the chart values, "+
			"but already exists and is not managed by Herald: remove the value, or label the pool %s=%s",
			want.name, labelManagedBy, chartPoolsManager)
	}
	if exists && pool.Labels[api.LabelChartValueHash] == want.hash() {
		return nil
	}
	// The advertisement is first: once the pool exists, a missing advertisement counts as deleted by the user.
	if _, advertised := findByName(objs.L2Advertisements, want.name); !exists && !advertised {
		if err := r.apply(ctx, want.advertisement()); err != nil {
			return err
		}
	}
	return r.apply(ctx, want.pool())
}

// apply uses server-side apply, because RBAC can limit it to a name even when it creates the object.
func (r *chartPoolReconciler) apply(ctx context.Context, object *unstructured.Unstructured) error {
	object.SetNamespace(r.namespace)
	err := r.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(object),
		client.FieldOwner(chartPoolsManager), client.ForceOwnership)
	if err != nil {
		return fmt.Errorf("write the %s %s from the chart values: %w", object.GetKind(), object.GetName(), err)
	}
	r.log.Info("applied an object from the chart values",
		telemetry.KeyKind, object.GetKind(), telemetry.KeyObject, client.ObjectKeyFromObject(object).String())
	return nil
}

func findByName[T client.Object](objects []T, name string) (found T, ok bool) {
	for _, object := range objects {
		if object.GetName() == name {
			return object, true
		}
	}
	return found, false
}
