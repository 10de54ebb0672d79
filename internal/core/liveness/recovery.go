// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// This file says how much longer than usual a peer may be silent because a bond may be recovering from the failure of a
// member: the peer's bond, or that of this node (docs/development/protocol.md, section 4.6).

// downAfter is how long a peer may send no heartbeat. If the probes on their path have failed, the wait for the
// bonds is over.
func (s *step) downAfter(p *peer) time.Duration {
	heartbeatPathFailed := func(path *path) bool { return path.carriesHeartbeats && path.failed() }
	if p.recoveryTime == 0 || slices.ContainsFunc(p.paths, heartbeatPathFailed) {
		return s.timing.FailoverTime(0)
	}
	return s.timing.FailoverTime(p.recoveryTime)
}

// SuspectTime returns how long the silent speaker of a monitored node is Suspect at most.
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

// awaitRecovery keeps a peer that is not monitored alive for one more dead interval, after memberlist has declared it
// dead. Memberlist needs about as long for that as a slow bond needs to recover.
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

// pathRecoveryTime returns how long a recovering bond may lose the probes on a path. hasReferences means
// that there are reference hosts on the local NIC, so misses count only while that NIC passes packets.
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
