// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/tickle"
	"github.com/heraldlb/herald/internal/telemetry"
)

// resetter reports this node's connections to its backups, and tickles the clients of failed nodes.
type resetter struct {
	cfg      *Config
	tracker  *connreset.Tracker
	policy   ruleset.ResetPolicy
	tickling []netip.Addr // see ruleset.Inputs
	ticker   <-chan time.Time
}

func newResetter(cfg *Config) *resetter {
	tracker := connreset.NewTracker(cfg.Node, ruleset.ReportRetention)
	return &resetter{cfg: cfg, tracker: tracker, ticker: time.Tick(ruleset.ResetInterval)}
}

// ticks receives when a step is due. It is nil while there is nothing to do.
func (r *resetter) ticks() <-chan time.Time {
	if r.tracker.Idle() {
		return nil
	}
	return r.ticker
}

// step sends the reports and the tickle ACKs that are due. If r.tickling changes, it first calls updateRules, so that
// the clients' answers are reset.
func (r *resetter) step(updateRules func()) {
	for _, envelope := range r.tracker.NextReports(r.policy.Backups, ruleset.ReportsPerStep) {
		r.cfg.Send(envelope.To, &envelope.Report)
	}
	stale := r.tracker.Step(time.Now(), r.policy.Action)
	if tickling := r.tracker.Tickling(); !slices.Equal(tickling, r.tickling) {
		r.tickling = tickling
		updateRules()
	}
	if err := tickle.Send(stale); err != nil {
		r.cfg.Logger.Warn("cannot reset connections to a failed node", telemetry.KeyError, err)
	}
}
