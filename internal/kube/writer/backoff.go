// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// The Writer backs off per object, so that one failing object does not delay the others.
const (
	// minorInterval is the shortest time between two writes of an object that only update counters.
	minorInterval = time.Second

	// refusedPerRetry limits the retries of rejected writes to about this many per kube.RetryMax. For example, if an
	// admission webhook rejects writes to 1,000 Services, each backs off for up to ten times kube.RetryMax.
	refusedPerRetry = 100

	// conflictsBeforeFallback is the number of consecutive conflicts tolerated before a write is replaced by its
	// Fallback. A write that replaces an IP of a Service falls back on one that only removes the old IP.
	conflictsBeforeFallback = 2

	// The Writer reverts another controller's changes to an object immediately, up to driftBurst times. Then it backs
	// off from kube.RetryFirst up to driftMax, until the other controller has left the object alone for twice driftMax.
	driftBurst = 3
	driftMax   = 15 * time.Second
)

// objectID identifies the target of a write, for backing off.
type objectID struct {
	kind, namespace, name string
	// revokes means that the write only removes IPs from a Service. Such writes back off separately, so that other
	// failing writes to the same Service do not delay them.
	revokes bool
}

// idOf returns the target of a write. Objects whose name is yet to be generated are told apart by their labels.
func idOf(write *status.Write) objectID {
	obj := write.Object
	name := obj.GetName()
	if name == "" {
		name = obj.GetGenerateName() + labels.Set(obj.GetLabels()).String()
	}
	return objectID{
		kind:      reflect.TypeOf(obj).Elem().Name(),
		namespace: obj.GetNamespace(),
		name:      name,
		revokes:   write.Revokes,
	}
}

// String returns "namespace/name", or only the name if the object has no namespace.
func (id objectID) String() string {
	return strings.TrimPrefix(id.namespace+"/"+id.name, "/")
}

// instance distinguishes an object from a recreated one with the same name.
type instance struct {
	objectID
	uid types.UID
}

// backoff indicates when an object may be written again.
type backoff struct {
	until time.Time
	// failures counts the failed writes in a row. If it is 0, until applies only to writes that merely update counters
	// (status.Write.Minor).
	failures int
	// refused means that the last failure was not a conflict.
	refused bool
}

// needsFallback reports whether a write should be replaced by its Fallback, if it has one.
func (b backoff) needsFallback() bool {
	return b.refused || b.failures > conflictsBeforeFallback
}

// driftBackoff indicates when another controller's change to an object may be reverted again. A write that reverts such
// a change describes it in status.Write.Drift.
type driftBackoff struct {
	until time.Time
	// reverts counts how often the Writer has reverted such a change.
	reverts int
}

// exponential returns first, doubled n times, but at most limit.
func exponential(first time.Duration, n int, limit time.Duration) time.Duration {
	const maxDoublings = 20 // keeps the shift from overflowing
	return min(first<<min(n, maxDoublings), limit)
}

// isConflict reports whether a write lost a race with another client that changed, deleted or created the object. The
// cache will soon reflect that change.
func isConflict(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsNotFound(err) || apierrors.IsAlreadyExists(err)
}

// retryDelay returns how long to wait after a write failed with err. failures is the number of consecutive failures
// before this one, and waiting is the number of objects that are backing off.
func retryDelay(err error, failures, waiting int) time.Duration {
	isNetworkError := errors.As(err, new(net.Error))
	switch {
	case isConflict(err):
		return exponential(kube.RetrySoon, failures, kube.RetryMax)
	case isNetworkError && errors.Is(err, syscall.ETIMEDOUT):
		return exponential(kube.RetryFirst, failures, kube.PollInterval)
	case isNetworkError:
		return exponential(kube.RetryFirst, failures, kube.RetryMax)
	}
	limit := max(kube.RetryMax, kube.RetryMax*time.Duration(waiting)/refusedPerRetry)
	return exponential(kube.RetryFirst, failures, min(limit, kube.ResyncPeriod))
}

// due returns the writes that may be sent now, and the shortest wait of the others, or 0 if there are none. It
// replaces a write that keeps failing by its Fallback. Retries come last, so that they cannot fill every batch.
func (w *Writer) due(writes []status.Write, now time.Time) (due []status.Write, next time.Duration) {
	desired := make(map[objectID]bool, len(writes))
	var retries []status.Write
	for i := range writes {
		write := &writes[i]
		id := idOf(write)
		desired[id] = true
		if write.Fallback != nil && w.backoffs[id].needsFallback() {
			write = write.Fallback
			id = idOf(write)
			desired[id] = true
		}
		switch wait := w.remainingWait(id, write, now); {
		case wait > 0:
			next = pace.Sooner(next, wait)
		case w.backoffs[id].refused:
			retries = append(retries, *write)
		default:
			due = append(due, *write)
		}
	}
	slices.SortStableFunc(retries, func(a, b status.Write) int { // the one that has been due for longest first
		return w.backoffs[idOf(&a)].until.Compare(w.backoffs[idOf(&b)].until)
	})
	maps.DeleteFunc(w.drifts, func(_ instance, d driftBackoff) bool { return now.Sub(d.until) > 2*driftMax })
	maps.DeleteFunc(w.backoffs, func(id objectID, b backoff) bool { return !desired[id] && !now.Before(b.until) })
	return append(due, retries...), next
}

// remainingWait returns how long a write has yet to wait. It may be sent now if the result is not positive.
func (w *Writer) remainingWait(id objectID, write *status.Write, now time.Time) time.Duration {
	b := w.backoffs[id]
	applies := b.failures > 0 || write.Minor
	if applies && now.Before(b.until) {
		return b.until.Sub(now)
	}
	if write.Drift == "" {
		return 0
	}
	return w.drifts[instance{objectID: id, uid: write.Object.GetUID()}].until.Sub(now)
}

// noteSuccess resets the backoff of a write's object.
func (w *Writer) noteSuccess(id objectID, write *status.Write, now time.Time) {
	delete(w.backoffs, id)
	if write.Minor {
		w.backoffs[id] = backoff{until: now.Add(minorInterval)}
	}
	if write.Drift != "" {
		w.noteRevert(id, write, now)
	}
}

// noteFailure makes a write's object back off. It returns how long it is until the write, or its Fallback, should be
// tried again.
func (w *Writer) noteFailure(id objectID, write *status.Write, err error, now time.Time) time.Duration {
	failures := w.backoffs[id].failures
	delay := retryDelay(err, failures, len(w.backoffs))
	w.backoffs[id] = backoff{until: now.Add(delay), failures: failures + 1, refused: !isConflict(err)}
	if write.Fallback != nil {
		return min(delay, kube.RetrySoon)
	}
	return delay
}

// noteRevert counts a write that has reverted another controller's change. When that has happened driftBurst times, it
// warns once and begins to back off.
func (w *Writer) noteRevert(id objectID, write *status.Write, now time.Time) {
	key := instance{objectID: id, uid: write.Object.GetUID()}
	drift := driftBackoff{until: now, reverts: w.drifts[key].reverts + 1}
	if drift.reverts >= driftBurst {
		drift.until = now.Add(exponential(kube.RetryFirst, drift.reverts-driftBurst, driftMax))
	}
	w.drifts[key] = drift
	if drift.reverts == driftBurst {
		w.log.Warn("another controller keeps reverting Herald's changes; backing off",
			telemetry.KeyKind, id.kind, telemetry.KeyObject, id.String(), telemetry.KeyError, write.Drift)
		w.events.Event(write.Object, corev1.EventTypeWarning, api.EventOverwritten, "Repeated conflict: "+write.Drift)
	}
}
