// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Limits of a Writer.
const (
	// writers is the number of requests under way at once, and reporters that
	// of a program whose writes nobody waits for.
	writers   = 16
	reporters = 4
	// batch is the largest number of writes of one Apply. A plan of 10,000
	// writes is carried out in several rounds, each with a fresh plan.
	batch = 400
	// writeTimeout bounds one request, also during shutdown.
	writeTimeout = 10 * time.Second
	// An urgent write is given up after urgentTimeout and sent again, urgentTries times. etcd loses the writes that arrive while it
	// elects a leader, and says so only after seven seconds.
	urgentTimeout = time.Second
	urgentTries   = 3
	// minorInterval is the shortest time between two writes of an object that
	// only bring counters up to date.
	minorInterval = time.Second
	// retryFirst and retryMax bound how long an object waits after the API
	// server refused a write. Others do not wait for it.
	retryFirst = time.Second
	retryMax   = 5 * time.Minute
	// awayMax is the longest wait if the API server did not answer.
	awayMax = 30 * time.Second
	// silentMax is that wait if its machine was not reached. Such a try costs the API server nothing.
	silentMax = 2 * time.Second
	// conflictFirst and conflictMax do so after a conflict, which the next
	// event usually solves.
	conflictFirst = 20 * time.Millisecond
	conflictMax   = 5 * time.Second
	// conflictsFree is how many conflicts a write may meet before its Otherwise is tried.
	conflictsFree = 2
	// A Writer undoes mendsFree times at once what another program does to an object. Then it waits, from retryFirst up to
	// mendMax, until the program has left the object alone for twice as long.
	mendsFree = 3
	mendMax   = 30 * time.Second
)

// statusClient is the part of a Client that a Writer needs.
type statusClient interface {
	// Get reads the object of that name into obj.
	Get(ctx context.Context, name types.NamespacedName, obj snapshot.Object) error
	// Create makes obj and fills in what the server says of it.
	Create(ctx context.Context, obj snapshot.Object) error
	// PatchStatus patches the status of obj and fills in the result.
	PatchStatus(ctx context.Context, obj snapshot.Object, kind types.PatchType, patch []byte) error
	// Delete deletes obj, and no other of the same name.
	Delete(ctx context.Context, obj snapshot.Object) error
}

// Events records core/v1 events. A record.EventRecorder does so; its package brings much
// along, which speakers do without.
type Events interface {
	Event(about runtime.Object, kind, reason, message string)
}

// Writer carries out status.Writes. It is for one goroutine.
type Writer struct {
	client   statusClient
	wrote    func(snapshot.Object) // see Cluster
	events   Events
	metrics  *telemetry.ClientMetrics
	log      *slog.Logger
	parallel int
	journal  *journal.Journal // nil: no write moves addresses

	waiting map[objectID]wait
	mended  map[instance]wait // failures counts the writes that did not last
}

type objectID struct {
	kind, namespace, name string
	takes                 bool // see status.Write
}

func (id objectID) String() string {
	return strings.TrimPrefix(id.namespace+"/"+id.name, "/")
}

// instance tells an object from one that was made again with its name.
type instance struct {
	objectID
	uid types.UID
}

// wait says when an object may be written again.
type wait struct {
	until    time.Time
	failures int
	refused  bool // the last failure was no conflict
}

// NewWriter returns a Writer. That of a leader, which gives addresses, records in
// the journal what it is about to do. Without a journal its writes are for reports,
// which nobody waits for, so it leaves the API server free for others. Without Events its writes may have none.
func (c *Cluster) NewWriter(events Events, m *telemetry.ClientMetrics, log *slog.Logger, j *journal.Journal) *Writer {
	w := newWriter(c.client, c.wrote, events, m, log)
	if w.journal = j; j == nil {
		w.parallel = reporters
	}
	return w
}

func newWriter(c statusClient, wrote func(snapshot.Object), events Events, m *telemetry.ClientMetrics, log *slog.Logger) *Writer {
	return &Writer{client: c, wrote: wrote, events: events, metrics: m, log: log, parallel: writers, waiting: map[objectID]wait{}, mended: map[instance]wait{}}
}

// Outcome is the result of an Apply.
type Outcome struct {
	Written   int
	Conflicts int // objects that changed meanwhile: no error, the next plan sees the new ones
	Failed    int
	// RequeueAfter says when something is left to do; 0 when nothing is.
	RequeueAfter time.Duration
	// Err is the first failure. It is logged already, and the objects that
	// failed are left alone for a while, so that a caller can go on.
	Err error
}

// Apply carries out the writes, the first ones first. It returns when all
// requests have been answered. When ctx ends, those under way are completed
// and no others are begun.
func (w *Writer) Apply(ctx context.Context, all []status.Write) Outcome {
	if ctx.Err() != nil {
		return Outcome{}
	}
	due, again := w.due(all, time.Now())
	if len(due) > batch {
		due = due[:batch]
		again = time.Nanosecond
	}
	unrecorded := w.record(ctx, due)
	if errors.Is(unrecorded, journal.ErrLost) {
		return Outcome{Err: unrecorded}
	}
	results := make([]error, len(due))
	begun := w.each(ctx, len(due), func(i int) {
		if results[i] = unrecorded; unrecorded == nil || !due[i].ChangesIPs {
			results[i] = w.one(ctx, &due[i])
		}
	})
	for i := range begun {
		if unrecorded == nil {
			w.answered(&due[i], results[i])
		}
	}
	out := w.judge(due[:begun], results, again)
	if unrecorded != nil {
		out.Err, out.RequeueAfter = unrecorded, Sooner(out.RequeueAfter, awayMax) // writes that move may wait for less
	}
	return out
}

// Sooner returns the shorter of two waits, of which 0 is none.
func Sooner(a, b time.Duration) time.Duration {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// due returns the writes whose objects need not wait, and the shortest wait of
// the others.
func (w *Writer) due(all []status.Write, now time.Time) (due []status.Write, again time.Duration) {
	wanted := make(map[objectID]bool, len(all))
	for i := range all {
		write := &all[i]
		id := idOf(write)
		if wanted[id] = true; write.Fallback != nil && (w.waiting[id].refused || w.waiting[id].failures > conflictsFree) {
			write = write.Fallback
			id = idOf(write)
			wanted[id] = true
		}
		rest := w.waiting[id]
		if left := rest.until.Sub(now); left > 0 && (rest.failures > 0 || write.Minor) {
			again = Sooner(again, left)
		} else if left := w.mended[instance{id, write.Object.GetUID()}].until.Sub(now); left > 0 && write.Drift != "" {
			again = Sooner(again, left)
		} else {
			due = append(due, *write)
		}
	}
	maps.DeleteFunc(w.mended, func(_ instance, m wait) bool { return now.Sub(m.until) > 2*mendMax })
	for id, rest := range w.waiting { // only deletes; the order does not matter
		if !wanted[id] && !now.Before(rest.until) {
			delete(w.waiting, id)
		}
	}
	return due, again
}

// one carries out one write and sends its events.
func (w *Writer) one(ctx context.Context, write *status.Write) error {
	// Not cancelled with ctx: a request under way is completed at shutdown.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	obj := blank(write.Object)
	if write.Delete {
		obj.SetUID(write.Object.GetUID())
		return w.client.Delete(ctx, obj)
	}
	if write.Create {
		made := write.Object.DeepCopyObject().(snapshot.Object)
		if err := w.client.Create(ctx, made); err != nil {
			return err
		}
		obj.SetName(made.GetName()) // it may have been generated
		if w.wrote(made); write.Complete != nil && write.Complete(made) {
			return nil
		}
	}
	if err := w.patch(ctx, obj, write); err != nil {
		return err
	}
	if write.Complete != nil && !write.Complete(obj) {
		return errors.New("the API server does not keep all fields: install Herald's CustomResourceDefinitions")
	}
	w.wrote(obj)
	for _, e := range write.Events {
		w.events.Event(obj, e.Type, e.Reason, e.Message)
	}
	return nil
}

// patch may send a patch several times. It names a version of its object, so only one of them counts.
func (w *Writer) patch(ctx context.Context, obj snapshot.Object, write *status.Write) error {
	for try := 0; write.Urgent && try < urgentTries; try++ {
		limited, cancel := context.WithTimeout(ctx, urgentTimeout)
		err := w.client.PatchStatus(limited, obj, write.PatchType, write.Patch)
		if cancel(); !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, syscall.ETIMEDOUT) {
			return err
		}
	}
	return w.client.PatchStatus(ctx, obj, write.PatchType, write.Patch)
}

// judge counts the results and remembers which writes have to wait.
func (w *Writer) judge(due []status.Write, results []error, again time.Duration) Outcome {
	now := time.Now()
	out := Outcome{RequeueAfter: again}
	for i := range due {
		id, err := idOf(&due[i]), results[i]
		if err == nil {
			out.Written++
			w.count(id.kind, "ok")
			delete(w.waiting, id)
			if due[i].Minor {
				w.waiting[id] = wait{until: now.Add(minorInterval)}
			}
			if due[i].Drift != "" {
				w.mend(id, &due[i], now)
			}
			continue
		}
		result, first, longest := "error", retryFirst, retryMax
		switch {
		case apierrors.IsConflict(err), apierrors.IsNotFound(err), apierrors.IsAlreadyExists(err):
			// Somebody else was quicker. The cache will show it.
			out.Conflicts++
			result, first, longest = "conflict", conflictFirst, conflictMax
		case errors.As(err, new(net.Error)):
			if longest = awayMax; errors.Is(err, syscall.ETIMEDOUT) {
				longest = silentMax
			}
			fallthrough
		default:
			out.Failed++
			if out.Err == nil {
				out.Err = fmt.Errorf("write %s %s: %w", id.kind, id, err)
			}
		}
		w.count(id.kind, result)
		failures := w.waiting[id].failures
		delay := min(first<<min(failures, 20), longest)
		w.waiting[id] = wait{until: now.Add(delay), failures: failures + 1, refused: result == "error"}
		if out.RequeueAfter = Sooner(out.RequeueAfter, delay); due[i].Fallback != nil {
			out.RequeueAfter = Sooner(out.RequeueAfter, conflictFirst)
		}
	}
	if out.Failed > 0 {
		w.log.Error("cannot write all objects; trying again later", telemetry.KeyCount, out.Failed, telemetry.KeyError, out.Err)
	}
	return out
}

// mend counts a write that has undone what another program did. It says once that this happens again and again.
func (w *Writer) mend(id objectID, write *status.Write, now time.Time) {
	this := instance{id, write.Object.GetUID()}
	m := wait{until: now, failures: w.mended[this].failures + 1}
	if m.failures >= mendsFree {
		m.until = now.Add(min(retryFirst<<min(m.failures-mendsFree, 20), mendMax))
	}
	if w.mended[this] = m; m.failures == mendsFree {
		w.log.Warn("another program undoes what Herald writes; waiting longer each time", telemetry.KeyKind, id.kind, telemetry.KeyObject, id.String(), telemetry.KeyError, write.Drift)
		w.events.Event(write.Object, corev1.EventTypeWarning, api.EventOverwritten, "Again and again, "+write.Drift)
	}
}

func (w *Writer) count(kind, result string) {
	w.metrics.Writes.WithLabelValues(kind, result).Inc()
}

// idOf tells apart what has to wait by itself. Objects whose name is still to be
// generated differ in their labels.
func idOf(write *status.Write) objectID {
	obj := write.Object
	name := obj.GetName()
	if name == "" {
		name = obj.GetGenerateName() + fmt.Sprint(obj.GetLabels())
	}
	return objectID{reflect.TypeOf(obj).Elem().Name(), obj.GetNamespace(), name, write.Revokes}
}

// blank returns an empty object of the same type, name and namespace.
func blank(obj snapshot.Object) snapshot.Object {
	b := reflect.New(reflect.TypeOf(obj).Elem()).Interface().(snapshot.Object)
	b.SetNamespace(obj.GetNamespace())
	b.SetName(obj.GetName())
	return b
}
