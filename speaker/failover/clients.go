// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// This file tracks whether clients' TCP connection attempts to the VIPs are answered on this node. The results are only
// reported; they never cause a failover.

// Clients is what a node has seen of its clients: the connection attempts per Service, the number of SYNs that arrived
// too fast to be examined, and the ports at which most attempts are unanswered. An attempt counts as unanswered if the
// client retransmits its SYN.
type Clients struct {
	Counts     []health.Counts
	Skipped    uint64
	Unanswered []health.Port
}

// Clients returns what this node has seen of its clients. The result is zero if Run has ended.
func (e *Engine) Clients() (c Clients) {
	e.Query(func(*election.Machine) {
		c = Clients{Counts: e.clients.Counts(), Skipped: e.clients.Skipped(), Unanswered: e.clients.Unanswered()}
	})
	return c
}

// Unanswered returns Clients().Unanswered, without the cost of copying the counts of all Services.
func (e *Engine) Unanswered() (ports []health.Port) {
	e.Query(func(*election.Machine) { ports = e.clients.Unanswered() })
	return ports
}

// setWatchedVIPs takes the VIPs and Services of a plan that is about to replace e.plan.
func (e *Engine) setWatchedVIPs(next *Plan) {
	if e.cfg.Tap == nil {
		return
	}
	var deleted []model.ServiceKey
	for c := range next.Services.Since(e.plan.Services) {
		if c.After == nil {
			deleted = append(deleted, c.Key)
		}
	}
	e.clients.SetDirectory(next.Directory, deleted...)
	if next.VIPs != e.tap.VIPs {
		e.tap.VIPs = next.VIPs
		e.cfg.Tap.Set(e.tap)
	}
}

func (e *Engine) setWatchedNICs(indexes []int, macs []l2.MAC) {
	if e.cfg.Tap == nil {
		return
	}
	e.tap.NICs = indexes
	e.tap.MACs = macs
	e.cfg.Tap.Set(e.tap)
}

// watchClients examines the SYNs that have arrived since the last step, and reports a change of the unanswered ports.
func (e *Engine) watchClients(now time.Time) {
	if e.cfg.Tap == nil {
		return
	}
	if changed := e.clients.Step(now, e.cfg.Tap.Take()); !changed {
		return
	}
	if ports := e.clients.Unanswered(); len(ports) > 0 {
		e.cfg.Logger.Warn("most new connections get no answer on this node",
			"ports", len(ports), "first", ports[0].Target)
	} else {
		e.cfg.Logger.Info("no longer seeing unanswered connections on this node")
	}
	e.cfg.Changed()
}
