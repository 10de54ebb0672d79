// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/model"
)

// ControlPlane is what the speakers report of the address of the control plane.
type ControlPlane struct {
	Addresses []string `json:"addresses"`
	// Nodes serve the addresses.
	Nodes []string `json:"nodes"`
	// APIServers counts those that answer, of all nodes that take part.
	APIServers Share `json:"apiServers"`
	// Text says all this in a line.
	Text string `json:"text"`
}

// controlPlane sums up the reports of the living nodes.
func (s *Status) controlPlane(v *View) {
	c := ControlPlane{Nodes: []string{}}
	unheard := map[string]bool{}
	for _, state := range v.cluster.speakerStates() {
		node, said := state.Labels[api.LabelNodeName], state.Status.ControlPlane
		if said == nil {
			continue
		}
		c.Addresses = append(c.Addresses, said.Addresses...)
		if c.APIServers.Total++; v.dead[model.NodeName(node)] {
			continue
		}
		about := "control plane on " + node
		if said.Serving {
			c.Nodes = append(c.Nodes, node)
		}
		switch {
		case said.Problem != "":
			s.problem(about, "", "%s", said.Problem)
		case said.APIServer == controlplane.Ready.String() || said.APIServer == controlplane.Answering.String():
			c.APIServers.Good++
		default:
			s.warning(about, "", "the API server is %s", said.APIServer)
		}
		for _, other := range said.Unreachable {
			if !unheard[other] {
				unheard[other] = true
				s.warning("control plane on "+other, "", "not heard by %s: the node is down, speaker vip has ended there, or a firewall is in the way", node)
			}
		}
	}
	if c.APIServers.Total == 0 {
		return
	}
	slices.Sort(c.Addresses)
	c.Addresses = slices.Compact(c.Addresses)
	c.Text = fmt.Sprintf("%s on %s; %s API servers answer", strings.Join(c.Addresses, ", "), cmp.Or(strings.Join(c.Nodes, ", "), "no node with a speaker"), c.APIServers)
	s.ControlPlane = &c
}

// VIPProblems lists what is wrong with the address of the control plane, as one node sees it.
func VIPProblems(s *controlplane.Status) (out []Finding) {
	for i, n := range s.Nodes {
		if i == 0 {
			n.Problem = s.Problem()
		}
		if n.Unreachable {
			n.Problem = "it is not heard: the node is down, speaker vip has ended there, or a firewall is in the way"
		}
		if n.Problem != "" {
			out = append(out, Finding{About: n.Name, Text: n.Problem})
		}
	}
	if len(out) == 0 && !slices.ContainsFunc(s.Nodes, func(n controlplane.Node) bool { return n.Serving && n.Best >= controlplane.Answering }) {
		out = append(out, Finding{About: "control plane", Text: "no API server answers at the address. That is normal before the cluster is made; " +
			"otherwise look at the API servers, and at --api-port"})
	}
	return out
}

// PrintVIP writes the status of a node as table (text for people), json or yaml.
func PrintVIP(w io.Writer, s *controlplane.Status, format string) error {
	if format != "table" && format != "wide" {
		return encode(w, format, s)
	}
	lines := []string{"NODE\tADDRESS\tAPI SERVER\tSERVES"}
	for _, n := range s.Nodes {
		switch {
		case !n.Addr.IsValid():
			lines = append(lines, n.Name+"\t-\t-\tno")
		case n.Unreachable:
			lines = append(lines, fmt.Sprintf("%s\t%s\t?\t?", n.Name, n.Addr))
		default:
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s\t%s", n.Name, n.Addr, n.Best, map[bool]string{true: "yes", false: "no"}[n.Serving]))
		}
	}
	text := fmt.Sprintf("Control plane at %s, as %s sees it\n\n", enumerate(s.Addresses, 2), s.Nodes[0].Name) + aligned(lines)
	if len(s.Nodes) == 1 && s.Nodes[0].Serving {
		text += "\nNo other node is heard. If there are others, compare their --address and their key, and open the ports between them.\n"
	}
	if lines = nil; len(s.Routers) > 0 {
		for _, r := range s.Routers {
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s", r.Addr, map[bool]string{true: "up", false: "down"}[r.Up],
				map[bool]string{true: "the speaker", false: "speaker vip"}[r.Speaker]))
		}
		text += "\n" + aligned(slices.Insert(lines, 0, "ROUTER\tSESSION\tHELD BY"))
	}
	if lines = nil; len(VIPProblems(s)) > 0 {
		for _, f := range VIPProblems(s) {
			lines = append(lines, f.About+"\t"+f.Text)
		}
		text += "\nProblems\n" + aligned(lines)
	}
	_, err := io.WriteString(w, text)
	return err
}
