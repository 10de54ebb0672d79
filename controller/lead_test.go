// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/writer"
)

func TestReconcileTakesOverBeforeTheFirstPlan(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{
		fail: map[string]error{},
		objs: snapshot.Objects{
			Pools:    []*v1beta1.IPAddressPool{pool("main")},
			Services: []*corev1.Service{service("web", "")},
		},
	}
	c := newController(f)
	reconcile := func(want ...string) {
		t.Helper()
		_, err := reconcileOnce(t, c)
		if failed := len(f.fail) > 0; (err != nil) != failed {
			t.Errorf("reconcile: error %v", err)
		}
		if diff := cmp.Diff(want, f.steps); diff != "" {
			t.Errorf("steps (-want +got):\n%s", diff)
		}
		f.steps = nil
	}
	// After any failure, no plan is made and the takeover starts over.
	for what, before := range map[string][]string{
		"take over": {"take over"},
		"catch up":  {"take over", "catch up"},
		"resolve":   {"take over", "catch up", "resolve"},
	} {
		c.caughtUp = false
		f.fail[what] = errors.New("no connection")
		reconcile(before...)
		if services := f.take(); len(services) > 0 && services[0] != "controller" {
			t.Errorf("written although it could not %s: %v", what, services)
		}
		delete(f.fail, what)
	}
	c.caughtUp = false
	reconcile("take over", "catch up", "resolve")
	reconcile("resolve")
	if diff := cmp.Diff("web", f.take()[0]); diff != "" {
		t.Errorf("written first (-want +got):\n%s", diff)
	}
}

func TestLeaderStopsAfterLosingJournal(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{outcome: writer.Outcome{Err: fmt.Errorf("write: %w", journal.ErrLost)}}
	c := newController(f)
	ctx, resign := context.WithCancelCause(t.Context())
	defer resign(nil)
	c.resign = resign
	_, _ = reconcileOnce(t, c)
	if cause := context.Cause(ctx); !errors.Is(cause, journal.ErrLost) {
		t.Errorf("the Manager is stopped with %v, want ErrLost: the process has to exit", cause)
	}
	if c.applied.Load() {
		t.Error("counts as applied")
	}
}

func TestHolder(t *testing.T) {
	t.Parallel()
	a := holderIdentity()
	b := holderIdentity()
	if a == b || !strings.Contains(a, "_") {
		t.Errorf("two starts have the holder identities %q and %q", a, b)
	}
}
