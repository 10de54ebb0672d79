// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/servers"
	"github.com/heraldlb/herald/internal/kube/writer"
	"github.com/heraldlb/herald/internal/telemetry"
)

// leaseDuration is 2 s shorter than controller-runtime's default, because a standby polls the Lease and takes about
// that long to notice its expiry. A leader that crashes is therefore replaced after about 15 s. One that shuts down
// gracefully releases the Lease.
//
// The other timers keep their defaults: the leader renews the Lease every 2 s, and exits after failing for 10 s.
const leaseDuration = 13 * time.Second

// shutdownTimeout is how long running reconciles get to return. It is within the Pods' termination grace period.
const shutdownTimeout = 8 * time.Second

// Run runs one replica of the controller until ctx is done. It returns an error if the options are invalid, if a port
// fails, or if the replica loses the leadership. The process should then exit.
func Run(ctx context.Context, cfg *rest.Config, o Options, log *slog.Logger) error {
	if err := o.validate(); err != nil {
		return err
	}
	fromChart, err := chartobject.Parse(o.ChartObjects)
	if err != nil {
		return err
	}
	broadcaster := newBroadcaster()
	defer broadcaster.Shutdown()
	mgr, objects, err := newManager(cfg, o, broadcaster, log)
	if err != nil {
		return err
	}
	ctx, resign := context.WithCancelCause(ctx)
	defer resign(nil)

	r := &replica{
		mgr:     mgr,
		cache:   objects,
		opts:    o,
		log:     log,
		metrics: telemetry.NewControllerMetrics(objects.Stale),
	}
	r.allocationPlans = kube.NewFullPlans("allocation", r.metrics.Client, log)
	r.announcementPlans = kube.NewFullPlans("announcements", r.metrics.Client, log)
	allocation := r.newAllocationReconciler(resign)
	chart := r.newChartObjectReconciler(fromChart, &allocation.reading)
	for _, reconciler := range append(r.newOtherReconcilers(), chart, allocation) {
		if err := reconciler.SetupWithManager(mgr); err != nil {
			return fmt.Errorf("set up %T: %w", reconciler, err)
		}
	}
	err = servers.Add(ctx, mgr, cfg, o.Ports, servers.Endpoints{
		ReadyChecks: map[string]healthz.Checker{
			"cache": objects.SyncedChecker(readinessKinds()),
			"chart": chart.checkAccepted,
			"plan":  allocation.checkApplied,
		},
		Pages: telemetry.Pages(r.metrics.Registry, &allocation.page),
	})
	if err != nil {
		return err
	}

	err = mgr.Start(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, journal.ErrLost) {
		return cause // the process restarts without the leadership
	}
	return err
}

// newManager returns the Manager of a replica, and its cache.
func newManager(
	cfg *rest.Config,
	o Options,
	broadcaster record.EventBroadcaster,
	log *slog.Logger,
) (ctrl.Manager, *kube.Cache, error) {
	// The controller may read only a few of these objects, by name, so it cannot watch them.
	uncached := []client.Object{&corev1.ConfigMap{}, &corev1.Secret{}, &rbacv1.Role{}}
	return kube.NewManager(cfg, kube.ManagerOptions{
		UserAgent: "herald-controller",
		Log:       log,
		Options: ctrl.Options{
			Cache:                         cache.Options{ByObject: kube.ControllerSelection(o.Namespace)},
			Client:                        client.Options{Cache: &client.CacheOptions{DisableFor: uncached}},
			EventBroadcaster:              broadcaster, //nolint:staticcheck // see newBroadcaster
			PprofBindAddress:              o.Ports.Profiles,
			GracefulShutdownTimeout:       new(shutdownTimeout),
			LeaderElection:                true,
			LeaderElectionID:              api.LeaseController,
			LeaderElectionNamespace:       o.Namespace,
			LeaderElectionReleaseOnCancel: true,
			LeaseDuration:                 new(leaseDuration),
		},
	})
}

// reconciler is a reconciler that registers its watches by itself.
type reconciler interface {
	SetupWithManager(ctrl.Manager) error
}

// replica holds what the reconcilers of one process share, and constructs them.
type replica struct {
	mgr     ctrl.Manager
	cache   *kube.Cache
	opts    Options
	log     *slog.Logger
	metrics *telemetry.Metrics

	allocationPlans, announcementPlans *kube.FullPlans
}

// requestFullPlans makes both reconcilers check their bookkeeping against a full plan.
func (r *replica) requestFullPlans() {
	r.allocationPlans.Request()
	r.announcementPlans.Request()
}

// newAllocationReconciler returns the main reconciler. It calls resign if another replica has taken over the journal,
// the write-ahead log in a ConfigMap that keeps two leaders from assigning the same IP.
func (r *replica) newAllocationReconciler(resign context.CancelCauseFunc) *allocationReconciler {
	allocations := journal.New(r.mgr.GetClient(), r.opts.Namespace, holderIdentity(), r.log)
	return &allocationReconciler{
		cache:   r.cache,
		writer:  r.newWriter(api.EventSourceController, allocations),
		opts:    r.opts,
		log:     r.log,
		metrics: r.metrics,
		guard:   &guard{definitions: kube.NewDefinitions(r.mgr.GetAPIReader())},
		memory:  memory.New(r.opts.RememberAddresses, allocations),
		audit:   newAuditLog(r.log),
		resign:  resign,

		fullPlans:     r.allocationPlans,
		pageRequested: r.requestFullPlans,
	}
}

func (r *replica) newChartObjectReconciler(wanted chartobject.Values, allocator sync.Locker) *chartObjectReconciler {
	return &chartObjectReconciler{
		client:     r.mgr.GetClient(),
		cache:      r.cache,
		namespace:  r.opts.Namespace,
		valuesHash: r.opts.ChartValuesHash,
		wanted:     wanted,
		allocator:  allocator,
		log:        r.log.With(telemetry.KeyComponent, "chartobjects"),
		accepted:   map[string]bool{},
	}
}

// newOtherReconcilers returns the remaining reconcilers, omitting those that the options disable.
func (r *replica) newOtherReconcilers() []reconciler {
	reconcilers := []reconciler{
		&announcementReconciler{
			cache:      r.cache,
			writer:     r.newWriter(api.EventSourceSpeaker, nil),
			events:     r.recorderFor(api.EventSourceController),
			opts:       r.opts,
			metrics:    r.metrics,
			fullPlans:  r.announcementPlans,
			rewordings: newRewordingBudget(),
		},
		&sweepReconciler{
			cache:     r.cache,
			client:    r.mgr.GetClient(),
			apiReader: r.mgr.GetAPIReader(),
			writer:    r.newWriter(api.EventSourceController, nil),
			namespace: r.opts.Namespace,
		},
	}
	if r.opts.MLSecretName != "" {
		reconcilers = append(reconcilers, &secretReconciler{
			client: r.mgr.GetClient(),
			name:   types.NamespacedName{Namespace: r.opts.Namespace, Name: r.opts.MLSecretName},
			log:    r.log.With(telemetry.KeyComponent, "secret"),
		})
	}
	if r.opts.SpeakerSecretsRole != "" {
		reconcilers = append(reconcilers, &passwordReconciler{
			cache:  r.cache,
			client: r.mgr.GetClient(),
			role:   types.NamespacedName{Namespace: r.opts.Namespace, Name: r.opts.SpeakerSecretsRole},
			log:    r.log.With(telemetry.KeyComponent, "passwords"),
		})
	}
	if r.opts.DeadNodes {
		reconcilers = append(reconcilers, &deadNodeReconciler{
			cache:     r.cache,
			client:    r.mgr.GetClient(),
			events:    r.recorderFor(api.EventSourceController),
			elected:   r.mgr.Elected(),
			opts:      r.opts,
			log:       r.log.With(telemetry.KeyComponent, "deadnodes"),
			probe:     probeNode,
			history:   deadnode.History{},
			lastEvent: map[model.NodeName]reason.Code{},
		})
	}
	return reconcilers
}

// newWriter returns a Writer whose events come from the named source. allocations is nil if it changes no IPs.
func (r *replica) newWriter(eventSource string, allocations *journal.Journal) *writer.Writer {
	return writer.New(r.mgr.GetClient(), r.cache, writer.Options{
		Events:  r.recorderFor(eventSource),
		Journal: allocations,
		Metrics: r.metrics.Client,
		Log:     r.log,
	})
}

func (r *replica) recorderFor(eventSource string) record.EventRecorder {
	return r.mgr.GetEventRecorderFor(eventSource) //nolint:staticcheck // see newBroadcaster
}

// holderIdentity returns a name for the journal's holder that is unique to this process.
func holderIdentity() string {
	host, err := os.Hostname() // in a cluster, the name of the Pod
	if err != nil {
		host = "unknown"
	}
	return host + "_" + string(uuid.NewUUID())
}
