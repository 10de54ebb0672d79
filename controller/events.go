// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientv1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"

	"github.com/heraldlb/herald/internal/kube"
)

// eventCacheSize is how many events are kept in memory in order to count repetitions. client-go would keep 4,096, of
// about a kilobyte each. In a burst every Service has one, and hardly any is ever repeated.
const eventCacheSize = 256

// Normal events are rate-limited for each reason: eventBurst at once, and then eventRate per second. Otherwise events
// would be half of all writes when a thousand Services appear or move together. Nothing is lost, because the conditions
// of each Service say the same. Warnings have the same limit, but for each object.
const (
	eventBurst = 100
	eventRate  = 1
)

// newEvents starts an event broadcaster. recorderFor returns a recorder of core/v1 events that come from the named
// source, and stop shuts down all of them. Equal events are counted, not repeated.
func newEvents(conn *kube.Client) (recorderFor func(source string) kube.Events, stop func(), err error) {
	cfg := rest.CopyConfig(conn.Config)
	cfg.ContentType = runtime.ContentTypeProtobuf
	core, err := clientv1.NewForConfigAndClient(cfg, conn.HTTP)
	if err != nil {
		return nil, nil, fmt.Errorf("make the client for events: %w", err)
	}
	broadcaster := record.NewBroadcaster(record.WithCorrelatorOptions(eventLimits()))
	broadcaster.StartRecordingToSink(&clientv1.EventSinkImpl{Interface: core.Events("")})
	recorderFor = func(source string) kube.Events {
		return broadcaster.NewRecorder(conn.Scheme, corev1.EventSource{Component: source})
	}
	return recorderFor, broadcaster.Shutdown, nil
}

func eventLimits() record.CorrelatorOptions {
	return record.CorrelatorOptions{
		LRUCacheSize: eventCacheSize,
		BurstSize:    eventBurst,
		QPS:          eventRate,
		SpamKeyFunc:  rateLimitKey,
	}
}

// rateLimitKey returns the same key for events that share one rate limit.
func rateLimitKey(e *corev1.Event) string {
	if e.Type == corev1.EventTypeNormal {
		return e.Source.Component + "/" + e.Reason
	}
	return e.Reason + "/" + e.InvolvedObject.Namespace + "/" + e.InvolvedObject.Name
}
