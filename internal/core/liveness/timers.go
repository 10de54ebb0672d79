// SPDX-License-Identifier: Apache-2.0

package liveness

import "time"

// The timers of liveness. docs/protocol.md, section 7, has all timers of the protocol in one table.
const (
	// HeartbeatInterval is the time between two heartbeats to a peer.
	HeartbeatInterval = 100 * time.Millisecond
	// DefaultDeadInterval is the default, and the lowest useful value, of Config.DeadInterval.
	DefaultDeadInterval = 250 * time.Millisecond
	// MaxDeadInterval is the highest Config.DeadInterval that users may set. Beyond it, Kubernetes is hardly slower.
	MaxDeadInterval = 10 * time.Second
	// PartitionMemory is how long a speaker remembers that it could not reach others; see Detector.PartitionSize.
	PartitionMemory = 10 * time.Second

	// heartbeatJitter is added to the dead interval, for heartbeats that are sent or delivered late.
	heartbeatJitter = 75 * time.Millisecond
	// overdueAfter is how long after the last heartbeat of a peer this node starts to probe it. The next heartbeat
	// comes an interval later, and may wait another one until it is read. So this timer never fires at rest.
	overdueAfter = 2 * HeartbeatInterval
	// maxEchoAge is the age from which a Heartbeat.Echo is rejected. It bounds how long a heartbeat can be replayed,
	// and is far longer than a round trip.
	maxEchoAge = time.Second
	// subscriptionTime is how long a speaker sends heartbeats to a peer after the peer's last request for them. It
	// spans ten requests, so that a few may be lost.
	subscriptionTime = time.Second
	// survivorTime is how long a heartbeat proves that its sender has survived a correlated failure. It is short,
	// because the sender may be the next one to fail.
	survivorTime = time.Second
	// restingSyncInterval is how often an idle node asks a resting peer for a heartbeat, to compare their tables. An
	// idle node owns nothing, so a late repair does no harm.
	restingSyncInterval = 10 * time.Second
	// lateTolerance is how long beyond the dead interval a silent speaker on a live node counts as merely late. A
	// process on a busy node may stall for this long.
	lateTolerance = 2 * time.Second
	// discoveryTime is how long a speaker that starts needs to find the others. It assumes no partition meanwhile.
	discoveryTime = 3 * time.Second

	// routineProbeInterval is the time between two probes on a path that the heartbeats do not take, and on one that
	// has failed. With the misses that follow, the loss of such a segment is noticed within 2.2 s.
	routineProbeInterval = time.Second
	// slowProbeInterval is the time between two probes whose answers tell little: on the path of the heartbeats while
	// they arrive, on a path that has never worked, and to a gateway that has never answered.
	slowProbeInterval = 10 * time.Second

	// UserSpaceTimeout is how long a user space check waits: a process on a busy node may stall for this long. A node
	// is hung if no process has responded for this long beyond the dead interval.
	UserSpaceTimeout = 2 * time.Second
	// routineUserSpaceInterval is the time between two user space checks of a peer whose speaker runs. These only show
	// that the checks work, so they can be rare.
	routineUserSpaceInterval = 10 * time.Second
)
