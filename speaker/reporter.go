// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/speaker/report"
)

// look returns what this node does now. It reports false if the engine has ended. What
// changes meanwhile leads to another report.
func (s *speaker) look() (report.Node, bool) {
	n := report.Node{L2: s.answers.State(), Links: s.links.Snapshot(), Stations: map[l2.MAC]lb.NodeName{}}
	for _, l := range n.Links {
		if !s.engine.Usable(l) {
			continue
		}
		n.Says.Interfaces = append(n.Says.Interfaces, l.Name)
		for _, a := range l.Addrs {
			if !a.IsSingleIP() && !a.Addr().IsLinkLocalUnicast() {
				n.Says.Networks = append(n.Says.Networks, a.Masked().String())
			}
		}
	}
	ok := s.engine.Query(func(m *ownership.Machine) {
		n.Settled, n.Unreachable = m.Settled(), m.Unreachable()
		for _, c := range n.L2.Conflicts {
			if node, ok := m.NodeOf(c.MAC); ok {
				n.Stations[c.MAC] = node
			}
		}
	})
	routed := s.router.State()
	n.Routes, n.Sessions, n.BFD = routed.Wanted, routed.Sessions, routed.BFD
	return n, ok
}
