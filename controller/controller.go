// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// reader is where the controller reads the cluster; *kube.Cluster is one.
type reader interface {
	// Read returns a complete reading, or an error: then nothing may be
	// changed. The objects are shared and may not be changed.
	Read(ctx context.Context) (snapshot.Objects, error)
	// CatchUp returns when Read is at least as new as the API server was when
	// it was called.
	CatchUp(ctx context.Context) error
}

// writer carries out writes; *kube.Writer is one.
type writer interface {
	// TakeOver makes this replica the only one that can begin to move
	// addresses. What the one before it has begun is Underway. It may be
	// called again.
	TakeOver(ctx context.Context) error
	// ResolveInFlight finds out what has become of writes that were not answered for
	// certain; the next Read shows it. After an error there may be no plan.
	ResolveInFlight(ctx context.Context) error
	// InFlight returns the writes that may still be carried out.
	InFlight() []status.InFlight
	// Apply returns when all writes have been answered. A failed one does not
	// stop the others. The next Read shows the effect of those that succeeded.
	// journal.ErrLost means that another replica has taken over.
	Apply(ctx context.Context, writes []status.Write) kube.Outcome
}

// Controller is one replica.
type Controller struct {
	opts    Options
	log     *slog.Logger
	metrics *telemetry.Metrics
	page    telemetry.PlanPage

	cluster reader
	writer  writer
	direct  client.Client // not cached
	guard   *guard
	memory  *memory

	leading atomic.Bool
	applied atomic.Bool // this replica has carried out a plan
	// caughtUp: nothing that other leaders have done is unknown.
	caughtUp bool
	// resign ends the leadership, and with it the program.
	resign context.CancelCauseFunc

	// unknown is the last error that the ConfigurationState tells of.
	unknown string
}

// Run runs a replica until ctx is done.
func Run(ctx context.Context, cfg *rest.Config, o Options, log *slog.Logger) error {
	if err := o.validate(); err != nil {
		return err
	}
	// The signals start the rounds of the loops. They exist before all parts, so each part is whole when it is made.
	addresses, announced, granted := latest.NewSignal(), latest.NewSignal(), latest.NewSignal()
	died, left := latest.NewSignal(), latest.NewSignal()
	cluster, err := kube.New(kube.Options{
		Config: cfg, Namespace: o.Namespace, Kinds: kube.ControllerKinds(), UserAgent: "herald-controller", Logger: log,
		Changed: func(k kube.Kind) {
			if k.Speaker {
				died.Notify()
				left.Notify()
			}
			if !k.Report {
				addresses.Notify()
				granted.Notify()
			}
			announced.Notify()
		},
	})
	if err != nil {
		return err
	}
	eventsFrom, stopEvents, err := newEvents(cluster.Client())
	if err != nil {
		return err
	}
	defer stopEvents()
	// Its reads are not cached. It knows the kinds of Kubernetes, and not Herald's own.
	direct, err := client.New(cluster.Client().Config, client.Options{HTTPClient: cluster.Client().HTTP})
	if err != nil {
		return fmt.Errorf("make the client: %w", err)
	}
	of := func(component string) *slog.Logger { return log.With(telemetry.KeyComponent, component) }
	metrics, records := telemetry.NewControllerMetrics(cluster.Behind), cluster.NewJournal(holder())
	c := &Controller{
		opts: o, log: log, metrics: metrics, cluster: cluster, direct: direct,
		writer: cluster.NewWriter(eventsFrom(api.EventSourceController), metrics.Client, log, records),
		memory: &memory{window: o.RememberAddresses, store: records}, guard: &guard{definitions: cluster.Definitions()},
	}
	told := &announcements{
		opts: o, cluster: cluster, unreachable: &metrics.Unreachable, writer: cluster.NewWriter(eventsFrom(api.EventSourceSpeaker), metrics.Client, log, nil),
	}
	tasks := c.tasks(cluster, kube.NewLoop(kube.LoopOptions{Signal: addresses, Sync: c.sync, Interval: interval, Logger: log}))
	tasks = append(tasks, task{work: told.loop(announced, of("announcements")).Run, leaderOnly: true})
	sweep := &sweeper{namespace: o.Namespace, cluster: cluster, client: cluster.Client(), writer: cluster.NewWriter(nil, metrics.Client, log, nil)}
	tasks = append(tasks, task{work: sweep.loop(left, of("sweep")).Run, leaderOnly: true})
	if o.SpeakerSecretsRole != "" {
		role := types.NamespacedName{Namespace: o.Namespace, Name: o.SpeakerSecretsRole}
		rights := &passwordRights{role: role, cluster: cluster, client: direct, log: of("passwords")}
		tasks = append(tasks, task{work: rights.loop(granted).Run, leaderOnly: true})
	}
	if o.DeadNodes {
		dead := &deadNodes{
			opts: o, log: of("deadnodes"), leading: c.leading.Load, cluster: cluster, client: cluster.Client(),
			events: eventsFrom(api.EventSourceController), reach: reach, history: deadnode.History{}, said: map[model.NodeName]reason.Code{},
		}
		tasks = append(tasks, task{work: kube.NewLoop(kube.LoopOptions{Signal: died, Sync: dead.sync, Logger: dead.log}).Run})
	}
	return runReplica(ctx, cluster.Client(), o.Namespace, direct, tasks)
}

// tasks are what this replica does for the addresses of Services, and what it serves.
func (c *Controller) tasks(cluster *kube.Cluster, loop *kube.Loop) []task {
	tasks := []task{
		{work: cluster.RunCaches},
		{work: func(ctx context.Context) error { return c.lead(ctx, loop.Run) }, leaderOnly: true},
		{work: func(ctx context.Context) error {
			return cluster.Serve(ctx, c.opts.Ports, c.ready, telemetry.Pages(c.metrics.Registry, &c.page))
		}},
	}
	if c.opts.MLSecretName != "" {
		secret := &gossipSecret{
			id: types.NamespacedName{Namespace: c.opts.Namespace, Name: c.opts.MLSecretName}, client: c.direct, log: c.log.With(telemetry.KeyComponent, "secret"),
		}
		tasks = append(tasks, task{work: secret.loop().Run})
	}
	return tasks
}

// lead runs the loop while this replica leads.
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

// holder names this start of this replica.
func holder() string {
	host, err := os.Hostname() // in a cluster: the name of the Pod
	if err != nil {
		host = "unknown"
	}
	return host + "_" + string(uuid.NewUUID())
}

// ready says why this replica is not ready; caches have a check of their own. A
// replica that does not lead is ready to.
func (c *Controller) ready() error {
	if c.leading.Load() && !c.applied.Load() {
		return errors.New("the first plan has not been applied yet")
	}
	return nil
}

const (
	// burst is the number of writes in a round above which the loop rests afterwards.
	burst = 16
	// interval is the shortest time between two rounds. Single Services come one by one, and do not
	// wait for the round that the writes of the one before lead to.
	interval = 20 * time.Millisecond
)

// sync is one round of the loop. After a burst of writes it rests, so that the decisions of
// a large cluster take half of the time at most: the API server needs the other cores.
func (c *Controller) sync(ctx context.Context) (time.Duration, error) {
	started := time.Now()
	out, decided, err := c.round(ctx)
	c.metrics.Client.ObserveReconcile(time.Since(started), errors.Join(err, out.Err))
	switch {
	case errors.Is(out.Err, journal.ErrLost):
		c.resign(out.Err)
		return 0, out.Err
	case err == nil && out.Err == nil:
		c.applied.Store(true)
	}
	if out.Written >= burst {
		select {
		case <-ctx.Done():
		case <-time.After(2*decided - time.Since(started)):
		}
	}
	return out.RequeueAfter, err // what could not be written is logged, and waits on its own
}

// read returns a reading that a plan may be made from: complete, and with
// everything in it that this leader or one before it has done.
func (c *Controller) read(ctx context.Context) (snapshot.Objects, error) {
	if !c.caughtUp {
		if _, err := c.cluster.Read(ctx); err != nil {
			return snapshot.Objects{}, err
		}
		// In this order: once the old leader can do nothing more, look.
		if err := c.writer.TakeOver(ctx); err != nil {
			return snapshot.Objects{}, err
		}
		if err := c.cluster.CatchUp(ctx); err != nil {
			return snapshot.Objects{}, err
		}
		c.caughtUp = true
	}
	if err := c.writer.ResolveInFlight(ctx); err != nil {
		return snapshot.Objects{}, err
	}
	return c.cluster.Read(ctx)
}

// round reads, plans and writes. It also returns how long the decision took. An error means that there
// was none.
func (c *Controller) round(ctx context.Context) (out kube.Outcome, decided time.Duration, err error) {
	objs, err := c.read(ctx)
	unsynced := new(kube.NotSyncedError)
	if waits := errors.As(err, &unsynced); err != nil && len(unsynced.Missing) == 0 && (waits || c.caughtUp) {
		return out, 0, err // it passes; but a new leader may lack the right to take over
	}
	var frozen []string
	var wait time.Duration
	if err == nil {
		served := slices.DeleteFunc(slices.Clone(objs.Services), func(s *corev1.Service) bool { return !c.opts.Serves(s) }) // others have other pools
		frozen, wait, err = c.guard.check(ctx, snapshot.Objects{Pools: objs.Pools, Services: served}, time.Now())
	}
	if err != nil {
		c.reportUnknown(ctx, err)
		return out, 0, err
	}
	c.unknown = ""
	begun := time.Now()
	snap, problems := snapshot.Build(objs, c.opts.Options)
	for _, name := range frozen {
		snap.Pools = append(snap.Pools, model.Pool{Name: name, Frozen: true})
	}
	slices.SortFunc(snap.Pools, func(a, b model.Pool) int { return strings.Compare(a.Name, b.Name) })
	snap.Remembered = c.memory.recall(objs.Services, begun)
	if len(snap.Reservations) > 0 {
		wait = kube.Sooner(wait, c.memory.ends(begun))
	}
	planned := dynamic.Plan(snap)
	plan, at := planned.Result, time.Now()
	opt := status.ControllerOptions{Namespace: c.opts.Namespace, Now: at, InFlight: c.writer.InFlight(), Pools: snap.Pools}
	if dynamic.InUse(&snap) {
		var ends time.Time
		if opt.Pools, ends = dynamic.Next(&snap, &planned, snapshot.SpeakerObservations(objs), at); !ends.IsZero() {
			wait = kube.Sooner(wait, ends.Sub(at))
		}
	}
	c.page.Set(func() telemetry.PlanView {
		return telemetry.PlanView{At: at, Snapshot: &snap, Plan: plan, Problems: problems}
	})
	c.metrics.Pools.Set(plan.Pools)
	c.metrics.Invalid.Set(invalid(problems))
	writes := status.Controller(objs, plan, problems, opt)
	decided = time.Since(begun)
	out = c.writer.Apply(ctx, writes)
	if out.Written > 0 {
		c.log.Debug("wrote", telemetry.KeyCount, out.Written, "conflicts", out.Conflicts, telemetry.KeyDuration, time.Since(at))
	}
	out.RequeueAfter = kube.Sooner(wait, out.RequeueAfter)
	return out, decided, nil
}

// invalid lists the objects that have an error.
func invalid(problems []snapshot.Problem) []telemetry.Invalid {
	var out []telemetry.Invalid
	for _, p := range problems {
		if !p.Reason.Good() {
			out = append(out, telemetry.Invalid{Kind: p.Kind, Name: p.Name, Reason: string(p.Reason.Code)})
		}
	}
	return out
}

// reportUnknown says in the ConfigurationState, once, that the configuration
// cannot be read. It is the only thing written in that state.
func (c *Controller) reportUnknown(ctx context.Context, cause error) {
	if cause.Error() == c.unknown {
		return
	}
	// There is no reading of it, either. If it does not exist yet, the log and /readyz say why.
	own := &v1beta1.ConfigurationState{ObjectMeta: metav1.ObjectMeta{Namespace: c.opts.Namespace, Name: api.ComponentController}}
	opt := status.ControllerOptions{Namespace: c.opts.Namespace, Now: time.Now()}
	if w, ok := status.ControllerState([]*v1beta1.ConfigurationState{own}, nil, cause, opt); ok {
		if out := c.writer.Apply(ctx, []status.Write{w}); out.Written == 0 {
			return
		}
	}
	c.unknown = cause.Error()
}
