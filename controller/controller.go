// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// allocationInterval is the shortest time between two reconciles. It is short, so that a new Service hardly waits
	// for the reconcile that the previous Service's writes have triggered.
	allocationInterval = 20 * time.Millisecond
	// burstWrites is the number of writes in one reconcile from which on the loop is throttled.
	burstWrites = 16
)

// reader reads the cluster from caches. *kube.Cluster implements it.
type reader interface {
	// Read returns a complete snapshot. After an error nothing may be changed. The objects are shared, and must not be
	// modified.
	Read(ctx context.Context) (snapshot.Objects, error)
	// CatchUp returns when Read is at least as new as the API server was at the time of the call.
	CatchUp(ctx context.Context) error
}

// writer sends the writes that assign IPs. *kube.Writer implements it.
type writer interface {
	// TakeOver makes this replica the only one that can start changing IPs. What the previous leader has started is
	// then InFlight. It is idempotent.
	TakeOver(ctx context.Context) error
	// ResolveInFlight finds out the outcome of writes without a definite response; the next Read shows it. After an
	// error no plan may be made.
	ResolveInFlight(ctx context.Context) error
	// InFlight returns the writes that may still take effect.
	InFlight() []status.InFlight
	// Apply returns when all requests have finished. A failed one does not stop the others. The next Read shows the
	// effect of those that succeeded. journal.ErrLost means that another replica has taken over.
	Apply(ctx context.Context, writes []status.Write) kube.Outcome
}

// Controller is the main loop of a replica, which assigns IPs to Services while the replica is the leader.
type Controller struct {
	opts    Options
	log     *slog.Logger
	metrics *telemetry.Metrics
	// page serves the latest plan at /debug/plan.
	page telemetry.PlanPage

	cluster reader
	writer  writer
	guard   *guard
	memory  *memory
	// missingReports keeps one speaker from deciding on a dynamic pool while the others restart.
	missingReports dynamic.MissingReports

	// leading means that this replica has become the leader. Other goroutines read it.
	leading atomic.Bool
	// applied means that this replica has applied a plan without an error. Other goroutines read it.
	applied atomic.Bool
	// caughtUp means that this replica holds the journal, and that its caches show all that previous leaders wrote.
	caughtUp bool
	// resign ends the leadership, and with it the process.
	resign context.CancelCauseFunc

	// reportedError is the error that the ConfigurationState currently shows, or empty; see reportUnreadable.
	reportedError string
}

func (c *Controller) loop(trigger latest.Signal) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{
		Signal:   trigger,
		Sync:     c.reconcile,
		Interval: allocationInterval,
		Logger:   c.log,
	})
}

// lead runs the loop while this replica is the leader. It returns journal.ErrLost if another replica has taken over.
func (c *Controller) lead(ctx context.Context, loop func(context.Context) error) error {
	ctx, c.resign = context.WithCancelCause(ctx)
	defer c.resign(nil)
	c.leading.Store(true)
	c.log.Info("leading")
	err := loop(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, journal.ErrLost) {
		return cause // the process restarts without the leadership
	}
	return err
}

// ready is the readiness check, apart from that of the caches. A standby replica is always ready.
func (c *Controller) ready() error {
	if c.leading.Load() && !c.applied.Load() {
		return errors.New("the first plan has not been applied yet")
	}
	return nil
}

// reconcile is the Sync function of the main loop. After a burst of writes it pauses, so that planning takes at most
// half of the time in a large cluster: the API server needs the CPU too.
func (c *Controller) reconcile(ctx context.Context) (requeueAfter time.Duration, err error) {
	started := time.Now()
	out, planningTime, err := c.planAndApply(ctx)
	c.metrics.Client.ObserveReconcile(time.Since(started), errors.Join(err, out.Err))
	if errors.Is(out.Err, journal.ErrLost) {
		c.resign(out.Err)
		return 0, out.Err
	}
	if err == nil && out.Err == nil {
		c.applied.Store(true)
	}
	if out.Written >= burstWrites {
		select {
		case <-ctx.Done():
		case <-time.After(2*planningTime - time.Since(started)):
		}
	}
	return out.RequeueAfter, err // failed writes are logged already, and have their own backoff
}

// planAndApply reads, plans and writes. An error means that no plan was made.
func (c *Controller) planAndApply(ctx context.Context) (out kube.Outcome, planningTime time.Duration, err error) {
	objs, err := c.read(ctx)
	if err != nil {
		if !c.isTransient(err) {
			c.reportUnreadable(ctx, err)
		}
		return kube.Outcome{}, 0, err
	}
	frozenPools, recheckPools, err := c.checkMissingPools(ctx, objs)
	if err != nil {
		c.reportUnreadable(ctx, err)
		return kube.Outcome{}, 0, err
	}
	c.reportedError = ""

	started := time.Now()
	writes, planExpiry := c.plan(objs, frozenPools)
	planned := time.Now()

	out = c.writer.Apply(ctx, writes)
	if out.Written > 0 {
		c.log.Debug("wrote",
			telemetry.KeyCount, out.Written, "conflicts", out.Conflicts, telemetry.KeyDuration, time.Since(planned))
	}
	out.RequeueAfter = kube.Sooner(out.RequeueAfter, kube.Sooner(recheckPools, planExpiry))
	return out, planned.Sub(started), nil
}

// read returns a snapshot that is safe to plan from: it is complete, and shows every write of this leader and of the
// previous ones.
func (c *Controller) read(ctx context.Context) (snapshot.Objects, error) {
	if !c.caughtUp {
		if err := c.takeOver(ctx); err != nil {
			return snapshot.Objects{}, err
		}
		c.caughtUp = true
	}
	if err := c.writer.ResolveInFlight(ctx); err != nil {
		return snapshot.Objects{}, err
	}
	return c.cluster.Read(ctx)
}

// takeOver prepares a new leader for its first plan.
func (c *Controller) takeOver(ctx context.Context) error {
	if _, err := c.cluster.Read(ctx); err != nil {
		return err // the caches are not synced yet
	}
	// The order matters: first stop the previous leader from starting writes, then wait for those it has made.
	if err := c.writer.TakeOver(ctx); err != nil {
		return err
	}
	return c.cluster.CatchUp(ctx)
}

// isTransient reports whether an error of read is likely to pass by itself, so that the user need not see it. That is
// not so if a CRD is missing, or if a new leader cannot take over, for example because it lacks a permission.
func (c *Controller) isTransient(err error) bool {
	var notSynced *kube.NotSyncedError
	if errors.As(err, &notSynced) {
		return len(notSynced.Missing) == 0
	}
	return c.caughtUp
}

// checkMissingPools asks the guard about the pools of the Services that Herald serves. The Services of other load
// balancers have other pools.
func (c *Controller) checkMissingPools(
	ctx context.Context,
	objs snapshot.Objects,
) (frozen []string, requeueAfter time.Duration, err error) {
	served := slices.DeleteFunc(slices.Clone(objs.Services), func(s *corev1.Service) bool { return !c.opts.Serves(s) })
	return c.guard.check(ctx, snapshot.Objects{Pools: objs.Pools, Services: served}, time.Now())
}

// plan decides which IPs the Services get, publishes that as metrics, and returns the writes that bring it about.
// frozenPools are missing pools whose IPs stay assigned. expiry is how long it is until time alone changes the plan,
// or 0 if it never does.
func (c *Controller) plan(objs snapshot.Objects, frozenPools []string) (writes []status.Write, expiry time.Duration) {
	started := time.Now()
	snap, problems := snapshot.Build(objs, c.opts.Options)
	for _, name := range frozenPools {
		snap.Pools = append(snap.Pools, model.Pool{Name: name, Frozen: true})
	}
	slices.SortFunc(snap.Pools, func(a, b model.Pool) int { return strings.Compare(a.Name, b.Name) })
	snap.Remembered = c.memory.update(objs.Services, started)
	if len(snap.Reservations) > 0 {
		expiry = c.memory.nextExpiry(started) // a reservation may be waiting for a remembered IP
	}

	result := dynamic.Plan(snap)
	plan := result.Result
	now := time.Now()
	pools := snap.Pools
	if dynamic.InUse(&snap) {
		reports, graceEnds := c.missingReports.Await(snap.Nodes, snapshot.SpeakerObservations(objs), now)
		var next time.Time
		pools, next = dynamic.Next(&snap, &result, reports, now)
		next = pace.Earlier(next, graceEnds)
		if !next.IsZero() {
			expiry = kube.Sooner(expiry, next.Sub(now))
		}
	}

	c.page.Set(func() telemetry.PlanView {
		return telemetry.PlanView{At: now, Snapshot: &snap, Plan: plan, Problems: problems}
	})
	c.metrics.Pools.Set(plan.Pools)
	c.metrics.Invalid.Set(invalidObjects(problems))

	writes = status.Controller(objs, plan, problems, status.ControllerOptions{
		Namespace: c.opts.Namespace,
		Now:       now,
		InFlight:  c.writer.InFlight(),
		Pools:     pools,
	})
	return writes, expiry
}

// invalidObjects lists the objects whose problem is an error, for the metrics.
func invalidObjects(problems []snapshot.Problem) []telemetry.Invalid {
	var invalid []telemetry.Invalid
	for _, p := range problems {
		if !p.Reason.Good() {
			invalid = append(invalid, telemetry.Invalid{Kind: p.Kind, Name: p.Name, Reason: string(p.Reason.Code)})
		}
	}
	return invalid
}

// reportUnreadable writes to the controller's ConfigurationState why the configuration cannot be read, once for each
// error. Nothing else is written in that state.
func (c *Controller) reportUnreadable(ctx context.Context, cause error) {
	if cause.Error() == c.reportedError {
		return
	}
	// The ConfigurationState cannot be read either, so assume that it exists. If not, the log and /readyz say why.
	own := &v1beta1.ConfigurationState{
		ObjectMeta: metav1.ObjectMeta{Namespace: c.opts.Namespace, Name: api.ComponentController},
	}
	opts := status.ControllerOptions{Namespace: c.opts.Namespace, Now: time.Now()}
	if write, needed := status.ControllerState([]*v1beta1.ConfigurationState{own}, nil, cause, opts); needed {
		out := c.writer.Apply(ctx, []status.Write{write})
		if out.Written == 0 {
			return // try again in the next reconcile
		}
	}
	c.reportedError = cause.Error()
}
