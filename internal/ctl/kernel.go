// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
)

// checkKernels warns of the features that the kernels of the nodes lack.
func (s *Status) checkKernels(v *View) {
	s.warnOfRules(v, func(rules *v1beta1.RulesStatus) (problems []string) {
		for _, u := range rules.Unsupported {
			problems = append(problems, u.Problem)
		}
		return problems
	})
}

// checkHandoffLimits warns of the limits of connection handoff that the nodes have met.
func (s *Status) checkHandoffLimits(v *View) { s.warnOfRules(v, limitProblems) }

// limitProblems describes the limits of connection handoff that a node has met.
func limitProblems(rules *v1beta1.RulesStatus) (problems []string) {
	for _, l := range rules.Limits {
		problems = append(problems, l.Problem)
	}
	return problems
}

// warnOfRules warns of the problems that problemsOf finds in the current reports of the nodes' rules. Many nodes
// usually have the same problem, so each problem gets one warning.
func (s *Status) warnOfRules(v *View, problemsOf func(*v1beta1.RulesStatus) []string) {
	nodesWith := map[string][]model.NodeName{}
	for _, node := range slices.Sorted(maps.Keys(v.speakers)) {
		rules := v.speakerState(string(node)).Rules
		if rules == nil || v.whyStale(node) != "" {
			continue
		}
		for _, problem := range problemsOf(rules) {
			nodesWith[problem] = append(nodesWith[problem], node)
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(nodesWith)) {
		nodes := nodesWith[problem]
		if len(nodes) > 1 {
			problem += ". Also on " + enumerate(nodes[1:], 3)
		}
		s.warning(named("Node", string(nodes[0])), "", "%s", problem)
	}
}

// unsupported says what the kernel of a node needs for a feature. It returns "" unless the node's speaker reports that
// the kernel lacks it.
func (v *View) unsupported(node model.NodeName, feature model.Feature) string {
	if speaker := v.speakers[node]; speaker != nil {
		return speaker.Unsupported[feature]
	}
	return ""
}
