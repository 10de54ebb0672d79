// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// fakeCache is a client that lists the objects of a snapshot.
type fakeCache struct {
	// Client takes all other requests. It may be nil.
	client.Client
	objs *snapshot.Objects
	// listError returns the error of a list. It may be nil.
	listError func(client.ObjectList) error
}

func (*fakeCache) Scheme() *runtime.Scheme { return kube.NewScheme() }

// List copies the objects of the list's kind.
func (c *fakeCache) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if c.listError != nil && c.listError(list) != nil {
		return c.listError(list)
	}
	items := reflect.ValueOf(list).Elem().FieldByName("Items")
	for _, field := range c.objs.Lists() {
		if field.Kind != items.Type().Elem().Name() {
			continue
		}
		for _, obj := range field.Items() {
			items.Set(reflect.Append(items, reflect.ValueOf(obj).Elem()))
		}
		return nil
	}
	return errors.New("a snapshot has no such kind")
}

// reconcileOnce runs one reconcile.
func reconcileOnce(t *testing.T, r reconcile.Reconciler) (requeueAfter time.Duration, err error) {
	t.Helper()
	result, err := r.Reconcile(t.Context(), ctrl.Request{})
	return result.RequeueAfter, err
}

// TestCachedKindsMatchReadKinds: a kind that is not cached cannot be read, and one that nobody reads wastes memory.
func TestCachedKindsMatchReadKinds(t *testing.T) {
	t.Parallel()
	names := func(objs []client.Object) (out []string) {
		for _, obj := range objs {
			out = append(out, reflect.TypeOf(obj).String())
		}
		slices.Sort(out)
		return out
	}
	cached := slices.Collect(maps.Keys(kube.ControllerSelection(ns)))
	if diff := cmp.Diff(names(allKinds()), names(cached)); diff != "" {
		t.Errorf("kinds (-read +cached):\n%s", diff)
	}
}

// TestAllocationNeedsNoReports: Services get IPs although the CRDs of the speakers' reports are missing.
func TestAllocationNeedsNoReports(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{objs: snapshot.Objects{
		Pools:    []*v1beta1.IPAddressPool{pool("main")},
		Services: []*corev1.Service{service("web", "")},
	}}
	r := newController(f)
	f.client = &fakeCache{objs: &f.objs, listError: func(list client.ObjectList) error {
		switch list.(type) {
		case *v1beta1.ServiceL2StatusList, *v1alpha1.BGPSessionList:
			return &kube.NotSyncedError{Missing: []string{"a report"}}
		}
		return nil
	}}
	if _, err := reconcileOnce(t, r); err != nil || !slices.Contains(f.written, "web") {
		t.Errorf("wrote %v, error %v; want a write to the Service", f.written, err)
	}
}
