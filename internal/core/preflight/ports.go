// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"slices"
	"strings"
)

// Port is a port on a node.
type Port struct {
	// Network is "tcp" or "udp".
	Network string `json:"network"`
	Number  int    `json:"number"`
}

// String returns "7946/tcp".
func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Number, p.Network) }

// NodePorts lists ports by node name.
type NodePorts map[string][]Port

// Ports checks that the speaker's ports are free on every node. own lists, by node, the ports that Herald's running
// speakers hold. These are not conflicts, because an upgrade replaces those speakers.
func (r Reports) Ports(ports []Port, own NodePorts) Result {
	var conflicts []string
	for _, port := range ports {
		nodes := r.nodesWhere(func(n Report) bool { return slices.Contains(n.BusyPorts, port) })
		nodes = slices.DeleteFunc(nodes, func(node string) bool { return slices.Contains(own[node], port) })
		if len(nodes) > 0 {
			conflicts = append(conflicts, fmt.Sprintf("%s is in use on %s", port, List(nodes)))
		}
	}
	switch {
	case len(conflicts) > 0:
		return Result{
			Severity: Failure,
			Message:  strings.Join(conflicts, "\n"),
			Fix: "Find the process with ss -tulpn on the node. Stop it, or change the port with --set:\n" +
				"speaker.memberlist.mlBindPort, prometheus.metricsPort or speaker.healthProbePort.",
		}
	case len(own) > 0:
		return Pass("%s are free, or belong to the running speakers", List(ports))
	}
	return Pass("%s are free", List(ports))
}
