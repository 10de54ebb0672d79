// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/render"
)

const (
	// maxEvents is how many events the page lists.
	maxEvents = 5
	// maxEqualEvents is how many Services get an event of their own when the same happens to all of them.
	maxEqualEvents = 3
)

// history is what has happened since heraldctl started. It is immutable.
type history struct {
	events []event // the newest first
	// known has the parts that have been announced. A new Service is not among them, so its start is no event.
	known map[model.Part]lastState
}

type event struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

type lastState struct {
	announced bool
	// owner is the last node that was the only L2 owner. During a move, two nodes may report the part, or none.
	owner string
}

// next returns the history after the Services have changed to the given rows.
func (h history) next(services []*service, at time.Time) history {
	next := history{events: h.events, known: make(map[model.Part]lastState, len(services))}
	var lost, back, moved []string
	for _, s := range services {
		before, known := h.known[s.part.ID]
		now := lastState{announced: s.Problem == "", owner: before.owner}
		if len(s.Owners) == 1 {
			now.owner = s.Owners[0]
		}
		if known || now.announced {
			next.known[s.part.ID] = now
		}
		switch {
		case before.announced && !now.announced:
			lost = append(lost, s.label()+" became unreachable")
		case known && !before.announced && now.announced:
			back = append(back, s.label()+" is announced again")
		}
		if before.owner != "" && before.owner != now.owner {
			moved = append(moved, fmt.Sprintf("%s moved from %s to %s", s.label(), before.owner, now.owner))
		}
	}
	next.record(at, lost, "became unreachable")
	next.record(at, back, "are announced again")
	next.record(at, moved, "moved to other nodes")
	return next
}

// record adds an event for each text or, if there are many, one that counts them and ends in summary.
func (h *history) record(at time.Time, texts []string, summary string) {
	if len(texts) > maxEqualEvents {
		texts = []string{count(len(texts), "Service") + " " + summary}
	}
	for _, text := range texts {
		h.events = slices.Concat([]event{{Time: at, Text: text}}, h.events[:min(len(h.events), maxEvents-1)])
	}
}

// label names a row in an event.
func (s *service) label() string {
	if len(s.IPs) == 0 {
		return s.Name
	}
	return fmt.Sprintf("%s (%s)", s.Name, render.Enumerate(s.IPs, 2))
}
