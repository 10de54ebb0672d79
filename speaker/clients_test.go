// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/heraldlb/herald/internal/core/health"
)

func TestClientReportRequiresServiceID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.startAll()
		s := w.alive["n1"].speaker
		mux := http.NewServeMux()
		mux.HandleFunc(clientReportPattern, s.serveClientReport)

		service := slices.Collect(s.planner.planned.Load().services.Values())[0]
		const notFound = "404 page not found\n"
		for id, want := range map[string]string{
			fmt.Sprint(service.ID):     `{"answered":0,"unanswered":0,"skipped":0}` + "\n",
			fmt.Sprint(service.ID + 1): notFound,
			service.Key.Name:           notFound,
			"":                         notFound,
		} {
			response := httptest.NewRecorder()
			mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, health.ReportPath+id, nil))
			if got := response.Body.String(); got != want {
				t.Errorf("ID %q: got %q, want %q", id, got, want)
			}
		}
	})
}
