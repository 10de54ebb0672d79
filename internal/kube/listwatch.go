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

// listWatch wraps the ListerWatcher of an informer so that it waits for a missing CRD, and relists after an API server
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

// The time that it takes to open a watch tells whether the API server was unavailable.
const (
	// promptWatchTime is TCP's initial retransmission timeout. A watch that opens faster has not lost a SYN.
	promptWatchTime = time.Second
	// maxShortInterruption is the longest delay that may be attributed to the network, as when a switch reconverges.
	// Anything longer counts as an API server outage.
	maxShortInterruption = 10 * time.Second
)

// errOutage is returned instead of resuming a watch. Like any other error, it makes the informer relist.
var errOutage = errors.New("the API server was unavailable")

// resume reopens a watch at the last version that the informer saw. If the API server was unavailable, it returns
// errOutage to force a relist, whereas client-go would keep retrying the watch.
//
// The reason is that etcd may have been restored from a backup in the meantime. If the informer is at version 900 and
// the cluster is back at 500, the watch is accepted but delivers nothing until the cluster passes 900 again.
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

// atLatestVersion makes a relist request the API server's current state. By default, an informer asks for a version no
// older than the last one it saw, which may not exist after an etcd restore.
func atLatestVersion(o metav1.ListOptions) metav1.ListOptions {
	if o.ResourceVersion != "0" { // the first list may be a little old
		o.ResourceVersion = ""
	}
	return o
}

// retryUntilServed calls try every pollInterval for as long as the CRD is missing or the connection times out. The
// informer's own backoff grows to a minute, which is too slow when Herald and its CRDs are installed together.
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
