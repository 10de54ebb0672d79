// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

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
