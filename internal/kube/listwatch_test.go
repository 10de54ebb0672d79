// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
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

// TestReadsAnewAfterBreak: the API server was down, and may be back with older data. TestRestoredEtcd shows the whole
// of it.
func TestReadsAnewAfterBreak(t *testing.T) {
	t.Parallel()
	synctest.Test(t, checkReadsAnewAfterBreak)
}

func checkReadsAnewAfterBreak(t *testing.T) {
	var asked string
	refused := fmt.Errorf("dial: %w", syscall.ECONNREFUSED)
	answer := refused
	w := listWatch(&cache.ListWatch{
		ListWithContextFunc: func(_ context.Context, o metav1.ListOptions) (runtime.Object, error) {
			asked = o.ResourceVersion
			return &corev1.ServiceList{}, nil
		},
		WatchFuncWithContext: func(_ context.Context, o metav1.ListOptions) (watch.Interface, error) {
			asked = o.ResourceVersion
			return watch.NewEmptyWatch(), answer
		},
	}, never, func(error) {})
	watches := func(o metav1.ListOptions) error {
		o.TimeoutSeconds = new(int64(300))
		_, err := w.WatchWithContext(t.Context(), o)
		return err
	}
	from7 := metav1.ListOptions{ResourceVersion: "7"}
	if err := watches(from7); !errors.Is(err, refused) || asked != "7" {
		t.Errorf("the first watch: %v, from version %q; want that it is refused, from version 7", err, asked)
	}
	answer = nil
	if err := watches(from7); !apierrors.IsResourceExpired(err) {
		t.Errorf("after a watch that was refused: %v, want that the version has expired", err)
	}
	if err := watches(metav1.ListOptions{ResourceVersion: "7", SendInitialEvents: new(true)}); err != nil ||
		asked != "" {
		t.Errorf("a watch begins with a list of version %q: %v, want the latest", asked, err)
	}
	time.Sleep(299 * time.Second)
	if err := watches(from7); !apierrors.IsResourceExpired(err) {
		t.Errorf("after a watch that broke: %v, want that the version has expired", err)
	}
	time.Sleep(time.Second)
	if err := watches(from7); err != nil || asked != "7" {
		t.Errorf("after a watch that ran until its timeout: %v, from version %q; want version 7", err, asked)
	}
	for given, want := range map[string]string{"0": "0", "7": ""} {
		if _, err := w.ListWithContext(t.Context(), metav1.ListOptions{ResourceVersion: given}); err != nil ||
			asked != want {
			t.Errorf("list of version %q asks for %q, want %q; error %v", given, asked, want, err)
		}
	}
	if err := watches(from7); err != nil {
		t.Errorf("after a list: %v", err)
	}
}

// TestListsAgainHoweverAWatchEnds: the API server may go down at any moment of a watch, and client-go shows each
// moment in another way. The informer must list again after all of them.
func TestListsAgainHoweverAWatchEnds(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		watch watch.Interface
		err   error
	}{
		{"the connection is refused", nil, syscall.ECONNREFUSED},
		{"the connection breaks during the request", watch.NewEmptyWatch(), nil},
		{"the connection breaks during the watch", watch.NewFake(), nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			lw := listWatch(&cache.ListWatch{
				WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
					return tt.watch, tt.err
				},
			}, never, func(error) {})
			from7 := metav1.ListOptions{ResourceVersion: "7", TimeoutSeconds: new(int64(3600))}
			if w, err := lw.WatchWithContext(t.Context(), from7); err == nil {
				w.Stop()
			}
			if _, err := lw.WatchWithContext(t.Context(), from7); !apierrors.IsResourceExpired(err) {
				t.Errorf("the next watch: %v, want that the version has expired", err)
			}
		})
	}
}

// TestWatchGoesOnAfterHiccup: the connection fell silent. A list is needed only if the API server stays down.
func TestWatchGoesOnAfterHiccup(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name          string
		before, tries time.Duration // until the informer asks again, and until it has a connection
		lists         bool
	}{
		{"another API server answers", 0, 0, false},
		{"the switch is back after seconds", 0, 5 * time.Second, false},
		{"the connection is made much later", 0, hiccup + time.Second, true},
		{"the watch broke long after the hiccup", hiccup + time.Second, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var silenced time.Time
			lw := listWatch(
				&cache.ListWatch{
					WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
						time.Sleep(tt.tries)
						return watch.NewFake(), nil
					},
				},
				func() time.Time { return silenced },
				func(error) {},
			)
			from7 := metav1.ListOptions{ResourceVersion: "7", TimeoutSeconds: new(int64(3600))}
			if _, err := lw.WatchWithContext(t.Context(), from7); err != nil {
				t.Fatal(err)
			}
			silenced = time.Now()
			time.Sleep(tt.before)
			if _, err := lw.WatchWithContext(t.Context(), from7); apierrors.IsResourceExpired(err) != tt.lists {
				t.Errorf("%s: error %v; a list is wanted: %t", tt.name, err, tt.lists)
			}
		})
	}
}

// never is dialer.silencedAt if no connection has fallen silent.
func never() time.Time { return time.Time{} }
