// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/telemetry"
)

func TestFullPlans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		metrics := telemetry.NewControllerMetrics(nil).Client
		plans := kube.NewFullPlans("test", metrics, slog.New(slog.DiscardHandler))
		reconcile := func(when string, wantPlans, wantDifferences float64, found ...string) time.Duration {
			t.Helper()
			requeueAfter := plans.CheckIfDue(func() []string { return found })
			count, differences := testutil.ToFloat64(metrics.FullPlans), testutil.ToFloat64(metrics.PlanDifferences)
			if count != wantPlans || differences != wantDifferences {
				t.Errorf("%s: %v plans and %v differences, want %v and %v",
					when, count, differences, wantPlans, wantDifferences)
			}
			return requeueAfter
		}
		time.Sleep(time.Hour) // on standby
		reconcile("at the start", 0, 0)
		time.Sleep(8 * time.Minute)
		remaining := reconcile("after 8 minutes", 0, 0)
		if remaining > 2*time.Minute {
			t.Errorf("a reconcile has postponed the full plan to %v from now", remaining)
		}
		time.Sleep(remaining)
		reconcile("when it is due", 1, 0)
		plans.Request()
		reconcile("on request", 2, 2, "a", "b")
		reconcile("after that", 2, 2, "c")
	})
}
