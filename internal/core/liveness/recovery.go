// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// This file says how much longer than usual a peer may be silent because a bond may be recovering from the failure of a
// member: the peer's bond, or that of this node (docs/protocol.md, section 4.6).

// FailoverTime returns how long after the failure of a node its first backup takes over, roughly.
func FailoverTime(deadInterval, recoveryTime time.Duration) time.Duration {
	return deadInterval + heartbeatJitter + recoveryTime
}

// deadInterval is how long a peer may send no heartbeat.
func (d *Detector) deadInterval(p *peer) time.Duration { return d.cfg.DeadInterval + p.recoveryTime }

// heartbeatRecoveryTime returns the longer recovery time of the two NICs that carry the heartbeats of a node.
func (d *Detector) heartbeatRecoveryTime(node model.NodeName) (longest time.Duration) {
	speakerAddr := d.directory.SpeakerAddr(node)
	for _, remote := range d.directory.Record(node).Interfaces {
		if remote.OnSubnet(speakerAddr) {
			longest = max(longest, remote.RecoveryTime)
		}
	}
	for _, local := range d.interfaces {
		if local.OnSubnet(speakerAddr) {
			longest = max(longest, local.RecoveryTime)
		}
	}
	return longest
}

// awaitRecovery keeps a peer that is not monitored alive for its recovery time, after memberlist has declared it dead.
// Memberlist needs about as long for that as a slow bond needs to recover.
func (d *Detector) awaitRecovery(p *peer) {
	if p.monitored {
		return
	}
	p.recoveryTime = d.heartbeatRecoveryTime(p.name)
	if p.recoveryTime > 0 {
		p.lastHeartbeat = d.now
		d.activate(p)
	}
}

// recoveryTime returns how long a path may go on missing probes after it has missed too many. localEndAnswered means
// that the misses were counted while reference hosts answered on the local NIC.
func (p *path) recoveryTime(nic *localInterface, localEndAnswered bool) time.Duration {
	switch {
	case p.remoteDown: // the peer knows that its bond has not recovered
		return 0
	case localEndAnswered && !nic.BalancesLoad:
		return p.remoteRecoveryTime
	}
	return max(p.remoteRecoveryTime, nic.RecoveryTime)
}
