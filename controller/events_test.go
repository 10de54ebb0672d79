// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
)

// TestManyEvents: in a burst, not every Service has an event that all is well, but every one
// has its warning.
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
