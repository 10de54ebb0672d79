// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/sleep"
)

// listWatch wraps the ListerWatcher of a reflector so that it waits for a missing CRD, and relists after an API server
// outage. connecting is true while a watch is being opened. onListResult receives the result of each list request.
func listWatch(lw cache.ListerWatcherWithContext, connecting *atomic.Bool, onListResult func(error)) *cache.ListWatch {
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return retryUntilServed(ctx, onListResult, func() (runtime.Object, error) {
				return lw.ListWithContext(ctx, atLatestVersion(o))
			})
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			connecting.Store(true)
			defer connecting.Store(false)
			if o.SendInitialEvents == nil {
				return resume(ctx, lw, o)
			}
			return retryUntilServed(ctx, onListResult, func() (watch.Interface, error) { // a streaming list
				return lw.WatchWithContext(ctx, atLatestVersion(o))
			})
		},
	}
}

// clientListWatch lists and watches the selected objects of a kind.
func clientListWatch(c client.WithWatch, kind client.Object, selection ctrlcache.ByObject) *cache.ListWatch {
	options := func(o metav1.ListOptions) *client.ListOptions {
		selected := selectors(selection)
		selected.Raw = &o
		selected.Limit = o.Limit
		selected.Continue = o.Continue
		return selected
	}
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			list := NewList(kind, c.Scheme())
			return list, c.List(ctx, list, options(o))
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return c.Watch(ctx, NewList(kind, c.Scheme()), options(o))
		},
	}
}

// atLatestVersion makes a relist request the API server's current state. By default, a reflector asks for a version no
// older than the last one it saw, which may not exist after an etcd restore.
func atLatestVersion(o metav1.ListOptions) metav1.ListOptions {
	if o.ResourceVersion != "0" { // the first list may be a little old
		o.ResourceVersion = ""
	}
	return o
}

// retryUntilServed calls try every PollInterval for as long as the CRD is missing or the API server is unreachable.
// The reflector's own backoff grows to a minute, which is too slow when Herald and its CRDs are installed together, or
// when a node's link comes back.
func retryUntilServed[T any](ctx context.Context, onListResult func(error), try func() (T, error)) (T, error) {
	for {
		v, err := try()
		onListResult(err)
		retry := apierrors.IsNotFound(err) || isUnreachable(err)
		if !retry || !sleep.For(ctx, PollInterval) {
			return v, err
		}
	}
}

// isUnreachable reports whether a request has failed without reaching the API server's host.
func isUnreachable(err error) bool {
	noRoute := errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
	return noRoute || errors.Is(err, syscall.ETIMEDOUT)
}
