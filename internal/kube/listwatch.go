// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// missingPoll is the time between two requests for a kind that the API server
// does not know. An informer would wait for up to a minute, too long for somebody
// who installs everything with one command.
const missingPoll = 2 * time.Second

// hiccup is how long after a connection fell silent its watches may go on. Nobody restores etcd in so short a time.
const hiccup = 10 * time.Second

// listWatch lists and watches one kind for an informer. It waits until the API server knows the kind, and lists again
// after the API server was down. silenced is dialer.silencedAt, and answered is called after each request for a list.
func listWatch(lw cache.ListerWatcherWithContext, silenced func() time.Time, answered func(error)) *cache.ListWatch {
	// timeout is when the last watch ends if nothing breaks it. It is zero after a list.
	var timeout time.Time
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			timeout = time.Time{}
			return untilKnown(ctx, answered, func() (runtime.Object, error) {
				return lw.ListWithContext(ctx, current(o))
			})
		},
		// A watch goes on from the version that the informer has seen last, but only if the one before ran until its
		// timeout. If that one broke or was refused, the API server was down, and somebody may have restored etcd from
		// an older copy. Then this version does not exist yet, and the watch is silent until it does: for hours, or for
		// ever. So the informer is told that its version has expired, and lists again; see current. This costs little:
		// an API server that has just started does not know the changes before its start, so most informers must list
		// anyway.
		//
		// That does not hold for a hiccup of the network: it must not make a thousand speakers list all Services.
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			now := time.Now()
			broke := now.Before(timeout)
			away := func() bool { return broke && time.Since(silenced()) > hiccup }
			if away() && o.SendInitialEvents == nil {
				return nil, errUnavailable()
			}
			if o.TimeoutSeconds != nil {
				timeout = now.Add(time.Duration(*o.TimeoutSeconds) * time.Second)
			}
			if o.SendInitialEvents == nil {
				w, err := lw.WatchWithContext(ctx, o)
				if err == nil && away() { // client-go has tried for long
					w.Stop()
					return nil, errUnavailable()
				}
				return w, err
			}
			return untilKnown(ctx, answered, func() (watch.Interface, error) {
				return lw.WatchWithContext(ctx, current(o))
			})
		},
	}
}

func errUnavailable() error { return apierrors.NewResourceExpired("the API server was unavailable") }

// current makes a list ask for what is there now. An informer asks for the version that it has seen last, or a later
// one, and waits for it, although the API server may have gone back behind it.
func current(o metav1.ListOptions) metav1.ListOptions {
	if o.ResourceVersion != "0" { // the first list may be a little old
		o.ResourceVersion = ""
	}
	return o
}

// untilKnown tries again while the API server does not know the kind, or is not reached.
func untilKnown[T any](ctx context.Context, answered func(error), try func() (T, error)) (T, error) {
	for {
		v, err := try()
		answered(err)
		retry := apierrors.IsNotFound(err) || errors.Is(err, syscall.ETIMEDOUT)
		if !retry || !sleep(ctx, missingPoll) {
			return v, err
		}
	}
}
