// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// ControlPlane summarizes what the speakers report about the control-plane VIP.
type ControlPlane struct {
	Addresses []string `json:"addresses"`
	// Nodes are those that serve the VIP.
	Nodes []string `json:"nodes"`
	// APIServers counts the API servers that answer, out of all participating nodes.
	APIServers Share `json:"apiServers"`
	// Text is the summary as one line for people.
	Text string `json:"text"`
}

// checkControlPlane sets the ControlPlane field from the speakers' reports, and adds their findings. A dead node, which
// other speakers cannot reach, counts as a participant, but the health in its last report is ignored.
func (s *Status) checkControlPlane(v *ctl.View) {
	c := ControlPlane{Nodes: []string{}}
	warned := map[string]bool{} // unreachable nodes that have a warning already
	for _, state := range ctl.SpeakerStates(v.Cluster) {
		node := state.Labels[api.LabelNodeName]
		report := state.Status.ControlPlane
		if report == nil {
			continue
		}
		c.Addresses = append(c.Addresses, report.Addresses...)
		c.APIServers.Total++
		if v.Dead[model.NodeName(node)] {
			continue
		}
		s.addControlPlaneNode(&c, node, report)
		for _, peer := range report.Unreachable {
			if !warned[peer] {
				warned[peer] = true
				s.warning(onNode(kindControlPlane, peer), "", "unreachable from %s: %s", node, render.UnreachableCauses)
			}
		}
	}
	if c.APIServers.Total == 0 {
		return
	}
	c.Addresses = sorted.Set(c.Addresses)
	nodes := cmp.Or(strings.Join(c.Nodes, ", "), "no node with a speaker")
	c.Text = fmt.Sprintf("%s on %s; %s API servers answer", strings.Join(c.Addresses, ", "), nodes, c.APIServers)
	s.ControlPlane = &c
}

// addControlPlaneNode counts a live node's report in c, and adds a finding unless its API server answers.
func (s *Status) addControlPlaneNode(c *ControlPlane, node string, report *v1beta1.ControlPlaneStatus) {
	if report.Serving {
		c.Nodes = append(c.Nodes, node)
	}
	switch {
	case report.Problem != "":
		s.problem(onNode(kindControlPlane, node), "", "%s", report.Problem)
	case report.APIServer == controlplane.Ready.String(), report.APIServer == controlplane.Responding.String():
		c.APIServers.Good++
	default:
		s.warning(onNode(kindControlPlane, node), "", "the API server is %s", report.APIServer)
	}
}
