// SPDX-License-Identifier: Apache-2.0

package election

import (
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// keepalivesPerHeartbeat is the number of keepalives in one heartbeat interval. They are more frequent than
// heartbeats, because a speaker that needs them is late with everything.
const keepalivesPerHeartbeat = 3

// Keepalive stands in for the heartbeats of a speaker whose step takes long (section 5.3). With thousands of groups and
// little CPU, a step can take seconds. Without keepalives, the peers would fail over, which makes their own steps long,
// and the VIPs would never come to rest.
//
// Its methods may run concurrently with those of its Machine, except Tick and Lease.
type Keepalive struct {
	// These are set by each Machine.Tick.
	self       model.NodeName
	stepStart  time.Time
	heartbeats []liveness.Heartbeat
	interval   time.Duration
	maxGap     time.Duration
	resyncing  bool

	// lastRun is when the process last showed that it runs, with a Tick or a Beat.
	lastRun time.Time
	// lease is the time to which Beat has extended the responder's lease.
	lease time.Time
}

// Keepalive returns the machine's Keepalive.
func (m *Machine) Keepalive() *Keepalive { return &m.keepalive }

// startKeepalive prepares the keepalives for the step that has just begun.
func (m *Machine) startKeepalive() {
	k := &m.keepalive
	k.self = m.cfg.Self
	k.stepStart = m.now
	k.heartbeats = m.peers.AppendKeepalives(k.heartbeats[:0])
	k.interval = m.peers.StrictestTiming().HeartbeatInterval() / keepalivesPerHeartbeat
	k.maxGap = m.sync.maxStepGap()
	k.resyncing = m.sync.state == resyncing
	k.lastRun = m.now
}

// gapStart returns the time from which the next step measures whether the process was paused. While the speaker
// resyncs, keepalives do not count: it reads nothing during a long step, so its wait for the table must start over.
func (k *Keepalive) gapStart() time.Time {
	if k.resyncing {
		return k.stepStart
	}
	return k.lastRun
}

// Interval returns how long after Machine.Next to call Beat if no step has finished, and how often to repeat that.
func (k *Keepalive) Interval() time.Duration { return k.interval }

// Beat returns the keepalives to send now, and extends Lease. It reports false, and does neither, if the process was
// paused or the step has been running for liveness.MaxStepTime. So a speaker that is stuck still falls silent.
func (k *Keepalive) Beat(now time.Time) (send []replication.Envelope, ok bool) {
	elapsed := now.Sub(k.stepStart)
	if gap(k.lastRun, now) >= k.maxGap || elapsed >= liveness.MaxStepTime {
		return nil, false
	}
	k.lastRun = now
	if !k.resyncing {
		k.lease = now.Add(k.maxGap)
	}
	for _, h := range k.heartbeats {
		h.Clock += uint64(elapsed)
		send = append(send, heartbeatEnvelope(k.self, h))
	}
	return send, true
}

// Lease returns the time until which the responder may answer because of Beat. It is zero before the first one.
func (k *Keepalive) Lease() time.Time { return k.lease }
