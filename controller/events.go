// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/record"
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

// newBroadcaster returns the Manager's broadcaster of core/v1 events. The library prefers events.k8s.io, but the
// broadcaster for those has no rate limit.
func newBroadcaster() record.EventBroadcaster {
	return &singleSink{EventBroadcaster: record.NewBroadcaster(record.WithCorrelatorOptions(eventLimits()))}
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

// singleSink is a broadcaster that sends each event once. The Manager connects a broadcaster to the API server twice:
// for the reconcilers, and for leader election.
type singleSink struct {
	record.EventBroadcaster
	once sync.Once
	sink watch.Interface
}

// StartRecordingToSink implements record.EventBroadcaster. Only the first call has an effect.
func (b *singleSink) StartRecordingToSink(sink record.EventSink) watch.Interface {
	b.once.Do(func() { b.sink = b.EventBroadcaster.StartRecordingToSink(sink) })
	return b.sink
}
