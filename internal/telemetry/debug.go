// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// PlanView is what /debug/plan shows: the last snapshot and the plan computed from it.
type PlanView struct {
	At       time.Time
	Snapshot *model.Snapshot
	Plan     any
	// Problems are the validation errors of configuration objects.
	Problems any `json:",omitempty"`
	// State is any further state that explains the behaviour of the component, such as the owner of each VIP.
	State any `json:",omitempty"`
}

// withoutSharingKeys returns a copy in which the keys are replaced by aliases.
func (v PlanView) withoutSharingKeys() PlanView {
	if v.Snapshot == nil {
		return v
	}
	v.Snapshot = new(*v.Snapshot)
	v.Snapshot.Services = slices.Clone(v.Snapshot.Services)
	aliases := model.KeyAliases{}
	for i := range v.Snapshot.Services {
		v.Snapshot.Services[i].SharingKey = aliases.Of(v.Snapshot.Services[i].SharingKey)
		v.Snapshot.Services[i].SharingProperties = model.SharingProperties{} // it has a digest of the key
	}
	return v
}

// PlanPage holds the last PlanView. The zero value is ready for use.
type PlanPage struct {
	last atomic.Pointer[func() PlanView]
}

// Set replaces the view. The function is called for each request, from another goroutine; what it returns must not
// change afterwards.
func (p *PlanPage) Set(view func() PlanView) { p.last.Store(&view) }

// ServeHTTP implements http.Handler.
func (p *PlanPage) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	last := p.last.Load()
	if last == nil {
		http.Error(w, "there is no plan yet", http.StatusServiceUnavailable)
		return
	}
	b, err := json.MarshalIndent((*last)().withoutSharingKeys(), "", "  ")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	// An error here means that the reader went away.
	_, _ = w.Write(append(b, '\n'))
}
