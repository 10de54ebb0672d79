// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/model"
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

// unreachableCauses lists why a node of the control plane may be unreachable for the others.
const unreachableCauses = "the node is down, speaker vip has stopped, or a firewall blocks it"

// checkControlPlane sets the field ControlPlane from the speakers' reports, and adds their findings. A dead node counts
// as a participant, but its report is ignored.
func (s *Status) checkControlPlane(v *View) {
	c := ControlPlane{Nodes: []string{}}
	warned := map[string]bool{} // unreachable nodes that have a warning already
	for _, state := range speakerStates(v.cluster) {
		node := state.Labels[api.LabelNodeName]
		report := state.Status.ControlPlane
		if report == nil {
			continue
		}
		c.Addresses = append(c.Addresses, report.Addresses...)
		c.APIServers.Total++
		if v.dead[model.NodeName(node)] {
			continue
		}
		s.addControlPlaneNode(&c, node, report)
		for _, peer := range report.Unreachable {
			if !warned[peer] {
				warned[peer] = true
				s.warning(onNode(kindControlPlane, peer), "", "unreachable from %s: %s", node, unreachableCauses)
			}
		}
	}
	if c.APIServers.Total == 0 {
		return
	}
	slices.Sort(c.Addresses)
	c.Addresses = slices.Compact(c.Addresses)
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

// VIPProblems lists the problems of the control-plane VIP, as the node that has made the status sees them.
func VIPProblems(s *controlplane.Status) (out []Finding) {
	for i, n := range s.Nodes {
		problem := n.Problem
		if i == 0 { // the local node
			problem = s.Problem()
		}
		if n.Unreachable {
			problem = "it is unreachable: " + unreachableCauses
		}
		if problem != "" {
			out = append(out, Finding{About: n.Name, Kind: kindControlPlane, Name: n.Name, Text: problem})
		}
	}
	servesAPI := func(n controlplane.Node) bool { return n.Serving && n.Best >= controlplane.Responding }
	if len(out) == 0 && !slices.ContainsFunc(s.Nodes, servesAPI) {
		text := "no API server answers at the address. That is normal before the cluster is created; " +
			"otherwise check the API servers and --api-port"
		out = append(out, Finding{About: kindControlPlane, Kind: kindControlPlane, Text: text})
	}
	return out
}

// PrintVIP writes one node's status of the control-plane VIP in the given format.
func PrintVIP(w io.Writer, s *controlplane.Status, format Format) error {
	if format.Encode != nil {
		return format.Encode(w, s)
	}
	text := fmt.Sprintf("Control plane at %s, as %s sees it\n\n", enumerate(s.Addresses, 2), s.Nodes[0].Name)
	text += aligned(vipNodeLines(s))
	if len(s.Nodes) == 1 && s.Nodes[0].Serving {
		text += "\nNo other node is reachable. If there are others, compare their --address and their key, " +
			"and open the ports between them.\n"
	}
	if len(s.Routers) > 0 {
		text += "\n" + aligned(vipRouterLines(s))
	}
	var problems []string
	for _, f := range VIPProblems(s) {
		problems = append(problems, f.About+"\t"+f.Text)
	}
	_, err := io.WriteString(w, text+section("Problems", problems))
	return err
}

// vipNodeLines returns the table of the nodes that take part in serving the control-plane VIP.
func vipNodeLines(s *controlplane.Status) []string {
	lines := []string{"NODE\tADDRESS\tAPI SERVER\tSERVES"}
	for _, n := range s.Nodes {
		switch {
		case !n.Addr.IsValid():
			lines = append(lines, n.Name+"\t-\t-\tno")
		case n.Unreachable:
			lines = append(lines, fmt.Sprintf("%s\t%s\t?\t?", n.Name, n.Addr))
		case n.Serving:
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s\tyes", n.Name, n.Addr, n.Best))
		default:
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s\tno", n.Name, n.Addr, n.Best))
		}
	}
	return lines
}

// vipRouterLines returns the table of the BGP sessions that announce the control-plane VIP.
func vipRouterLines(s *controlplane.Status) []string {
	lines := []string{"ROUTER\tSESSION\tHELD BY"}
	for _, r := range s.Routers {
		holder := "speaker vip"
		if r.Speaker {
			holder = "the speaker"
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s", r.Addr, upOrDown(r.Up), holder))
	}
	return lines
}
