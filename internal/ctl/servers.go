// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Servers are the candidates that could serve a VIP group now. See announce.Outcomes.Servers.
type Servers struct {
	// Candidates are sorted by name.
	Candidates []announce.Candidate
	// Preferred is MostPreferred(Candidates).
	Preferred []model.NodeName
}

// Servers returns the nodes that could serve a VIP group. Groups with the same candidates, subnets and settings share
// the result, so callers must not change it, and can use it as the key of a cache.
func (v *View) Servers(g *announce.Group) *Servers {
	v.mu.Lock()
	defer v.mu.Unlock()
	c := &v.servers
	c.setKey(g, v.outcomes)
	if cached := c.byKey[string(c.key)]; cached != nil {
		return cached
	}
	candidates := slices.Collect(v.outcomes.Servers(g, v.speakerRuns))
	servers := &Servers{Candidates: candidates, Preferred: MostPreferred(candidates)}
	c.byKey[string(c.key)] = servers
	return servers
}

// SoleNode returns the only node that can announce a part, if its Pods would allow more, or else the empty name.
func (v *View) SoleNode(id model.Part) model.NodeName {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.outcomes.SoleNode(id, v.speakerRuns)
}

// IdleReason explains why a candidate does not answer for a group that has no owner.
func (v *View) IdleReason(g *announce.Group, node model.NodeName) reason.Reason {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.outcomes.IdleReason(g, node)
}

func (v *View) speakerRuns(node model.NodeName) bool { return v.WhyStale(node) == "" }

// MostPreferred returns the candidates with the highest Score, the weight from preferredNodeSelectors.
func MostPreferred(candidates []announce.Candidate) (nodes []model.NodeName) {
	if len(candidates) == 0 {
		return nil
	}
	best := slices.MaxFunc(candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Score, b.Score) })
	for _, c := range candidates {
		if c.Score == best.Score {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

// serverCache spares View.Servers from examining each node for each of thousands of groups.
type serverCache struct {
	// key is the buffer that setKey fills.
	key   []byte
	byKey map[string]*Servers
}

// setKey encodes in c.key all properties of a group that determine which nodes can serve it, and on which interfaces.
func (c *serverCache) setKey(g *announce.Group, outcomes *announce.Outcomes) {
	key := strconv.AppendBool(c.key[:0], g.NoHealthChecks)
	for _, vip := range g.Addresses {
		key = append(outcomes.NarrowestSubnet(vip).AppendTo(key), ' ')
	}
	key = appendCandidates(key, g.Candidates)
	for _, candidates := range g.Covers {
		key = appendCandidates(key, candidates)
	}
	c.key = key
}

func appendCandidates(key []byte, candidates []announce.Candidate) []byte {
	for i := range candidates {
		c := &candidates[i]
		key = append(append(key, '\n'), c.Node...)
		key = binary.AppendVarint(append(key, ' '), int64(c.Score))
		for _, name := range c.Interfaces {
			key = append(append(key, ' '), name...)
		}
	}
	return append(key, '\n')
}
