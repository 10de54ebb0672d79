// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// speaker is one speaker process, from its start to its end.
type speaker struct {
	election  *election.Machine
	responder *l2.Machine
	gate      *gate // used only with Config.Gated

	lease      time.Time // the responder sends nothing from then on; see election.Machine.Lease
	nextStep   time.Time // see election.Machine.Next
	receiveAll bool      // see l2.Desired.ReceiveAll

	timer   time.Duration      // when the event of armTimer is due; 0 if there is none
	queued  []input            // what has arrived while the speaker was paused or busy
	routine []routineHeartbeat // heartbeats to deliver at the next step
	members []member           // in the order of Cluster.nodes

	stopping       bool // it has got SIGTERM
	busy           bool // a step has begun, and takes time; see Cluster.SetCPU
	claimsReceived int  // in the current step

	rulesAppliedAt time.Duration // when the kernel will have applied the latest nftables rules
}

// routineHeartbeat is a heartbeat that does not wake the speaker. It is processed at the next step.
type routineHeartbeat struct {
	replication.Message
	arrival time.Time
}

// input calls the input methods of one step.
type input func(*election.Machine)

// noInput is the input of a step in which only time has passed.
func noInput(*election.Machine) {}

func (c *Cluster) newSpeaker(n *node) *speaker {
	responderConfig := l2.DefaultConfig()
	responderConfig.Limit = c.cfg.RateLimit
	if c.cfg.NoProbe {
		responderConfig.Probe = 0
	}
	return &speaker{
		election: election.New(election.Config{
			Self: n.name,
			Addr: c.address(LAN, n.host),
			Liveness: liveness.Config{
				DeadInterval:   c.cfg.DeadInterval,
				Clock:          1 + (c.rng.next() >> 2),
				CheckUserSpace: !c.cfg.NoHealthChecks,
			},
			Gated:                    c.cfg.Gated,
			NeedsEvidence:            true,
			ProxyTimeout:             c.cfg.ProxyTimeout,
			Rules:                    c.cfg.ConnectionHandoffTimeout > 0,
			ConnectionHandoffTimeout: c.cfg.ConnectionHandoffTimeout,
		}),
		responder: l2.New(responderConfig),
		gate:      c.newGate(n),
		members:   make([]member, len(c.nodes)),
	}
}

// claim returns the claim on a VIP in the table of a speaker. It is zero if there is none, or if the speaker is nil.
func (s *speaker) claim(vip netip.Addr) replication.Claim {
	if s == nil {
		return replication.Claim{}
	}
	for _, claim := range s.election.Claims() {
		if claim.VIP == vip {
			return claim
		}
	}
	return replication.Claim{}
}

// step gives the speaker of a node the time and an input, and carries out its output, as speaker/failover does. The
// input is dropped if no speaker runs, and queued if it is paused or busy.
func (c *Cluster) step(n *node, in input) {
	s := n.speaker
	if s == nil {
		return
	}
	if n.paused || s.busy {
		s.queued = append(s.queued, in)
		return
	}
	s.claimsReceived = 0
	var ready election.Ready
	if c.WrapStep == nil {
		ready = s.stepElection(c.clock(n), in)
	} else {
		ready = c.wrappedStepElection(n, in)
	}
	c.checkInvariants(s)
	if c.cfg.Fingerprint {
		c.fingerprint.step(c.now, n.name, s.election, &ready)
	}
	if n.millicores > 0 {
		c.finishStepLater(n, ready)
	} else {
		c.finishStep(n, &ready)
	}
}

// finishStep makes the output of a step take effect, and schedules the next step.
func (c *Cluster) finishStep(n *node, ready *election.Ready) {
	s := n.speaker
	s.lease = s.election.Lease()
	s.nextStep = s.election.Next()
	c.carryOut(n, ready)
	if s.election.Done() {
		n.speaker = nil
		return
	}
	c.tickResponder(n)
	c.armTimer(n)
}

func (s *speaker) stepElection(now time.Time, in input) election.Ready {
	s.election.Tick(now)
	for i := range s.routine {
		heartbeat := &s.routine[i]
		heartbeat.Queued = now.Sub(heartbeat.arrival)
		s.election.Receive(&heartbeat.Message)
	}
	s.routine = s.routine[:0]
	in(s.election)
	if s.election.NeedsResponderState() {
		s.election.SetResponderState(s.responder.Status())
	}
	return s.election.Ready()
}

// wrappedStepElection runs stepElection inside WrapStep. It is a separate function because the closure makes ready
// escape to the heap, which would otherwise slow down unwrapped steps too.
func (c *Cluster) wrappedStepElection(n *node, in input) (ready election.Ready) {
	c.WrapStep(n.name, func() { ready = n.speaker.stepElection(c.clock(n), in) })
	return ready
}

// checkInvariants panics if the election of a speaker has broken an invariant.
func (c *Cluster) checkInvariants(s *speaker) {
	if c.cfg.Large {
		return
	}
	if err := s.election.CheckInvariants(); err != nil {
		panic(fmt.Sprintf("sim: seed %d, at %v: %v", c.cfg.Seed, c.now, err))
	}
}

// carryOut does what a step of the election asks for, in the order that election.Ready demands.
func (c *Cluster) carryOut(n *node, ready *election.Ready) {
	if ready.Responder != nil {
		c.configureResponder(n, ready.Responder)
	}
	if ready.Assignments != nil {
		c.applyRules(n, new(ruleset.NewRoles(ready.Assignments)))
	}
	c.Takeovers = append(c.Takeovers, ready.Takeovers...)
	if ready.Alarm {
		n.alarms++
	}
	for _, probe := range ready.Probes {
		if n.speaker.responder.AdmitProbe(c.clock(n), &probe) {
			c.transmit(n, probe)
		}
	}
	for i := range ready.Send {
		c.send(n, &ready.Send[i])
	}
	c.sendUserSpaceChecks(n, ready)
}

func (c *Cluster) configureResponder(n *node, desired *l2.Desired) {
	n.speaker.responder.Set(c.clock(n), *desired)
	n.speaker.receiveAll = desired.ReceiveAll
	if !c.cfg.Large {
		return
	}
	for vip := range desired.AllVIPs {
		if !slices.Contains(c.everAnswered[vip.IP], n) {
			c.everAnswered[vip.IP] = append(c.everAnswered[vip.IP], n)
		}
	}
}

// tickResponder sends the announcements, and the probes for VIPs, that are due.
func (c *Cluster) tickResponder(n *node) {
	s := n.speaker
	now := c.clock(n)
	for s.hasLease(now) && s.responderDue(now) {
		for _, p := range s.responder.Tick(now, nil) {
			c.transmit(n, p)
		}
	}
}

// hasLease reports whether the responder may send.
func (s *speaker) hasLease(now time.Time) bool { return now.Before(s.lease) }

func (s *speaker) responderDue(now time.Time) bool {
	next := s.responder.Next()
	return !next.IsZero() && !next.After(now)
}

// armTimer schedules a step for when the election or the responder of a node next needs one, unless an earlier step is
// scheduled already.
func (c *Cluster) armTimer(n *node) {
	s := n.speaker
	now := c.clock(n)
	next := s.nextStep
	if due := s.responder.Next(); !due.IsZero() && due.Before(next) && s.hasLease(now) {
		next = due
	}
	at := c.now + max(next.Sub(now), time.Microsecond)
	if s.timer != 0 && s.timer <= at {
		return
	}
	s.timer = at
	c.After(at-c.now, func() {
		if superseded := n.speaker != s || s.timer != at; superseded {
			return
		}
		s.timer = 0
		c.step(n, noInput)
	})
}

// send delivers a message to each of its receivers after a random delay, unless it is lost.
func (c *Cluster) send(from *node, e *replication.Envelope) {
	if c.OnSend != nil {
		c.OnSend(from.name, len(e.To)*len(gossip.EncodeMessage(&e.Message)))
	}
	if c.cfg.Trace != nil && !e.Empty() {
		c.trace("%s to %v: %v %v", from.name, e.To, e.Claims, summarize(e.Records))
	}
	for _, name := range e.To {
		to := c.byName[name]
		lost := !c.delivers(from, to, &e.Message)
		if c.OnMessage != nil {
			c.OnMessage(name, &e.Message, lost || to.speaker == nil)
		}
		if lost {
			continue
		}
		c.After(c.upTo(maxLatency), func() {
			if s := to.speaker; s != nil && e.Routine {
				s.routine = append(s.routine, routineHeartbeat{Message: e.Message, arrival: c.clock(to)})
				return
			}
			c.step(to, func(m *election.Machine) {
				to.speaker.claimsReceived += len(e.Claims)
				m.Receive(&e.Message)
			})
		})
	}
}

// delivers decides whether a message gets from one speaker to another.
func (c *Cluster) delivers(from, to *node, msg *replication.Message) bool {
	if !c.canGossip(from, to) || c.dropsPacket(LAN, from, to.name) {
		return false
	}
	if c.DropMessage != nil && c.DropMessage(from.name, to.name, msg) {
		return false
	}
	return !c.randomLoss()
}

// summarize returns, for the trace, the node, stage and carriers of each record.
func summarize(records []replication.NodeRecord) (summary []any) {
	for _, r := range records {
		summary = append(summary, r.Node, r.Stage, r.Interfaces[LAN].Up, r.Interfaces[Second].Up)
	}
	return summary
}
