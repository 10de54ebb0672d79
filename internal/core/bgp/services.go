// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// updateServices recomputes the entries of Desired.Services that some old or new announcements contribute to.
func (p *Planner) updateServices(changed []announce.Announcement) {
	services := map[model.ServiceKey]*ServicePeers{}
	var ips []netip.Addr // of these Services, before and after the change
	for _, a := range changed {
		ips = append(ips, a.Address)
		if services[a.Service] != nil {
			continue
		}
		services[a.Service] = &ServicePeers{Service: a.Service}
		if before := p.services.Get(a.Service); before != nil {
			ips = append(ips, before.Addresses...)
			ips = append(ips, before.Uncarried...)
		}
	}
	for _, ip := range sorted.SetFunc(ips, netip.Addr.Compare) {
		for _, a := range p.vips.Get(ip).announcements() {
			if sp := services[a.Service]; sp != nil {
				p.addAnnouncement(sp, a)
			}
		}
	}
	for key, sp := range services { // in any order
		sp.normalize()
		if len(sp.Addresses)+len(sp.Uncarried) == 0 {
			services[key] = nil
		} else if before := p.services.Get(key); before != nil && before.equal(sp) {
			services[key] = before
		}
	}
	p.services = p.services.WithAll(services)
}

// addAnnouncement adds the IP of an announcement to its Service, with the sessions that get a route for it.
func (p *Planner) addAnnouncement(sp *ServicePeers, a announce.Announcement) {
	carried := false
	for i := range p.sessions {
		if p.advertises(&p.sessions[i], a) {
			sp.Peers = append(sp.Peers, p.sessions[i].Peer)
			carried = true
		}
	}
	if carried {
		sp.Addresses = append(sp.Addresses, a.Address)
	} else {
		sp.Uncarried = append(sp.Uncarried, a.Address)
	}
}

// normalize sorts the lists and removes duplicates. An IP is not Uncarried if any advertisement has a session for it.
func (sp *ServicePeers) normalize() {
	sp.Addresses = sorted.SetFunc(sp.Addresses, netip.Addr.Compare)
	sp.Uncarried = sorted.SetFunc(sp.Uncarried, netip.Addr.Compare)
	sp.Uncarried = slices.DeleteFunc(sp.Uncarried, func(ip netip.Addr) bool {
		return slices.Contains(sp.Addresses, ip)
	})
	sp.Peers = sorted.Set(sp.Peers)
}

// equal compares two normalized entries of one Service.
func (sp *ServicePeers) equal(other *ServicePeers) bool {
	return slices.Equal(sp.Addresses, other.Addresses) &&
		slices.Equal(sp.Uncarried, other.Uncarried) &&
		slices.Equal(sp.Peers, other.Peers)
}
