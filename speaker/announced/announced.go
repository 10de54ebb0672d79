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
	"github.com/heraldlb/herald/internal/core/sorted"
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

// ChangedSince returns the Services that are not the same as in old, or whose VIPs or routes are not. They are sorted,
// which also makes it several times faster to look thousands of them up in a table.
func (s *State) ChangedSince(old *State) []model.ServiceKey {
	changed := s.Plan.Services.ChangedKeys(old.Plan.Services)
	for c := range s.L2.Since(old.L2) {
		for _, svc := range s.Plan.ServicesAt(c.Key) { // one that has lost the IP has changed itself
			changed = append(changed, svc.Key)
		}
	}
	return sorted.SetFunc(append(changed, s.BGP.ChangedKeys(old.BGP)...), model.ServiceKey.Compare)
}

// ReplannedSince is ChangedSince, plus the Services that have been planned again. After a change of the configuration,
// those are all.
func (s *State) ReplannedSince(old *State) []model.ServiceKey {
	replanned := s.Plan.ByService.ChangedKeys(old.Plan.ByService)
	return sorted.SetFunc(append(replanned, s.ChangedSince(old)...), model.ServiceKey.Compare)
}
