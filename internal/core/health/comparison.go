// SPDX-License-Identifier: Apache-2.0

package health

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// MaxRate is the most rounds of probes per second that a Checker starts, however many VIPs fail.
	MaxRate = 50
	// winsToConvict is the number of rounds in which a probe must pass through another node and fail through this one.
	// If both nodes are equally good, the chance of that is 1 in 4,096, however flaky the Pods are.
	winsToConvict = 12
	// winsToConfirm replaces winsToConvict once the node is known to be at fault for another VIP.
	winsToConfirm = 2
	// A comparison gives up after freeRounds, plus roundsPerWin for each win. Many probes fail through a healthy node
	// too, because they go to the Pods on the broken one.
	freeRounds   = 15
	roundsPerWin = 4
)

// comparison sends the same probes through this node and through others. It ends as soon as one passes here.
type comparison struct {
	peers []Peer
	// targets are the port on which clients fail, and one port of each other Service on the VIP. So a tenant cannot
	// move a shared VIP by breaking its own Service.
	targets []netip.AddrPort
	// rounds counts the rounds that were sent, and passes those whose probe has passed through the peer.
	rounds, passes int
	// wins counts, for each of the peers, the rounds in which a probe has passed there and failed here.
	wins []int
}

// round is a probe through this node and, in a comparison, the same probe through a peer.
type round struct {
	suspicion *suspicion
	// comparison is nil if the round checks for a recovery. peer is an index in its peers.
	comparison *comparison
	peer       int
	sentAt     time.Time
	// hereID is the ID of the probe through this node.
	hereID                  uint64
	failedHere, passedThere bool
}

func (c *comparison) totalWins() (total int) {
	for _, wins := range c.wins {
		total += wins
	}
	return total
}

// compare starts or continues the comparison for a VIP whose clients fail, and from which nothing leaves.
func (c *Checker) compare(s *suspicion) {
	silent := c.now.Sub(s.since) >= quietTime && c.now.Sub(s.lastPayload) >= quietTime
	repeated := s.lastRetransmission.After(s.since)
	if s.NodeAtFault() || !silent || !repeated {
		return
	}
	if c.now.Before(s.nextRound) || !c.budget.Take(c.now, 1) {
		return
	}
	if s.comparison == nil {
		peers := c.cluster.Peers(s.Target.Addr(), s.nic)
		s.comparison = &comparison{peers: peers, targets: c.targets(s), wins: make([]int, len(peers))}
	}
	k := s.comparison
	if len(k.peers) == 0 || k.rounds >= freeRounds+roundsPerWin*k.totalWins() {
		c.endComparison(s)
		return
	}
	r := &round{suspicion: s, comparison: k, peer: k.rounds % len(k.peers), sentAt: c.now}
	peer := k.peers[r.peer]
	target := k.targets[k.rounds%len(k.targets)]
	r.hereID = c.request(r, Probe{Target: target, Interface: peer.LocalNIC}, peer.Node, c.self)
	c.request(r, Probe{Target: target, Interface: peer.RemoteNIC}, c.self, peer.Node)
	k.rounds++
	s.nextRound = c.now.Truncate(roundInterval).Add(roundInterval)
}

// endComparison ends a comparison without a verdict, and delays the next one.
func (c *Checker) endComparison(s *suspicion) {
	s.comparison = nil
	s.nextRound = c.now.Add(forgetTime)
}

// targets returns the ports to probe for a suspicion; see comparison.targets.
func (c *Checker) targets(s *suspicion) []netip.AddrPort {
	vip := s.Target.Addr()
	targets := []netip.AddrPort{s.Target}
	for _, svc := range c.cluster.Services(vip) {
		i := slices.IndexFunc(svc.Ports, func(p model.Port) bool { return p.Protocol == "TCP" })
		if svc.Key != s.Service && i >= 0 {
			targets = append(targets, netip.AddrPortFrom(vip, svc.Ports[i].Number))
		}
	}
	return targets
}

// checkRecovery has a probe sent through this node every quietTime, while it is at fault for a VIP.
func (c *Checker) checkRecovery(s *suspicion) {
	if !s.NodeAtFault() || c.now.Before(s.nextRound) || !c.budget.Take(c.now, 1) {
		return
	}
	s.nextRound = c.now.Add(quietTime)
	peers := c.cluster.Peers(s.Target.Addr(), s.nic)
	if len(peers) == 0 {
		return
	}
	peer := peers[0]
	r := &round{suspicion: s, sentAt: c.now}
	r.hereID = c.request(r, Probe{Target: s.Target, Interface: peer.LocalNIC}, peer.Node, c.self)
}

// request asks for a probe of a round, and returns its ID.
func (c *Checker) request(r *round, probe Probe, prober, through model.NodeName) uint64 {
	c.lastID++
	probe.ID = c.lastID
	c.rounds[probe.ID] = r
	c.ready.Requests = append(c.ready.Requests, Request{Probe: probe, Prober: prober, Through: through})
	return probe.ID
}

// Receive takes the result of a probe.
func (c *Checker) Receive(result Result) {
	r := c.rounds[result.ID]
	delete(c.rounds, result.ID)
	if r == nil || c.hasEnded(r.suspicion) {
		return
	}
	switch {
	case result.ID != r.hereID:
		c.receiveThere(r, result.Passed)
	case c.passedHere(result):
		c.acquit(r.suspicion)
		return
	default:
		r.failedHere = true
	}
	if r.failedHere && r.passedThere && r.comparison == r.suspicion.comparison {
		c.addWin(r)
	}
}

// receiveThere takes the result of a probe through a peer. Once enough have passed, the comparison pauses: the probes
// through this node need ProbeTimeout to fail, and other VIPs need the budget.
func (c *Checker) receiveThere(r *round, passed bool) {
	if !passed || r.comparison != r.suspicion.comparison {
		return
	}
	r.passedThere = true
	r.comparison.passes++
	if r.comparison.passes >= c.winsNeeded(r.comparison) {
		r.suspicion.nextRound = c.now.Add(quietTime)
	}
}

// winsNeeded returns the number of wins that end a comparison. Each other Service on the VIP adds one, so that it has
// had its round by then.
func (c *Checker) winsNeeded(k *comparison) int {
	otherServices := len(k.targets) - 1
	if c.Healthy() {
		return winsToConvict + otherServices
	}
	return winsToConfirm + otherServices
}

// passedHere reports whether this node has served a probe that was sent through it. A node without Service rules routes
// the SYN on to another node, whose answer does not count. An answer that leaves this node for a router does, but
// receiveAnswer sees that one.
func (c *Checker) passedHere(result Result) bool {
	return result.Passed && (!c.symmetric || c.cluster.IsLocalMAC(result.From))
}

// addWin counts a round that a peer has won, and gives the verdict if that was enough.
func (c *Checker) addWin(r *round) {
	k := r.comparison
	k.wins[r.peer]++
	if k.totalWins() < c.winsNeeded(k) {
		return
	}
	best := slices.Index(k.wins, slices.Max(k.wins))
	r.suspicion.PassesThrough = k.peers[best].Node
	r.suspicion.comparison = nil
}
