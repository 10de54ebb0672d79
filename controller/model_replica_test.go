// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/controller"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// A model replica runs the controller's real planning code between a lagging cache and a slow, unreliable writer.

// cache is a replica's copy of one kind. It reflects a prefix of the event log that includes the replica's own writes,
// like kube.Cache.List.
type cache[T versioned] struct {
	position int // number of events applied
	objects  map[string]T
}

// advance applies up to n more events.
func (c *cache[T]) advance(t *table[T], n int) {
	if c.objects == nil {
		c.objects = map[string]T{}
	}
	for ; n > 0 && c.position < len(t.log); n-- {
		e := t.log[c.position]
		c.position++
		if e.deleted {
			delete(c.objects, e.key)
		} else {
			c.objects[e.key] = e.val
		}
	}
}

func (c *cache[T]) lag(t *table[T]) int { return len(t.log) - c.position }

// advanceTo applies events until the cache has reached the version of v.
func (c *cache[T]) advanceTo(t *table[T], v T) {
	for c.position < len(t.log) && (c.position == 0 || t.log[c.position-1].val.version() < v.version()) {
		c.advance(t, 1)
	}
}

func (c *cache[T]) read() map[string]T { return maps.Clone(c.objects) }

// view is a plan together with its inputs.
type view struct {
	services   map[string]svc
	pools      map[string]pool
	namespaces map[string]storedNamespace
	// These set IPs aside for Services that may not exist.
	reservations map[string]storedReservation
	remembered   []model.Remembered
	deletions    map[string]deletion

	decisions map[string]*ipam.Decision
	plan      ipam.Result
	oracle    *oracle

	number      int // among the plans of all replicas
	at          time.Time
	progress    progress
	losingSince map[types.UID]time.Time
	losing      sets.Set[model.ServiceKey] // according to the previous plan
}

func (r *view) objects(states map[string]storedState) snapshot.Objects {
	var o snapshot.Objects
	for _, s := range values(r.services) {
		o.Services = append(o.Services, s.obj)
	}
	for _, p := range values(r.pools) {
		o.Pools = append(o.Pools, p.obj)
	}
	for _, n := range values(r.namespaces) {
		o.Namespaces = append(o.Namespaces, n.obj)
	}
	for _, v := range values(r.reservations) {
		o.Reservations = append(o.Reservations, v.obj)
	}
	for _, s := range values(states) {
		o.ConfigurationStates = append(o.ConfigurationStates, s.obj)
	}
	return o
}

type replica struct {
	name       string
	services   cache[svc]
	pools      cache[pool]
	namespaces cache[storedNamespace]
	states     cache[storedState]

	reservations cache[storedReservation]
	memory       *memory.Memory
	previous     map[string]svc      // the Services of the previous view
	deletions    map[string]deletion // observed or inherited
	toPersist    map[string]deletion // the deletions that the next journal commit stores

	tables  snapshot.Tables
	planner controller.Planner

	revocations controller.Revocations
	losingSince map[types.UID]time.Time // of the previous view

	leading  bool // it believes that it is the leader
	journal  *journal.Journal
	store    *journalStore
	caughtUp bool
	deposed  bool // it has detected that another replica holds the journal

	lastView  *view
	pending   []status.Write
	journaled bool           // the pending writes are in the journal
	backoff   map[string]int // reconciles to skip for each object after an error
}

// maxInFlight is how many writes are in flight at once.
const maxInFlight = 16

// newReplica returns a newly started replica with synced caches.
func newReplica(name string, w *world) *replica {
	r := &replica{name: name, backoff: map[string]int{}}
	r.planner = controller.NewPlanner(snapshot.Options{Namespace: heraldNamespace})
	r.store = &journalStore{world: w, keyPrefix: "shared "}
	if w.privateJournals {
		r.store.keyPrefix = fmt.Sprint("start ", w.starts, " ")
	}
	r.journal = journal.New(r.store, heraldNamespace, fmt.Sprint("start ", w.starts), slog.New(slog.DiscardHandler))
	r.memory = memory.New(retention, r.journal)
	r.deletions = map[string]deletion{}
	if w.skipPersistDeleted {
		r.memory = memory.New(retention, nullStore{})
	}
	r.catchUp(&w.apiServer)
	return r
}

func (r *replica) catchUp(a *apiServer) {
	r.services.advance(&a.services, r.services.lag(&a.services))
	r.pools.advance(&a.pools, r.pools.lag(&a.pools))
	r.namespaces.advance(&a.namespaces, r.namespaces.lag(&a.namespaces))
	r.states.advance(&a.states, r.states.lag(&a.states))
	r.reservations.advance(&a.reservations, r.reservations.lag(&a.reservations))
}

// takeOver performs one step of becoming the leader, like writer.Writer.TakeOver and kube.Cache.CatchUp. It returns
// false if no step was left.
func (r *replica) takeOver(w *world, d randomizer) bool {
	switch {
	case r.caughtUp:
		return false
	case !r.journal.Taken():
		r.store.delivery = w.randomDelivery(d)
		if err := r.journal.Take(context.Background()); err == nil {
			w.tracef("%s acquires the journal, with %d open writes", r.name, len(r.journal.InFlight()))
			r.inheritDeletions(w)
			for _, e := range r.journal.InFlight() {
				if w.ignoreJournal {
					r.journal.MarkResolved(e.UID, e.Version)
				}
			}
		}
	default:
		if !w.mutations.skipCacheSync {
			r.catchUp(&w.apiServer)
		}
		r.caughtUp = true
	}
	return true
}

// resolveInFlight determines the outcome of writes that got no response, like writer.Writer.ResolveInFlight.
func (r *replica) resolveInFlight(w *world) {
	for _, e := range r.journal.InFlight() {
		if w.mutations.skipResolveInFlight {
			r.journal.MarkResolved(e.UID, e.Version)
			continue
		}
		cached, ok := r.services.objects[e.Key().String()]
		if !ok || !e.Targets(cached.uid(), cached.obj.ResourceVersion) {
			r.journal.MarkResolved(e.UID, e.Version)
		}
	}
}

// plan makes a plan from the replica's caches, and queues up to maxWrites writes.
func (r *replica) plan(w *world, maxWrites int, d randomizer) {
	if len(r.pending) > 0 || r.deposed || r.takeOver(w, d) {
		return // a reconcile ends before the next one begins
	}
	r.revocations.Confirm(w.now, func() {
		if !w.skipConfirmation {
			r.catchUp(&w.apiServer)
		}
	})
	var open []status.InFlight
	if r.journal != nil {
		r.resolveInFlight(w)
		for _, e := range r.journal.InFlight() {
			open = append(open, e.InFlight())
		}
	}
	b := &view{
		services:     r.services.read(),
		pools:        r.pools.read(),
		namespaces:   r.namespaces.read(),
		reservations: r.reservations.read(),
		decisions:    map[string]*ipam.Decision{},
	}
	states := r.states.read()
	r.recordDeletions(w, b.services)
	objs := b.objects(states)
	var config snapshot.Objects
	config, r.tables = controller.SplitTables(objs, r.tables)
	var writes []status.Write
	b.losing = r.revocations.Losing()
	memos := r.memory.Track(r.tables.Services, w.now)
	writes, b.remembered = r.planner.Plan(config, r.tables, memos, open, b.losing, w.now)
	b.deletions = r.knownDeletions(b.services)
	snap, problems := snapshot.Build(objs, snapshot.Options{Namespace: heraldNamespace})
	snap.Remembered = b.remembered
	for i := range snap.Services {
		snap.Services[i].Losing = b.losing.Has(snap.Services[i].Key)
	}
	w.mutateSnapshot(&snap)
	b.plan = ipam.Plan(snap)
	for i := range b.plan.Services {
		d := &b.plan.Services[i]
		b.decisions[d.Key.String()] = d
	}
	r.recordLosses(w, b)
	w.checkPlan(b)
	w.checkPlannedReservations(b.oracle)
	w.checkQuotas(b.oracle)
	w.checkRecreated(b.oracle)
	opt := status.ControllerOptions{Namespace: heraldNamespace, Now: w.now, InFlight: open, Pools: snap.Pools}
	writes = w.checkWrites(writes, status.Controller(objs, b.plan, problems, opt))
	var held sets.Set[model.ServiceKey]
	if !w.skipGrace {
		writes, held = r.revocations.Hold(writes, objs, w.now)
	}
	w.recordDisplacements(snap.Services, &b.plan)
	if !w.forgetDisplaced {
		r.memory.Follow(snap.Services, &b.plan, held, w.now)
	}
	for _, write := range writes {
		id := objectID(&write)
		if r.backoff[id] > 0 {
			r.backoff[id]--
			continue
		}
		r.pending = append(r.pending, write)
	}
	r.pending = r.pending[:min(maxWrites, len(r.pending))]
	r.lastView = b
	r.journaled = false
	r.toPersist = maps.Clone(b.deletions)
	if len(r.pending) == 0 && r.journal != nil {
		r.commitJournal(w, w.randomDelivery(d)) // persist the deletions
	}
	for i := range r.pending {
		w.patchedFrom[string(r.pending[i].Patch)] = b
	}
}

// checkWrites fails unless the controller's writes are those of the full plan, and returns them. It returns the latter
// if a mutation has hidden something from the full plan.
func (w *world) checkWrites(writes, full []status.Write) []status.Write {
	if w.forgetDeleted || w.ignoreQuotas ||
		w.ignoreReservations || w.ignoreReservationStatus || w.ignoreReservationSelectors {
		return full
	}
	if want, got := controller.DescribeWrites(full), controller.DescribeWrites(writes); !slices.Equal(want, got) {
		w.fail("the writes differ from those of the full plan (-full +planner):\n%s", cmp.Diff(want, got))
	}
	return writes
}

// mutateSnapshot removes the inputs that the active mutations hide from the planner.
func (w *world) mutateSnapshot(snap *model.Snapshot) {
	if w.forgetDeleted {
		snap.Remembered = nil
	}
	if w.ignoreReservations {
		snap.Reservations = nil
	}
	for i := range snap.Reservations {
		if w.ignoreReservationStatus {
			snap.Reservations[i].Held = nil
		}
		if w.ignoreReservationSelectors {
			snap.Reservations[i].Services = nil
			snap.Reservations[i].ServiceSelectors = nil
		}
	}
	for i := range snap.Pools {
		if w.ignoreQuotas {
			snap.Pools[i].Quotas = nil
		}
	}
}

func objectID(w *status.Write) string {
	return fmt.Sprintf("%T %s/%s", w.Object, w.Object.GetNamespace(), w.Object.GetName())
}

// commitJournal records the pending writes in the journal, and reports whether that required a request.
func (r *replica) commitJournal(w *world, f delivery) bool {
	r.journaled = true
	before := r.store.requests
	r.store.delivery = f
	err := r.journal.Commit(context.Background(), r.pending)
	switch {
	case err == nil:
		w.persisted = maps.Clone(r.toPersist)
	case !errors.Is(err, journal.ErrLost):
		// The commit may or may not have been applied.
		maps.DeleteFunc(w.persisted, func(key string, d deletion) bool { return !r.toPersist[key].at.Equal(d.at) })
	}
	r.store.delivery = delivered
	switch {
	case err == nil:
	case errors.Is(err, journal.ErrLost):
		r.deposed = true
		r.pending = nil
	default:
		r.pending = slices.DeleteFunc(r.pending, func(x status.Write) bool { return x.ChangesIPs })
	}
	return r.store.requests > before
}

// write sends one of the pending writes.
func (r *replica) write(w *world, pick int, f delivery) {
	if len(r.pending) == 0 {
		return
	}
	if !r.journaled && r.commitJournal(w, f) {
		return // each step sends only one request
	}
	if len(r.pending) == 0 {
		return // the journal has failed, and the writes were dropped
	}
	i := pick % min(maxInFlight, len(r.pending))
	write := r.pending[i]
	r.pending = slices.Delete(slices.Clone(r.pending), i, i+1)
	switch obj := write.Object.(type) {
	case *corev1.Service:
		after, err := w.writeService(r, &write, f)
		if err == nil {
			r.services.advanceTo(&w.services, after)
		}
		switch { // as writer.Writer does
		case !write.ChangesIPs:
		case err == nil, errors.Is(err, errNotFound):
			r.journal.MarkResolved(obj.UID, obj.ResourceVersion)
		case errors.Is(err, errRefused):
			r.journal.MarkRefused(&write)
		}
		r.handleResponse(w, &write, pick, err)
	case *v1beta1.IPAddressPool:
		r.handleResponse(w, &write, pick, sendStatusOnly(f, func() error {
			after, err := w.patchPool(&write)
			if err == nil && f == delivered {
				r.pools.advanceTo(&w.pools, after)
			}
			return err
		}))
	case *v1alpha1.IPReservation:
		r.handleResponse(w, &write, pick, r.writeReservation(w, &write, f))
	case *v1beta1.ConfigurationState:
		r.handleResponse(w, &write, pick, sendStatusOnly(f, func() error {
			after, err := w.patchState(&write)
			if err == nil && f == delivered {
				r.states.advanceTo(&w.states, after)
			}
			return err
		}))
	default:
		w.fail("unexpected write to %T", obj)
	}
}

// sendStatusOnly sends a request that changes no IPs.
func sendStatusOnly(f delivery, do func() error) error {
	switch f {
	case delivered:
		return do()
	case responseLost:
		_ = do()
		return errNoResponse
	}
	return errRefused
}

func (r *replica) handleResponse(w *world, write *status.Write, pick int, err error) {
	switch {
	case err == nil:
	case errors.Is(err,
		errConflict), errors.Is(err, errNotFound), errors.Is(err, errRefused), errors.Is(err, errNoResponse):
		r.backoff[objectID(write)] = pick % 4
	default:
		w.fail("%s: %v", r.name, err)
	}
}
