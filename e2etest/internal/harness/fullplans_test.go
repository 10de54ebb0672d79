// SPDX-License-Identifier: Apache-2.0

//go:build linux

package harness

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// fakePlanner serves the metrics in before until a plan is requested, and then each of after in turn. It exits when it
// comes to an empty page.
type fakePlanner struct {
	before string
	after  []string

	requested bool
}

func (p *fakePlanner) metrics() string {
	if p.requested {
		return p.after[0]
	}
	return p.before
}

func (p *fakePlanner) running() bool { return p.metrics() != "" }

func (p *fakePlanner) page(_ context.Context, path string) (string, error) {
	if path == "/debug/plan" {
		p.requested = true
		return "{}", nil
	}
	page := p.metrics()
	if p.requested && len(p.after) > 1 {
		p.after = p.after[1:]
	}
	if page == "" {
		return "", errors.New("connection refused")
	}
	return page, nil
}

func counters(reconciler string, plans, differences int) string {
	return fmt.Sprintf("herald_full_plan_differences_total{reconciler=%[1]q} %[3]d\n"+
		"herald_full_plans_total{reconciler=%[1]q} %[2]d\n", reconciler, plans, differences)
}

func TestFullPlanCheck(t *testing.T) {
	t.Parallel()
	const failing = "herald_sync_failing_bool 1\n"
	initial := counters("a", 3, 0)
	for name, tc := range map[string]struct {
		before string
		after  []string
		want   string
	}{
		"equal":        {initial, []string{initial, counters("a", 4, 0)}, "of 1 processes: map[a:1]; skipped []"},
		"different":    {initial, []string{initial, counters("a", 4, 2)}, "a reconciler had 2 differences"},
		"no full plan": {initial, []string{initial}, "no full plan by [a]"},
		"the slower reconciler differs": {
			initial + counters("b", 0, 0),
			[]string{counters("a", 4, 0) + counters("b", 0, 0), counters("a", 4, 0) + counters("b", 1, 1)},
			"b reconciler had 1 differences",
		},
		"standby": {"go_goroutines 80\n", nil, `of 0 processes: map[]; skipped ["p: not planning"]`},
		"paused":  {"", nil, `skipped ["p: paused or gone"]`},
		"exits":   {initial, []string{initial, ""}, `skipped ["p: paused or gone"]`},
		"cut off": {initial, []string{initial + failing}, `skipped ["p: cannot sync with the cluster"]`},
		"cut off after a difference": {
			counters("a", 3, 1), []string{counters("a", 3, 1) + failing}, "a reconciler had 1 differences",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				check := FullPlanCheck{Reconcilers: map[string]int{}}
				err := check.add(t.Context(), "p", &fakePlanner{before: tc.before, after: tc.after})
				got := check.String()
				if err != nil {
					got = err.Error()
				}
				if !strings.Contains(got, tc.want) {
					t.Errorf("got %s, want %s", got, tc.want)
				}
			})
		})
	}
}
