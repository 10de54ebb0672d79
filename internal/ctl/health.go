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

// currentFaults returns the nodes that fail a health check. It drops the faults of nodes whose speaker is down, because
// these reports are stale. NodeHung is kept, because other nodes report it.
func (v *View) currentFaults(reports *announce.Reports) map[model.NodeName]announce.Fault {
	faults := reports.Faults()
	maps.DeleteFunc(faults, func(node model.NodeName, fault announce.Fault) bool {
		return fault.Code != reason.NodeHung && v.WhyStale(node) != ""
	})
	return faults
}

// NodeDown reports whether a node and its Pods are gone, as far as the speakers know. Only its speaker is down if
// another node answers on its behalf, or if its kubelet still reports that the speaker is not ready.
func (v *View) NodeDown(node model.NodeName) bool {
	kubeletReports := !v.KubeletLost[node] && v.Down(api.ComponentSpeaker, string(node)) && !v.LacksSpeaker(node)
	return v.Dead[node] && v.Proxies[node] == "" && !kubeletReports
}

// HarmfulFault returns the failed health check that keeps a node from serving the clients of a VIP group (IPs that have
// the same L2 owner): the node hangs, or has IP forwarding off. Other faults are only warnings. It returns the zero
// Reason if there is none, if the group has health checks disabled, or if the group is nil.
func (v *View) HarmfulFault(g *announce.Group, node model.NodeName) reason.Reason {
	fault := v.Faults[node]
	if g == nil || g.NoHealthChecks || !fault.Harmful() {
		return reason.Reason{}
	}
	return fault.Reason
}

// NoSpeakerReady reports whether the speaker is known to be down on every L2 candidate for the IPs that id identifies.
// It returns false if they have no VIP group.
func (v *View) NoSpeakerReady(id model.Part) bool {
	g, ok := v.Announce.Group(id)
	if !ok {
		return false
	}
	return !slices.ContainsFunc(g.Candidates, func(c announce.Candidate) bool { return v.speakerRuns(c.Node) })
}
