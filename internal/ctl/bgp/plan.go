// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"iter"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

// resolvePeers returns the snapshot from which a node's speaker plans: it has one peer for each of the node's sessions.
func resolvePeers(v *ctl.View, node model.NodeName) *model.Snapshot {
	// Only the node sees its default routes, so its gateways are taken from the sessions that it reports.
	resolver := corebgp.Resolver{Node: node, Known: v.Gateways[node]}
	noGateways := func() []corebgp.Gateway { return nil }
	return resolver.Resolve(&v.Snapshot, noGateways, nil)
}

// planNode plans the sessions and routes of one node as its speaker does, but without passwords.
func planNode(resolved *model.Snapshot, node model.NodeName, vips []announce.Announcement) corebgp.Desired {
	noPassword := func(string) (corebgp.Password, error) { return "", nil }
	return corebgp.Plan(resolved, node, vips, corebgp.Inputs{Secret: noPassword})
}

// plannedSession is a session that should exist, without its routes.
type plannedSession struct {
	corebgp.Session
	node model.NodeName
}

// plannedSessions returns the sessions that the filter selects, sorted by node and peer. A node without a speaker has
// none, even if a BGPPeer selects it.
func plannedSessions(v *ctl.View, f Filter) iter.Seq[*plannedSession] {
	return func(yield func(*plannedSession) bool) {
		for i := range v.Snapshot.Nodes {
			node := v.Snapshot.Nodes[i].Name
			if !ctl.Matches(f.Node, string(node)) || v.LacksSpeaker(node) {
				continue
			}
			sessions := planNode(resolvePeers(v, node), node, nil).Sessions
			for j := range sessions {
				s := &plannedSession{Session: sessions[j], node: node}
				if f.admits(string(node), s.Peer) && !yield(s) {
					return
				}
			}
		}
	}
}

// routePlanner plans the routes of some Services. Planning all of them for each session would take too long in a large
// cluster, so it tells apart the common Services, whose routes are the same for all sessions of one class.
type routePlanner struct {
	view   *ctl.View
	common []*model.Service
	// local has the Services with externalTrafficPolicy Local, by the nodes of their endpoints.
	local map[model.NodeName][]*model.Service
	// sharers are the other Services whose routes differ between nodes, because they share an IP with one of those.
	sharers []*model.Service
}

// newRoutePlanner returns a planner for some of the View's Services.
func newRoutePlanner(v *ctl.View, services []model.Service) *routePlanner {
	p := &routePlanner{view: v, local: map[model.NodeName][]*model.Service{}}
	for i := range services {
		switch svc := &services[i]; {
		case svc.Local:
			for _, e := range svc.Endpoints {
				p.local[e.Node] = append(p.local[e.Node], svc)
			}
		case v.Announce.FollowsEndpoints(svc):
			p.sharers = append(p.sharers, svc)
		default:
			p.common = append(p.common, svc)
		}
	}
	return p
}

// specificTo returns the Services other than the common ones that a node may advertise.
func (p *routePlanner) specificTo(node model.NodeName) []*model.Service {
	return slices.Concat(p.local[node], p.sharers)
}

// advertisements returns the indexes of the BGPAdvertisements that apply to a session.
func (p *routePlanner) advertisements(s *plannedSession) []int {
	peer, _ := corebgp.SplitName(s.Peer)
	return slices.DeleteFunc(p.view.Announce.BGPAdvertisementsOn(s.node), func(ad int) bool {
		return !p.view.Snapshot.BGPAdvertisements[ad].SelectsPeer(peer)
	})
}

// class returns a key that sessions share only if they get the same routes for the common Services.
func (p *routePlanner) class(s *plannedSession) string {
	leaving := p.view.Snapshot.DepartureOf(s.node) != ""
	return fmt.Sprint(s.Key.V4, s.Key.V6, isInternal(&s.Session), leaving, p.advertisements(s))
}

// plan returns a plan whose only session is s, with the routes for the given Services.
func (p *routePlanner) plan(s *plannedSession, services []*model.Service) corebgp.Desired {
	resolved := resolvePeers(p.view, s.node)
	resolved.Peers = slices.DeleteFunc(resolved.Peers, func(peer model.Peer) bool { return peer.Name != s.Peer })
	return planNode(resolved, s.node, p.view.Announce.Announcements(s.node, p.advertisements(s), services))
}

// countRoutes returns how many routes each of the sessions should have.
func (p *routePlanner) countRoutes(sessions []*plannedSession) []int {
	classes := map[string][]int{}
	for i, s := range sessions {
		class := p.class(s)
		classes[class] = append(classes[class], i)
	}
	counts := make([]int, len(sessions))
	for _, members := range classes { // in any order
		common := p.plan(sessions[members[0]], p.common).Sessions[0].Routes
		for _, i := range members {
			counts[i] = common.Len() + p.countSpecificRoutes(sessions[i], common)
		}
	}
	return counts
}

// countSpecificRoutes counts the routes that a session has in addition to the common ones. An aggregate can be for
// both kinds of Services.
func (p *routePlanner) countSpecificRoutes(s *plannedSession, common corebgp.Routes) (count int) {
	services := p.specificTo(s.node)
	if len(services) == 0 {
		return 0
	}
	for prefix := range p.plan(s, services).Sessions[0].Routes.Keys() {
		if common.Get(prefix) == nil {
			count++
		}
	}
	return count
}

// isInternal reports whether a session is iBGP.
func isInternal(s *corebgp.Session) bool {
	return s.Key.LocalAS == s.Key.PeerAS || s.Key.Dynamic == "internal"
}
