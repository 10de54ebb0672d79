// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// PlanView is what /debug/plan shows: the last snapshot and what was made of
// it.
type PlanView struct {
	At       time.Time
	Snapshot *model.Snapshot
	Plan     any
	// Problems are those of configuration objects.
	Problems any `json:",omitempty"`
	// State is whatever else explains what the program does, such as who owns
	// which address.
	State any `json:",omitempty"`
}

// PlanPage holds the last PlanView. It answers only to clients on the same host,
// and to `kubectl port-forward`. The zero value is ready for use.
type PlanPage struct {
	last atomic.Pointer[func() PlanView]
}

// Set replaces the view. The function is called when somebody looks, from
// another goroutine; what it returns must not change afterwards.
func (p *PlanPage) Set(view func() PlanView) { p.last.Store(&view) }

// ServeHTTP implements http.Handler.
func (p *PlanPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !fromThisHost(r) {
		http.Error(w, "only for clients on this host: use kubectl port-forward", http.StatusForbidden)
		return
	}
	last := p.last.Load()
	if last == nil {
		http.Error(w, "there is no plan yet", http.StatusServiceUnavailable)
		return
	}
	b, err := json.MarshalIndent((*last)(), "", "  ")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	// An error here means that the reader went away.
	_, _ = w.Write(append(b, '\n'))
}

// fromThisHost reports whether the client is on this host: it comes from the
// loopback address, or from the very address that it called.
func fromThisHost(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	if from.Addr().Unmap().IsLoopback() {
		return true
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && local.AddrPort().Addr().Unmap() == from.Addr().Unmap()
}
