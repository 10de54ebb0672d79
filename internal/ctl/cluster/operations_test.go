// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
)

// If all nodes lose power, the Lease expires long before Kubernetes marks them not ready. The year is wrong on purpose:
// only the API server's clock counts.
func TestExpiredLease(t *testing.T) {
	t.Parallel()
	renewed := time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)
	for age, wantLeaderless := range map[time.Duration]bool{14 * time.Second: false, 20 * time.Second: true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Date", renewed.Add(age).Format(http.TimeFormat))
			_, _ = w.Write([]byte(`{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec":
				{"holderIdentity": "a_1", "leaseDurationSeconds": 13, "renewTime": "2001-01-01T00:00:00.000000Z"}}`))
		}))
		t.Cleanup(server.Close)
		direct, err := kube.NewViewClient(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		watched := NewWatcher(direct, direct, func() {}).client
		for _, from := range []client.Client{direct, watched, watched} { // the last one reuses the response
			r := &reader{ctx: t.Context(), from: from, state: &State{Namespace: "herald"}}
			r.readLeader()
			if r.state.Leaderless != wantLeaderless {
				t.Errorf("%T after %v: leaderless is %v, want %v", from, age, r.state.Leaderless, wantLeaderless)
			}
		}
	}
}
