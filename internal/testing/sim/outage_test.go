// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
)

// outageLimitation returns the limitation that explains why a VIP is not served now, although the last fault began more
// than recoveryTime ago. It is empty if there is none.
func (h *history) outageLimitation(vip netip.Addr) limitation {
	switch {
	case h.waitsForMemberlist():
		return backupsCutOff
	case h.slow && h.keepalivesHidePortFault():
		return slowFailover
	case h.faultCount() < 2:
		return ""
	case vip == h.offSubnetVIP && len(h.farSide(h.Now())) > 0:
		return farSideAnswers
	case vip == h.secondVIP && h.othersRestartedDuringFault():
		return unmonitoredOwner
	}
	return ""
}

// farSide returns an incident for each node that is partitioned from the client at a time. The sides still share the
// second segment, on which each of them announces offSubnetVIP. A node that sees that may cede the VIP.
func (h *history) farSide(at time.Duration) []incident {
	return slices.DeleteFunc(slices.Clone(h.incidents), func(i incident) bool {
		return !i.effects.has(partitioned) || at < i.begin || i.end < at
	})
}

// waitsForMemberlist reports whether a partition has cut off so many nodes that an owner may have lost all its ring
// neighbours. Another node then becomes its backup once memberlist has noticed, and waits for the dead interval.
func (h *history) waitsForMemberlist() bool {
	farSide := h.farSide(h.Now())
	if len(farSide) <= liveness.RingNeighbours {
		return false
	}
	return h.Now() <= farSide[0].begin+h.MemberlistDelay()+h.timing.FailoverTime(0)
}

// keepalivesHidePortFault reports whether a node receives nothing, but its keepalives still count as fresh. Their echo
// may be as old as two of the longest steps (docs/development/protocol.md, section 5.3).
func (h *history) keepalivesHidePortFault() bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		noticedAt := i.begin + 2*liveness.MaxStepTime + h.timing.FailoverTime(0)
		return i.effects.has(onlySends) && i.failsLANPort() && h.Now() <= min(i.end, noticedAt)
	})
}

// othersRestartedDuringFault reports whether a node is off the second segment now, hangs or has no speaker, and all
// other speakers have restarted since. They have had no reply on that segment, so they cannot tell which side is at
// fault, and may not know the node's MAC address there (docs/development/protocol.md, sections 4.7 and 6.6).
func (h *history) othersRestartedDuringFault() bool {
	return slices.ContainsFunc(h.incidents, func(own incident) bool {
		keptRunning := func(node model.NodeName) bool {
			return !slices.ContainsFunc(h.incidents, func(i incident) bool {
				return i.node == node && i.effects.has(losesTable) && i.overlaps(own)
			})
		}
		offSegment := own.effects.has(portFault) && !own.failsLANPort()
		silent := offSegment || own.effects.has(hangs|losesTable)
		return silent && h.Now() <= own.end && !slices.ContainsFunc(h.allExcept(own.node), keptRunning)
	})
}
