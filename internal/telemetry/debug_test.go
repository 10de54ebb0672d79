// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// writeRecorder also records the size of the largest write.
type writeRecorder struct {
	*httptest.ResponseRecorder
	largest int
}

func (w *writeRecorder) Write(b []byte) (int, error) {
	w.largest = max(w.largest, len(b))
	return w.ResponseRecorder.Write(b)
}

func TestPlanPageStreams(t *testing.T) {
	t.Parallel()
	const services = 2000
	var nodes []announce.Candidate
	for i := range 100 {
		nodes = append(nodes, announce.Candidate{Node: model.NodeName(fmt.Sprint("node", i))})
	}
	var groups table.Map[netip.Addr, *announce.Group]
	ip := netip.MustParseAddr("10.0.0.0")
	for range services - 1 {
		groups = groups.With(ip, &announce.Group{Key: ip, Candidates: nodes})
		ip = ip.Next()
	}
	groups = groups.With(ip, &announce.Group{Key: ip, Candidates: nodes[:1]})
	page := &PlanPage{}
	page.Set(func() PlanView {
		return PlanView{
			Snapshot: &model.Snapshot{Services: make([]model.Service, services)},
			Plan:     announce.Units{Groups: groups},
		}
	})

	w := &writeRecorder{ResponseRecorder: httptest.NewRecorder()}
	r := httptest.NewRequest(http.MethodGet, "/debug/plan", nil)
	r.RemoteAddr = "127.0.0.1:1"
	Pages(prometheus.NewRegistry(), page).ServeHTTP(w, r)
	if w.largest > 64<<10 {
		t.Errorf("%d of %d bytes were written at once", w.largest, w.Body.Len())
	}

	var view struct {
		Plan struct {
			Groups []struct{ Candidates candidateList }
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &view); err != nil || len(view.Plan.Groups) != services {
		t.Fatalf("%d groups, error %v", len(view.Plan.Groups), err)
	}
	for i, want := range map[int]candidateList{
		0:            {List: 1, Nodes: nodes},
		1:            {List: 1},
		services - 1: {List: 2, Nodes: nodes[:1]},
	} {
		if diff := cmp.Diff(want, view.Plan.Groups[i].Candidates); diff != "" {
			t.Errorf("group %d (-want +got):\n%s", i, diff)
		}
	}
}
