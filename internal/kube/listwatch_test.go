// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// TestResume checks that only an outage makes an informer list again. TestRestoredEtcd shows why it must.
func TestResume(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name      string
		takes     time.Duration
		live      string // the API server's version; the informer has seen 7
		err, want error
	}{
		{"another API server answers", 0, "", nil, nil},
		{"the switch is back after seconds", 5 * time.Second, "7", nil, nil},
		{"etcd is restored within seconds", 5 * time.Second, "6", nil, errOutage},
		{"the connection is made much later", maxShortInterruption, "8", nil, errOutage},
		{"the API server is starting", 0, "", apierrors.NewTooManyRequests("initializing", 1), errOutage},
		{"the connection is refused", 0, "", fmt.Errorf("dial: %w", syscall.ECONNREFUSED), errOutage},
	} {
		synctest.Test(t, func(t *testing.T) {
			var connecting atomic.Bool
			lw := listWatch(&cache.ListWatch{
				ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
					return &corev1.ServiceList{ListMeta: metav1.ListMeta{ResourceVersion: tt.live}}, nil
				},
				WatchFuncWithContext: func(_ context.Context, o metav1.ListOptions) (watch.Interface, error) {
					if o.ResourceVersion != "7" || !connecting.Load() {
						t.Errorf("%s: version %q, connecting: %t", tt.name, o.ResourceVersion, connecting.Load())
					}
					time.Sleep(tt.takes)
					return watch.NewFake(), tt.err
				},
			}, &connecting, func(error) {})
			_, err := lw.WatchWithContext(t.Context(), metav1.ListOptions{ResourceVersion: "7"})
			if !errors.Is(err, tt.want) || connecting.Load() {
				t.Errorf("%s: error %v, want %v; still connecting: %t", tt.name, err, tt.want, connecting.Load())
			}
		})
	}
}

// TestListsAreCurrent checks that no list waits for a version that an etcd restore may have taken back.
func TestListsAreCurrent(t *testing.T) {
	t.Parallel()
	var listed, streamed string
	lw := listWatch(&cache.ListWatch{
		ListWithContextFunc: func(_ context.Context, o metav1.ListOptions) (runtime.Object, error) {
			listed = o.ResourceVersion
			return &corev1.ServiceList{}, nil
		},
		WatchFuncWithContext: func(_ context.Context, o metav1.ListOptions) (watch.Interface, error) {
			streamed = o.ResourceVersion
			return watch.NewEmptyWatch(), nil
		},
	}, &atomic.Bool{}, func(error) {})
	for given, want := range map[string]string{"0": "0", "7": ""} {
		options := metav1.ListOptions{ResourceVersion: given}
		_, listErr := lw.ListWithContext(t.Context(), options)
		options.SendInitialEvents = new(true)
		_, watchErr := lw.WatchWithContext(t.Context(), options)
		if err := errors.Join(listErr, watchErr); err != nil || listed != want || streamed != want {
			t.Errorf("version %q: asked for %q and %q, want %q; error %v", given, listed, streamed, want, err)
		}
	}
}
