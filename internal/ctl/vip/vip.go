// SPDX-License-Identifier: Apache-2.0

// Package vip implements heraldctl vip manifest and vip status. Both work without an API server, because the
// control-plane VIP is needed before the cluster exists.
package vip

import (
	"fmt"
	"io"
	"slices"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Problems lists the problems of the control-plane VIP, as seen from the node that reported the status. Each
// line has the subject and the problem, separated by a tab.
func Problems(s *controlplane.Status) (out []string) {
	for i, n := range s.Nodes {
		problem := n.Problem
		if i == 0 { // the local node
			problem = s.Problem()
		}
		if n.Unreachable {
			problem = "it is unreachable: " + render.UnreachableCauses
		}
		if problem != "" {
			out = append(out, n.Name+"\t"+problem)
		}
	}
	servesAPI := func(n controlplane.Node) bool { return n.Serving && n.Best >= controlplane.Responding }
	if len(out) == 0 && !slices.ContainsFunc(s.Nodes, servesAPI) {
		text := "no API server answers at the address. That is normal before the cluster is created; " +
			"otherwise check the API servers and --api-port"
		out = append(out, "control plane\t"+text)
	}
	return out
}

// PrintStatus writes one node's status of the control-plane VIP in the given format.
func PrintStatus(w io.Writer, s *controlplane.Status, format render.Format) error {
	if format.Encode != nil {
		return format.Encode(w, s)
	}
	text := fmt.Sprintf("Control plane at %s, as %s sees it\n\n", render.Enumerate(s.Addresses, 2), s.Nodes[0].Name)
	text += render.Aligned(nodeLines(s))
	if len(s.Nodes) == 1 && s.Nodes[0].Serving {
		text += "\nNo other node is reachable. If there are others, compare their --address and their key, " +
			"and open the ports between them.\n"
	}
	if len(s.Routers) > 0 {
		text += "\n" + render.Aligned(routerLines(s))
	}
	_, err := io.WriteString(w, text+render.Section("Problems", Problems(s)))
	return err
}

// nodeLines returns the table of the nodes that take part in serving the control-plane VIP. Best is the best health
// that a node's API server has had recently.
func nodeLines(s *controlplane.Status) []string {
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

// routerLines returns the table of the BGP sessions that announce the control-plane VIP. A session is held by "speaker
// vip", the process that serves this VIP, unless that leaves it to the node's regular speaker.
func routerLines(s *controlplane.Status) []string {
	lines := []string{"ROUTER\tSESSION\tHELD BY"}
	for _, r := range s.Routers {
		holder := "speaker vip"
		if r.Speaker {
			holder = "the speaker"
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s", r.Addr, render.UpOrDown(r.Up), holder))
	}
	return lines
}
