// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/ctl/status"
)

// finding is a problem or a warning, with the rows that it is about.
type finding struct {
	status.Finding
	isWarning bool
	services  []*service
	// node and router are set for a BGP session.
	node, router string
}

// listFindings returns the problems of Services, then the other problems, and then the warnings.
func listFindings(health *status.Status, services []*service) []*finding {
	var findings []*finding
	rows := map[string][]*service{}
	for _, s := range services {
		rows[s.Name] = append(rows[s.Name], s)
		if s.Problem == problemPodsDown {
			findings = append(findings, podsDownFinding(s))
		}
	}
	for _, f := range health.Problems {
		findings = append(findings, newFinding(f, rows))
	}
	slices.SortStableFunc(findings, func(a, b *finding) int {
		return sorted.CompareBools(status.OfServices(b.Finding), status.OfServices(a.Finding))
	})
	for _, f := range health.Warnings {
		warning := newFinding(f, rows)
		warning.isWarning = true
		findings = append(findings, warning)
	}
	return findings
}

// newFinding links a finding of heraldctl status to the rows of its Service, or to the ends of its BGP session.
func newFinding(of status.Finding, rows map[string][]*service) *finding {
	f := &finding{Finding: of}
	switch {
	case status.OfServices(of):
		f.services = filter(rows[f.Name], func(s *service) bool {
			return !f.Address.IsValid() || s.part.ID.IP == f.Address
		})
	case status.OfSessions(of):
		f.node, f.router, _ = strings.Cut(f.Name, " to ")
	}
	return f
}

func podsDownFinding(s *service) *finding {
	return &finding{services: []*service{s}, Finding: status.Finding{
		Kind: "Service",
		Name: s.Name,
		Text: "all Pods of the Service are on " + render.Enumerate(s.podNodes, 3) + ", which no speaker can reach",
		Fix:  "Bring the node back, or start a Pod on another node.",
	}}
}

func (f *finding) matches(q *search) bool {
	return q.matches(f.About, f.Name, string(f.Reason), f.node, f.router) ||
		slices.ContainsFunc(f.services, func(s *service) bool { return s.matches(q) })
}

// countProblems counts the findings that are not warnings.
func countProblems(findings []*finding) int {
	return len(filter(findings, func(f *finding) bool { return !f.isWarning }))
}
