// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// checkKernels warns of the features that the kernels of the nodes lack. Nodes usually have the same kernel, so each
// problem gets one warning.
func (s *Status) checkKernels(v *View) {
	nodesWith := map[string][]model.NodeName{}
	for _, node := range slices.Sorted(maps.Keys(v.speakers)) {
		rules := v.speakerState(string(node)).Rules
		if rules == nil || v.whyStale(node) != "" {
			continue
		}
		for _, u := range rules.Unsupported {
			nodesWith[u.Problem] = append(nodesWith[u.Problem], node)
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(nodesWith)) {
		nodes := nodesWith[problem]
		if len(nodes) > 1 {
			problem += ". The same on " + enumerate(nodes[1:], 3)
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
