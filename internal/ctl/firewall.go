// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// checkFirewalls warns of what speakers have found that the firewalls of the nodes, or switches, defeat.
func (s *Status) checkFirewalls(v *View) {
	blockedFrom := map[string][]model.NodeName{}
	for _, node := range slices.Sorted(maps.Keys(v.speakers)) {
		if v.whyStale(node) != "" {
			continue
		}
		state := v.speakerState(string(node))
		for _, checked := range state.ChecksBlocked {
			blockedFrom[checked] = append(blockedFrom[checked], node)
		}
		for _, name := range state.UnmonitoredInterfaces {
			s.warning(named("Node", string(node)), "", "no other node answers its liveness probes on %s, "+
				"so its VIPs may be unreachable there without failing over: check the VLAN of its switch port, "+
				"and allow ARP and NDP between the nodes", name)
		}
		if state.Rules == nil {
			continue
		}
		for _, problem := range state.Rules.Firewall {
			s.warning(named("Node", string(node)), "", "%s", problem)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(blockedFrom)) {
		s.warning(named("Node", node), "", "neither %s nor the kubelet responds to the health checks of %s, "+
			"so its VIPs move after 5 s, whether it hangs or only its speaker stalls: "+
			"open TCP port 10250 between the nodes, and 10256 except on k3s, RKE2 and MicroK8s",
			v.serviceProxy(), enumerate(blockedFrom[node], 3))
	}
}
