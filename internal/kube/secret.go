// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/clock"

	"github.com/heraldlb/herald/internal/sleep"
)

// grantTime is how long a new watch may fail before that is reported. The speakers and the controller learn of a new
// BGPPeer at the same time, so the first request often arrives before the controller has granted access.
const grantTime = time.Second

// Secrets are the Secrets of one namespace. client-go's SecretInterface implements it.
type Secrets interface {
	List(context.Context, metav1.ListOptions) (*corev1.SecretList, error)
	Watch(context.Context, metav1.ListOptions) (watch.Interface, error)
}

// WatchSecret calls report with each version of a Secret, or with nil if it does not exist, until ctx ends. It reports
// errors only until it has read the Secret once, so the last version stands during an API server outage.
//
// It needs the list and watch verbs for only that Secret: RBAC matches resourceNames against the field selector.
func WatchSecret(ctx context.Context, secrets Secrets, name string, report func(*corev1.Secret, error)) {
	byName := fields.OneTermEqualSelector(metav1.ObjectNameField, name).String()
	source := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.FieldSelector = byName
			return secrets.List(ctx, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.FieldSelector = byName
			return secrets.Watch(ctx, o)
		},
	}
	started := time.Now()
	var synced atomic.Bool
	onListResult := func(err error) {
		if err != nil && !synced.Load() && time.Since(started) >= grantTime {
			report(nil, err)
		}
	}
	onChange := func(found []any) {
		synced.Store(true)
		var secret *corev1.Secret
		if len(found) > 0 {
			secret = found[0].(*corev1.Secret)
		}
		report(secret, nil)
	}
	// client-go's default backoff starts at 0.8 s and grows to a minute. BGP sessions cannot wait that long.
	backoff := wait.Backoff{Duration: grantTime / 4, Factor: 2, Jitter: 1, Steps: math.MaxInt, Cap: 5 * time.Second}
	store := cache.NewUndeltaStore(onChange, cache.MetaNamespaceKeyFunc)
	reflector := cache.NewReflectorWithOptions(listWatch(source, &atomic.Bool{}, onListResult), &corev1.Secret{}, store,
		cache.ReflectorOptions{Backoff: &backoff})
	// This is reflector.Run, except that it does not log the expected denials before the first read.
	nextDelay := backoff.DelayWithReset(clock.RealClock{}, time.Minute)
	for {
		err := reflector.ListAndWatchWithContext(ctx)
		if err != nil && synced.Load() { // until then, onListResult reports it
			klog.FromContext(ctx).Error(err, "cannot watch the Secret; keeping its last version", "secret", name)
		}
		if !sleep.For(ctx, nextDelay()) {
			return
		}
	}
}
