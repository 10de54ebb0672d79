// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// Inputs is what a Planner needs besides the configuration and the announcements.
type Inputs struct {
	// Secret returns the password in the Secret of that name, or an error for users.
	Secret func(name string) (Password, error)
	// Previous are the sessions of the previous plan.
	Previous []Session
	// NoBFD disables BFD for all peers.
	NoBFD bool
	// ShuttingDown names the sessions whose routers are asked to prefer other nodes (graceful shutdown, RFC 8326).
	ShuttingDown []string
	// ControlPlane is announced in addition to the Services.
	ControlPlane ControlPlane
	// Outdated means that the API server has been out of reach for a while; see Absence.
	Outdated bool
}

// ControlPlane holds the control-plane VIPs that this node serves, and the addresses of the routers that get them.
type ControlPlane struct{ Addresses, Routers []netip.Addr }

// VIPs is a table of the IPs that a node advertises.
type VIPs = table.Map[netip.Addr, *VIP]

// VIP has the announcements of one IP. There is at least one.
type VIP struct{ Announcements []announce.Announcement }

// announcements returns the Announcements of a VIP that may be nil.
func (v *VIP) announcements() []announce.Announcement {
	if v == nil {
		return nil
	}
	return v.Announcements
}

// VIPsOf returns a table of announcements.
func VIPsOf(announcements []announce.Announcement) VIPs {
	vips := make(map[netip.Addr]*VIP, len(announcements))
	for _, a := range announcements {
		if vips[a.Address] == nil {
			vips[a.Address] = &VIP{}
		}
		vip := vips[a.Address]
		vip.Announcements = append(vip.Announcements, a)
	}
	return table.Of(vips)
}

// Plan returns the desired BGP state of node self: a session for each peer that selects it, with the routes for the
// announcements (announce.Result.BGP). It is empty if the snapshot does not have the node.
func Plan(s *model.Snapshot, self model.NodeName, announcements []announce.Announcement, in Inputs) Desired {
	var p Planner
	return p.Configure(s, self, VIPsOf(announcements), in)
}

// Planner keeps the result of Plan up to date while VIPs change. An entry of Desired.Services keeps its pointer for as
// long as it stays the same. The zero value is ready for Configure.
type Planner struct {
	snapshot *model.Snapshot
	node     *model.Node // nil if the snapshot does not have it
	in       Inputs

	// sessions and services are the Desired state for vips.
	vips     VIPs
	sessions []Session
	services Services
}

// Configure plans all sessions and routes from scratch. It does not use the Services of the snapshot.
func (p *Planner) Configure(s *model.Snapshot, self model.NodeName, vips VIPs, in Inputs) Desired {
	before := p.services
	*p = Planner{snapshot: s, node: s.Node(self), in: in}
	if p.node == nil {
		return Desired{}
	}
	for i := range s.Peers {
		if peer := &s.Peers[i]; peer.Selects(p.node) {
			session := p.session(peer)
			for _, prefix := range p.controlPlanePrefixes(&session) {
				session.Routes = session.Routes.With(prefix, p.route(&session, prefix))
			}
			p.sessions = append(p.sessions, session)
		}
	}
	desired := p.Update(vips)
	p.services = before.Like(p.services, (*ServicePeers).equal)
	desired.Services = p.services
	return desired
}

// Update plans the routes and Services of the VIPs that have changed. Their announcements must refer to the
// advertisements of the last Configure.
func (p *Planner) Update(vips VIPs) Desired {
	if p.node == nil {
		return Desired{}
	}
	var changed []announce.Announcement
	for c := range vips.Since(p.vips) {
		changed = append(changed, c.Before.announcements()...)
		changed = append(changed, c.After.announcements()...)
	}
	p.vips = vips
	for i := range p.sessions {
		p.updateRoutes(&p.sessions[i], changed)
	}
	p.updateServices(changed)
	return Desired{Sessions: slices.Clone(p.sessions), Services: p.services}
}
