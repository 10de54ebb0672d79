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
	// heartbeatTTL is how long a heartbeat counts: as the Echo in a reply, which bounds replays; as a request for
	// heartbeats; and as proof that its sender has survived a correlated failure.
	heartbeatTTL = time.Second
	// discoveryTime is how long a speaker that starts needs to find the others. It assumes no partition meanwhile.
	discoveryTime = 3 * time.Second

	// routineProbeInterval is the time between two probes on a path that the heartbeats do not take, and on one that
	// has failed. With the misses that follow, the loss of such a segment is noticed within 2.2 s.
	routineProbeInterval = time.Second
	// slowProbeInterval is the time between two probes whose answers tell little: on the path of the heartbeats while
	// they arrive, on a path that has never worked, to a gateway that has never answered, and of the user space of a
	// peer whose speaker runs.
	slowProbeInterval = 10 * time.Second

	// UserSpaceTimeout is how long a process on a busy node may stall. A user space check waits this long. A speaker
	// that is silent for this long beyond the dead interval is no longer just late, and its node may be hung.
	UserSpaceTimeout = 2 * time.Second
)
