// SPDX-License-Identifier: Apache-2.0

// Package writer sends planned writes to the API server. It backs off for each object separately, and records the
// writes that change IPs in the journal first.
package writer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// leaderConcurrency is the number of concurrent requests of the Writer that assigns IPs.
	leaderConcurrency = 16
	// reportConcurrency is the number of concurrent requests of any other Writer.
	reportConcurrency = 4
	// maxBatch is the largest number of writes that one Apply sends. A plan of 10,000 writes takes several reconciles,
	// each with a fresh plan.
	maxBatch = 400
	// An urgent patch is abandoned after urgentTimeout and resent, up to urgentTries times. Such patches report a dead
	// node, which may have been the etcd leader. etcd drops writes during an election, and takes seven seconds to
	// return an error. Together the attempts outlast kube's silenceLimit, so a dead connection is replaced before the
	// last one.
	urgentTimeout = time.Second
	urgentTries   = 5
)

// The values of the "result" label of the metric that counts writes.
const (
	resultOK       = "ok"
	resultConflict = "conflict"
	resultError    = "error"
)

// errPruned means that a patch of a custom resource changed nothing, because another client has replaced the CRD with
// one that lacks Herald's fields. Restoring the CRD causes no event, so the patch must be retried.
var errPruned = errors.New("the API server pruned the patch")

// Writer sends status.Writes to the API server, and backs off for objects whose writes fail (backoff.go). It is not
// safe for concurrent use.
type Writer struct {
	// client reads Services from the cache.
	client client.Client
	// wrote is called with each object that the Writer has written; see kube.Cache.NoteWrite.
	wrote   func(client.Object)
	events  record.EventRecorder
	metrics *telemetry.ClientMetrics
	log     *slog.Logger
	// concurrency is the largest number of requests at a time.
	concurrency int
	// journal records the writes that change IPs before they are sent, so that a new leader does not assign the same
	// IPs again (inflight.go). It is nil if the Writer sends none.
	journal *journal.Journal

	backoffs map[objectID]backoff
	drifts   map[instance]driftBackoff
}

// Options configure a Writer. Only Metrics and Log are required.
type Options struct {
	// Events is required if some write has Events or Drift.
	Events record.EventRecorder
	// Journal is required for the Writer that assigns IPs. A Writer without a journal only publishes status, which is
	// less time-critical, so it sends fewer concurrent requests.
	Journal *journal.Journal
	Metrics *telemetry.ClientMetrics
	Log     *slog.Logger
}

// New returns a Writer that sends its writes with c. The next Read of the cache shows them.
func New(c client.Client, cache *kube.Cache, o Options) *Writer {
	concurrency := reportConcurrency
	if o.Journal != nil {
		concurrency = leaderConcurrency
	}
	return &Writer{
		client:      c,
		wrote:       cache.NoteWrite,
		events:      o.Events,
		metrics:     o.Metrics,
		log:         o.Log,
		concurrency: concurrency,
		journal:     o.Journal,
		backoffs:    map[objectID]backoff{},
		drifts:      map[instance]driftBackoff{},
	}
}

// Outcome is the result of Writer.Apply.
type Outcome struct {
	// Written counts the writes that succeeded.
	Written int
	// Conflicts counts the writes whose objects had changed in the meantime. These are not errors, because the next
	// plan takes the change into account.
	Conflicts int
	// Failed counts the writes that failed for another reason.
	Failed int
	// RequeueAfter is the delay until the next remaining write is due, or 0 if none remains.
	RequeueAfter time.Duration
	// Err is the journal's error, or else the first failure. Unless it is journal.ErrLost, which means that this
	// replica is no longer the leader, the caller can carry on: it is logged already, and the objects that failed are
	// backing off.
	Err error
}

// Apply sends the writes that are not backing off, in order and at most maxBatch of them. It returns when all requests
// have finished. When ctx ends, it completes the requests in flight and starts no others.
func (w *Writer) Apply(ctx context.Context, writes []status.Write) Outcome {
	if ctx.Err() != nil {
		return Outcome{}
	}
	due, next := w.due(writes, time.Now())
	batch, failed := w.screen(ctx, due[:min(len(due), maxBatch)])
	journalErr := w.commit(ctx, batch)
	if errors.Is(journalErr, journal.ErrLost) {
		return Outcome{Err: journalErr}
	}
	sent := w.attemptAll(ctx, batch, func(ctx context.Context, write *status.Write) error {
		if journalErr != nil && write.ChangesIPs {
			return journalErr // it is not recorded, so it must not be sent
		}
		return w.send(ctx, write)
	})

	out := w.noteResults(slices.Concat(sent, failed))
	if len(sent)+len(failed) < len(due) {
		next = time.Nanosecond // at once; 0 would mean never
	}
	out.RequeueAfter = pace.Sooner(out.RequeueAfter, next)
	if journalErr != nil {
		out.Err = journalErr
		// If the commit contained only memos (the former IPs of Services), no write has failed, and nothing else would
		// schedule a retry.
		out.RequeueAfter = pace.Sooner(out.RequeueAfter, kube.RetryMax)
		return out
	}
	w.noteResponses(sent, batch[len(sent):])
	return out
}

// attempt is a write and its result.
type attempt struct {
	*status.Write
	err error
}

// attemptAll calls try for the writes in order, at most w.concurrency at a time, and returns the results of the calls
// that it has started. It starts no more once ctx has ended, or after kube.RequestTimeout: requests that hang must not
// keep the next plan waiting for minutes.
func (w *Writer) attemptAll(
	ctx context.Context, writes []status.Write, try func(context.Context, *status.Write) error,
) []attempt {
	deadline := time.Now().Add(kube.RequestTimeout)
	attempts := make([]attempt, len(writes))
	running := make(chan struct{}, w.concurrency)
	var wg sync.WaitGroup
	started := 0
	for ; started < len(writes); started++ {
		running <- struct{}{}
		if ctx.Err() != nil || !time.Now().Before(deadline) {
			break
		}
		a := &attempts[started]
		a.Write = &writes[started]
		wg.Go(func() {
			a.err = try(ctx, a.Write)
			<-running
		})
	}
	wg.Wait()
	return attempts[:started]
}

// send makes the requests of one write, and records its events if they succeed.
func (w *Writer) send(ctx context.Context, write *status.Write) error {
	// Not cancelled with ctx, so that a write in flight is completed at shutdown.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	obj := blank(write.Object)
	if write.Delete {
		return w.client.Delete(ctx, obj, client.Preconditions{UID: new(write.Object.GetUID())})
	}
	if write.Create {
		created := write.Object.DeepCopyObject().(client.Object)
		if err := w.client.Create(ctx, created); err != nil {
			return err
		}
		w.wrote(created)
		if write.Complete != nil && write.Complete(created) {
			return nil
		}
		obj.SetName(created.GetName()) // it may have been generated
	}
	if err := w.patch(ctx, obj, write); err != nil {
		return err
	}
	if write.Complete != nil && !write.Complete(obj) {
		return errors.New("the API server does not keep all fields: install Herald's CustomResourceDefinitions")
	}
	if write.PatchType == types.MergePatchType && obj.GetResourceVersion() == write.Object.GetResourceVersion() {
		return errPruned
	}
	w.wrote(obj)
	if write.Succeeded != nil {
		write.Succeeded()
	}
	for _, e := range write.Events {
		w.events.Event(obj, e.Type, e.Reason, e.Message)
	}
	return nil
}

// patch sends the patch of a write, and replaces obj with the result. It sends an urgent patch again if the response
// is late. That is safe, because the patch names a resource version, so only one attempt can take effect.
func (w *Writer) patch(ctx context.Context, obj client.Object, write *status.Write) error {
	patch := client.RawPatch(write.PatchType, write.Patch)
	if write.Urgent {
		for range urgentTries {
			attemptCtx, cancel := context.WithTimeout(ctx, urgentTimeout)
			err := w.client.Status().Patch(attemptCtx, obj, patch)
			cancel()
			timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT)
			if !timedOut {
				return err
			}
		}
	}
	return w.client.Status().Patch(ctx, obj, patch)
}

// noteResults updates the backoffs and metrics with the result of each write, logs failures, and returns the totals.
func (w *Writer) noteResults(attempts []attempt) Outcome {
	now := time.Now()
	var out Outcome
	for _, a := range attempts {
		write, err := a.Write, a.err
		id := idOf(write)
		switch {
		case err == nil:
			out.Written++
			w.count(id.kind, resultOK)
			w.noteSuccess(id, write, now)
			continue
		case isConflict(err), errors.Is(err, errPruned):
			out.Conflicts++
			w.count(id.kind, resultConflict)
		default:
			out.Failed++
			w.count(id.kind, resultError)
			if out.Err == nil {
				out.Err = fmt.Errorf("write %s %s: %w", id.kind, id, err)
			}
		}
		retryAfter := w.noteFailure(id, write, err, now)
		out.RequeueAfter = pace.Sooner(out.RequeueAfter, retryAfter)
	}
	if out.Failed > 0 {
		w.log.Error("cannot write all objects; trying again later",
			telemetry.KeyCount, out.Failed, telemetry.KeyError, out.Err)
	}
	return out
}

// count increments the metric of writes for an object kind and one of the result constants.
func (w *Writer) count(kind, result string) {
	w.metrics.Writes.WithLabelValues(kind, result).Inc()
}

// blank returns an empty object of the same type, name and namespace.
func blank(obj client.Object) client.Object {
	empty := reflect.New(reflect.TypeOf(obj).Elem()).Interface().(client.Object)
	empty.SetNamespace(obj.GetNamespace())
	empty.SetName(obj.GetName())
	return empty
}
