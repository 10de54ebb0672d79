// SPDX-License-Identifier: Apache-2.0

package controlplane

import "time"

// Interval is the longest allowed time between two calls of Step.
const Interval = 100 * time.Millisecond

// The timers between neighbors. They apply between two nodes, and between the two processes on a node: "speaker vip",
// which serves the control-plane VIP, and the speaker, which announces the Services.
const (
	// HelloInterval is how often neighbors exchange their state.
	HelloInterval = 250 * time.Millisecond
	// DiscoveryInterval is how often to look for neighbors that are unknown or unreachable.
	DiscoveryInterval = 4 * HelloInterval
	// DeadInterval is how long a neighbor may be silent. Between nodes, Config.FailoverAfter and the recovery time of a
	// bond extend it.
	DeadInterval = 8 * HelloInterval
	// RestartGrace is how long a neighbor may be restarting before its absence is reported as a problem.
	RestartGrace = 15 * time.Second
	// blockedPortDelay is how long a neighbor must answer on the hello port, but not on the gossip port, before that is
	// reported. It leaves memberlist time to join a node that has just started.
	blockedPortDelay = 15 * time.Second
	// blockedAPIDelay is how long a neighbor's API server must have responded locally before failed checks from this
	// node point to a firewall. The failover engine repeats its check within that time.
	blockedAPIDelay = 15 * time.Second
	// Retention is how long a silent neighbor is remembered.
	Retention = 10 * time.Minute
)

// The timers of the API server's health check.
const (
	// ProbeInterval is the time between two health checks.
	ProbeInterval = 500 * time.Millisecond
	// slowResponse is the time without a response after which an API server is too slow to move the VIP to.
	slowResponse = 3 * ProbeInterval
	// Window is how long the result of a health check counts.
	Window = 8 * ProbeInterval
)

// startupDelay is how long a node waits after startup before it makes any decision. This gives it time to discover its
// neighbors and check its API server.
const startupDelay = DiscoveryInterval + ProbeInterval

// localRoutesTimeout is how long adding the local routes must fail before a node sets NoLocalRoutes, which ranks it
// below equally healthy nodes. It spans several retries, which come once a second.
const localRoutesTimeout = 4 * time.Second

// connectRetryTime is the time between two attempts to connect to a router. It is far below the 120 s of RFC
// 4271, because the API server may be unreachable meanwhile.
const connectRetryTime = time.Second

// The timers for sharing a BGP session with the speaker. A router accepts only one from each node (rule 5 in the
// package comment).
const (
	// speakerReportTTL is how long the speaker's request for a session stays valid. The speaker repeats the request
	// every HelloInterval.
	speakerReportTTL = 5 * time.Second
	// trialTime is how long the speaker gets to establish a session before this process takes it back. It is short,
	// because the router has no route from this node in the meantime.
	trialTime = 5 * time.Second
	// trialPause is the time until the speaker's next trial, if its session did not come up, as with a wrong BGPPeer.
	// The nodes take turns, so that the routers always have a route.
	trialPause = 2 * time.Minute
)
