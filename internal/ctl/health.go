// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// currentFaults returns the nodes that fail a health check, without what speakers that have ended said of their own.
func (v *View) currentFaults(reports *announce.Reports) map[model.NodeName]announce.Fault {
	faults := reports.Faults()
	maps.DeleteFunc(faults, func(node model.NodeName, fault announce.Fault) bool {
		return fault.Code != reason.NodeHung && v.whyStale(node) != ""
	})
	return faults
}

// harmfulFault returns why the clients of a VIP group would not get through a node. It returns the zero Reason if no
// health check says so, or if the group has turned them off. The group may be nil.
func (v *View) harmfulFault(g *announce.Group, node model.NodeName) reason.Reason {
	fault := v.faults[node]
	if g == nil || g.NoHealthChecks || !fault.Harmful() {
		return reason.Reason{}
	}
	return fault.Reason
}

// canServe reports whether a candidate of a VIP group has a ready speaker and no harmful fault, and is not in
// another network.
func (v *View) canServe(g *announce.Group, node model.NodeName) bool {
	healthy := !v.down(kindSpeaker, string(node)) && v.harmfulFault(g, node).Code == ""
	return healthy && !v.inOtherNetwork(g, node)
}

// checkHealth finds the nodes that fail a health check.
func (s *Status) checkHealth(v *View) {
	for _, node := range slices.Sorted(maps.Keys(v.faults)) {
		fault := v.faults[node]
		about := named("Node", string(node))
		text := trimNodeName(fault.Text, string(node))
		if fault.Harmful() {
			s.problem(about, fault.Code, "%s", text)
		} else {
			s.warning(about, fault.Code, "%s", text)
		}
	}
}

// nodeProblem says in a few words what is wrong with a node or its speaker. It returns "" if nothing is.
func (v *View) nodeProblem(node model.NodeName) string {
	if fault := v.faults[node]; fault.Harmful() {
		return "fails a health check: " + string(fault.Code)
	}
	return v.whyStale(node)
}
