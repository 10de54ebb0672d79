// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// announcedBGP sums up which routers have the routes of the Service. Any number
// of nodes may announce it.
func (s *story) announcedBGP() announced {
	paths := s.view.paths(s.svc, BGPFilter{Service: s.key})
	if len(paths) == 1 && paths[0].Node == "" { // the same for all nodes
		s.fix(paths[0].Fix)
		s.repair(snapshot.KindBGPAdvertisement)
		return announced{code: paths[0].Reason, why: []string{paths[0].Text}}
	}
	slices.SortStableFunc(paths, func(a, b Path) int {
		switch {
		case a.Announced == b.Announced:
			return 0
		case a.Announced:
			return -1
		}
		return 1
	})
	a := announced{code: s.view.announce.Verdict(announce.ProtocolBGP, s.key).Code}
	var all []nodeLine
	var nodes, peers []string
	for _, p := range paths {
		line := nodeLine{name: p.Node, may: p.open(), reason: reason.Reason{Code: p.Reason, Text: p.Text}}
		if p.Peer != "" {
			line.reason.Text = p.Peer + ": " + p.Text
		}
		switch {
		case p.Announced:
			nodes, peers = append(nodes, p.Node), append(peers, p.Peer)
		case p.Reason == reason.NoSession && a.code == "", p.Reason == reason.ProxyNotReady:
			a.code = p.Reason
		}
		if line.may || s.couldServe(p.Node) {
			s.fix(p.Fix)
		}
		all = append(all, line)
	}
	switch nodes = slices.Compact(nodes); len(nodes) {
	case 0:
		a.code = cmp.Or(a.code, reason.NoSession)
		s.repair(snapshot.KindBGPAdvertisement, snapshot.KindPeer, snapshot.KindBFDProfile)
	case 1:
		a.code, a.who = reason.Announcing, fmt.Sprintf("Node %q announces it to %s", nodes[0], enumerate(peers, 3))
	default:
		a.code, a.who = reason.Announcing, fmt.Sprintf("%d nodes announce it to routers: %s", len(nodes), enumerate(nodes, 5))
	}
	if a.nodes = s.nodes(all, false); a.code == reason.NoCandidate && s.svc.Local {
		s.fix(localFix)
	}
	return a
}
