// SPDX-License-Identifier: Apache-2.0

package health

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// minUnanswered is the number of unanswered connections from which a VIP is reported.
const minUnanswered = 3

// Checker checks the health of one node. Call Tick, then any input methods, then Ready. It is not safe for concurrent
// use.
type Checker struct {
	self    model.NodeName
	cluster Cluster
	now     time.Time
	// symmetric means that the answer to a client leaves by the node at which its SYN has arrived.
	symmetric bool

	attempts map[attemptID]attempt
	counts   map[model.ServiceKey]*Counts
	// lastExpiry is when old attempts, answers and probations were last removed.
	lastExpiry time.Time

	// suspicions are the suspected VIPs, oldest first. A suspicion ends when it is deleted from byVIP, and leaves
	// the slice in the next Ready.
	suspicions []*suspicion
	byVIP      map[netip.Addr]*suspicion
	// lastAnswer has the VIPs whose suspicion an answer has just ended. They are not suspected again for quietTime, so
	// a lossy network does not keep the Watch busy.
	lastAnswer map[netip.Addr]time.Time
	probations map[netip.Addr]probation

	// rounds has the rounds that wait for a result, by the IDs of their probes. lastID is the latest ID.
	rounds map[uint64]*round
	lastID uint64
	budget pace.TokenBucket

	// watch and failures are the current output.
	watch    Watch
	failures []Failure
	ready    Ready // collects the output of the current step
}

// suspicion is a VIP for which a client has retransmitted a SYN, and from which no SYN-ACK has left since.
type suspicion struct {
	Failure
	// nic is the index of the NIC on which that SYN has arrived.
	nic int
	// since is when the suspicion began, and lastRetransmission is when a client last confirmed it.
	since, lastRetransmission time.Time
	// lastPayload is when data last left from the VIP. It is zero if none has.
	lastPayload time.Time
	// unanswered and notRetransmitted count the connections to the VIP, by whether their SYN was retransmitted.
	unanswered, notRetransmitted int

	// comparison is the one that is running, or nil. nextRound is the earliest time for the next probes.
	comparison *comparison
	nextRound  time.Time
}

// failing reports whether clients are known to fail. With direct server return no answer ever leaves this node, and a
// few SYNs are always lost. So most connections must be unanswered.
func (s *suspicion) failing() bool {
	lasts := s.lastRetransmission.Sub(s.since) >= quietTime
	mostFail := s.unanswered >= minUnanswered && s.unanswered > s.notRetransmitted
	return s.NodeAtFault() || (lasts && mostFail)
}

// probation is the time after a failure of a VIP in which another failure shows that moving it does not help.
type probation struct {
	// failedOn is the node on which the VIP has failed.
	failedOn model.NodeName
	until    time.Time
}

// New returns a Checker. firstID should be random, so that results for an earlier run match nothing.
func New(self model.NodeName, cluster Cluster, firstID uint64) *Checker {
	return &Checker{
		self:       self,
		cluster:    cluster,
		attempts:   map[attemptID]attempt{},
		counts:     map[model.ServiceKey]*Counts{},
		byVIP:      map[netip.Addr]*suspicion{},
		lastAnswer: map[netip.Addr]time.Time{},
		probations: map[netip.Addr]probation{},
		rounds:     map[uint64]*round{},
		lastID:     firstID,
		budget:     pace.TokenBucket{Rate: MaxRate, Size: MaxRate / 5},
	}
}

// Tick sets the current time.
func (c *Checker) Tick(now time.Time) { c.now = now }

// SetSymmetric tells whether answers always leave by the node at which the SYN has arrived, as with kube-proxy.
// Otherwise the data plane may use direct server return.
func (c *Checker) SetSymmetric(symmetric bool) { c.symmetric = symmetric }

// ReceiveTraffic takes what has passed the NICs since the last call.
func (c *Checker) ReceiveTraffic(t *Traffic) {
	for i := range t.SYNs {
		c.receiveSYN(&t.SYNs[i])
	}
	for i := range t.Answers {
		c.receiveAnswer(&t.Answers[i])
	}
	for _, vip := range t.Payload {
		if s := c.byVIP[vip]; s != nil {
			s.lastPayload = c.now
			s.comparison = nil
		}
	}
}

// suspect begins or confirms the suspicion of a VIP, and returns it. It returns nil if the VIP has just answered.
func (c *Checker) suspect(syn *ClientSYN, service model.ServiceKey) *suspicion {
	vip := syn.Destination.Addr()
	if c.now.Sub(c.lastAnswer[vip]) < quietTime {
		return nil
	}
	s := c.byVIP[vip]
	if s == nil {
		s = &suspicion{nic: syn.NIC, since: c.now}
		s.Failure = Failure{Target: syn.Destination, Service: service, Announced: true}
		c.suspicions = append(c.suspicions, s)
		c.byVIP[vip] = s
	}
	s.lastRetransmission = c.now
	return s
}

// receiveAnswer takes a SYN-ACK that has left this node. Once a VIP has moved, only the answer to a probe counts: Pods
// go on retransmitting old SYN-ACKs for a minute.
func (c *Checker) receiveAnswer(answer *tcpip.Segment) {
	s := c.byVIP[answer.Source.Addr()]
	switch {
	case s == nil:
	case isProbe(answer.Ack):
		c.acquit(s)
	case s.Announced:
		c.clear(s)
	}
}

// acquit is called when a probe has passed through this node, which is therefore not at fault. Clients may still fail,
// for example because the node cannot reach their gateway.
func (c *Checker) acquit(s *suspicion) {
	if s.NodeAtFault() {
		c.clear(s)
		return
	}
	c.endComparison(s)
}

// clear ends a suspicion, because this node answers for the VIP.
func (c *Checker) clear(s *suspicion) {
	vip := s.Target.Addr()
	delete(c.byVIP, vip)
	c.lastAnswer[vip] = c.now
	if s.NodeAtFault() {
		c.probations[vip] = probation{failedOn: c.self, until: c.now.Add(probationTime)}
	}
}

// TakeOver tells that this node has become the owner of a VIP, so that an earlier verdict is obsolete. If the VIP has
// come from an unhealthy node, failedOn is that node, and otherwise it is empty.
func (c *Checker) TakeOver(vip netip.Addr, failedOn model.NodeName) {
	delete(c.byVIP, vip)
	if failedOn != "" {
		c.probations[vip] = probation{failedOn: failedOn, until: c.now.Add(probationTime)}
	}
}

// Ready returns the probes that are due, and what has changed since the last call. Call it at least every
// roundInterval.
func (c *Checker) Ready() Ready {
	c.expire()
	c.suspicions = slices.DeleteFunc(c.suspicions, c.hasEnded)
	for _, s := range c.suspicions {
		c.extendProbation(s)
		c.compare(s)
	}
	for _, s := range c.suspicions { // these get what is left of the budget
		c.checkRecovery(s)
	}
	c.updateOutput()
	ready := c.ready
	c.ready = Ready{}
	return ready
}

// expire removes what is too old to matter.
func (c *Checker) expire() {
	if c.now.Sub(c.lastExpiry) < quietTime/4 {
		return
	}
	c.lastExpiry = c.now
	c.expireAttempts()
	maps.DeleteFunc(c.lastAnswer, func(_ netip.Addr, at time.Time) bool { return c.now.Sub(at) >= quietTime })
	maps.DeleteFunc(c.probations, func(_ netip.Addr, p probation) bool { return c.now.After(p.until) })
	maps.DeleteFunc(c.rounds, func(_ uint64, r *round) bool { return c.now.Sub(r.sentAt) >= quietTime })
	for _, s := range c.suspicions {
		c.updateRole(s)
	}
}

// updateRole follows changes of the plan and of the owner, and ends a suspicion that no longer concerns this node. A
// fault of the node outlasts the move of the VIP, and needs no clients to confirm it.
func (c *Checker) updateRole(s *suspicion) {
	if c.hasEnded(s) {
		return
	}
	vip := s.Target.Addr()
	role := c.cluster.Role(vip)
	s.Announced = role == Announcing
	clientsFail := s.Announced && c.now.Sub(s.lastRetransmission) < forgetTime
	nodeFails := s.NodeAtFault() && role != Uninvolved
	stillMatters := clientsFail || nodeFails
	if !stillMatters || c.serviceAt(s.Target) == nil {
		delete(c.byVIP, vip)
	}
}

// hasEnded reports whether a suspicion has been removed from byVIP.
func (c *Checker) hasEnded(s *suspicion) bool { return c.byVIP[s.Target.Addr()] != s }

// extendProbation keeps a VIP on probation for as long as it fails.
func (c *Checker) extendProbation(s *suspicion) {
	vip := s.Target.Addr()
	if p, onProbation := c.probations[vip]; onProbation && s.failing() {
		c.probations[vip] = probation{failedOn: p.failedOn, until: c.now.Add(probationTime)}
	}
}

// updateOutput recomputes the Watch and the failures, and notes in Ready which of them have changed.
func (c *Checker) updateOutput() {
	var watch Watch
	var failures []Failure
	for _, s := range c.suspicions {
		watch.Answers = append(watch.Answers, s.Target.Addr())
		// One packet a second is proof enough. More would crowd out those of other VIPs.
		if !s.NodeAtFault() && c.now.Sub(s.lastPayload) >= quietTime/2 {
			watch.Payload = append(watch.Payload, s.Target.Addr())
		}
		if s.failing() {
			failures = append(failures, s.Failure)
		}
	}
	if !watch.Equal(c.watch) {
		c.watch = watch
		c.ready.Watch = new(watch)
	}
	if !slices.Equal(failures, c.failures) {
		c.failures = failures
		c.ready.Changed = true
	}
}

// Failures returns the VIPs whose clients fail on this node, oldest first. Callers must not change the result.
func (c *Checker) Failures() []Failure { return c.failures }

// Healthy reports whether no VIP is known to fail through this node alone.
func (c *Checker) Healthy() bool {
	return !slices.ContainsFunc(c.failures, func(f Failure) bool { return f.NodeAtFault() })
}

// BetterNode returns a node that serves a VIP while this one does not, if the VIP should leave this node. Otherwise it
// returns the empty name.
//
// A VIP on probation stays if the node on which it has failed before works again. Then the failure follows the VIP,
// as overload does.
func (c *Checker) BetterNode(vip netip.Addr) model.NodeName {
	s := c.byVIP[vip]
	if s == nil {
		return ""
	}
	p, onProbation := c.probations[vip]
	// A node puts a VIP on probation for its own failure only when that has ended.
	recovered := p.failedOn == c.self || !c.cluster.Unhealthy(p.failedOn)
	if onProbation && recovered {
		return ""
	}
	return s.PassesThrough
}
