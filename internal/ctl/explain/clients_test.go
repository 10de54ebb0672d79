// SPDX-License-Identifier: Apache-2.0

package explain_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/explain"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestExplainClients(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		report health.Report
		err    error
		want   string
	}{
		{
			report: health.Report{Answered: 7, LastAnswered: ctltest.Now().Add(-2 * time.Second)},
			want:   "last answered 2s ago, through node1\n  7 attempts answered and 0 unanswered on node1",
		},
		{report: health.Report{Unanswered: 3}, want: "arrive, but get no answer"},
		{report: health.Report{Skipped: 9}, want: "the counts are incomplete: 9 SYNs"},
		{want: "no client packets have arrived on node1"},
		{err: errors.New("forbidden"), want: "Clients\n  unknown for node1: cannot query its speaker: forbidden"},
	} {
		view := ctl.NewView(ctltest.ReadCase(t, "../cli/testdata/health-nodes.txtar"))
		read := func(context.Context, cluster.ComponentPod, string) ([]byte, error) {
			page, err := json.Marshal(tt.report)
			return page, errors.Join(err, tt.err)
		}
		clients := explain.AskSpeakers(t.Context(), view, ctltest.Key("shop/web"), read)
		var out strings.Builder
		if err := explain.Service(&out, view, ctltest.Key("shop/web"), clients); err != nil || !strings.Contains(out.String(), tt.want) {
			t.Errorf("want %q, got error %v and:\n%s", tt.want, err, &out)
		}
	}
}
