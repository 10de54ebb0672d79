// SPDX-License-Identifier: Apache-2.0

package drain_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/drain"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestSetDrained(t *testing.T) {
	t.Parallel()
	var patches []string
	c := ctltest.NewClient(t, func(r *http.Request) (any, error) {
		patch, err := io.ReadAll(r.Body)
		patches = append(patches, r.URL.Path+" "+string(patch))
		return map[string]any{}, err
	})
	for _, drained := range []bool{true, false} {
		if err := drain.SetDrained(t.Context(), c, "n1", drained); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{
		`/api/v1/nodes/n1 {"metadata":{"annotations":{"heraldlb.io/drain":"true"}}}`,
		`/api/v1/nodes/n1 {"metadata":{"annotations":{"heraldlb.io/drain":null}}}`,
	}
	if diff := cmp.Diff(want, patches); diff != "" {
		t.Errorf("patches (-want +got):\n%s", diff)
	}
}

func TestSetDrainedForbidden(t *testing.T) {
	t.Parallel()
	c := ctltest.NewClient(t, func(*http.Request) (any, error) {
		return nil, apierrors.NewForbidden(schema.GroupResource{Resource: "nodes"}, "n1", nil)
	})
	err := drain.SetDrained(t.Context(), c, "n1", true)
	if err == nil || !strings.Contains(err.Error(), "requires permission to patch Nodes") {
		t.Errorf("the error is %v", err)
	}
}

// A drain that waits ends with an error if somebody puts the node back.
func TestDrainCanceledByUndo(t *testing.T) {
	t.Parallel()
	v := ctl.NewView(ctltest.Read(t, ctltest.ThreeNodes(t)))
	_, err := drain.New(v, "node1").Progress(false)
	if err == nil || !strings.Contains(err.Error(), "heraldlb.io/drain annotation was removed") {
		t.Errorf("the error is %v", err)
	}
}

func TestWatchdog(t *testing.T) {
	t.Parallel()
	const interval = 25 * time.Second
	for name, tc := range map[string]struct {
		polls []drain.Progress
		want  bool
	}{
		"slow, but falling": {polls: []drain.Progress{{Remaining: 4}, {Remaining: 3}, {Remaining: 3}, {Remaining: 2}, {}}},
		"stuck":             {polls: []drain.Progress{{Remaining: 4}, {Remaining: 4}, {Remaining: 4}, {Remaining: 4}}, want: true},
		"flapping":          {polls: []drain.Progress{{Remaining: 3}, {Remaining: 4}, {Remaining: 3}, {Remaining: 4}}, want: true},
		"never confirmed":   {polls: []drain.Progress{{}, {}, {}, {}}, want: true},
		"speaker restarts":  {polls: []drain.Progress{{Withdrawn: true}, {}, {}, {}}},
	} {
		var watchdog drain.Watchdog
		stalled := false
		for i, p := range tc.polls {
			stalled = stalled || watchdog.Stalled(p, ctltest.Now().Add(time.Duration(i)*interval))
		}
		if stalled != tc.want {
			t.Errorf("%s: stalled = %t, want %t", name, stalled, tc.want)
		}
	}
}
