// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"maps"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// dataPlane returns what a node's speaker reports about its data plane.
func (v *View) dataPlane(node model.NodeName) model.DataPlane {
	return model.DataPlane(v.speakerState(string(node)).DataPlane)
}

// dataPlanes returns the nodes that report each data plane, sorted.
func (v *View) dataPlanes() map[model.DataPlane][]model.NodeName {
	nodes := map[model.DataPlane][]model.NodeName{}
	for _, node := range slices.Sorted(maps.Keys(v.speakers)) {
		if dataPlane := v.dataPlane(node); dataPlane != "" {
			nodes[dataPlane] = append(nodes[dataPlane], node)
		}
	}
	return nodes
}

// serviceProxy names kube-proxy or its replacement, for advice that is not about one node.
func (v *View) serviceProxy() string {
	var common model.DataPlane
	for dataPlane := range v.dataPlanes() {
		if common != "" {
			return model.DataPlaneUnknown.Component()
		}
		common = dataPlane
	}
	return common.Component()
}

// dataPlaneText describes Status.DataPlanes. It names the nodes only if they differ.
func dataPlaneText(nodes map[model.DataPlane][]model.NodeName) string {
	var parts []string
	for _, dataPlane := range slices.Sorted(maps.Keys(nodes)) {
		text := string(dataPlane)
		if len(nodes) > 1 {
			text += " on " + enumerate(nodes[dataPlane], 3)
		}
		if dataPlane.BypassesNetfilter() {
			text += " (bypasses netfilter: no connection handoff or egress IPs)"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}
