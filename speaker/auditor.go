// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/sleep"
	"github.com/heraldlb/herald/speaker/announced"
	"github.com/heraldlb/herald/speaker/audit"
)

// auditDelay is the time between a change and its line in the audit log. It lets the gratuitous ARP of a failover go
// out first, and bounds the work during a burst of changes.
const auditDelay = 100 * time.Millisecond

// runAudit updates the audit log after each change. It returns nil when ctx ends.
func (s *speaker) runAudit(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.planner.notify.audit:
		}
		if !sleep.For(ctx, auditDelay) {
			return nil
		}
		s.updateAudit()
	}
}

// updateAudit passes the current state to the audit log. It reads the announcements first, and the interfaces and the
// plan afterwards. That way, if a VIP has been withdrawn, the plan is recent enough to explain why.
func (s *speaker) updateAudit() {
	routed := s.drivers.router.State()
	state := audit.State{
		State:    announced.State{L2: s.drivers.Responder.Status().VIPs, BGP: routed.Desired.Services},
		Carriers: audit.CarriersOf(routed.Desired.Sessions, routed.Sessions),
	}
	running := s.engine.Query(func(m *election.Machine) {
		for _, nic := range m.Interfaces() {
			if !slices.Contains(m.Status().DownInterfaces, nic.Name) {
				state.Interfaces = append(state.Interfaces, nic.Name)
			}
		}
	})
	if p := s.planner.planned.Load(); running && p != nil {
		state.Plan = *p.units
		s.audit.Update(&state)
	}
}

// stopAudit ends the audit log, after runAudit has returned.
func (s *speaker) stopAudit() {
	if p := s.planner.planned.Load(); p != nil {
		s.audit.Stop(p.units)
	}
}
