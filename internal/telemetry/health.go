// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"net/http"

	"sigs.k8s.io/controller-runtime/pkg/healthz"
)

// Health returns the handler of the health port. /healthz and /readyz return 500 while one of their checks fails, and
// name it. /healthz/NAME and /readyz/NAME have the error of that check. It may name a Service or a BGPPeer, so only
// clients on localhost get it.
func Health(liveChecks, readyChecks map[string]healthz.Checker) http.Handler {
	mux := http.NewServeMux()
	for path, checks := range map[string]map[string]healthz.Checker{"/healthz": liveChecks, "/readyz": readyChecks} {
		handler := http.StripPrefix(path, &healthz.Handler{Checks: checks})
		mux.Handle("GET "+path, handler)
		mux.Handle("GET "+path+"/", localhostOnly(handler))
	}
	return mux
}
