// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// A history is a list of operations. Each has its own seed and looks up its object by name, so it behaves the same
// after shrinking has removed others.

// op is one operation.
type op struct {
	action string
	seed   uint64
}

// mutations disable the controller's safeguards, to verify that the model detects the resulting bugs.
type mutations struct {
	privateJournals     bool // each leader has its own journal
	ignoreJournal       bool // a new leader discards its predecessor's entries
	skipCacheSync       bool // a new leader plans from stale caches
	skipResolveInFlight bool // a write without a response is assumed to have failed

	ignoreQuotas               bool
	ignoreReservations         bool
	ignoreReservationSelectors bool
	ignoreReservationStatus    bool
	forgetDeleted              bool // deleted Services are not remembered
	skipPersistDeleted         bool // deleted Services are not stored for the next leader
	forgetDisplaced            bool // the IPs that plans clear are not remembered
	skipGrace                  bool // each revocation takes effect at once
	skipConfirmation           bool // a revocation takes effect on a stale cache
}

// weight is the relative frequency of an operation.
type weight struct {
	action string
	n      int
}

func weights() []weight {
	return []weight{
		{"edit", 150}, {"delete", 25}, {"recreate", 15}, {"retype", 20}, {"announce", 20},
		{"pool", 50}, {"drop pool", 10}, {"wipe", 1}, {"namespace", 10}, {"drop namespace", 3},
		{"reserve", 25}, {"drop reservation", 8}, {"quota", 12}, {"return", 15}, {"leap", 4},
		{"mistake", 4}, {"list", 10},
		{"see", 170}, {"decide", 170}, {"write", 330}, {"late", 20}, {"restart", 8}, {"lead", 10}, {"converge", 30},
	}
}

// history makes n random operations.
func history(seed uint64, n int) []op {
	r := rand.New(rand.NewPCG(seed, 0))
	var total int
	for _, w := range weights() {
		total += w.n
	}
	out := make([]op, 0, n+1)
	for range n {
		x := r.IntN(total)
		for _, w := range weights() {
			x -= w.n
			if x < 0 {
				out = append(out, op{w.action, r.Uint64()})
				break
			}
		}
	}
	return append(out, op{"converge", r.Uint64()})
}

type world struct {
	apiServer
	mutations
	replicas [2]*replica
	// leader is the replica that holds the Lease. After a pause, the other one may still believe that it does.
	leader int
	starts int // number of replicas started so far

	err       error
	trace     []string
	tracing   bool
	covered   coverage
	deleted   map[string]*svcIntent // Services that users have deleted
	persisted map[string]deletion   // by the last leader, for the next one

	displacements map[string]displacement // by Service

	timeline []moment
	plans    int // made so far
	givenUp  map[netip.Addr]givenUp
}

func newWorld(m mutations) *world {
	w := &world{mutations: m, covered: coverage{}, deleted: map[string]*svcIntent{}}
	w.givenUp = map[netip.Addr]givenUp{}
	w.journals = map[string]*corev1.ConfigMap{}
	w.patchedFrom = map[string]*view{}
	w.assignedFrom = map[string]*view{}
	w.now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i := range w.replicas {
		w.start(i)
	}
	w.replicas[0].leading = true
	return w
}

// start starts or restarts a replica. Writes that the previous process had in flight may arrive later.
func (w *world) start(i int) {
	if old := w.replicas[i]; old != nil {
		old.abandonWrites(w)
	}
	w.starts++
	w.replicas[i] = newReplica(fmt.Sprintf("replica %d", i), w)
}

// run applies operations until an invariant is violated.
func (w *world) run(ops []op) error {
	for _, o := range ops {
		w.apply(o)
		if w.err != nil {
			break
		}
	}
	return w.err
}

func (w *world) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

// tracef adds a line to the trace, if tracing is enabled.
func (w *world) tracef(format string, args ...any) {
	if w.tracing {
		w.trace = append(w.trace, fmt.Sprintf(format, args...))
	}
}

func (w *world) apply(o op) {
	r := randomizer{rand.New(rand.NewPCG(o.seed, 1))}
	if r.oneIn(3) {
		w.now = w.now.Add(time.Second)
	}
	i := w.leader
	if other := 1 - i; w.replicas[other].leading && r.oneIn(2) {
		i = other
	}
	leader := w.replicas[i]
	switch o.action {
	case "see":
		w.deliverEvents(r)
	case "decide":
		if len(leader.pending) == 0 {
			w.tracef("%s plans", leader.name)
		}
		leader.plan(w, pick(r, []int{1, 3, 100, 100}), r)
	case "write":
		leader.write(w, r.IntN(1<<16), w.randomDelivery(r))
	case "late":
		w.deliverDelayed(r)
	case "restart":
		w.tracef("%s restarts", leader.name)
		w.start(i)
		w.replicas[i].leading = i == w.leader
	case "lead":
		w.switchLeader(r)
	case "converge":
		w.converge(r)
	case "mistake":
		w.mistakeAndUndo(r)
	case "list":
		w.listExternalIPs(r)
	case "leap":
		w.now = w.now.Add(time.Duration(5+r.IntN(80)) * time.Second)
		w.tracef("the clock advances to %s", w.now.Format(time.TimeOnly))
	default:
		w.doUserOp(o.action, r)
	}
	for i, x := range w.replicas {
		if x.deposed { // the process exits
			w.tracef("%s has lost the journal", x.name)
			w.start(i)
			w.replicas[i].leading = i == w.leader
		}
	}
	w.recordMoment()
}

// deliverEvents delivers some watch events of one kind to one replica.
func (w *world) deliverEvents(r randomizer) {
	to := w.replicas[r.IntN(2)]
	n := pick(r, []int{1, 2, 5, 1000})
	switch r.IntN(7) {
	case 6:
		to.reservations.advance(&w.reservations, n)
		w.tracef("%s sees reservations", to.name)
	case 0:
		to.pools.advance(&w.pools, n)
		w.tracef("%s sees pools", to.name)
	case 1:
		to.namespaces.advance(&w.namespaces, n)
		to.states.advance(&w.states, n)
		w.tracef("%s sees namespaces", to.name)
	default:
		n = min(n, to.services.lag(&w.services))
		to.services.advance(&w.services, n)
		w.tracef("%s receives %d Service events, and is %d behind", to.name, n, to.services.lag(&w.services))
	}
}

// delivery is the outcome of sending a request.
type delivery int

const (
	delivered    delivery = iota
	refused               // not applied; the client gets an error
	dropped               // not applied; the client gets no response
	responseLost          // applied; the client gets no response
	delayed               // may be applied later; the client gets no response
)

func (w *world) randomDelivery(r randomizer) delivery {
	if x := r.IntN(20); x < int(delayed) {
		return refused + delivery(x)
	}
	return delivered
}

// deliverDelayed delivers a random delayed request.
func (w *world) deliverDelayed(r randomizer) {
	if len(w.delayedRequests) == 0 {
		return
	}
	i := r.IntN(len(w.delayedRequests))
	do := w.delayedRequests[i]
	w.delayedRequests = slices.Delete(w.delayedRequests, i, i+1)
	do()
}

// switchLeader moves the Lease to the other replica. The old leader either restarts, as it does on losing the Lease, or
// has not noticed yet.
func (w *world) switchLeader(r randomizer) {
	old := w.leader
	w.leader = 1 - old
	if w.replicas[w.leader].leading { // left over from an earlier term, so it would have exited by now
		w.start(w.leader)
	}
	w.replicas[w.leader].leading = true
	w.tracef("%s becomes the leader", w.replicas[w.leader].name)
	if r.oneIn(2) {
		w.start(old)
	}
}

// maxReconciles is how many reconciles convergence may take: to clean up, revoke IPs, assign IPs and update counters.
const maxReconciles = 8

// converge delivers all events and requests, reconciles until nothing changes, and checks the result.
func (w *world) converge(r randomizer) {
	w.tracef("converge")
	if other := 1 - w.leader; w.replicas[other].leading {
		for x := w.replicas[other]; len(x.pending) > 0 && w.err == nil; {
			x.write(w, r.IntN(1<<16), delivered)
		}
		w.start(other)
	}
	for len(w.delayedRequests) > 0 {
		w.deliverDelayed(r)
	}
	for reconcile := 0; w.err == nil; reconcile++ {
		for _, x := range w.replicas {
			x.catchUp(&w.apiServer)
		}
		if w.convergeOnce(r) == 0 {
			break
		}
		if reconcile > maxReconciles {
			x := w.replicas[w.leader]
			x.plan(w, 1000, r)
			w.fail("does not converge: %d writes left, the first is %s of %s", len(x.pending), x.pending[0].Patch,
				objectID(&x.pending[0]))
		}
	}
	if w.err != nil {
		return
	}
	w.checkConverged(w.replicas[w.leader].lastView)
	fresh := newReplica("a new replica", w)
	fresh.journal = nil
	fresh.caughtUp = true
	// A real replica would load these from the journal.
	fresh.memory = w.replicas[w.leader].memory
	fresh.deletions = w.replicas[w.leader].deletions
	fresh.plan(w, 1000, r)
	if len(fresh.pending) > 0 {
		w.fail("converged, but %s writes %s to %s", fresh.name, fresh.pending[0].Patch, objectID(&fresh.pending[0]))
	}
}

// convergeOnce runs one reconcile, and returns 0 if there was nothing to do.
func (w *world) convergeOnce(r randomizer) int {
	var busy int
	if w.replicas[w.leader].deposed { // an old leader resumed and acquired the journal
		w.start(w.leader)
		w.replicas[w.leader].leading = true
	}
	x := w.replicas[w.leader]
	for len(x.pending) > 0 && w.err == nil { // left over from the previous reconcile
		x.write(w, r.IntN(1<<16), delivered)
	}
	clear(x.backoff)
	for x.lastView = nil; x.lastView == nil && w.err == nil && !x.deposed; {
		x.plan(w, 1000, r)
	}
	busy += len(x.pending)
	for len(x.pending) > 0 && w.err == nil {
		x.write(w, r.IntN(1<<16), delivered)
	}
	if x.deposed {
		busy++
	}
	if due := x.revocations.NextDue(w.now); due.After(w.now) {
		w.now = due
		busy++
	}
	return busy
}

// randomizer makes the random choices of one operation.
type randomizer struct{ *rand.Rand }

func (d randomizer) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d randomizer, from []T) T { return from[d.IntN(len(from))] }

// subset returns a random subset of a list.
func subset[T any](d randomizer, from []T) []T {
	var out []T
	for _, x := range from {
		if d.oneIn(2) {
			out = append(out, x)
		}
	}
	return out
}

func (d randomizer) family() model.Family { return pick(d, []model.Family{model.IPv4, model.IPv6}) }

func (d randomizer) address(f model.Family) netip.Addr { return address(f, d.IntN(maxHost+1)) }
