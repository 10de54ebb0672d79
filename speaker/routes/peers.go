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

// peers gives bgp.Resolver the default gateways of this node, and keeps its memory of them in a file. So a speaker that restarts
// while a default route is gone connects to the same routers.
type peers struct {
	cfg      Config
	resolver bgp.Resolver
	gateways func() []bgp.Gateway // asks the kernel at most once between two looks
	plain    *model.Snapshot      // the last result
}

func newPeers(cfg Config) *peers {
	saved, _ := os.ReadFile(cfg.GatewaysFile) // the first speaker finds none
	p := &peers{cfg: cfg, resolver: bgp.Resolver{Node: cfg.Node, Known: strings.Fields(string(saved))}}
	p.gateways = sync.OnceValue(p.read)
	return p
}

func (p *peers) read() []bgp.Gateway {
	list, err := p.cfg.Gateways()
	if err != nil {
		p.cfg.Logger.Warn("cannot read the default routes; the known gateways stay", telemetry.KeyError, err)
	}
	return list
}

// resolve sets plain.
func (p *peers) resolve(s *model.Snapshot, states []bgp.SessionState) {
	before := p.resolver.Known
	p.plain = p.resolver.Resolve(s, p.gateways, states)
	if p.cfg.GatewaysFile == "" || slices.Equal(before, p.resolver.Known) {
		return
	}
	if err := os.WriteFile(p.cfg.GatewaysFile, []byte(strings.Join(p.resolver.Known, "\n")), 0o600); err != nil {
		p.cfg.Logger.Warn("cannot save the default gateways", telemetry.KeyError, err)
	}
}

// look resolves the last snapshot again, with the default routes as they are now. It reports whether the result is another one.
func (p *peers) look(s *model.Snapshot, states []bgp.SessionState) bool {
	before := p.plain.Peers
	p.gateways = sync.OnceValue(p.read)
	p.resolve(s, states)
	return !slices.EqualFunc(before, p.plain.Peers, func(a, b model.Peer) bool { return a.Name == b.Name && a.Problem == b.Problem && a.Notice == b.Notice })
}
