// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/telemetry"
)

// shutDown prepares the routers for the end of the sessions. A router with graceful restart (RFC 4724) keeps the routes
// for the next speaker, unless there will be none. Its session then ends first: if the node lost its network during the
// shutdown delay, the router would keep the routes for the whole restart time.
func (r *Routes) shutDown() {
	var dropping []string
	for _, state := range r.sessions.State() {
		if state.DropsRoutes() {
			dropping = append(dropping, state.Peer)
		} else if r.leaving.Load() {
			r.sessions.Shutdown(state.Peer)
		}
	}
	if len(dropping) > 0 {
		r.shutDownGracefully(dropping)
	}
}

// shutDownGracefully asks the routers of the named sessions to prefer other nodes (graceful shutdown, RFC 8326), and
// gives them time to do so before the sessions close. So no new connection fails.
func (r *Routes) shutDownGracefully(peers []string) {
	due, _ := r.dueVIPs()
	inputs := r.inputs()
	inputs.ShuttingDown = peers
	lastPlan := r.planner.Configure(r.peers.resolved, r.cfg.Node, due, inputs)
	needsNotice := func(s bgp.Session) bool { return slices.Contains(peers, s.Peer) && s.Routes.Len() > 0 }
	if !slices.ContainsFunc(lastPlan.Sessions, needsNotice) {
		return
	}
	r.cfg.Logger.Info("graceful shutdown: asking routers to prefer other nodes",
		telemetry.KeyDuration, r.cfg.ShutdownDelay)
	r.sessions.Set(lastPlan)
	time.Sleep(r.cfg.ShutdownDelay)
}
