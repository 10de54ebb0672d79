// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"maps"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// deadNodes says what becomes of the Pods on nodes that no speaker hears. The controller marks them not ready, or says in an
// event why it does not.
func (s *story) deadNodes() []string {
	v, dead := s.view, s.view.dead
	ready := map[model.NodeName]bool{}
	for _, slice := range s.view.cluster.EndpointSlices {
		if slice.Namespace != s.key.Namespace || slice.Labels[discoveryv1.LabelServiceName] != s.key.Name {
			continue
		}
		for _, e := range slice.Endpoints {
			if e.NodeName != nil && dead[model.NodeName(*e.NodeName)] && v.standIns[model.NodeName(*e.NodeName)] == "" {
				node := model.NodeName(*e.NodeName)
				ready[node] = ready[node] || e.Conditions.Ready == nil || *e.Conditions.Ready
			}
		}
	}
	var lines []string
	for _, node := range slices.Sorted(maps.Keys(ready)) {
		says := "no speaker hears it; its Pods are not ready, so connections go to others"
		if ready[node] {
			says = fmt.Sprintf("no speaker hears it, but its Pods are ready: see kubectl get events --field-selector involvedObject.name=%s", node)
		}
		lines = append(lines, string(node)+"\t"+says)
	}
	return lines
}
