// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"errors"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Delivery of requests to the model's API server.

// abandonWrites is called when a replica exits. Its in-flight writes may still arrive later.
func (r *replica) abandonWrites(w *world) {
	if !r.journaled {
		return
	}
	for i := range r.pending[:min(maxInFlight, len(r.pending))] {
		if write := r.pending[i]; write.ChangesIPs || isReservation(&write) {
			w.delay(r, &write)
		}
	}
}

func isReservation(write *status.Write) bool {
	_, ok := write.Object.(*v1alpha1.IPReservation)
	return ok
}

// delay queues a write for later delivery.
func (w *world) delay(r *replica, write *status.Write) {
	w.delayedRequests = append(w.delayedRequests, func() {
		if isReservation(write) {
			_ = r.writeReservation(w, write, responseLost)
			return
		}
		_, _ = w.writeService(r, write, delivered)
	})
}

// writeService sends a write to a Service, and returns the response that the replica receives.
func (w *world) writeService(r *replica, write *status.Write, f delivery) (svc, error) {
	switch f {
	case refused:
		return svc{}, errRefused
	case dropped:
		return svc{}, errNoResponse
	case delayed:
		w.delay(r, write)
		return svc{}, errNoResponse
	}
	key := write.Object.GetNamespace() + "/" + write.Object.GetName()
	before := w.services.live[key]
	after, err := w.patchService(key, write)
	if err != nil {
		if !errors.Is(err, errConflict) && !errors.Is(err, errNotFound) {
			w.fail("%s: %v", r.name, err)
		}
		return after, err
	}
	w.tracef("%s writes %s: %v, was %v", r.name, key, assigned(after), assigned(before))
	w.checkWrite(w.patchedFrom[string(write.Patch)], before, after)
	if f == responseLost {
		return svc{}, errNoResponse
	}
	return after, nil
}

func keyOf(in *svcIntent) model.ServiceKey { return model.ServiceKey{Namespace: in.ns, Name: in.name} }
