// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// cluster is what this speaker knows of the nodes, from the plan (the API server's view) and from the records that
// their speakers gossip.
type cluster struct {
	*view

	self ring.Position

	// nodes, speakerAddrs and nodeIPs are Plan.Nodes, Plan.Speakers and Plan.NodeIPs.
	nodes        []model.NodeName
	speakerAddrs map[model.NodeName]netip.AddrPort
	nodeIPs      map[model.NodeName]netip.Addr
	// speakers is the ring of the nodes that should run a speaker, including this one. A ring orders nodes by the
	// hashes of their names.
	speakers ring.Ring
	// lastDeparture is when a node last dropped out of the ring, as when its speaker Pod is deleted.
	lastDeparture time.Time

	subnets  subnetIndex
	segments segmentIndex
	// topologyVersion is incremented when the ring, or a node's MAC addresses or IPs, change. Caches store the version
	// that they were computed for.
	topologyVersion uint64
}

// Record implements liveness.Directory.
func (c *cluster) Record(node model.NodeName) replication.NodeRecord { return c.table.Record(node) }

// SpeakerAddr implements liveness.Directory.
func (c *cluster) SpeakerAddr(node model.NodeName) netip.Addr {
	return cmp.Or(c.speakerAddrs[node].Addr(), c.nodeIPs[node])
}

// hasSpeaker reports whether a node should run a speaker, according to the plan.
func (c *cluster) hasSpeaker(node model.NodeName) bool {
	_, planned := c.speakerAddrs[node]
	return planned || node == c.self.Node
}

// hasRecord reports whether the table contains a record for a node.
func (c *cluster) hasRecord(node model.NodeName) bool {
	record := c.table.Record(node)
	return record.Known()
}

// hasStopped reports whether a node's most recent speaker has announced a graceful shutdown.
func (c *cluster) hasStopped(node model.NodeName) bool {
	record := c.table.Record(node)
	return record.Known() && record.Stage == replication.StageStopped
}

// hasUnknownSpeaker reports whether another node should run a speaker, but has no record in the table.
func (c *cluster) hasUnknownSpeaker() bool {
	return slices.ContainsFunc(c.speakers, func(p ring.Position) bool { return p != c.self && !c.hasRecord(p.Node) })
}

// setNodes stores the nodes and speakers of a plan, and reports whether they have changed.
func (c *cluster) setNodes(now time.Time, p Plan) (changed bool) {
	first := c.speakers == nil
	sameAddrs := maps.Equal(p.Speakers, c.speakerAddrs) && maps.Equal(p.NodeIPs, c.nodeIPs)
	if !first && sameAddrs && slices.Equal(p.Nodes, c.nodes) {
		return false
	}
	c.nodes = p.Nodes
	c.speakerAddrs = p.Speakers
	c.nodeIPs = p.NodeIPs
	if slices.ContainsFunc(c.speakers, func(old ring.Position) bool { return !c.hasSpeaker(old.Node) }) {
		c.lastDeparture = now
	}
	c.speakers = ring.New(append(slices.Collect(maps.Keys(p.Speakers)), c.self.Node)...)
	c.topologyVersion++
	return true
}

// onRecordChanged updates what the cluster derives from the records.
func (c *cluster) onRecordChanged(change replication.RecordChange) {
	sameAddresses := func(a, b replication.NICRecord) bool {
		return a.MAC == b.MAC && slices.Equal(a.MemberMACs, b.MemberMACs) && slices.Equal(a.Addrs, b.Addrs)
	}
	if !slices.EqualFunc(change.Before.Interfaces, change.After.Interfaces, sameAddresses) {
		c.topologyVersion++
	}
	for subnet := range change.Before.Subnets() {
		c.subnets.remove(subnet, change.Before.Node)
	}
	for subnet := range change.After.Subnets() {
		c.subnets.add(subnet, change.After.Node)
	}
	c.segments.update(&change.Before, -1)
	c.segments.update(&change.After, +1)
}

type nodeSet map[model.NodeName]bool

// subnetIndex has the nodes on each subnet. The outer key is the prefix length, so that finding the subnets of an IP
// takes one lookup for each length in use, however many subnets there are.
type subnetIndex map[int]map[netip.Prefix]nodeSet

func (x subnetIndex) add(subnet netip.Prefix, node model.NodeName) {
	if x[subnet.Bits()] == nil {
		x[subnet.Bits()] = map[netip.Prefix]nodeSet{}
	}
	subnets := x[subnet.Bits()]
	if subnets[subnet] == nil {
		subnets[subnet] = nodeSet{}
	}
	subnets[subnet][node] = true
}

func (x subnetIndex) remove(subnet netip.Prefix, node model.NodeName) {
	subnets := x[subnet.Bits()]
	delete(subnets[subnet], node)
	if len(subnets[subnet]) == 0 {
		delete(subnets, subnet)
	}
}

// containing yields the subnets that contain an IP, with their nodes, in no particular order.
func (x subnetIndex) containing(ip netip.Addr) iter.Seq2[netip.Prefix, nodeSet] {
	return func(yield func(netip.Prefix, nodeSet) bool) {
		for bits, subnets := range x {
			if bits > ip.BitLen() {
				continue // a length of the other family
			}
			subnet := netip.PrefixFrom(ip, bits).Masked()
			if nodes := subnets[subnet]; nodes != nil && !yield(subnet, nodes) {
				return
			}
		}
	}
}

// ringsOf groups the candidates by score (the weight from preferredNodeSelectors), and returns one ring per score,
// highest first. It omits nodes that have neither a speaker Pod nor a record, which keeps the rings small if speakers
// run on only a few nodes of a large cluster.
func (c *cluster) ringsOf(candidates []announce.Candidate) (rings []ring.Ring) {
	byScore := map[int][]model.NodeName{}
	var scores []int
	for _, candidate := range candidates {
		if !c.hasSpeaker(candidate.Node) && !c.hasRecord(candidate.Node) {
			continue
		}
		if byScore[candidate.Score] == nil {
			scores = append(scores, candidate.Score)
		}
		byScore[candidate.Score] = append(byScore[candidate.Score], candidate.Node)
	}
	slices.SortFunc(scores, func(a, b int) int { return cmp.Compare(b, a) })
	for _, score := range scores {
		rings = append(rings, ring.New(byScore[score]...))
	}
	return rings
}

// publishedMACs returns the other nodes by the MAC addresses in their records.
func (c *cluster) publishedMACs() map[l2.MAC]model.NodeName {
	nodes := map[l2.MAC]model.NodeName{}
	for _, record := range c.table.Records() {
		if record.Node == c.cfg.Self {
			continue
		}
		for _, nic := range record.Interfaces {
			nodes[nic.MAC] = record.Node
			for _, mac := range nic.MemberMACs {
				nodes[mac] = record.Node
			}
		}
	}
	return nodes
}
