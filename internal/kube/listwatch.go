// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// listWatch lists and watches one kind for an informer. It waits until the API server knows the kind, and lists again
// after an outage. connecting is set during each request for a watch, and answered is called after each request for a
// list.
func listWatch(lw cache.ListerWatcherWithContext, connecting *atomic.Bool, answered func(error)) *cache.ListWatch {
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return untilKnown(ctx, answered, func() (runtime.Object, error) {
				return lw.ListWithContext(ctx, current(o))
			})
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			connecting.Store(true)
			defer connecting.Store(false)
			if o.SendInitialEvents == nil {
				return resume(ctx, lw, o)
			}
			return untilKnown(ctx, answered, func() (watch.Interface, error) { // a streaming list
				return lw.WatchWithContext(ctx, current(o))
			})
		},
	}
}

// errOutage means that the API server has refused the connection for a watch, or has not responded in time.
var errOutage = errors.New("the API server was unavailable")

// resume continues a watch from the version that the informer has seen last. It fails on an outage, which client-go
// would wait out, and the informer then lists again as after any error. During an outage etcd may be restored from a
// backup, and a watch from a version that does not exist yet stays silent.
func resume(ctx context.Context, lw cache.WatcherWithContext, o metav1.ListOptions) (watch.Interface, error) {
	started := time.Now()
	w, err := lw.WatchWithContext(ctx, o)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil, errOutage
	case err == nil && time.Since(started) >= requestTimeout:
		w.Stop()
		return nil, errOutage
	}
	return w, err
}

// current makes a list ask for what is there now. An informer asks for the version that it has seen last, or a later
// one, and waits for it, although the API server may have gone back behind it.
func current(o metav1.ListOptions) metav1.ListOptions {
	if o.ResourceVersion != "0" { // the first list may be a little old
		o.ResourceVersion = ""
	}
	return o
}

// untilKnown tries again while the API server does not know the kind, or is not reached. An informer would back off
// for up to a minute, too long for somebody who installs everything with one command.
func untilKnown[T any](ctx context.Context, answered func(error), try func() (T, error)) (T, error) {
	for {
		v, err := try()
		answered(err)
		retry := apierrors.IsNotFound(err) || errors.Is(err, syscall.ETIMEDOUT)
		if !retry || !sleep(ctx, pollInterval) {
			return v, err
		}
	}
}
