// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"io"
	"net/http"
)

// Health returns the handler of the health port. /healthz succeeds as long as the process runs. /readyz returns 500
// while ready returns an error, with the error in the body: it must contain no secrets. Each request calls ready from
// its own goroutine.
func Health(ready func() error) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, "ok")
	})
	return mux
}
