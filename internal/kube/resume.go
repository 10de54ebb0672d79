// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"net/http/httptrace"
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

const (
	// promptWatchTime is TCP's initial retransmission timeout. A watch that opens faster has not lost a SYN.
	promptWatchTime = time.Second
	// maxShortInterruption is the longest delay in reaching the API server that may be attributed to the network, as
	// when a switch reconverges. Anything longer counts as an API server outage.
	maxShortInterruption = 10 * time.Second
)

// errOutage is returned instead of resuming a watch. Like any other error, it makes the reflector relist.
var errOutage = errors.New("the API server was unavailable")

// resume reopens a watch at the last version that the reflector saw. If the API server was unavailable, it returns
// errOutage to force a relist, whereas client-go would keep retrying the watch.
//
// The reason is that etcd may have been restored from a backup in the meantime. If the reflector is at version 900 and
// the cluster is back at 500, the watch is accepted but delivers nothing until the cluster passes 900 again.
//
// Neither a short interruption of the network nor an overloaded API server must make a thousand speakers list all
// Services. After those, resume only checks the version.
func resume(ctx context.Context, lw cache.ListerWatcherWithContext, o metav1.ListOptions) (watch.Interface, error) {
	started := time.Now()
	w, err := retryUntilAdmitted(ctx, func() (watch.Interface, error) { return openWatch(ctx, lw, o) })
	if err != nil || time.Since(started) < promptWatchTime || hasVersion(ctx, lw, o.ResourceVersion) {
		return w, err
	}
	w.Stop()
	return nil, errOutage
}

// openWatch opens a watch. It returns errOutage if the API server refused the connection, or was long out of reach.
//
// Only the time until the first request that got a response counts. After that the server is up, however long it
// queues the request, and however often client-go has to retry after a 429.
func openWatch(ctx context.Context, lw cache.WatcherWithContext, o metav1.ListOptions) (watch.Interface, error) {
	started := time.Now()
	var connectedInTime, reachedInTime atomic.Bool
	trace := &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) {
			connectedInTime.Store(time.Since(started) < maxShortInterruption)
		},
		GotFirstResponseByte: func() {
			if connectedInTime.Load() {
				reachedInTime.Store(true)
			}
		},
	}
	w, err := lw.WatchWithContext(httptrace.WithClientTrace(ctx, trace), o)
	wasOutOfReach := time.Since(started) >= maxShortInterruption && !reachedInTime.Load()
	if !wasOutOfReach && !errors.Is(err, syscall.ECONNREFUSED) {
		return w, err
	}
	if err == nil {
		w.Stop()
	}
	return nil, errOutage
}

// hasVersion reports whether the API server confirms that it has reached a resource version.
func hasVersion(ctx context.Context, lister cache.ListerWithContext, version string) bool {
	list, err := retryUntilAdmitted(ctx, func() (runtime.Object, error) {
		return lister.ListWithContext(ctx, metav1.ListOptions{Limit: 1})
	})
	return err == nil && parseVersion(list.(metav1.ListInterface).GetResourceVersion()) >= parseVersion(version)
}

// retryUntilAdmitted calls try for as long as the API server responds with 429, because it is overloaded or starting.
// The server sets the pace: within each call, client-go retries ten times after the delay in Retry-After.
func retryUntilAdmitted[T any](ctx context.Context, try func() (T, error)) (T, error) {
	for {
		v, err := try()
		if !apierrors.IsTooManyRequests(err) || !sleep.For(ctx, PollInterval) {
			return v, err
		}
	}
}
