// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Run runs one replica of the controller until ctx is done. It returns an error if the options are invalid, if a task
// fails, or if the replica loses the leadership. The process should then exit.
func Run(ctx context.Context, cfg *rest.Config, o Options, log *slog.Logger) error {
	if err := o.validate(); err != nil {
		return err
	}
	triggers := newTriggers()
	cluster, err := kube.New(kube.Options{
		Config:    cfg,
		Namespace: o.Namespace,
		Kinds:     kube.ControllerKinds(),
		UserAgent: "herald-controller",
		Logger:    log,
		Changed:   triggers.notify,
	})
	if err != nil {
		return err
	}
	recorderFor, stopEvents, err := newEvents(cluster.Client())
	if err != nil {
		return err
	}
	defer stopEvents()
	direct, err := client.New(cluster.Client().Config, client.Options{HTTPClient: cluster.Client().HTTP})
	if err != nil {
		return fmt.Errorf("make the client: %w", err)
	}
	w := &wiring{
		opts:        o,
		log:         log,
		metrics:     telemetry.NewControllerMetrics(cluster.Behind),
		cluster:     cluster,
		direct:      direct,
		recorderFor: recorderFor,
		triggers:    triggers,
	}
	return runReplica(ctx, cluster.Client(), o.Namespace, direct, w.tasks())
}

// triggers start the reconciles of the loops, one signal for each loop. They exist before both the caches and the
// loops, so that each of those is complete when it is constructed.
type triggers struct {
	allocation    latest.Signal
	announcements latest.Signal
	passwords     latest.Signal
	chartPools    latest.Signal
	deadNodes     latest.Signal
	sweep         latest.Signal
}

func newTriggers() *triggers {
	return &triggers{
		allocation:    latest.NewSignal(),
		announcements: latest.NewSignal(),
		passwords:     latest.NewSignal(),
		chartPools:    latest.NewSignal(),
		deadNodes:     latest.NewSignal(),
		sweep:         latest.NewSignal(),
	}
}

// notify triggers the loops that depend on objects of a kind.
func (t *triggers) notify(k kube.Kind) {
	if k.Speaker {
		t.deadNodes.Notify()
		t.sweep.Notify()
	}
	if !k.Report {
		t.allocation.Notify()
		t.passwords.Notify()
		t.chartPools.Notify()
	}
	t.announcements.Notify()
}

// wiring holds what the tasks of a replica share, and constructs them.
type wiring struct {
	opts    Options
	log     *slog.Logger
	metrics *telemetry.Metrics
	cluster *kube.Cluster
	// direct reads past the caches. It knows the built-in kinds of Kubernetes, but not Herald's own.
	direct client.Client
	// recorderFor returns a recorder of events that come from the named source.
	recorderFor func(source string) kube.Events
	triggers    *triggers
}

// tasks returns everything that a replica runs.
func (w *wiring) tasks() []task {
	c := w.controller()
	tasks := []task{
		{work: w.cluster.RunCaches},
		w.allocationTask(c),
		w.serveTask(c),
		w.announcementsTask(),
		w.sweepTask(),
	}
	if w.opts.MLSecretName != "" {
		tasks = append(tasks, w.secretTask())
	}
	if w.opts.SpeakerSecretsRole != "" {
		tasks = append(tasks, w.passwordsTask())
	}
	if len(w.opts.chartPools()) > 0 {
		tasks = append(tasks, w.chartPoolsTask())
	}
	if w.opts.DeadNodes {
		tasks = append(tasks, w.deadNodesTask(c))
	}
	return tasks
}

func (w *wiring) logFor(component string) *slog.Logger {
	return w.log.With(telemetry.KeyComponent, component)
}

func (w *wiring) controller() *Controller {
	journal := w.cluster.NewJournal(holderIdentity())
	return &Controller{
		opts:    w.opts,
		log:     w.log,
		metrics: w.metrics,
		cluster: w.cluster,
		writer:  w.cluster.NewWriter(w.recorderFor(api.EventSourceController), w.metrics.Client, w.log, journal),
		guard:   &guard{definitions: w.cluster.Definitions()},
		memory:  &memory{window: w.opts.RememberAddresses, store: journal},
	}
}

func (w *wiring) allocationTask(c *Controller) task {
	loop := c.loop(w.triggers.allocation)
	work := func(ctx context.Context) error { return c.lead(ctx, loop.Run) }
	return task{work: work, leaderOnly: true}
}

// serveTask serves metrics, health checks and profiles.
func (w *wiring) serveTask(c *Controller) task {
	work := func(ctx context.Context) error {
		return w.cluster.Serve(ctx, w.opts.Ports, c.ready, telemetry.Pages(w.metrics.Registry, &c.page))
	}
	return task{work: work}
}

func (w *wiring) announcementsTask() task {
	a := &announcements{
		opts:    w.opts,
		cluster: w.cluster,
		writer:  w.cluster.NewWriter(w.recorderFor(api.EventSourceSpeaker), w.metrics.Client, w.log, nil),
		events:  w.recorderFor(api.EventSourceController),
		metrics: w.metrics,
	}
	return task{work: a.loop(w.triggers.announcements, w.logFor("announcements")).Run, leaderOnly: true}
}

func (w *wiring) sweepTask() task {
	s := &sweeper{
		namespace: w.opts.Namespace,
		cluster:   w.cluster,
		client:    w.cluster.Client(),
		writer:    w.cluster.NewWriter(nil, w.metrics.Client, w.log, nil),
	}
	return task{work: s.loop(w.triggers.sweep, w.logFor("sweep")).Run, leaderOnly: true}
}

func (w *wiring) secretTask() task {
	s := &gossipSecret{
		id:     types.NamespacedName{Namespace: w.opts.Namespace, Name: w.opts.MLSecretName},
		client: w.direct,
		log:    w.logFor("secret"),
	}
	return task{work: s.loop().Run}
}

func (w *wiring) passwordsTask() task {
	p := &passwordRights{
		role:    types.NamespacedName{Namespace: w.opts.Namespace, Name: w.opts.SpeakerSecretsRole},
		cluster: w.cluster,
		client:  w.direct,
		log:     w.logFor("passwords"),
	}
	return task{work: p.loop(w.triggers.passwords).Run, leaderOnly: true}
}

func (w *wiring) chartPoolsTask() task {
	c := &chartPools{
		namespace: w.opts.Namespace,
		wanted:    w.opts.chartPools(),
		cluster:   w.cluster,
		client:    w.direct,
		log:       w.logFor("chartpools"),
	}
	return task{work: c.loop(w.triggers.chartPools).Run, leaderOnly: true}
}

func (w *wiring) deadNodesTask(c *Controller) task {
	d := &deadNodes{
		opts:      w.opts,
		log:       w.logFor("deadnodes"),
		leading:   c.leading.Load,
		cluster:   w.cluster,
		client:    w.cluster.Client(),
		events:    w.recorderFor(api.EventSourceController),
		probe:     probeNode,
		history:   deadnode.History{},
		lastEvent: map[model.NodeName]reason.Code{},
	}
	return task{work: d.loop(w.triggers.deadNodes).Run}
}

// holderIdentity returns a name for the journal's holder that is unique to this process.
func holderIdentity() string {
	host, err := os.Hostname() // in a cluster, the name of the Pod
	if err != nil {
		host = "unknown"
	}
	return host + "_" + string(uuid.NewUUID())
}
