// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// NotSyncedError indicates that some kinds cannot be read from the cache. The caller must not plan from such a partial
// view, because the missing objects would look deleted.
type NotSyncedError struct {
	// Waiting are the kinds whose first list has not arrived, sorted.
	Waiting []string
	// Missing are the kinds that the API server does not know, sorted.
	Missing []string
	// Cause is why the last list has failed, if the error is about one kind. It may be nil.
	Cause error
}

// Error implements error.
func (e *NotSyncedError) Error() string {
	var parts []string
	if len(e.Missing) > 0 {
		parts = append(parts, fmt.Sprintf("the API server does not know %s: install the CustomResourceDefinitions; "+
			"reconciliation is paused until then", strings.Join(e.Missing, ", ")))
	}
	if len(e.Waiting) > 0 {
		parts = append(parts, "waiting for the first list of "+strings.Join(e.Waiting, ", "))
	}
	return strings.Join(parts, "; ")
}

// Unwrap returns the Cause.
func (e *NotSyncedError) Unwrap() error { return e.Cause }

// Result builds the return values of a Reconcile method. An unsynced cache or a cancelled context results in a requeue
// instead of an error.
func Result(requeueAfter time.Duration, err error) (reconcile.Result, error) {
	switch {
	case err == nil:
		return reconcile.Result{RequeueAfter: requeueAfter}, nil
	case errors.As(err, new(*NotSyncedError)), errors.Is(err, context.Canceled):
		return reconcile.Result{RequeueAfter: retryFirst}, nil
	}
	return reconcile.Result{}, err
}

// Read lists the given kinds into a snapshot. If some cannot be read, it returns one *NotSyncedError that names them
// all. The objects share memory with the cache, and must not be changed.
func Read(ctx context.Context, c client.Client, kinds []client.Object) (snapshot.Objects, error) {
	var objs snapshot.Objects
	err := forEachKind(kinds, func(kind client.Object) error {
		if cached, ok := c.(*cachedClient); ok {
			if shared, err := cached.cache.share(ctx, kind, &objs); shared {
				return err
			}
		}
		list := NewList(kind, c.Scheme())
		if err := c.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
		Put(&objs, list)
		return nil
	})
	if err != nil {
		return snapshot.Objects{}, err
	}
	return objs, nil
}

// cachedClient is the client of a Manager. It gives Read direct access to the cache.
type cachedClient struct {
	client.Client
	cache *Cache
}

// share is List followed by Put for the kinds that have an object for each Service, and reports false for other kinds.
// Unlike List, it does not copy the objects. That is faster, and lets snapshot.Converter recognize the unchanged ones.
func (c *Cache) share(ctx context.Context, obj client.Object, objs *snapshot.Objects) (shared bool, err error) {
	switch obj.(type) {
	case *corev1.Service:
		objs.Services, err = listShared[*corev1.Service](ctx, c, obj)
	case *discoveryv1.EndpointSlice:
		objs.EndpointSlices, err = listShared[*discoveryv1.EndpointSlice](ctx, c, obj)
	case *v1beta1.ServiceL2Status:
		objs.L2Statuses, err = listShared[*v1beta1.ServiceL2Status](ctx, c, obj)
	default:
		return false, nil
	}
	return true, err
}

// listShared is Cache.List without copies, for a kind that has no tombstones.
func listShared[T client.Object](ctx context.Context, c *Cache, obj client.Object) ([]T, error) {
	kind, err := c.currentKind(ctx, obj)
	if err != nil {
		return nil, err
	}
	return stored[T](kind), nil
}

// stored returns the objects in the store of a kind's informer.
func stored[T client.Object](kind *cachedKind) []T {
	items := kind.informer.GetStore().List()
	objs := make([]T, len(items))
	for i, item := range items {
		objs[i] = item.(T)
	}
	return objs
}

// forEachKind calls read for each kind. It merges their NotSyncedErrors into one, and stops at any other error.
func forEachKind(kinds []client.Object, read func(client.Object) error) error {
	var all NotSyncedError
	for _, kind := range kinds {
		err := read(kind)
		if one, ok := errors.AsType[*NotSyncedError](err); ok {
			all.Missing = append(all.Missing, one.Missing...)
			all.Waiting = append(all.Waiting, one.Waiting...)
		} else if err != nil {
			return err
		}
	}
	if len(all.Missing)+len(all.Waiting) == 0 {
		return nil
	}
	slices.Sort(all.Missing)
	slices.Sort(all.Waiting)
	return &all
}

// Put stores the items of a list in their field of objs. It panics if there is no such field.
func Put(objs *snapshot.Objects, list client.ObjectList) {
	items, err := meta.GetItemsPtr(list)
	utilruntime.Must(err)
	for _, field := range objs.Lists() {
		if field.Adopt(items) {
			return
		}
	}
	panic(fmt.Sprintf("kube: snapshot.Objects has no field for %T", list))
}

// Pointers returns a pointer to each item.
func Pointers[T any](items []T) []*T {
	pointers := make([]*T, len(items))
	for i := range items {
		pointers[i] = &items[i]
	}
	return pointers
}
