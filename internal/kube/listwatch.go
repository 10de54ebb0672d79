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

	"github.com/heraldlb/herald/internal/sleep"
)

// listWatch lists and watches one kind for an informer. It waits until the API server knows the kind, and lists again
// after an outage. connecting is set during each request for a watch, and onListResult is called after each request for a
// list.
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

// The time that it takes to open a watch tells whether the API server was unavailable.
const (
	// promptWatchTime is the time below which no SYN was lost: TCP retransmits the first one after a second.
	promptWatchTime = time.Second
	// maxShortInterruption is the time below which only the network may have been down, as when a switch reconverges.
	maxShortInterruption = 10 * time.Second
)

// errOutage is why a watch is not resumed. The informer then lists again, as after any error.
var errOutage = errors.New("the API server was unavailable")

// resume continues a watch from the version that the informer has seen last. It fails on an outage, which client-go
// would wait out. During an outage etcd may be restored from a backup, and a watch from a version that does not exist
// yet stays silent.
func resume(ctx context.Context, lw cache.ListerWatcherWithContext, o metav1.ListOptions) (watch.Interface, error) {
	started := time.Now()
	w, err := lw.WatchWithContext(ctx, o)
	if errors.Is(err, syscall.ECONNREFUSED) || apierrors.IsTooManyRequests(err) { // it is down, or starting
		return nil, errOutage
	}
	took := time.Since(started)
	if err != nil || took < promptWatchTime {
		return w, err
	}
	// A short interruption of the network must not make a thousand speakers list all Services.
	if took < maxShortInterruption && hasVersion(ctx, lw, o.ResourceVersion) {
		return w, nil
	}
	w.Stop()
	return nil, errOutage
}

// hasVersion reports whether the API server confirms that it has reached a resource version.
func hasVersion(ctx context.Context, lister cache.ListerWithContext, version string) bool {
	list, err := lister.ListWithContext(ctx, metav1.ListOptions{Limit: 1})
	return err == nil && parseVersion(list.(metav1.ListInterface).GetResourceVersion()) >= parseVersion(version)
}

// atLatestVersion makes a list ask for what is there now. An informer asks for the version that it has seen last, or a later
// one, and waits for it, although the API server may have gone back behind it.
func atLatestVersion(o metav1.ListOptions) metav1.ListOptions {
	if o.ResourceVersion != "0" { // the first list may be a little old
		o.ResourceVersion = ""
	}
	return o
}

// retryUntilServed tries again while the API server does not know the kind, or is not reached. An informer would back off
// for up to a minute, too long for somebody who installs everything with one command.
func retryUntilServed[T any](ctx context.Context, onListResult func(error), try func() (T, error)) (T, error) {
	for {
		v, err := try()
		onListResult(err)
		retry := apierrors.IsNotFound(err) || errors.Is(err, syscall.ETIMEDOUT)
		if !retry || !sleep.For(ctx, pollInterval) {
			return v, err
		}
	}
}
