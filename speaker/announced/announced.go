// SPDX-License-Identifier: Apache-2.0

// Package announced describes what a node announces at one moment, and tells for which Services that has changed. The
// reports and the audit log follow it.
package announced

import (
	"net/netip"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// State is a plan, and what the node has made of it. The parts are read one after the other, so they may lag behind
// each other. The zero value is a node without a plan.
type State struct {
	Plan announce.Units
	// L2 has the VIPs of the ARP and NDP responder.
	L2 table.Map[netip.Addr, *l2.VIPStatus]
	// BGP has the Services with routes, and their sessions.
	BGP bgp.Services
}

// ChangedSince returns the Services whose plan, VIPs or routes are not the same as in old.
func (s *State) ChangedSince(old *State) map[model.ServiceKey]bool {
	changed := map[model.ServiceKey]bool{}
	for c := range s.Plan.ByService.Since(old.Plan.ByService) {
		changed[c.Key] = true
	}
	for c := range s.L2.Since(old.L2) {
		for _, svc := range s.Plan.ServicesAt(c.Key) { // one that has lost the IP has a new plan
			changed[svc.Key] = true
		}
	}
	for c := range s.BGP.Since(old.BGP) {
		changed[c.Key] = true
	}
	return changed
}
