// SPDX-License-Identifier: Apache-2.0

package explain_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/explain"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestExplainClients(t *testing.T) {
	t.Parallel()
	metric := func(name, service string, value float64) string {
		return fmt.Sprintf("\n%s{service=%q} %g\n", name, service, value)
	}
	for _, tt := range []struct {
		metrics string
		err     error
		want    string
	}{
		{
			metrics: metric(health.MetricAnswered, "shop/web", 7) +
				metric(health.MetricLastAnswered, "shop/web", float64(ctltest.Now().Unix()-2)),
			want: "last answered 2s ago, through node1\n  7 attempts answered and 0 unanswered on node1",
		},
		{metrics: metric(health.MetricUnanswered, "shop/web", 3), want: "arrive, but get no answer"},
		{metrics: "\n" + health.MetricSkipped + " 9\n", want: "the counts are incomplete: 9 SYNs"},
		{metrics: metric(health.MetricAnswered, "shop/other", 7), want: "no client packets have arrived on node1"},
		{err: errors.New("forbidden"), want: "Clients\n  unknown for node1: cannot read its speaker's metrics"},
	} {
		view := ctl.NewView(ctltest.ReadCase(t, "../cli/testdata/health-nodes.txtar"))
		clients := explain.AskSpeakers(t.Context(), view, ctltest.Key("shop/web"), func(context.Context, string) ([]byte, error) {
			return []byte(tt.metrics), tt.err
		})
		var out strings.Builder
		if err := explain.Service(&out, view, ctltest.Key("shop/web"), clients); err != nil || !strings.Contains(out.String(), tt.want) {
			t.Errorf("want %q, got error %v and:\n%s", tt.want, err, &out)
		}
	}
}
