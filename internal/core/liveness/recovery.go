// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// This file says how much longer than usual a peer may be silent because a bond may be recovering from the failure of a
// member: the peer's bond, or that of this node (docs/development/protocol.md, section 4.6). A peer is monitored if
// this node probes it instead of relying on memberlist alone. Each probe takes a path from a local NIC to one of the
// peer's.

// downAfter is how long a peer may go without sending a heartbeat before its speaker is Down. The extra time for bonds
// no longer applies once the path that carries the heartbeats has failed, because its probes have already allowed for a
// recovery.
func (s *step) downAfter(p *peer) time.Duration {
	heartbeatPathFailed := func(path *path) bool { return path.carriesHeartbeats && path.failed() }
	if p.recoveryTime == 0 || slices.ContainsFunc(p.paths, heartbeatPathFailed) {
		return s.timing.FailoverTime(0)
	}
	return s.timing.FailoverTime(p.recoveryTime)
}

// SuspectTime returns how long the silent speaker of a monitored node can stay Suspect before it is Down.
func (d *Detector) SuspectTime(node model.NodeName) time.Duration {
	var recoveryTime time.Duration
	if p := d.peers.byName[node]; p != nil {
		recoveryTime = p.recoveryTime
	}
	return d.timing.FailoverTime(recoveryTime) - d.timing.SuspectAfter()
}

// heartbeatRecoveryTime returns the longest recovery time of the NICs, at both ends, that may carry the heartbeats of a
// node.
func (t *topology) heartbeatRecoveryTime(node model.NodeName) (longest time.Duration) {
	speakerAddr := t.directory.SpeakerAddr(node)
	for _, remote := range t.directory.Record(node).Interfaces {
		if remote.OnSubnet(speakerAddr) {
			longest = max(longest, remote.RecoveryTime)
		}
	}
	for _, local := range t.nics.interfaces {
		if local.OnSubnet(speakerAddr) || local.Gateway.IsValid() {
			longest = max(longest, local.RecoveryTime)
		}
	}
	return longest
}

// awaitRecovery keeps a peer that is not monitored alive after memberlist has declared it dead, if a bond at either end
// may be recovering: memberlist gives up in about the time that a slow bond needs. The peer is treated as if it had
// just sent a heartbeat, so it gets roughly the dead interval (--failover-after) or the recovery time, whichever is
// longer.
func (d *Detector) awaitRecovery(p *peer) {
	if p.monitored {
		return
	}
	p.recoveryTime = d.topology.heartbeatRecoveryTime(p.name)
	if p.recoveryTime > 0 {
		p.lastHeartbeat = d.now
		d.peers.activate(p)
	}
}

// pathRecoveryTime returns how long a recovering bond may lose the probes on a path. hasReferences means that the local
// NIC has reference hosts: other hosts, such as the gateway, whose replies show that it works.
//
// Missed probes then count only while a reference host replies, so the local bond needs no extra time unless it
// balances load. For example, an LACP bond with a failed member may reach the gateway but not the peer.
func pathRecoveryTime(nic *nicState, path *path, hasReferences bool) time.Duration {
	switch {
	case path.remoteDown: // the peer knows that its bond has not recovered
		return 0
	case hasReferences && !nic.BalancesLoad:
		return path.remoteRecoveryTime
	}
	return max(path.remoteRecoveryTime, nic.RecoveryTime)
}

// interfaceRecoveryTime returns how long a local NIC may go on getting no answers before it counts as silent. Without
// reference hosts, the bond at the far end of the path may be the cause, too.
func interfaceRecoveryTime(nic *nicState, path *path, hasReferences bool) time.Duration {
	if hasReferences {
		return nic.RecoveryTime
	}
	return max(path.remoteRecoveryTime, nic.RecoveryTime)
}
