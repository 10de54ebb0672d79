// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/telemetry"
)

// peers fills in the parts of BGPPeers that depend on this node (spec.defaultGateways and spec.fromNode), and saves the
// known gateways in a file. So a speaker that restarts while a default route is gone connects to the same routers.
type peers struct {
	cfg      Config
	resolver bgp.Resolver
	gateways func() []bgp.Gateway // reads the default routes on its first call, and caches them until refresh
	resolved *model.Snapshot      // the result of the last resolve
}

func newPeers(cfg Config) *peers {
	saved, _ := os.ReadFile(cfg.GatewaysFile) // it does not exist at the first start
	p := &peers{cfg: cfg, resolver: bgp.Resolver{Node: cfg.Node, Known: strings.Fields(string(saved))}}
	p.gateways = sync.OnceValue(p.readGateways)
	return p
}

// readGateways returns the next hops of the node's default routes. It logs an error instead of returning it.
func (p *peers) readGateways() []bgp.Gateway {
	list, err := p.cfg.Gateways()
	if err != nil {
		p.cfg.Logger.Warn("cannot read the default routes; keeping the known gateways", telemetry.KeyError, err)
	}
	return list
}

// resolve sets p.resolved from a snapshot, and saves the known gateways if they have changed.
func (p *peers) resolve(s *model.Snapshot, states []bgp.SessionState) {
	before := p.resolver.Known
	p.resolved = p.resolver.Resolve(s, p.gateways, states)
	if p.cfg.GatewaysFile == "" || slices.Equal(before, p.resolver.Known) {
		return
	}
	if err := os.WriteFile(p.cfg.GatewaysFile, []byte(strings.Join(p.resolver.Known, "\n")), 0o600); err != nil {
		p.cfg.Logger.Warn("cannot save the default gateways", telemetry.KeyError, err)
	}
}

// refresh resolves the last snapshot again, with the current default routes. It reports whether the peers have changed.
func (p *peers) refresh(s *model.Snapshot, states []bgp.SessionState) bool {
	before := p.resolved.Peers
	p.gateways = sync.OnceValue(p.readGateways)
	p.resolve(s, states)
	return !slices.EqualFunc(before, p.resolved.Peers, func(a, b model.Peer) bool {
		return a.Name == b.Name && a.Problem == b.Problem && a.Notice == b.Notice
	})
}
