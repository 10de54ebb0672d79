// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
)

// clientReportPattern is the http.ServeMux pattern of serveClientReport.
const clientReportPattern = "GET " + health.ReportPath + "{id}"

// serveClientReport responds with the health.Report for one Service.
func (s *speaker) serveClientReport(w http.ResponseWriter, r *http.Request) {
	service, ok := s.serviceWithID(r.PathValue("id"))
	if !ok {
		http.NotFound(w, r)
		return
	}
	clients := s.engine.Clients()
	var counts health.Counts
	if i := slices.IndexFunc(clients.Counts, func(c health.Counts) bool { return c.Service == service }); i >= 0 {
		counts = clients.Counts[i]
	}
	w.Header().Set("Content-Type", "application/json")
	// An error here means that the reader went away.
	_ = json.NewEncoder(w).Encode(health.Report{
		Answered:     counts.Answered,
		Unanswered:   counts.Unanswered,
		LastAnswered: counts.LastAnswered,
		Skipped:      clients.Skipped,
	})
}

// serviceWithID finds a Service of the newest plan by its ID in decimal.
func (s *speaker) serviceWithID(text string) (model.ServiceKey, bool) {
	id, err := strconv.ParseUint(text, 10, 64)
	p := s.planner.planned.Load()
	if err != nil || p == nil {
		return model.ServiceKey{}, false
	}
	for service := range p.services.Values() {
		if service.ID == id {
			return service.Key, true
		}
	}
	return model.ServiceKey{}, false
}
