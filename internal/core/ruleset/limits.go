// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/handoffchain"
)

// limitReportTime is how long a timeout or a rate-limited packet remains in the status.
const limitReportTime = 10 * time.Minute

// Limit is a limit of connection handoff, which keeps TCP connections alive when a VIP moves: packets are forwarded
// along a chain of nodes until they reach the one that has their conntrack entry (see Role).
type Limit string

// The limits, as a ConfigurationState names them.
const (
	LimitChainLength Limit = "ChainLength"
	LimitSubnets     Limit = "Subnets"
	LimitTimeout     Limit = "Timeout"
	LimitRate        Limit = "Rate"
)

// ReachedLimit is a limit that a node has reached.
type ReachedLimit struct {
	Limit Limit
	// Problem is a human-readable description of the effect on connections, and of the fix.
	Problem string
}

// Limits tracks which limits a node has reached. The zero value is ready for use.
type Limits struct {
	tooLong       []netip.Addr
	acrossSubnets []netip.Addr
	// timedOut are the VIPs whose chains this node left at lastTimeout, although it still had connections to them.
	timedOut    []netip.Addr
	lastTimeout time.Time
	lastDrop    time.Time
}

// ObserveHandoffChains records the limits that a handoffchain.Tracker has reported in one step.
func (l *Limits) ObserveHandoffChains(now time.Time, ready *handoffchain.Ready) {
	l.tooLong = ready.TooLong
	l.acrossSubnets = ready.AcrossSubnets
	if len(ready.TimedOut) > 0 {
		l.timedOut = ready.TimedOut
		l.lastTimeout = now
	}
}

// ObserveDrops records how many packets the rate limit has dropped since the last call.
func (l *Limits) ObserveDrops(now time.Time, packets uint64) {
	if packets > 0 {
		l.lastDrop = now
	}
}

// Reached returns the limits that are currently exceeded, or that dropped traffic within limitReportTime.
func (l *Limits) Reached(now time.Time) (reached []ReachedLimit) {
	if len(l.tooLong) > 0 {
		problem := fmt.Sprintf("connections to %s break when a route changes, because more than %d nodes advertise "+
			"it or still serve its connections: select fewer nodes in the BGPAdvertisement",
			someOf(l.tooLong), handoffchain.MaxLength)
		reached = append(reached, ReachedLimit{Limit: LimitChainLength, Problem: problem})
	}
	if len(l.acrossSubnets) > 0 {
		problem := fmt.Sprintf("connections to %s break when a route changes, because connection handoff does not "+
			"work between subnets: select nodes of one subnet in the BGPAdvertisement, or turn on resilient hashing "+
			"on the router", someOf(l.acrossSubnets))
		reached = append(reached, ReachedLimit{Limit: LimitSubnets, Problem: problem})
	}
	if now.Sub(l.lastTimeout) < limitReportTime {
		problem := fmt.Sprintf("connections to %s were dropped because the handoff timed out: "+
			"raise speaker.connectionHandoffTimeout", someOf(l.timedOut))
		reached = append(reached, ReachedLimit{Limit: LimitTimeout, Problem: problem})
	}
	if now.Sub(l.lastDrop) < limitReportTime {
		const problem = "connection handoff dropped packets at its rate limit: " +
			"look for a flood of stray TCP packets, or raise speaker.connectionHandoffRate"
		reached = append(reached, ReachedLimit{Limit: LimitRate, Problem: problem})
	}
	return reached
}

// someOf names the first VIP, and mentions whether there are others. It omits their number, because each change to the
// message causes a write to the API server.
func someOf(vips []netip.Addr) string {
	if len(vips) == 1 {
		return vips[0].String()
	}
	return vips[0].String() + " and other VIPs"
}
