// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// A limitation is a known case in which the speakers lack the information to do the right thing. Its value is the
// sentence that documents it for users.
type limitation string

const (
	ownerForgotten     limitation = "A VIP can move again if the only speaker that knew of its last move restarts."
	noReferenceHost    limitation = "A VIP can leave the last working node on a subnet that has no gateway."
	missedUpdate       limitation = "A VIP can move again if a speaker received no messages during its last move."
	claimInFlight      limitation = "A VIP can move twice within 200 ms, before its new claim has spread."
	slowClaims         limitation = "If speakers are short of CPU, a VIP can move again before its new claim has spread."
	startBeforeOutage  limitation = "A speaker that starts just before its switch fails can take a VIP from its owner."
	unnoticedOutage    limitation = "A VIP can return to a node whose port failed while it reached no other node."
	longSilence        limitation = "Those 5 seconds include an overlapping outage of the backup's port or of the switch."
	startsAlone        limitation = "A speaker that starts and finds no other one does not wait for those 5 seconds."
	successiveFlaps    limitation = "A 100 ms port flap can move a VIP if the backup has just lost a port or the switch."
	silentInPartition  limitation = "A partition can move a VIP on another network if its owner has a second fault."
	sidesGuessed       limitation = "The smaller side can win a partition that heals before the sides are counted."
	missedAnnouncement limitation = "An idle client can keep using a node that failed during a partition."
	lostAnnouncement   limitation = "An idle client can miss a failover that overlaps with a fault of the new owner."
	pausedAtStart      limitation = "A speaker that is paused just after its start can briefly take back a moved VIP."
	probingOwner       limitation = "A VIP moves after 2 seconds if its speaker stops again right after an outage."
	stopAtNetworkFault limitation = "A VIP on another network can move if its speaker stops just as a link fails."
	carrierFlap        limitation = "With the 250 ms dead interval, a carrier loss of 115 ms can move a VIP."
	startInOutage      limitation = "A speaker that starts during a switch outage can take a VIP back from a slow one."
	slowOwner          limitation = "A slow owner that has lost the cluster network can draw clients back for a moment."
	blockedPort        limitation = "While port 7946 is blocked, a brief second fault can move a VIP off a healthy node."
	oneWayPort         limitation = "A VIP can move back when its old owner's port, which could only receive, recovers."
	hangInOutage       limitation = "A hang too short for a failover can still move a VIP if the switch fails during it."
)

// The ways in which a VIP can be down for longer than a failover normally takes.
const (
	slowFailover     limitation = "If speakers are short of CPU, failover takes longer."
	neighboursCutOff limitation = "If an owner and its 16 neighbours are cut off, failover can take about 10 seconds."
	farSideAnswers   limitation = "A VIP outside the nodes' subnets can move again, or be down until the partition ends."
	unmonitoredOwner limitation = "With two nodes, a VIP on another network can stay down if the backup restarts."
)

// The ways in which several faults at once can cost more than with MetalLB.
const (
	faultWithoutSpeaker limitation = "A node that breaks while its speaker is down can keep its VIPs for longer."
	slowRelearning      limitation = "A speaker that was itself out of touch needs up to 7 seconds more to take over."
	bothNodesFail       limitation = "If both of two nodes fail, the VIP can be stuck on the one that does not forward."
	noFailback          limitation = "A VIP does not return to a node that has recovered, although its connections would."
	movesToBrokenNode   limitation = "A VIP stays on a node that loses its Service rules after a move or a speaker restart."
)

// TestLimitationsAreDocumented checks that every limitation that the simulation tolerates is documented for users.
func TestLimitationsAreDocumented(t *testing.T) {
	t.Parallel()
	const path = "../../../docs/reference/l2.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, sentence := range []limitation{
		ownerForgotten, noReferenceHost, missedUpdate, claimInFlight, successiveFlaps, sidesGuessed, missedAnnouncement,
		silentInPartition, slowClaims, startBeforeOutage, unnoticedOutage, longSilence, startsAlone,
		blockedPort, oneWayPort, hangInOutage, lostAnnouncement, slowOwner, pausedAtStart, probingOwner,
		stopAtNetworkFault, bothNodesFail, carrierFlap, startInOutage,
		slowFailover, neighboursCutOff, farSideAnswers, unmonitoredOwner,
		faultWithoutSpeaker, slowRelearning, noFailback, movesToBrokenNode,
	} {
		if !strings.Contains(string(page), string(sentence)) {
			t.Errorf("%s lacks the sentence %q", path, sentence)
		}
	}
}

// knownLimitation returns the limitation that explains why a VIP has left a healthy node. It is empty if there is none.
func (h *history) knownLimitation(move sim.Move, earlierMoves []sim.Move) limitation {
	singleFault := h.faultCount() < 2 && !h.lossy
	switch {
	case move.VIP == h.secondVIP && h.followsCarrierFlap(move):
		return carrierFlap
	case h.slow && h.returnsToSlowOwner(move, earlierMoves):
		return slowOwner
	case singleFault && len(h.incidents) == 1 && move.At < h.lastFaultEnd:
		return "" // while just one node is out, the others agree on its successor, however slow they are
	case h.slow && h.followsSlowClaim(move, earlierMoves):
		return slowClaims
	case singleFault:
		return ""
	case move.Forgotten:
		return ownerForgotten
	case move.VIP == h.secondVIP && h.noOtherNodeCouldCarry(move):
		return noReferenceHost
	case h.followsMissedUpdate(move, earlierMoves), h.followsMoveDuringPortFault(move, earlierMoves):
		return missedUpdate
	case h.returnsFromIsolatedSuccessor(move, earlierMoves), h.resumesWithUnseenClaim(move, earlierMoves):
		return missedUpdate
	case followsFreshTakeover(move, earlierMoves, claimSpreadTime):
		return claimInFlight
	case (h.lossy || h.followsOutage(move)) && followsOtherBackup(move, earlierMoves, claimSpreadTime):
		return claimInFlight
	case (h.slow || move.VIP == h.secondVIP) && h.followsStartBeforeOutage(move):
		return startBeforeOutage
	case h.followsUnnoticedOutage(move):
		return unnoticedOutage
	case h.followsLongSilence(move):
		return longSilence
	case move.VIP == h.secondVIP && h.followsStartAlone(move):
		return startsAlone
	case h.followsSuccessiveFlaps(move):
		return successiveFlaps
	case move.VIP == h.secondVIP && h.followsSilenceInPartition(move):
		return silentInPartition
	case h.followsFaultBehindFirewall(move):
		return blockedPort
	case h.faultCount() > 1 && h.returnsToOneWayPort(move, earlierMoves):
		return oneWayPort
	case h.followsHangInOutage(move):
		return hangInOutage
	case h.slow && h.returnsAfterStartInOutage(move, earlierMoves):
		return startInOutage
	case h.followsPauseAtStart(move):
		return pausedAtStart
	case h.followsStopWhileProbing(move):
		return probingOwner
	case move.VIP == h.secondVIP && h.followsStopAtNetworkFault(move):
		return stopAtNetworkFault
	case move.VIP == h.offSubnetVIP && h.followsFaultInPartition(move):
		return farSideAnswers
	}
	return ""
}

// followsCarrierFlap reports whether a VIP leaves an owner whose port on the second segment was down for just under
// toleratedFlap. The owner reports a lost carrier over the LAN, so the backup's six probes begin without any delay.
func (h *history) followsCarrierFlap(move sim.Move) bool {
	return h.timing.DeadInterval == liveness.MinDeadInterval && slices.ContainsFunc(h.incidents, func(i incident) bool {
		onSecond := i.node == move.From && i.effects.has(portFault) && !i.failsLANPort()
		return onSecond && i.end-i.begin >= 115*ms && i.end <= move.At && move.At <= i.end+50*ms
	})
}

// returnsToSlowOwner reports whether the VIP on the second segment returns to a node that is off the LAN, and leaves it
// again within a second. Such a node learns of a takeover only from the new owner's announcement, and answers until its
// next step.
func (h *history) returnsToSlowOwner(move sim.Move, earlierMoves []sim.Move) bool {
	offLAN := slices.ContainsFunc(h.incidents, func(i incident) bool {
		return i.node == move.To && i.failsLANPort() && i.covers(move.At)
	})
	leavesAgain := slices.ContainsFunc(h.Moves, func(later sim.Move) bool {
		soon := move.At < later.At && later.At <= move.At+time.Second
		return later.VIP == move.VIP && later.From == move.To && soon
	})
	justTaken := followsFreshTakeover(move, earlierMoves, h.slowStepsTime())
	return move.VIP == h.secondVIP && offLAN && justTaken && leavesAgain
}

// followsFaultBehindFirewall reports whether a VIP moved because its owner stopped answering for a moment while its
// speaker, or the backup's, was firewalled. Without heartbeats, the backup relies on user space checks and VIP probes.
func (h *history) followsFaultBehindFirewall(move sim.Move) bool {
	ownerWasSilent := slices.ContainsFunc(h.incidents, func(i incident) bool {
		silencesOwner := i.node == move.From && (i.failsLANPort() || i.effects.has(stallsSpeaker|losesTable))
		return (silencesOwner || i.effects.has(stopsLAN)) && i.begin <= move.At && move.At <= i.end+settleTime
	})
	return ownerWasSilent && slices.ContainsFunc(h.incidents, func(i incident) bool {
		aftermath := settleTime
		if i.effects.has(rejectsChecks) {
			aftermath = 10 * time.Second // the backup distrusts its checks until the next routine one has passed
		}
		involved := i.node == move.From || i.node == move.To
		return involved && i.effects.has(firewalled) && i.begin <= move.At && move.At <= i.end+aftermath
	})
}

// returnsToOneWayPort reports whether a VIP returns to a node whose port has just recovered from a one-way fault. If
// another fault made the takeover look like the result of a partition, the node defended the VIP before it noticed that
// it could not send. Its claim arrives when the port recovers. If it has taken the VIP unseen instead, it announces it
// then, and the rightful owner corrects that at once.
func (h *history) returnsToOneWayPort(move sim.Move, earlierMoves []sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		movedMeanwhile := slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
			returns := earlier.From == i.node && move.To == i.node
			undone := move.From == move.To
			return earlier.VIP == move.VIP && i.covers(earlier.At) && (returns || undone)
		})
		justRecovered := i.end <= move.At && move.At <= i.end+settleTime
		return i.effects.has(onlyReceives) && i.failsLANPort() && movedMeanwhile && justRecovered
	})
}

// followsHangInOutage reports whether a VIP leaves a node that hung when the switch failed. The backups' last checks
// show a hang, and no later check or heartbeat gets through to correct that.
func (h *history) followsHangInOutage(move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(hang incident) bool {
		hidesEnd := func(outage incident) bool {
			inTime := outage.begin <= move.At && move.At <= outage.end+settleTime
			return outage.effects.has(stopsLAN) && hang.covers(outage.begin) && inTime
		}
		return hang.node == move.From && hang.effects.has(hangs) && slices.ContainsFunc(h.incidents, hidesEnd)
	})
}

// returnsAfterStartInOutage reports whether a VIP returns to a node whose speaker started while the switch was down. If
// slow peers do not answer it in time afterward, it acts on the Service's status, which still names it as the owner.
func (h *history) returnsAfterStartInOutage(move sim.Move, earlierMoves []sim.Move) bool {
	returns := slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
		return earlier.VIP == move.VIP && earlier.From == move.To
	})
	return returns && slices.ContainsFunc(h.incidents, func(outage incident) bool {
		startedMeanwhile := slices.ContainsFunc(h.incidents, func(i incident) bool {
			return i.node == move.To && i.effects.has(losesTable) && outage.covers(i.end)
		})
		justEnded := outage.end <= move.At && move.At <= outage.end+settleTime
		return outage.effects.has(stopsLAN) && startedMeanwhile && justEnded
	})
}

// followsPauseAtStart reports whether a node has just resumed from a pause that began while its speaker was joining.
// The wait for the table has timed out meanwhile, so the speaker acts on the owner in the Service's status until it
// meets the real one.
func (h *history) followsPauseAtStart(move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(pause incident) bool {
		justStarted := h.hadJustStarted(pause.node, pause.begin)
		justResumed := pause.end <= move.At && move.At <= pause.end+time.Second
		involved := pause.node == move.To || pause.node == move.From || move.From == move.To
		return pause.effects.has(stallsSpeaker|stallsNode) && justStarted && justResumed && involved
	})
}

// followsStopWhileProbing reports whether a VIP leaves an owner whose speaker started during an outage of the switch,
// and stalled or stopped right after it. Such a speaker probes its VIPs again, and a backup waits only 2 s for an
// owner whose claim is not announced (docs/development/protocol.md, sections 5.1 and 6.6).
func (h *history) followsStopWhileProbing(move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(outage incident) bool {
		start := slices.IndexFunc(h.incidents, func(i incident) bool {
			joinedAlone := outage.begin <= i.end+h.firstProbeTime() && i.end <= outage.end
			return i.node == move.From && i.effects.has(losesTable) && joinedAlone
		})
		stoppedAgain := slices.ContainsFunc(h.incidents[start+1:], func(i incident) bool {
			stillProbing := outage.begin <= i.begin && i.begin <= outage.end+settleTime
			inTime := i.begin <= move.At && move.At <= i.end+settleTime
			return i.node == move.From && i.effects.has(stallsSpeaker|losesTable) && stillProbing && inTime
		})
		return outage.effects.has(stopsLAN) && start >= 0 && stoppedAgain
	})
}

// followsStopAtNetworkFault reports whether the owner's speaker stopped within a second after a flap of its port on the
// second segment, or just before the switch failed. In the first case, its last record says that the port is down. In
// the second, the backup's kernel probes on the LAN are lost. Either way, unanswered link probes on the second segment
// then count as a failure of the node (docs/development/protocol.md, sections 4.3 and 4.7).
func (h *history) followsStopAtNetworkFault(move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(stop incident) bool {
		coincides := slices.ContainsFunc(h.incidents, func(i incident) bool {
			ownFlap := i.node == stop.node && i.effects.has(portFault) && !i.failsLANPort()
			justFlapped := ownFlap && i.end <= stop.begin && stop.begin <= i.end+time.Second
			aboutToFail := i.effects.has(stopsLAN) && stop.begin <= i.begin && i.begin <= stop.begin+claimSpreadTime
			return justFlapped || aboutToFail
		})
		inTime := stop.begin <= move.At && move.At <= stop.end+settleTime
		return stop.node == move.From && stop.effects.has(losesTable|stallsSpeaker) && coincides && inTime
	})
}

// resumesWithUnseenClaim reports whether a VIP goes to a node that has just resumed, and has missed its last move. The
// node took over as the switch failed, and was paused before anyone knew. It still has announcements to send.
func (h *history) resumesWithUnseenClaim(move sim.Move, earlierMoves []sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(pause incident) bool {
		switchWasDown := slices.ContainsFunc(h.incidents, func(i incident) bool {
			return i.effects.has(stopsLAN) && i.covers(pause.begin)
		})
		missedMove := slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
			return earlier.VIP == move.VIP && pause.covers(earlier.At)
		})
		justResumed := pause.end <= move.At && move.At <= pause.end+claimSpreadTime
		return pause.node == move.To && pause.effects.has(stallsNode) && switchWasDown && missedMove && justResumed
	})
}

// followsFaultInPartition reports whether offSubnetVIP moves during a partition, just after its owner was cut off from
// the other speakers of its side. Each side announces that VIP on the second segment too, so a node that has lost sight
// of the owner can cede it to the far side.
func (h *history) followsFaultInPartition(move sim.Move) bool {
	ownerWasCutOff := slices.ContainsFunc(h.incidents, func(i incident) bool {
		cutsOff := i.effects.has(stopsLAN) || (i.node == move.From && i.effects.has(firewalled))
		return cutsOff && i.begin <= move.At && move.At <= i.end+settleTime
	})
	return ownerWasCutOff && len(h.partitionAt(move.At)) > 0
}

// followsSilenceInPartition reports whether a VIP has moved across a partition of the LAN because its owner's speaker
// stalled, restarted or was off the LAN. Neither heartbeats nor user space checks pass the partition, so the backup's
// only evidence is that speaker's replies to link probes and VIP probes (docs/development/protocol.md, sections 4.7 and
// 6.9).
func (h *history) followsSilenceInPartition(move sim.Move) bool {
	for _, silence := range h.incidents {
		lostPort := silence.failsLANPort() && !silence.effects.has(partitioned)
		ownerWasSilent := silence.node == move.From && (lostPort || silence.effects.has(stallsSpeaker|losesTable))
		movedMeanwhile := silence.begin <= move.At && move.At <= silence.end+settleTime
		backupWasCutOff := slices.ContainsFunc(h.incidents, func(i incident) bool {
			return i.node == move.To && i.effects.has(partitioned) && i.overlaps(silence)
		})
		if ownerWasSilent && movedMeanwhile && backupWasCutOff {
			return true
		}
	}
	return false
}

// guessesSides reports whether a partition is too short for the speakers to know the sizes of its sides. They count
// them with the next heartbeat after the dead interval if all monitor each other, and otherwise need memberlist.
func (h *history) guessesSides(duration time.Duration) bool {
	if len(h.Nodes()) > 1+liveness.RingNeighbours {
		return duration < h.MemberlistDelay()
	}
	return duration < h.timing.FailoverTime(0)+h.timing.HeartbeatInterval()+75*ms
}

// failedDuringPartition reports whether a node had another fault during a partition.
func (h *history) failedDuringPartition(node model.NodeName) bool {
	for _, own := range h.incidents {
		if own.node != node || own.effects.has(partitioned) {
			continue
		}
		overlaps := func(i incident) bool { return i.effects.has(partitioned) && i.overlaps(own) }
		if slices.ContainsFunc(h.incidents, overlaps) {
			return true
		}
	}
	return false
}

// failedTogether reports whether two nodes had overlapping faults, at least one of which kept its node from carrying a
// VIP. The announcement of a move between them can then be lost, and so can the request to repeat it.
func (h *history) failedTogether(a, b model.NodeName, vip netip.Addr) bool {
	disabling := h.disabling(vip)
	matters := disabling | losesMessages
	return slices.ContainsFunc(h.incidents, func(first incident) bool {
		overlaps := func(second incident) bool {
			distinct := second.node == b && second.begin != first.begin && second.effects.has(matters)
			return distinct && second.overlaps(first) && (first.effects | second.effects).has(disabling)
		}
		return first.node == a && first.effects.has(matters) && slices.ContainsFunc(h.incidents, overlaps)
	})
}

// noOtherNodeCouldCarry reports whether all nodes but the one that has lost a VIP were unable to carry it.
func (h *history) noOtherNodeCouldCarry(move sim.Move) bool {
	for _, node := range h.allExcept(move.From) {
		if !h.couldNotCarry(node, move) {
			return false
		}
	}
	return true
}

// followsMissedUpdate reports whether a node that could carry a VIP may have missed an earlier move of it, because it
// received no messages.
func (h *history) followsMissedUpdate(move sim.Move, earlierMoves []sim.Move) bool {
	if !h.duringFaults(move) {
		return false
	}
	blocksUpdates := losesMessages
	if move.VIP == h.secondVIP {
		blocksUpdates |= stopsLAN
	}
	for _, i := range h.incidents {
		onlyBlocksUpdates := i.effects.has(blocksUpdates) && !i.effects.has(h.disabling(move.VIP))
		if !onlyBlocksUpdates || i.begin > move.At {
			continue
		}
		missed := func(earlier sim.Move) bool { return earlier.VIP == move.VIP && earlier.At <= i.end+time.Second }
		if slices.ContainsFunc(earlierMoves, missed) {
			return true
		}
	}
	return false
}

// followsMoveDuringPortFault reports whether a node has missed a move because its port on the LAN was down, and could
// act on the owner that it still knew. It can take over or proxy: on the LAN once the port has recovered, and on the
// second segment at any time.
func (h *history) followsMoveDuringPortFault(move sim.Move, earlierMoves []sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		actedOnMissedMove := slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
			meanwhile := i.begin <= earlier.At && earlier.At <= i.end
			missed := earlier.VIP == move.VIP && earlier.From != i.node && meanwhile
			reachesClient := i.end <= move.At || move.VIP == h.secondVIP
			tookOver := move.To == i.node
			undone := move.To == move.From // the owner's reply came right after the proxy's
			proxied := undone || (move.To == earlier.From && move.VIP == h.secondVIP)
			return missed && reachesClient && (tookOver || proxied)
		})
		return i.failsLANPort() && actedOnMissedMove && move.At <= i.end+settleTime
	})
}

// returnsFromIsolatedSuccessor reports whether a VIP returns to the node that lost it to a port fault, because its
// successor then received no messages either:
//
//   - If the switch fails, the old owner still announces offSubnetVIP on the second segment. The successor is off the
//     cluster network by then, so it cedes (docs/development/protocol.md, section 6.9).
//   - If the ports of all other nodes fail, the successor probes the VIP first. An old owner that can still receive
//     defends it against that unannounced claim, and its defence arrives when its port has recovered.
func (h *history) returnsFromIsolatedSuccessor(move sim.Move, earlierMoves []sim.Move) bool {
	for _, own := range h.incidents {
		lostVIP := slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
			return earlier.VIP == move.VIP && earlier.From == own.node && own.begin <= earlier.At && earlier.At <= own.end
		})
		if own.node != move.To || !own.failsLANPort() || !lostVIP || move.At > h.noticedBy(own)+settleTime {
			continue
		}
		switchFailed := slices.ContainsFunc(h.incidents, func(i incident) bool {
			return i.effects.has(stopsLAN) && i.overlaps(own)
		})
		keptPort := func(node model.NodeName) bool {
			return !slices.ContainsFunc(h.incidents, func(i incident) bool {
				return i.node == node && i.failsLANPort() && i.overlaps(own)
			})
		}
		others := h.allExcept(move.From)
		otherPortsFailed := len(others) > 1 && !slices.ContainsFunc(others, keptPort)
		if (switchFailed && move.VIP == h.offSubnetVIP) || otherPortsFailed {
			return true
		}
	}
	return false
}

// followsOutage reports whether the switch has only just come back, so that the speakers are still finding each other.
func (h *history) followsOutage(move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		return i.effects.has(stopsLAN) && i.end <= move.At && move.At <= i.end+claimSpreadTime
	})
}

// followsUnnoticedOutage reports whether a VIP returns to a node whose port failed while no other node answered its
// probes. The node then does not count as isolated, and defends its VIPs as after a partition.
func (h *history) followsUnnoticedOutage(move sim.Move) bool {
	const probeInterval = time.Second // of a path that has failed
	for _, own := range h.incidents {
		justRecovered := own.end <= move.At && move.At <= own.end+settleTime
		answered := func(node model.NodeName) bool {
			return !slices.ContainsFunc(h.incidents, func(i incident) bool {
				wasOut := i.begin <= own.begin && own.begin <= i.end+probeInterval
				return i.node == node && i.effects.has(losesLAN) && wasOut
			})
		}
		wasAlone := !slices.ContainsFunc(h.allExcept(own.node), answered)
		hadNotProbed := h.slow && h.hadJustStarted(own.node, own.begin)
		returns := own.node == move.To || (hadNotProbed && move.From == move.To) // the latter was undone at once
		if returns && own.failsLANPort() && justRecovered && (wasAlone || hadNotProbed) {
			return true
		}
	}
	return false
}

// followsLongSilence reports whether the VIP on the second segment leaves a node that was off the LAN for longer than
// toleratedSilence, partly because of its port and partly because of the switch or the backup's port.
func (h *history) followsLongSilence(move sim.Move) bool {
	if move.VIP != h.secondVIP {
		return false
	}
	for _, own := range h.incidents {
		addsUp := func(outage incident) bool {
			silence := min(move.At, max(own.end, outage.end)) - min(own.begin, outage.begin)
			inTime := move.At <= max(own.end, outage.end)+settleTime
			extended := outage.overlaps(own) && (own.begin < outage.begin || own.end > outage.end)
			cutsOffBackup := outage.effects.has(stopsLAN) || (outage.node == move.To && outage.failsLANPort())
			return cutsOffBackup && extended && silence >= toleratedSilence && inTime
		}
		if own.node == move.From && own.failsLANPort() && slices.ContainsFunc(h.incidents, addsUp) {
			return true
		}
	}
	return false
}

// followsStartAlone reports whether a VIP leaves an owner that is off the LAN, for a node whose speaker has started
// while no other one could send it the table. Such an owner does not answer VIP probes (docs/development/protocol.md,
// section 6.9).
func (h *history) followsStartAlone(move sim.Move) bool {
	const resyncTime = time.Second // a port that has recovered still counts as down until the owner has the table
	ownerIsOffLAN := slices.ContainsFunc(h.incidents, func(i incident) bool {
		return i.node == move.From && i.failsLANPort() && i.begin <= move.At && move.At <= i.end+resyncTime
	})
	return ownerIsOffLAN && slices.ContainsFunc(h.incidents, func(restart incident) bool {
		justStarted := restart.effects.has(losesTable) && restart.end <= move.At && move.At <= restart.end+settleTime
		hadTable := func(node model.NodeName) bool {
			return !slices.ContainsFunc(h.incidents, func(i incident) bool {
				whileJoining := i.overlaps(restart) || i.covers(restart.end+h.slowStepsTime())
				return i.node == node && i.effects.has(losesLAN|losesTable) && whileJoining
			})
		}
		return restart.node == move.To && justStarted && !slices.ContainsFunc(h.allExcept(move.To), hadTable)
	})
}

// slowStepsTime returns how long a slow speaker may need to act on an input. That waits for the end of one step, and
// takes effect at the end of the next. Each can last for a heartbeat interval.
func (h *history) slowStepsTime() time.Duration { return 2 * h.timing.HeartbeatInterval() }

// followsSlowClaim reports whether a VIP moves again while slow speakers are still exchanging their claims.
func (h *history) followsSlowClaim(move sim.Move, earlierMoves []sim.Move) bool {
	spreadTime := claimSpreadTime + h.slowStepsTime()
	return followsFreshTakeover(move, earlierMoves, spreadTime) || followsOtherBackup(move, earlierMoves, spreadTime)
}

// followsStartBeforeOutage reports whether a VIP goes to a node whose speaker had only just started when the switch
// failed. That speaker has no reference host yet, so it cannot tell that it is isolated. It blames the owner whenever
// that is late in answering the link probes on the second segment (docs/development/protocol.md, section 4.3).
func (h *history) followsStartBeforeOutage(move sim.Move) bool {
	for _, outage := range h.incidents {
		movedMeanwhile := outage.begin <= move.At && move.At <= outage.end+settleTime
		if outage.effects.has(stopsLAN) && movedMeanwhile && h.hadJustStarted(move.To, outage.begin) {
			return true
		}
	}
	return false
}

// hadJustStarted reports whether a node's speaker had been running for no longer than firstProbeTime.
func (h *history) hadJustStarted(node model.NodeName, at time.Duration) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		uptime := at - i.end
		return i.node == node && i.effects.has(losesTable) && 0 <= uptime && uptime <= h.firstProbeTime()
	})
}

// firstProbeTime returns how long a slow speaker may need to get the table and to probe its peers: a few steps.
func (h *history) firstProbeTime() time.Duration { return 3 * h.timing.HeartbeatInterval() }

// followsFreshTakeover reports whether a move undoes one that the previous owner may not know of yet. A move that was
// undone immediately has the same node as From and To.
func followsFreshTakeover(move sim.Move, earlierMoves []sim.Move, spreadTime time.Duration) bool {
	return slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
		returns := move.To == earlier.From || move.To == move.From
		return earlier.VIP == move.VIP && returns && move.At-earlier.At <= spreadTime
	})
}

// followsOtherBackup reports whether a VIP leaves a node that has only just got it, for a third node.
func followsOtherBackup(move sim.Move, earlierMoves []sim.Move, spreadTime time.Duration) bool {
	return slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
		movesOn := move.From == earlier.To && move.To != earlier.From
		return earlier.VIP == move.VIP && movesOn && move.At-earlier.At <= spreadTime
	})
}

// followsSuccessiveFlaps reports whether a VIP moved because its owner's port went down just as the backup's port came
// back. The backup's own outage loses the first of its six probes, but it does not notice, because the reference host
// that it probes a moment later answers. A flap of 100 ms on the owner is then enough to lose the other five.
// The same flap on the second segment is enough while the switch is down, because the probes are fast already.
func (h *history) followsSuccessiveFlaps(move sim.Move) bool {
	for _, flap := range h.incidents {
		ownerFlapped := flap.node == move.From && flap.effects.has(portFault) && flap.end-flap.begin >= 100*ms
		movedMeanwhile := flap.begin <= move.At && move.At <= flap.end+50*ms
		backupFlappedBefore := slices.ContainsFunc(h.incidents, func(i incident) bool {
			return i.node == move.To && i.effects.has(portFault) && (flap.begin-i.end).Abs() <= 50*ms
		})
		switchWasDown := slices.ContainsFunc(h.incidents, func(i incident) bool {
			inTime := flap.begin <= move.At && move.At <= i.end+settleTime
			return i.effects.has(stopsLAN) && i.covers(flap.begin) && inTime
		})
		if ownerFlapped && switchWasDown && move.VIP == h.secondVIP && !flap.failsLANPort() {
			return true
		}
		if ownerFlapped && movedMeanwhile && backupFlappedBefore {
			return true
		}
	}
	return false
}
