// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"log/slog"
	"sync/atomic"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// FullPlans tells a reconciler that plans only what has changed when to plan everything as well. The reconciler adopts
// the full plan, so a bug in its bookkeeping does not last, and shows in a metric. Only Request may be called
// concurrently with other methods.
type FullPlans struct {
	reconciler string
	metrics    *telemetry.ClientMetrics
	log        *slog.Logger

	due       time.Time
	requested atomic.Bool
	trigger   latest.Signal
}

// NewFullPlans returns the schedule of the named reconciler.
func NewFullPlans(reconciler string, metrics *telemetry.ClientMetrics, log *slog.Logger) *FullPlans {
	return &FullPlans{reconciler: reconciler, metrics: metrics, log: log, trigger: latest.NewSignal()}
}

// Request makes a full plan due now. It does not block.
func (f *FullPlans) Request() {
	f.requested.Store(true)
	f.trigger.Notify()
}

// Source triggers a reconcile after each Request.
func (f *FullPlans) Source() source.Source { return Notifications(f.trigger, 0) }

// CheckIfDue calls check if a full plan is due. check makes and adopts it, and names what differs from the plan that
// was kept up to date. CheckIfDue returns the time until the next one.
func (f *FullPlans) CheckIfDue(check func() (differences []string)) (requeueAfter time.Duration) {
	fullPlans := f.metrics.FullPlans.WithLabelValues(f.reconciler) // the first calls create the series
	corrected := f.metrics.PlanDifferences.WithLabelValues(f.reconciler)
	if f.due.IsZero() {
		f.due = nextResync() // the first plan is a full one anyway, however long the replica was on standby
	}
	if f.requested.Swap(false) || !time.Now().Before(f.due) {
		differences := check()
		if len(differences) > 0 {
			const maxListed = 10
			f.log.Error("the full plan differs from the one that was kept up to date; please report this bug",
				"reconciler", f.reconciler, "differences", prose.List(differences, maxListed))
		}
		corrected.Add(float64(len(differences)))
		fullPlans.Inc()
		f.due = nextResync()
	}
	return max(time.Until(f.due), time.Nanosecond)
}
