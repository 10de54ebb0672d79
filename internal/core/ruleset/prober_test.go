// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// probing is the Prober of a node that owns a VIP, and has one neighbour.
type probing struct {
	*ruleset.Prober
	t      *testing.T
	now    time.Time
	role   ruleset.Role
	echoed map[uint16]bool
	sent   int
	// linkDown is the state of the local NIC.
	linkDown bool
}

func newProbing(t *testing.T) *probing {
	p := &probing{Prober: &ruleset.Prober{}, t: t, now: time.Unix(1e9, 0), echoed: map[uint16]bool{}}
	p.role = ruleset.Role{VIP: first, Owner: true}
	p.setSpeaker(true)
	return p
}

func (p *probing) setSpeaker(alive bool) {
	nic := nicWith("203.0.113.12/24")
	nic.Up = true
	local := nicWith("203.0.113.11/24")
	local.Up = !p.linkDown
	p.SetRoles(&ruleset.Inputs{}, []ruleset.Role{p.role}, &ruleset.Network{
		Interfaces: []election.LocalNIC{{Index: 1, NICRecord: local}},
		Speakers: []handoffchain.Speaker{
			{Node: "peer", Alive: alive, Membership: handoffchain.Membership{Forwarding: true}},
		},
		PeerInterfaces: map[model.NodeName][]replication.NICRecord{"peer": {nic}},
	})
}

// run steps the Prober whenever it asks for that within some time.
func (p *probing) run(d time.Duration, passes bool) {
	for end := p.now.Add(d); p.now.Before(end); p.now = p.now.Add(ruleset.ProbeInterval) {
		if p.Next().IsZero() || p.now.Before(p.Next()) {
			continue
		}
		for _, probe := range p.Step(p.now, p.echoed) {
			p.echoed[probe.ID] = passes
			p.sent++
		}
	}
}

func (p *probing) expect(unreachable, reported bool) {
	p.t.Helper()
	if p.IsUnreachable("peer") != unreachable || (p.Problem() != "") != reported {
		p.t.Fatalf("unreachable are %v, and the problem is %q", p.Unreachable(), p.Problem())
	}
}

func TestBlockedPathIsFoundBeforeFirstMove(t *testing.T) {
	t.Parallel()
	p := newProbing(t)
	p.run(time.Minute, true)
	p.expect(false, false)
	if p.sent < 4 || p.sent > 12 {
		t.Errorf("%d probes in a minute at rest", p.sent)
	}
	for range 20 {
		p.run(4*time.Second, false)
		p.run(time.Second, true)
		p.expect(false, false)
	}
	p.run(21*time.Second, false)
	p.expect(true, true)
	p.run(17*time.Second, true)
	p.expect(false, false)
}

func TestNodeWithoutSpeaker(t *testing.T) {
	t.Parallel()
	p := newProbing(t)
	p.role.After = []ruleset.Member{{Node: "peer"}}
	p.setSpeaker(false)
	for range 10 { // only consecutive losses count
		p.run(2*ruleset.ProbeInterval, false)
		p.run(ruleset.ProbeInterval, true)
		p.expect(false, false)
	}
	p.run(4*ruleset.ProbeInterval, false)
	p.expect(true, false)
	if !p.Next().IsZero() {
		t.Error("a dead node is still probed")
	}
	p.setSpeaker(true)
	p.expect(false, false)
	p.run(4*ruleset.ProbeInterval, false) // after a link flap, IPv6 takes longer to return
	p.expect(false, false)
	p.run(10*ruleset.ProbeInterval, false) // a real firewall
	p.expect(true, true)
}

func TestPausedPreviousOwnerIsNotSkipped(t *testing.T) {
	t.Parallel()
	p := newProbing(t)
	p.role.PreviousOwners = []model.NodeName{"peer"}
	p.role.After = []ruleset.Member{{Node: "peer"}}
	p.setSpeaker(false)
	p.run(election.PreviousOwnerTimeout, false)
	p.expect(false, false)
	p.setSpeaker(true)
	p.run(time.Second, false) // the kernel has yet to resolve its MAC address
	p.run(time.Second, true)
	p.expect(false, false)

	p.setSpeaker(false)
	p.run(election.PreviousOwnerTimeout+2*time.Second, false)
	p.expect(true, false)
}

func TestOwnersProbeDifferentNeighbours(t *testing.T) {
	t.Parallel()
	nic := nicWith("203.0.113.12/24")
	nic.Up = true
	for self, want := range map[model.NodeName]model.NodeName{"a": "b", "c": "d", "e": "b"} {
		network := &ruleset.Network{
			Self:           self,
			Interfaces:     []election.LocalNIC{{Index: 1, NICRecord: nicWith("203.0.113.11/24")}},
			PeerInterfaces: map[model.NodeName][]replication.NICRecord{"b": {nic}, "d": {nic}},
		}
		for _, node := range []model.NodeName{"b", "d"} {
			speaker := handoffchain.Speaker{Node: node, Alive: true}
			speaker.Membership.Forwarding = true
			network.Speakers = append(network.Speakers, speaker)
		}
		var p ruleset.Prober
		p.SetRoles(&ruleset.Inputs{}, []ruleset.Role{{VIP: first, Owner: true}}, network)
		if probes := p.Step(time.Unix(1e9, 0), nil); len(probes) != 1 || probes[0].To.Node != want {
			t.Errorf("%s sends %+v, want one probe to %s", self, probes, want)
		}
	}
}

// The heartbeats use another NIC, so the peer's speaker stays up.
func TestOwnOutageIsForgotten(t *testing.T) {
	t.Parallel()
	p := newProbing(t)
	p.linkDown = true
	p.setSpeaker(true)
	p.run(time.Minute, false)
	p.expect(true, true)
	p.linkDown = false
	p.setSpeaker(true)
	p.expect(false, false)
}
