// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
)

func TestHealth(t *testing.T) {
	t.Parallel()
	var live, ready error
	h := Health(
		map[string]healthz.Checker{"engine": func(*http.Request) error { return live }},
		map[string]healthz.Checker{"plan": func(*http.Request) error { return ready }},
	)
	client := "192.0.2.1:1"
	check := func(path string, status int, body string) {
		t.Helper()
		w := httptest.NewRecorder()
		r := httptest.NewRequest("GET", path, nil)
		r.RemoteAddr = client
		h.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s: status %d, want %d", path, w.Code, status)
		}
		if diff := cmp.Diff(body, w.Body.String()); diff != "" {
			t.Errorf("%s: body (-want +got):\n%s", path, diff)
		}
	}
	ready = errors.New("there is no plan yet")
	check("/healthz", 200, "ok")
	check("/readyz", 500, "[-]plan failed: reason withheld\nhealthz check failed\n")
	check("/readyz/plan", 403, "only available from localhost: use kubectl port-forward\n")
	client = "127.0.0.1:1"
	check("/readyz/plan", 500, "internal server error: there is no plan yet\n")
	ready = nil
	check("/readyz", 200, "ok")
	live = errors.New("stuck")
	check("/healthz", 500, "[-]engine failed: reason withheld\nhealthz check failed\n")
	check("/", 404, "404 page not found\n")
}
