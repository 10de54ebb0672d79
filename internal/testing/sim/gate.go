// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/table"
)

const (
	// defaultAnnounceDelay is the default of --announce-delay.
	defaultAnnounceDelay = 25 * time.Millisecond
	// healthCheckNodePort is that of all local VIPs.
	healthCheckNodePort = 30000
)

// gate is the readiness gate of a speaker, with its inputs.
type gate struct {
	core readiness.Gate
	// planned means that the speaker has a plan. vips are those for which the node is a candidate.
	planned bool
	vips    readiness.VIPs
	node    readiness.Node
}

func (c *Cluster) newGate(n *node) *gate {
	askPort := func(uint16) readiness.PortState {
		if n.responds(KubeProxy) && n.runs(Rules) {
			return readiness.Serving
		}
		return readiness.NoAnswer
	}
	delay := cmp.Or(c.cfg.AnnounceDelay, defaultAnnounceDelay)
	return &gate{core: readiness.Gate{Delay: delay, Booted: n.rebooted, Port: askPort}}
}

// planGate gives the gate of a node's speaker a new plan.
func (c *Cluster) planGate(n *node, groups []announce.Group) {
	if !c.cfg.Gated || n.speaker == nil {
		return
	}
	vips := map[netip.Addr]readiness.VIP{}
	servedElsewhere := map[netip.Addr]bool{}
	for i := range groups {
		g := &groups[i]
		servedElsewhere[g.Key] = g.ServedWithout(n.name)
		if _, isCandidate := g.Candidate(n.name); !isCandidate {
			continue
		}
		vip := readiness.VIP{Local: true}
		if c.LocalVIPs[g.Key] {
			vip.HealthPort = healthCheckNodePort
		}
		vips[g.Key] = vip
	}
	n.speaker.gate.planned = true
	n.speaker.gate.vips = table.Of(vips)
	n.speaker.gate.core.ServedElsewhere = func(vip netip.Addr) bool { return servedElsewhere[vip] }
	c.stepGate(n)
}

// stepGate looks at the data plane of a node, and tells its speaker which VIPs it may take.
func (c *Cluster) stepGate(n *node) {
	s := n.speaker
	if s == nil || !s.gate.planned {
		return
	}
	g := s.gate
	g.node.HasRules = g.node.HasRules || n.runs(Rules)
	switch {
	case n.runs(KubeProxy) && g.node.HasRules:
		g.node.KubeProxy = readiness.KubeProxyHealthy
	case n.runs(KubeProxy):
		g.node.KubeProxy = readiness.KubeProxyHung
	case g.node.KubeProxy != readiness.KubeProxyAbsent:
		g.node.KubeProxy = readiness.KubeProxyDown
	}
	now := c.clock(n)
	state, next := g.core.Step(now, g.vips, g.node)
	c.step(n, func(m *election.Machine) { m.SetGate(state) })
	if next.IsZero() {
		return
	}
	c.After(next.Sub(now), func() {
		if n.speaker == s {
			c.stepGate(n)
		}
	})
}
