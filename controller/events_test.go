// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"

	"github.com/heraldlb/herald/internal/kube"
)

// TestManyEvents checks that a burst may drop Normal events, but not warnings.
func TestManyEvents(t *testing.T) {
	t.Parallel()
	c := record.NewEventCorrelatorWithOptions(eventLimits())
	sent := map[string]int{}
	for i := range 2 * eventCacheSize {
		for _, kind := range []string{corev1.EventTypeNormal, corev1.EventTypeWarning} {
			r, err := c.EventCorrelate(&corev1.Event{
				InvolvedObject: corev1.ObjectReference{Kind: "Service", Name: fmt.Sprint(i)},
				Source:         corev1.EventSource{Component: "metallb-controller"},
				Type:           kind,
				Reason:         "about-" + kind,
			})
			if err != nil {
				t.Fatal(err)
			}
			if !r.Skip {
				sent[kind]++
			}
		}
	}
	if n := sent[corev1.EventTypeNormal]; n < eventBurst || n > 2*eventBurst ||
		sent[corev1.EventTypeWarning] != 2*eventCacheSize {
		t.Errorf("sent: %v", sent)
	}
}

// countingSink counts the events that are created.
type countingSink struct {
	record.EventSink
	created atomic.Int32
}

func (s *countingSink) Create(e *corev1.Event) (*corev1.Event, error) {
	s.created.Add(1)
	return e, nil
}

// TestEventIsSentOnce connects the broadcaster twice, as the Manager does.
func TestEventIsSentOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		broadcaster := newBroadcaster()
		defer broadcaster.Shutdown()
		sink := &countingSink{}
		broadcaster.StartRecordingToSink(sink)
		broadcaster.StartRecordingToSink(sink)
		recorder := broadcaster.NewRecorder(kube.NewScheme(), corev1.EventSource{})
		recorder.Event(service("web", ""), corev1.EventTypeNormal, "Test", "")
		synctest.Wait()
		if got := sink.created.Load(); got != 1 {
			t.Errorf("the event is sent %d times, want once", got)
		}
	})
}
