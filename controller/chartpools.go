// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// labelManagedBy has the value chartPoolsManager on the objects that chartPools may change.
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

// chartPools creates the pools of the chart values "addresses" and "dhcp" and their advertisements, and keeps the
// addresses as the values say. Other fields are the user's. It never deletes anything.
//
// The chart cannot contain these objects. Helm cannot create them together with their CRDs, except as hooks. It does
// not roll back hooks, and Helm 3 does not update a custom resource that it adopts from a hook or an earlier release.
type chartPools struct {
	namespace string
	wanted    []chartPool
	cluster   reader
	client    client.Client
	log       *slog.Logger
}

func (c *chartPools) loop(trigger latest.Signal) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Signal: trigger, Sync: c.reconcile, Logger: c.log})
}

// reconcile is the Sync function of the loop.
func (c *chartPools) reconcile(ctx context.Context) (requeueAfter time.Duration, err error) {
	objs, err := c.cluster.Read(ctx)
	if err != nil {
		return 0, err
	}
	var errs []error
	for _, want := range c.wanted {
		errs = append(errs, c.ensure(ctx, want, objs))
	}
	return 0, errors.Join(errs...)
}

// ensure writes the pool and its advertisement, if they are not as wanted.
func (c *chartPools) ensure(ctx context.Context, want chartPool, objs snapshot.Objects) error {
	pool, exists := findByName(objs.Pools, want.name)
	if exists && pool.Labels[labelManagedBy] != chartPoolsManager {
		return fmt.Errorf("the chart values ask for the IPAddressPool %s, but somebody else has created it: "+
			"remove the value, or give the pool the label %s=%s", want.name, labelManagedBy, chartPoolsManager)
	}
	if !exists || !slices.Equal(pool.Spec.Addresses, want.addresses) {
		if err := c.apply(ctx, "IPAddressPool", want.name, want.spec()); err != nil {
			return err
		}
	}
	if _, advertised := findByName(objs.L2Advertisements, want.name); advertised {
		return nil
	}
	return c.apply(ctx, "L2Advertisement", want.name, map[string]any{"ipAddressPools": []string{want.name}})
}

// apply uses server-side apply, because RBAC can limit it to a name even when it creates the object.
func (c *chartPools) apply(ctx context.Context, kind, name string, spec map[string]any) error {
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(kind))
	object.SetNamespace(c.namespace)
	object.SetName(name)
	object.SetLabels(map[string]string{labelManagedBy: chartPoolsManager})
	err := c.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(object),
		client.FieldOwner(chartPoolsManager), client.ForceOwnership)
	if err != nil {
		return fmt.Errorf("write the %s %s that the chart values ask for: %w", kind, name, err)
	}
	c.log.Info("wrote an object that the chart values ask for", "kind", kind, "name", name)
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
