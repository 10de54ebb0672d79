// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// State is what this node does for a VIP group (section 6.1). The claim on the group decides which row it is in:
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
	// Accepting means that the owner has offered the group to this node, which waits for its connection handoff rules.
	// Meanwhile it keeps the duties of a backup, if it is one.
	Accepting
	// Probing means that this node owns the group, and checks that no other host has its VIPs before it announces them.
	Probing
	// Owner means that this node owns the group, and answers for its VIPs.
	Owner
	// Offering means that this node owns the group, and has asked another node to take it. It answers until that does.
	Offering
	// Holding means that this node owns the group, but cannot answer for it and makes no offer.
	Holding
)

// hasDuty reports whether a node in this state owns the group, or may have to take it at any moment.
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

// groupState is the State of a group with the data that belongs to it. Each transition replaces all of it, so nothing
// is left over from an earlier state.
type groupState struct {
	state State
	// since is when the state was entered. It is set in Electing and Offering only.
	since time.Time
	// answers is what this node answers for the group. It is never changed in place.
	answers []l2.VIP
	// serving is the claim under which this node answers with its own MAC address. It has no owner if the node does
	// not. When the table's claim names another node while this is set, there are two owners (section 6.8).
	serving replication.Claim
	// monitor is set in Backup and Proxying, and in Accepting if the node is a backup too.
	monitor ownerMonitor
}

// becomeInactive: the speaker has no table yet, or shuts down without a switchover.
func (s *groupState) becomeInactive() { *s = groupState{state: Inactive} }

// becomeUnowned: the claim has no owner, and this node cannot take the group.
func (s *groupState) becomeUnowned() { *s = groupState{state: Unowned} }

// becomeElecting: the claim has no owner, and this node can take the group.
func (s *groupState) becomeElecting(now time.Time) {
	if s.state != Electing {
		*s = groupState{state: Electing, since: now}
	}
}

// becomeObserver: another node has the claim, and this node is not among its backups, or has just yielded to it.
func (s *groupState) becomeObserver() { *s = groupState{state: Observer} }

// becomeBackup: another node has the claim, and this node must monitor it. The monitor goes on if the owner and this
// node's duty are the same as before.
func (s *groupState) becomeBackup(now time.Time, owner model.NodeName, proxyOnly bool) {
	monitor := s.monitor
	if monitor.owner != owner || monitor.proxyOnly != proxyOnly {
		monitor = ownerMonitor{owner: owner, proxyOnly: proxyOnly, since: now}
	}
	*s = groupState{state: Backup, monitor: monitor}
}

// becomeProxying: this node is the first backup, and the owner's speaker is down while its node answers probes.
func (s *groupState) becomeProxying(answers []l2.VIP) {
	*s = groupState{state: Proxying, monitor: s.monitor, answers: answers}
}

// becomeAccepting: the group is offered to this node, whose connection handoff rules are not in place yet. If the node
// was answering under a claim of its own until the offer came, the conflict is resolved when the offer ends.
func (s *groupState) becomeAccepting(serving replication.Claim) {
	*s = groupState{state: Accepting, monitor: s.monitor, answers: s.answers, serving: serving}
}

// becomeProbing: this node has the claim, and has not announced all VIPs yet.
func (s *groupState) becomeProbing(c replication.Claim, answers []l2.VIP) {
	*s = groupState{state: Probing, serving: c, answers: answers}
}

// becomeOwner: this node has the claim, and all VIPs are announced.
func (s *groupState) becomeOwner(c replication.Claim, answers []l2.VIP) {
	*s = groupState{state: Owner, serving: c, answers: answers}
}

// becomeOffering: this node has the claim, and has written an offer into it. The switchover began at since.
func (s *groupState) becomeOffering(since time.Time, c replication.Claim, answers []l2.VIP) {
	*s = groupState{state: Offering, since: since, answers: answers}
	if len(answers) > 0 {
		s.serving = c
	}
}

// becomeHolding: this node has the claim, makes no offer, and is not eligible or has no working interface.
func (s *groupState) becomeHolding() { *s = groupState{state: Holding} }

// isServing reports whether this node has been answering for the group with its own MAC address.
func (s *groupState) isServing() bool { return s.serving.Owner != "" }

// condition is a fact that holds or does not, with the time since when it holds.
type condition struct {
	holds bool
	since time.Time
}

// set makes the condition hold. If it holds already, its time stays.
func (c *condition) set(now time.Time) {
	if !c.holds {
		*c = condition{holds: true, since: now}
	}
}

func (c *condition) clear() { *c = condition{} }
