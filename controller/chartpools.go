// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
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

func (p chartPool) spec() map[string]any {
	if len(p.addresses) == 0 {
		return map[string]any{"dhcp": map[string]any{}}
	}
	return map[string]any{"addresses": p.addresses}
}

// chartPoolReconciler creates the pools of the chart values "addresses" and "dhcp" and their advertisements, and keeps
// the addresses as the values say. Other fields are the user's. It never deletes anything.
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
		Watches(&v1beta1.IPAddressPool{}, kube.Enqueue(0)).
		Watches(&v1beta1.L2Advertisement{}, kube.Enqueue(0)).
		WatchesRawSource(r.cache.StateChanges()).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *chartPoolReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	objs, err := kube.Read(ctx, r.client, []client.Object{&v1beta1.IPAddressPool{}, &v1beta1.L2Advertisement{}}, nil)
	if err != nil {
		return kube.Result(0, err)
	}
	var errs []error
	for _, want := range r.wanted {
		errs = append(errs, r.ensure(ctx, want, objs))
	}
	return kube.Result(0, errors.Join(errs...))
}

// ensure writes the pool and its advertisement, if they are not as wanted.
func (r *chartPoolReconciler) ensure(ctx context.Context, want chartPool, objs snapshot.Objects) error {
	pool, exists := findByName(objs.Pools, want.name)
	if exists && pool.Labels[labelManagedBy] != chartPoolsManager {
		return fmt.Errorf("the chart values ask for the IPAddressPool %s, but somebody else has created it: "+
			"remove the value, or give the pool the label %s=%s", want.name, labelManagedBy, chartPoolsManager)
	}
	if !exists || !slices.Equal(pool.Spec.Addresses, want.addresses) {
		if err := r.apply(ctx, "IPAddressPool", want.name, want.spec()); err != nil {
			return err
		}
	}
	if _, advertised := findByName(objs.L2Advertisements, want.name); advertised {
		return nil
	}
	return r.apply(ctx, "L2Advertisement", want.name, map[string]any{"ipAddressPools": []string{want.name}})
}

// apply uses server-side apply, because RBAC can limit it to a name even when it creates the object.
func (r *chartPoolReconciler) apply(ctx context.Context, kind, name string, spec map[string]any) error {
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(kind))
	object.SetNamespace(r.namespace)
	object.SetName(name)
	object.SetLabels(map[string]string{labelManagedBy: chartPoolsManager})
	err := r.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(object),
		client.FieldOwner(chartPoolsManager), client.ForceOwnership)
	if err != nil {
		return fmt.Errorf("write the %s %s that the chart values ask for: %w", kind, name, err)
	}
	r.log.Info("wrote an object that the chart values ask for", "kind", kind, "name", name)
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
