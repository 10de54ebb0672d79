// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// currentFaults returns the nodes that fail a health check, without what speakers that have ended said of their own.
func (v *View) currentFaults(reports *announce.Reports) map[model.NodeName]announce.Fault {
	faults := reports.Faults()
	maps.DeleteFunc(faults, func(node model.NodeName, fault announce.Fault) bool {
		return fault.Code != reason.NodeHung && v.WhyStale(node) != ""
	})
	return faults
}

// HarmfulFault returns why the clients of a VIP group would not get through a node. It returns the zero Reason if no
// health check says so, or if the group has turned them off. The group may be nil.
func (v *View) HarmfulFault(g *announce.Group, node model.NodeName) reason.Reason {
	fault := v.Faults[node]
	if g == nil || g.NoHealthChecks || !fault.Harmful() {
		return reason.Reason{}
	}
	return fault.Reason
}

// CanServe reports whether a candidate of a VIP group has a ready speaker and no harmful fault, and is not in
// another network.
func (v *View) CanServe(g *announce.Group, node model.NodeName) bool {
	healthy := !v.Down(api.ComponentSpeaker, string(node)) && v.HarmfulFault(g, node).Code == ""
	return healthy && !v.inOtherNetwork(g, node)
}

// MostPreferred returns, of a VIP group's candidates that pass a filter, those with the highest preference.
func MostPreferred(g *announce.Group, admit func(announce.Candidate) bool) []model.NodeName {
	var out []model.NodeName
	best := 0
	for _, c := range g.Candidates {
		if !admit(c) {
			continue
		}
		switch {
		case len(out) == 0 || c.Score > best:
			best = c.Score
			out = []model.NodeName{c.Node}
		case c.Score == best:
			out = append(out, c.Node)
		}
	}
	return out
}

// NoSpeakerReady reports whether it is known that no speaker is ready on any node that may announce a part.
func (v *View) NoSpeakerReady(id model.Part) bool {
	g, ok := v.Announce.Group(id)
	if !ok {
		return false
	}
	return !slices.ContainsFunc(g.Candidates, func(c announce.Candidate) bool {
		return !v.Down(api.ComponentSpeaker, string(c.Node))
	})
}
