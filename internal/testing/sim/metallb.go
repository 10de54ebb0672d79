// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"slices"
	"time"
)

// Timing of MetalLB 0.16, as measured in the lab.
const (
	// metalLBSilence is how long its memberlist lists a speaker that has fallen silent.
	metalLBSilence = 5 * time.Second
	// metalLBStartTime is how long its speaker needs to read the cluster and to join the others.
	metalLBStartTime = 500 * time.Millisecond
)

// metalLB is a model of MetalLB's L2 mode, written from its observed behaviour. Each speaker hashes the eligible nodes
// that its memberlist lists, and answers for a VIP if its own node comes first. A speaker that gets SIGTERM leaves
// memberlist immediately. Nothing remembers who had a VIP.
//
// The model sends no packets. It reads the state of the nodes, which does not depend on the load balancer. So it runs
// beside Herald's speakers, and goes through exactly the same history.
type metalLB struct {
	cluster  *Cluster
	speakers []metalLBSpeaker // in the order of Cluster.nodes
}

// metalLBSpeaker is the speaker of the model on one node.
type metalLBSpeaker struct {
	// stops is the componentState.stops of the node's Speaker, to notice a restart.
	stops int
	// startedAt is when the speaker has read the cluster. It is 0 until the speaker has reached the API server.
	startedAt time.Duration
	// listedUntil is the time at which its memberlist drops each node, unless it hears from the node again.
	listedUntil []time.Duration
	// hasEndpoint is its view of the ready Pods.
	hasEndpoint []bool
}

// newMetalLB returns a model whose speakers have been running for a while.
func newMetalLB(c *Cluster) *metalLB {
	m := &metalLB{cluster: c}
	for _, n := range c.nodes {
		s := m.newSpeaker(n)
		s.startedAt = c.now
		m.speakers = append(m.speakers, s)
	}
	return m
}

func (m *metalLB) newSpeaker(n *node) metalLBSpeaker {
	count := len(m.cluster.nodes)
	return metalLBSpeaker{
		stops:       n.components[Speaker].stops,
		listedUntil: make([]time.Duration, count),
		hasEndpoint: make([]bool, count),
	}
}

// step brings all speakers up to date.
func (m *metalLB) step() {
	c := m.cluster
	for i, n := range c.nodes {
		s := &m.speakers[i]
		if s.stops != n.components[Speaker].stops {
			*s = m.newSpeaker(n)
		}
		if s.startedAt == 0 && n.runs(Speaker) && c.reachesAPIServer(n) {
			s.startedAt = c.now + metalLBStartTime
		}
	}
	for i := range c.nodes {
		if m.works(i) {
			m.updateView(i)
		}
	}
	for _, n := range c.nodes {
		n.leftGracefully = false // the leave message is sent only once
	}
}

// works reports whether the speaker on the i-th node has started, and is scheduled.
func (m *metalLB) works(i int) bool {
	n := m.cluster.nodes[i]
	startedAt := m.speakers[i].startedAt
	return n.runs(Speaker) && !n.paused && startedAt != 0 && startedAt <= m.cluster.now
}

// updateView updates the members and the endpoints that the speaker on the i-th node knows.
func (m *metalLB) updateView(i int) {
	c := m.cluster
	n := c.nodes[i]
	s := &m.speakers[i]
	for j, peer := range c.nodes {
		reachable := c.canGossip(n, peer) && c.canGossip(peer, n)
		switch {
		case reachable && m.works(j):
			s.listedUntil[j] = c.now + metalLBSilence
		case reachable && peer.leftGracefully:
			s.listedUntil[j] = 0
		}
		if c.reachesAPIServer(n) {
			s.hasEndpoint[j] = !peer.endpoint.notReady
		}
	}
}

// A placement is the order in which the hash puts the nodes for a VIP, as indexes of Cluster.nodes.
type placement []int

// placements returns all orders of a number of nodes.
func placements(nodes int) []placement {
	if nodes == 0 {
		return []placement{nil}
	}
	var all []placement
	for _, shorter := range placements(nodes - 1) {
		for at := range nodes {
			all = append(all, slices.Insert(slices.Clone(shorter), at, nodes-1))
		}
	}
	return all
}

// answers reports whether the speaker on the i-th node answers for a VIP, and the clients hear it.
func (m *metalLB) answers(i int, order placement, local bool) bool {
	c := m.cluster
	if !m.works(i) || !c.reachesClient(c.nodes[i], LAN) {
		return false
	}
	s := &m.speakers[i]
	for _, j := range order {
		listed := j == i || c.now < s.listedUntil[j]
		if listed && (!local || s.hasEndpoint[j]) {
			return j == i
		}
	}
	return false
}

// metalLBVIP is a VIP of the model.
type metalLBVIP struct {
	order placement
	// answering tells for each node whether it answered in the last step.
	answering []bool
	// announcer is the node whose gratuitous ARP the clients have heard last.
	announcer *node
	clients   clients
}

// sample lets the clients of a VIP try it, and returns what that has cost them.
func (m *metalLB) sample(v *metalLBVIP) Cost {
	c := m.cluster
	answering := make([]*node, 0, 4)
	for i, n := range c.nodes {
		answers := m.answers(i, v.order, v.clients.local)
		if answers {
			answering = append(answering, n)
		}
		if answers && !v.answering[i] {
			v.announcer = n
		}
		v.answering[i] = answers
	}
	if len(answering) == 1 {
		v.announcer = answering[0] // it repeats its announcement whenever the members change
	}
	return v.clients.sample(c, answering, v.announcer)
}
