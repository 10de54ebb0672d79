// SPDX-License-Identifier: Apache-2.0

package liveness

import "time"

// The fixed timers of liveness. Timing derives those that depend on the dead interval: how long a peer may send no
// heartbeat and answer no probe.
const (
	// DefaultDeadInterval is the Config.DeadInterval that users get by default. It outlasts the pause of a virtual
	// machine during a snapshot or a live migration.
	DefaultDeadInterval = 2 * time.Second
	// MinDeadInterval is the lowest Config.DeadInterval: one heartbeat may be lost.
	MinDeadInterval = 250 * time.Millisecond
	// MaxDeadInterval is the highest Config.DeadInterval that users may set. With a longer one, Kubernetes would detect
	// a failed node almost as quickly.
	MaxDeadInterval = 10 * time.Second
	// PartitionMemory is how long a speaker remembers that it could not reach others; see Detector.PartitionSize.
	PartitionMemory = 10 * time.Second
	// MaxStepTime is for how long keepalives cover one step of a speaker. After that, the speaker counts as stuck.
	MaxStepTime = 10 * time.Second

	// MinHeartbeatInterval and maxHeartbeatInterval bound Timing.HeartbeatInterval. There is an upper bound because,
	// after a start or an outage, a speaker also needs heartbeats to confirm that its replicated table is current.
	MinHeartbeatInterval = 100 * time.Millisecond
	maxHeartbeatInterval = 334 * time.Millisecond
	// suspectDelay is the time from when a heartbeat is overdue until its sender is Suspect.
	suspectDelay = 125 * time.Millisecond
	// bondMargin is added to the recovery time of a bond, for the probes that show its recovery.
	bondMargin = 225 * time.Millisecond
	// outageMargin is how long a node that returns just as the dead interval ends has to make itself heard.
	outageMargin = 20 * time.Millisecond
	// isolationLead is how much sooner a node gives up on its own bond than its peers do.
	isolationLead = 40 * time.Millisecond
	// minEchoAge is the lower bound of Timing.maxEchoAge. It is far longer than a round trip.
	minEchoAge = time.Second
	// survivorTime is how long a heartbeat proves that its sender has survived a correlated failure. It is short,
	// because the sender may be the next one to fail.
	survivorTime = time.Second
	// restingSyncInterval is how often an idle node, which otherwise does without heartbeats, asks a peer for one to
	// compare their replicated tables. An idle node owns nothing, so a late repair does no harm.
	restingSyncInterval = 10 * time.Second
	// discoveryTime is how long a speaker that starts needs to find the others. It assumes no partition meanwhile.
	discoveryTime = 3 * time.Second

	// minFlapProbeInterval is the lower bound of Timing.flapProbeInterval.
	minFlapProbeInterval = 25 * time.Millisecond
	// watchProbeInterval is the time between two probes of a node that answers link probes (see linkprobe.go) while its
	// speaker is silent.
	watchProbeInterval = 200 * time.Millisecond
	// routineProbeInterval is the time between two probes on a path that the heartbeats do not take, and on one that
	// has failed. The loss of such a segment is noticed up to this much later. It also paces kernel probes, because
	// switches rate-limit ARP.
	routineProbeInterval = time.Second
	// slowProbeInterval is the time between two probes whose answers tell little: on the path of the heartbeats while
	// they arrive, on a path that has never worked, and to a gateway that has never answered.
	slowProbeInterval = 10 * time.Second

	// UserSpaceTimeout is how long a user space check (see UserSpaceResult) waits: a process on a busy node may stall
	// for this long.
	UserSpaceTimeout = 2 * time.Second
	// routineUserSpaceInterval is the time between two user space checks of a peer whose speaker runs. These only show
	// that the checks work, so they can be rare.
	routineUserSpaceInterval = 10 * time.Second
)
