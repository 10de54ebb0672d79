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

// eventsKnown is how many events are kept in memory to count those that are sent
// again. client-go would keep 4,096, about a kilobyte each: in a burst every
// Service has one, and hardly any is ever repeated.
const eventsKnown = 256

// Normal events are limited for each reason: eventBurst at once, then eventRate a second. Otherwise events
// would be half of all writes when a thousand Services come or move together. The conditions of each
// Service say the same. Warnings are limited for each object only.
const (
	eventBurst = 100
	eventRate  = 1
)

// newEvents returns what makes recorders of core/v1 events, each for one source, and what ends
// all of them. Equal events are counted, not repeated.
func newEvents(conn *kube.Client) (from func(source string) kube.Events, stop func(), err error) {
	cfg := rest.CopyConfig(conn.Config)
	cfg.ContentType = runtime.ContentTypeProtobuf
	core, err := clientv1.NewForConfigAndClient(cfg, conn.HTTP)
	if err != nil {
		return nil, nil, fmt.Errorf("make the client for events: %w", err)
	}
	b := record.NewBroadcaster(record.WithCorrelatorOptions(limits()))
	b.StartRecordingToSink(&clientv1.EventSinkImpl{Interface: core.Events("")})
	return func(source string) kube.Events {
		return b.NewRecorder(conn.Scheme, corev1.EventSource{Component: source})
	}, b.Shutdown, nil
}

func limits() record.CorrelatorOptions {
	return record.CorrelatorOptions{
		LRUCacheSize: eventsKnown, BurstSize: eventBurst, QPS: eventRate,
		SpamKeyFunc: func(e *corev1.Event) string {
			if e.Type == corev1.EventTypeNormal {
				return e.Source.Component + "/" + e.Reason
			}
			return e.Reason + "/" + e.InvolvedObject.Namespace + "/" + e.InvolvedObject.Name
		},
	}
}
