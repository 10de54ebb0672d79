// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
)

// outageLimitation returns the limitation that explains why a VIP is not served now, although the last fault began more
// than recoveryTime ago. It is empty if there is none. Each case requires that a faulty node has the VIP.
func (h *history) outageLimitation(vip netip.Addr) limitation {
	for _, i := range h.incidents {
		if !i.covers(h.Now()) {
			continue
		}
		clientUsesNode := h.Owner(vip) == i.node
		nodeAnswers := slices.Contains(h.Answering(vip), i.node)
		switch {
		case clientUsesNode && h.waitsForMemberlist(i):
			return neighboursCutOff
		case clientUsesNode && h.slow && h.keepalivesHide(i):
			return slowFailover
		case nodeAnswers && vip == h.offSubnetVIP && i.effects.has(partitioned) && h.nearSideFailedDuring(i):
			return farSideAnswers
		case (clientUsesNode || nodeAnswers) && vip == h.secondVIP && h.onlyBackupRestartedDuring(i):
			return unmonitoredOwner
		}
	}
	return ""
}

// partitionAt returns an incident for each node that is partitioned from the client at a time.
func (h *history) partitionAt(at time.Duration) []incident {
	return slices.DeleteFunc(slices.Clone(h.incidents), func(i incident) bool {
		return !i.effects.has(partitioned) || !i.covers(at)
	})
}

// waitsForMemberlist reports whether a partition has cut off a node with as many others as can monitor it. Another node
// becomes its backup once memberlist has noticed, and then waits for the dead interval.
func (h *history) waitsForMemberlist(i incident) bool {
	large := i.effects.has(partitioned) && len(h.partitionAt(h.Now())) > liveness.MaxMonitored
	deadline := i.begin + h.MemberlistDelay() + h.timing.FailoverTime(0)
	if h.faultCount() > 1 {
		deadline += 2 * time.Second // the first backup may be out too, so the second takes over
	}
	return large && h.Now() <= deadline
}

// keepalivesHide reports whether a node receives nothing, but its keepalives still count as fresh. Their echo may be as
// old as two of the longest steps (docs/development/protocol.md, section 5.3).
func (h *history) keepalivesHide(i incident) bool {
	noticedAt := i.begin + 2*liveness.MaxStepTime + h.timing.FailoverTime(0)
	return i.effects.has(onlySends) && i.failsLANPort() && h.Now() <= noticedAt
}

// nearSideFailedDuring reports whether a node on the client's side has hung or restarted during a partition. Its
// successor probes offSubnetVIP on all segments, and cedes it when the far side answers on the second one.
func (h *history) nearSideFailedDuring(partition incident) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		return i.effects.has(hangs|losesTable) && i.overlaps(partition)
	})
}

// onlyBackupRestartedDuring reports whether one of two nodes is silent on the second segment while its kernel runs, and
// the other's speaker has restarted meanwhile. That has had no reply on the segment, so it cannot tell which side is at
// fault, and may not know the owner's MAC address there (docs/development/protocol.md, sections 4.7 and 6.6).
func (h *history) onlyBackupRestartedDuring(own incident) bool {
	oneWay := own.effects.has(onlySends|onlyReceives) && !own.failsLANPort()
	speakerDown := own.effects.has(losesTable) && !own.effects.has(losesSecond)
	silent := oneWay || speakerDown || own.effects.has(hangs)
	backupRestarted := slices.ContainsFunc(h.incidents, func(i incident) bool {
		return i.node != own.node && i.effects.has(losesTable) && own.covers(i.end)
	})
	return len(h.Nodes()) == 2 && silent && backupRestarted
}
