// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// Servers are the candidates that could serve a VIP group now. They have a ready, reachable speaker and no harmful
// fault, and are not ruled out by their subnets. For example, if another candidate is in the VIP's subnet, a node
// outside that L2 segment is ruled out.
type Servers struct {
	// Candidates are sorted by name.
	Candidates []announce.Candidate
	// Preferred is MostPreferred(Candidates).
	Preferred []model.NodeName
}

// Servers returns the nodes that could serve a VIP group. Groups with the same candidates, subnets and settings share
// the result, so callers must not change it, and can use it as the key of a cache.
func (v *View) Servers(g *announce.Group) *Servers {
	c := v.servers
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setKey(g)
	if cached := c.byKey[string(c.key)]; cached != nil {
		return cached
	}
	servers := v.findServers(g)
	c.byKey[string(c.key)] = servers
	return servers
}

// findServers is Servers without the cache.
func (v *View) findServers(g *announce.Group) *Servers {
	var segments [][]string
	for _, vip := range g.Addresses {
		segments = append(segments, v.segmentOf(g, vip))
	}
	var candidates []announce.Candidate
	for _, c := range g.Candidates {
		alive := !v.Down(api.ComponentSpeaker, string(c.Node)) && !v.Dead[c.Node]
		if alive && v.HarmfulFault(g, c.Node).Code == "" && !v.inOtherNetwork(g, segments, c.Node) {
			candidates = append(candidates, c)
		}
	}
	return &Servers{Candidates: candidates, Preferred: MostPreferred(candidates)}
}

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
	// subnets are all that the speakers report, also those of failed interfaces, narrowest first.
	subnets []netip.Prefix

	// mu guards the fields below. The web UI reads a View concurrently.
	mu sync.Mutex
	// key is the buffer that setKey fills.
	key   []byte
	byKey map[string]*Servers
	// segments caches the results of segmentOf, by narrowestSubnet.
	segments map[netip.Prefix][]string
}

func newServerCache(states map[string]*v1beta1.ConfigurationStateStatus) *serverCache {
	var cidrs []string
	for _, state := range states {
		cidrs = append(cidrs, state.Subnets...)
		cidrs = append(cidrs, state.SecondarySubnets...)
		cidrs = slices.AppendSeq(cidrs, maps.Keys(state.DownSubnets))
	}
	c := &serverCache{byKey: map[string]*Servers{}, segments: map[netip.Prefix][]string{}}
	for _, cidr := range sorted.Set(cidrs) {
		if subnet, err := netip.ParsePrefix(cidr); err == nil {
			c.subnets = append(c.subnets, subnet)
		}
	}
	slices.SortStableFunc(c.subnets, func(a, b netip.Prefix) int { return cmp.Compare(b.Bits(), a.Bits()) })
	return c
}

// narrowestSubnet returns the narrowest reported subnet that contains a VIP, or the zero Prefix. Subnets nest, so VIPs
// with the same result are in the same subnets on every node.
func (c *serverCache) narrowestSubnet(vip netip.Addr) netip.Prefix {
	for _, subnet := range c.subnets {
		if subnet.Contains(vip) {
			return subnet
		}
	}
	return netip.Prefix{}
}

// setKey encodes in c.key all properties of a group that determine which nodes can serve it, and on which interfaces.
func (c *serverCache) setKey(g *announce.Group) {
	key := strconv.AppendBool(c.key[:0], g.NoHealthChecks)
	for _, vip := range g.Addresses {
		key = append(c.narrowestSubnet(vip).AppendTo(key), ' ')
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
