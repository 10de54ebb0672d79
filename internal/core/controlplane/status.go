// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"fmt"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// Node is the state that a node reports of itself, in its hellos and in its Status.
type Node struct {
	// Name is the host name. It is only used for display.
	Name string `json:"name"`
	// Addr is the node's own IP, which identifies it. It is not valid if the node cannot take part.
	Addr netip.Addr `json:"addr"`
	// Best and Worst are the extremes of its API server's Health in the last Window.
	Best  Health `json:"best"`
	Worst Health `json:"worst"`
	// Serving means that the node answers ARP and NDP for the VIP, or announces it with BGP.
	Serving bool `json:"serves,omitempty"`
	// PreviousOwner means that the node served before it restarted, and does not know yet who serves now.
	PreviousOwner bool `json:"previousOwner,omitempty"`
	// Ineligible means that the node must not serve. Problem says why.
	Ineligible bool `json:"ineligible,omitempty"`
	// Routed means that the node has an established BGP session with a router.
	Routed bool `json:"routed,omitempty"`
	// NoLocalRoutes means that the node, when it last served, could not set the routes that make the kernel treat the
	// VIP as a local address.
	NoLocalRoutes bool `json:"noLocalRoutes,omitempty"`
	// Interface is the name of the interface on which the node serves.
	Interface string `json:"interface,omitempty"`
	// Problem tells users what is wrong and how to fix it.
	Problem string `json:"problem,omitempty"`
	// Unreachable means that the node's hellos have stopped, so the other fields are from its last one. The receiver
	// sets it: it is not part of a hello.
	Unreachable bool `json:"unreachable,omitempty"`
}

// score ranks the node, given its health (rule 2 in the package comment). Among equally healthy nodes, one that can set
// the local routes ranks higher.
func (n *Node) score(health Health) int {
	if n.NoLocalRoutes {
		return 2 * int(health)
	}
	return 2*int(health) + 1
}

// Status is one node's view of the control-plane VIP.
type Status struct {
	// Addresses are the VIPs.
	Addresses []netip.Addr `json:"addresses"`
	// Nodes has this node first, then the others sorted by IP.
	Nodes []Node `json:"nodes"`
	// Routers is empty without BGP.
	Routers []Router `json:"routers,omitempty"`
	// Standby is the number of client connections to other nodes that this node would reset after a failover.
	Standby int `json:"standby"`
}

// Problem returns a message that describes what is wrong on the reporting node, or "" if it is healthy.
func (s *Status) Problem() string {
	if problem := s.Nodes[0].Problem; problem != "" {
		return problem
	}
	for _, r := range s.Routers {
		if r.Error != "" {
			return fmt.Sprintf("router %s: %s", r.Addr, r.Error)
		}
	}
	return ""
}

// Backups counts the other nodes that are reachable and have an API server that responds.
func (s *Status) Backups() (n int) {
	for _, other := range s.Nodes[1:] {
		if !other.Unreachable && other.Best >= Responding {
			n++
		}
	}
	return n
}

// Routes returns the VIPs that the reporting node advertises with BGP, and the routers that get them. s may be nil.
func (s *Status) Routes() bgp.ControlPlane {
	if s == nil || !s.Nodes[0].Serving || len(s.Routers) == 0 {
		return bgp.ControlPlane{}
	}
	routes := bgp.ControlPlane{Addresses: s.Addresses}
	for _, r := range s.Routers {
		routes.Routers = append(routes.Routers, r.Addr)
	}
	return routes
}

// Status returns the view of this node as of the last Step.
func (m *Machine) Status() Status {
	s := Status{
		Addresses: m.vips,
		Nodes:     []Node{m.self},
		Standby:   m.resets.tracker.Standby(),
	}
	for _, p := range m.sortedPeers() {
		s.Nodes = append(s.Nodes, p.Node)
	}
	for _, r := range m.routers {
		s.Routers = append(s.Routers, r.Router)
	}
	return s
}
