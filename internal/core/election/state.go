// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// State is what this node does for a VIP group (section 6.1). The group's claim, which is its entry in the table that
// the speakers replicate, decides which row it is in:
//
//	this speaker takes no part     Inactive
//
//	the claim names no owner       Unowned <--> Electing ------------------------------+
//	                                                                                   | its turn
//	                                                      failover                     v
//	it names another node          Observer <--> Backup <--> Proxying ------------> takeOver
//	                                   ^            |                                  ^  |
//	                                   |            +--> Accepting --------------------+  |
//	                                   | yield     offer           rules applied          |
//	                                   |                                                  |
//	it names this node             Offering <--> Owner <-- Probing <----------------------+
//	                                               ^
//	                                               +-----> Holding
//
// Only the become methods in this file change the state. Machine.CheckInvariants says what holds in each.
type State uint8

const (
	// Inactive means that this speaker still waits for the table, or is shutting down for a restart.
	Inactive State = iota
	// Unowned means that the group has no owner, and that this node cannot claim it now.
	Unowned
	// Electing means that the group has no owner, and that this node waits for its turn to claim it.
	Electing
	// Observer means that another node owns the group, and that this node has no duties for it.
	Observer
	// Backup means that another node owns the group, and that this node monitors the owner.
	Backup
	// Proxying means that the owner's speaker is down, and that this node answers with the owner's MAC address.
	Proxying
	// Accepting means that the owner has offered the group to this node, which waits for the nftables rules that
	// forward existing connections to that owner (connection handoff). Meanwhile it keeps the duties of a backup, if it
	// is one.
	Accepting
	// Probing means that this node owns the group, and checks that no other host has its VIPs before it announces them.
	Probing
	// Owner means that this node owns the group, and answers for its VIPs.
	Owner
	// Offering means that this node owns the group, and has asked another node to take it. It keeps answering until
	// that node accepts.
	Offering
	// Holding means that this node owns the group, but cannot answer for it and makes no offer.
	Holding
)

// hasDuty reports whether a node in this state owns the group, may have to take it at any moment, or is Inactive.
func (s State) hasDuty() bool { return s != Unowned && s != Observer }

// String returns the name of the state.
func (s State) String() string {
	return [...]string{
		Inactive: "Inactive", Unowned: "Unowned", Electing: "Electing",
		Observer: "Observer", Backup: "Backup", Proxying: "Proxying", Accepting: "Accepting",
		Probing: "Probing", Owner: "Owner", Offering: "Offering", Holding: "Holding",
	}[s]
}

// owns reports whether this node has the claim in this state.
func (s State) owns() bool {
	switch s {
	case Probing, Owner, Offering, Holding:
		return true
	}
	return false
}

// State returns the state of the group that has a VIP. It is Inactive if the plan has no such group.
func (m *Machine) State(vip netip.Addr) State {
	if g := m.plan.byVIP[vip]; g != nil {
		return g.state
	}
	return Inactive
}

// groupState is the State of a group, with the data that is specific to that state. Each transition replaces the whole
// struct, so nothing is left over from an earlier state.
type groupState struct {
	state State
	// since is when the state was entered. It is set in Electing and Offering only.
	since time.Time
	// answers is what this node answers for the group. It is never changed in place.
	answers []l2.VIP
	// serving is this node's own claim, saved while it answers with its own MAC address, and zero otherwise. If it is
	// set while the claim in the table names another node, the group has two owners (section 6.8).
	serving replication.Claim
	// monitor is set in Backup and Proxying, and in Accepting if the node is a backup too.
	monitor ownerMonitor
}

// becomeInactive is called while the speaker is joining, or is shutting down for a restart.
func (s *groupState) becomeInactive() { *s = groupState{state: Inactive} }

// becomeUnowned is called when the group has no owner, and this node cannot take it.
func (s *groupState) becomeUnowned() { *s = groupState{state: Unowned} }

// becomeElecting is called when the group has no owner, and this node can take it.
func (s *groupState) becomeElecting(now time.Time) {
	if s.state != Electing {
		*s = groupState{state: Electing, since: now}
	}
}

// becomeObserver is called when another node owns the group, and this node is not a backup or has just yielded.
func (s *groupState) becomeObserver() { *s = groupState{state: Observer} }

// becomeBackup is called when this node must monitor the owner. It keeps the existing monitor, and so its timestamps,
// if owner and proxyOnly are unchanged.
func (s *groupState) becomeBackup(now time.Time, owner model.NodeName, proxyOnly bool) {
	monitor := s.monitor
	if monitor.owner != owner || monitor.proxyOnly != proxyOnly {
		monitor = ownerMonitor{owner: owner, proxyOnly: proxyOnly, since: now}
	}
	*s = groupState{state: Backup, monitor: monitor}
}

// becomeProxying is called on a backup when the owner's speaker is down, but its node answers probes.
func (s *groupState) becomeProxying(answers []l2.VIP) {
	*s = groupState{state: Proxying, monitor: s.monitor, answers: answers}
}

// becomeAccepting is called when the group is offered to this node, whose connection handoff rules are not in place
// yet. If the node was answering as an owner when the offer arrived, serving preserves its claim, so that the conflict
// is still resolved if the offer is withdrawn.
func (s *groupState) becomeAccepting(serving replication.Claim) {
	*s = groupState{state: Accepting, monitor: s.monitor, answers: s.answers, serving: serving}
}

// becomeProbing is called when this node owns the group, but has not announced all VIPs yet.
func (s *groupState) becomeProbing(c replication.Claim, answers []l2.VIP) {
	*s = groupState{state: Probing, serving: c, answers: answers}
}

// becomeOwner is called when this node owns the group, and all VIPs are announced.
func (s *groupState) becomeOwner(c replication.Claim, answers []l2.VIP) {
	*s = groupState{state: Owner, serving: c, answers: answers}
}

// becomeOffering is called when this node has written an offer into its claim. since is the start of the switchover.
func (s *groupState) becomeOffering(since time.Time, c replication.Claim, answers []l2.VIP) {
	*s = groupState{state: Offering, since: since, answers: answers}
	if len(answers) > 0 {
		s.serving = c
	}
}

// becomeHolding is called when this node owns the group and is making no offer, but is ineligible or has no working
// interface.
func (s *groupState) becomeHolding() { *s = groupState{state: Holding} }

// isServing reports whether this node has been answering for the group with its own MAC address.
func (s *groupState) isServing() bool { return s.serving.Owner != "" }

// condition is a boolean that records when it became true.
type condition struct {
	holds bool
	since time.Time
}

// set makes the condition true. It keeps the timestamp if the condition is already true.
func (c *condition) set(now time.Time) {
	if !c.holds {
		*c = condition{holds: true, since: now}
	}
}

func (c *condition) clear() { *c = condition{} }
