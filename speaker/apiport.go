// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
)

// apiPortInterval is the time between two checks of the API port, and the timeout of each probe.
const apiPortInterval = time.Second

// watchAPIPort checks the API port of the control-plane VIP while a Service shares that VIP, and triggers a report when
// the verdict changes. It returns nil when ctx ends.
func (s *speaker) watchAPIPort(ctx context.Context) error {
	if !s.opts.HealthChecks {
		return nil
	}
	var monitor controlplane.PortMonitor
	ticker := time.NewTicker(apiPortInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		p := s.planner.planned.Load()
		if p == nil {
			continue
		}
		round := map[controlplane.PortCheck]controlplane.PortResult{}
		for _, check := range s.drivers.controlPlane.Load().PortChecks(p.snapshot) {
			round[check] = healthcheck.APIPort(ctx, check, apiPortInterval)
		}
		blocked := monitor.Observe(round)
		wasBlocked := s.reporter.apiPortBlocked.Swap(blocked)
		if blocked != wasBlocked {
			s.planner.notify.alarm.Notify()
		}
	}
}
