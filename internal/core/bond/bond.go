// SPDX-License-Identifier: Apache-2.0

// Package bond knows how long a Linux bond takes to recover when one of its members fails. Moving a VIP to another node
// breaks connections, and a bond that recovers does not. So the nodes that would take over a silent node's VIPs wait
// for that long (docs/development/protocol.md, section 4.6).
//
// The settings and their meanings are those of Documentation/networking/bonding.rst in the Linux sources.
package bond

import (
	"fmt"
	"strings"
	"time"
)

const (
	// MaxRecoveryTime is the longest that Herald waits for a bond to recover. The wait also delays failover when the
	// node has really failed, and most clients time out if it is any longer.
	MaxRecoveryTime = 5 * time.Second

	// arpIntervalsToRecover is the maximum number of ARP intervals until another member becomes active. With the
	// default arp_missed_max of 2, a member fails after 2.5 silent intervals, and the monitor runs once per interval.
	arpIntervalsToRecover = 4
	// fastLACPTimeout is LACP's short timeout of 3 s (IEEE 802.1AX-2008 section 5.4.4), plus three 100 ms ticks for the
	// kernel's state machines to stop using the member.
	fastLACPTimeout = 3300 * time.Millisecond
)

// Mode is the mode of a bond, as the kernel names it.
type Mode string

// The modes that Herald treats differently from the others.
const (
	ActiveBackup Mode = "active-backup"
	BalanceALB   Mode = "balance-alb"
	Broadcast    Mode = "broadcast"
	LACP         Mode = "802.3ad"
)

// Bond is the configuration of a bond. The zero value stands for an interface without one.
type Bond struct {
	Name string
	Mode Mode
	// Members is the number of member NICs, whether they work or not.
	Members int
	// MIIMon is the time between two checks of the members' carriers, or 0 if there are none.
	MIIMon time.Duration
	// DownDelay is how long the bond keeps using a member after MIIMon has found it without a carrier.
	DownDelay time.Duration
	// ARPInterval is the time between two probes of the ARP monitor, or 0 if that is off.
	ARPInterval time.Duration
	// FastLACP means lacp_rate fast. It only applies in LACP mode.
	FastLACP bool
}

// RecoveryTime returns how long Herald waits for the bond: the longest time for which a failed member loses packets.
// It leaves out failures that take the bond longer than MaxRecoveryTime, and it is 0 without a second member.
func (b Bond) RecoveryTime() time.Duration {
	if !b.needsRecovery() {
		return 0
	}
	var longest time.Duration
	for _, t := range []time.Duration{b.carrierLossTime(), b.silentFailureTime()} {
		if t <= MaxRecoveryTime {
			longest = max(longest, t)
		}
	}
	return longest
}

// needsRecovery reports whether the bond loses packets when a member fails, and has another member to use instead.
func (b Bond) needsRecovery() bool { return b.Members > 1 && b.Mode != Broadcast }

// carrierLossTime is how long the bond uses a member that has lost its carrier. It is 0 if it does not check that.
func (b Bond) carrierLossTime() time.Duration {
	if b.MIIMon == 0 {
		return 0
	}
	return b.MIIMon + b.DownDelay
}

// silentFailureTime is how long the bond uses a member that has a carrier, and passes no packets. It is 0 if the bond
// never notices that, or only after the 90 seconds of slow LACP.
func (b Bond) silentFailureTime() time.Duration {
	if b.Mode == LACP && b.FastLACP {
		return fastLACPTimeout
	}
	return arpIntervalsToRecover * b.ARPInterval
}

// BalancesLoad reports whether several members carry traffic at the same time. A failed one then cuts the node off
// from some hosts, while others still answer.
func (b Bond) BalancesLoad() bool { return b.needsRecovery() && b.Mode != ActiveBackup }

// Settings returns the mode and the timers in the words of "ip link", such as "active-backup, miimon 100".
func (b Bond) Settings() string {
	settings := []string{string(b.Mode)}
	add := func(name string, value time.Duration) {
		if value > 0 {
			settings = append(settings, fmt.Sprintf("%s %d", name, value.Milliseconds()))
		}
	}
	add("miimon", b.MIIMon)
	add("downdelay", b.DownDelay)
	add("arp_interval", b.ARPInterval)
	switch {
	case b.Mode == LACP && b.FastLACP:
		settings = append(settings, "lacp_rate fast")
	case b.Mode == LACP:
		settings = append(settings, "lacp_rate slow")
	}
	return strings.Join(settings, ", ")
}

// Warning returns a message, including a fix, if the bond recovers from some member failures more slowly than Herald is
// willing to wait. Otherwise, it returns "".
func (b Bond) Warning() string {
	const consequence = "Herald does not wait that long, so the VIPs may move and their connections break"
	switch {
	case !b.needsRecovery():
		return ""
	case b.MIIMon == 0 && b.ARPInterval == 0:
		return "it has no link monitoring, so it never stops using a failed member: set miimon 100"
	case b.carrierLossTime() > MaxRecoveryTime:
		return fmt.Sprintf("it takes %v to stop using a member without a carrier. %s: lower miimon and downdelay",
			b.carrierLossTime(), consequence)
	case b.silentFailureTime() > MaxRecoveryTime:
		return fmt.Sprintf("it takes %v to stop using a failed member. %s: lower arp_interval to 1000 or less",
			b.silentFailureTime(), consequence)
	case b.Mode == LACP && !b.FastLACP:
		return fmt.Sprintf("it takes 90s to stop using a member that has a carrier but drops packets. %s: "+
			"set lacp_rate fast on both the node and the switch", consequence)
	}
	return ""
}
