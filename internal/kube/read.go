// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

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
		return reconcile.Result{RequeueAfter: RetryFirst}, nil
	}
	return reconcile.Result{}, err
}

// Read returns the objects of the given kinds: those that exist for each Service as tables, and the others as lists.
// If some cannot be read, it returns one *NotSyncedError that names them all. It first waits until the cache reflects
// this component's own writes, which usually takes milliseconds. The objects include tombstones. They share memory with
// the cache, and must not be changed.
func (c *Cache) Read(ctx context.Context, kinds []client.Object) (snapshot.Objects, snapshot.Tables, error) {
	var objs snapshot.Objects
	var tables snapshot.Tables
	err := forEachKind(kinds, func(obj client.Object) error {
		kind, err := c.currentKind(ctx, obj)
		if err == nil {
			kind.table.putInto(&objs, &tables)
		}
		return err
	})
	if err != nil {
		return snapshot.Objects{}, snapshot.Tables{}, err
	}
	return objs, tables, nil
}

// Read is Cache.Read with lists for all kinds, for a reconciler that runs rarely. It works with any client.
func Read(ctx context.Context, c client.Client, kinds []client.Object) (snapshot.Objects, error) {
	if cached, ok := c.(*cachedClient); ok {
		objs, tables, err := cached.cache.Read(ctx, kinds)
		return tables.AddTo(objs), err
	}
	var objs snapshot.Objects
	err := forEachKind(kinds, func(kind client.Object) error {
		list := NewList(kind, c.Scheme())
		if err := c.List(ctx, list); err != nil {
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
