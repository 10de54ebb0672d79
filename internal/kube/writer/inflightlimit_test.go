// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
)

// faultyAPI is an API server on which writes to the Services called "matched-..." fail, until it is repaired.
type faultyAPI struct {
	*fakeAPI
	// fault is the response to such a write. It is nil after the repair.
	fault func(ctx context.Context, dryRun bool) error

	mu      sync.Mutex // guards the rest
	written map[string]bool
	dryRuns int
}

// webhookRefuses is what the API server returns if it cannot connect to a webhook with failurePolicy Fail.
func webhookRefuses(context.Context, bool) error {
	return apierrors.NewInternalError(errors.New("failed calling webhook"))
}

// webhookHangs is a webhook that drops packets, and whose timeout is no shorter than the request's.
func webhookHangs(ctx context.Context, _ bool) error {
	<-ctx.Done()
	return ctx.Err()
}

// storageFails is a fault that a dry run does not reach.
func storageFails(_ context.Context, dryRun bool) error {
	if dryRun {
		return nil
	}
	return apierrors.NewInternalError(errors.New("etcdserver: request timed out"))
}

func (f *faultyAPI) Status() client.SubResourceWriter { return faultyStatus{api: f} }

type faultyStatus struct {
	client.SubResourceWriter
	api *faultyAPI
}

func (s faultyStatus) Patch(
	ctx context.Context, obj client.Object, _ client.Patch, opts ...client.SubResourcePatchOption,
) error {
	f := s.api
	dryRun := slices.Contains(opts, client.SubResourcePatchOption(client.DryRunAll))
	if f.fault != nil && strings.HasPrefix(obj.GetName(), "matched-") {
		if err := f.fault(ctx, dryRun); err != nil {
			return err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if dryRun {
		f.dryRuns++
	} else {
		f.written[obj.GetName()] = true
	}
	return nil
}

// outage is a leader with pending assignments on a faultyAPI.
type outage struct {
	*writerFixture
	t       *testing.T
	server  *faultyAPI
	pending []status.Write
	// mostInFlight is the largest number of entries that the journal's ConfigMap has had.
	mostInFlight int
	configMap    *fakeMap
}

func newOutage(t *testing.T, services int, fault func(context.Context, bool) error) *outage {
	t.Helper()
	server := &faultyAPI{fakeAPI: &fakeAPI{live: "1"}, fault: fault, written: map[string]bool{}}
	o := &outage{t: t, server: server, configMap: &fakeMap{}}
	o.writerFixture = leader(t, server.fakeAPI, o.configMap)
	o.client = server
	for i := range services {
		o.pending = append(o.pending, assignment(fmt.Sprint("matched-", i)))
	}
	return o
}

// reconcileFor applies the pending writes whenever the Writer asks for it, until none is left or the time is up.
func (o *outage) reconcileFor(limit time.Duration) {
	for end := time.Now().Add(limit); len(o.pending) > 0 && time.Now().Before(end); {
		out := o.Apply(o.t.Context(), o.pending)
		o.mostInFlight = max(o.mostInFlight, strings.Count(o.configMap.have.Data["writes"], "\n"))
		o.pending = slices.DeleteFunc(o.pending, func(w status.Write) bool { return o.server.written[w.Object.GetName()] })
		time.Sleep(max(out.RequeueAfter, 100*time.Millisecond))
	}
}

func (o *outage) checkRecovery() {
	o.t.Helper()
	o.server.fault = nil
	o.reconcileFor(2 * kube.ResyncPeriod)
	if len(o.pending) > 0 || len(o.InFlight()) > 0 {
		o.t.Errorf("after the repair, %d writes are pending, and %d in flight", len(o.pending), len(o.InFlight()))
	}
}

func TestWebhookDown(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fault func(context.Context, bool) error
		// settle is enough time to try each Service once, and wait is how long a new one may then need.
		settle, wait time.Duration
	}{
		"it refuses connections": {webhookRefuses, time.Second, time.Second},
		"it hangs":               {webhookHangs, 15 * time.Minute, 3 * kube.RequestTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := newOutage(t, maxInFlight+200, tc.fault)
				o.reconcileFor(tc.settle)
				o.pending = append(o.pending, assignment("other"))
				started := time.Now()
				o.Apply(t.Context(), o.pending)
				if took := time.Since(started); !o.server.written["other"] || took > tc.wait {
					t.Errorf("a Service that the webhook does not match: written %v after %v", o.server.written, took)
				}
				if limit := dryRunThreshold + maxBatch; o.mostInFlight > limit {
					t.Errorf("the journal had %d entries, want at most %d", o.mostInFlight, limit)
				}
				o.checkRecovery()
			})
		})
	}
}

func TestJournalIsBoundedIfDryRunsPass(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, maxInFlight+200, storageFails)
		o.reconcileFor(time.Second)
		if o.mostInFlight != maxInFlight {
			t.Errorf("the journal had %d entries, want %d", o.mostInFlight, maxInFlight)
		}
		o.checkRecovery()
	})
}

func TestNoDryRunsWithoutOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, maxInFlight+200, nil)
		o.reconcileFor(time.Second)
		if len(o.pending) > 0 || o.server.dryRuns > 0 {
			t.Errorf("%d writes are pending after %d dry runs, want none of either", len(o.pending), o.server.dryRuns)
		}
	})
}

// A dry run that is refused says nothing about an earlier write, which may still take effect.
func TestRefusedDryRunResolvesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, dryRunThreshold, webhookRefuses)
		o.reconcileFor(time.Millisecond)
		o.server.fault = func(context.Context, bool) error { return apierrors.NewBadRequest("denied") }
		o.reconcileFor(kube.RetryMax)
		if got := len(o.InFlight()); got != dryRunThreshold {
			t.Errorf("%d writes in flight, want %d", got, dryRunThreshold)
		}
	})
}
