// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// FailoverTime is how long L2 VIPs take to fail over when one of the listed nodes dies, and why.
type FailoverTime struct {
	Nodes []string `json:"nodes"`
	// Seconds is rounded to a tenth.
	Seconds float64 `json:"seconds"`
	Why     string  `json:"why"`
}

// FailoverTimes returns the failover times of the nodes whose speakers report theirs. Nodes with the same time for the
// same reason share an entry.
func (v *View) FailoverTimes(nodes []model.NodeName) (times []FailoverTime) {
	backupWait := v.loadBalancingRecoveryTime()
	for _, node := range nodes {
		reported := v.SpeakerState(string(node)).Failover
		if reported == nil {
			continue
		}
		t := failoverTimeOf(reported, backupWait)
		i := slices.IndexFunc(times, func(o FailoverTime) bool { return o.Seconds == t.Seconds && o.Why == t.Why })
		if i < 0 {
			i = len(times)
			times = append(times, t)
		}
		times[i].Nodes = append(times[i].Nodes, string(node))
	}
	return times
}

// loadBalancingRecoveryTime returns the longest time that any node's load-balancing bond needs to recover from the
// failure of a link. A backup (a node that is in line to take over a VIP) with such a bond waits this long before any
// takeover, because it may be missing heartbeats only because one of its own links has failed.
func (v *View) loadBalancingRecoveryTime() (longest time.Duration) {
	for _, state := range v.States {
		if state.Failover == nil {
			continue
		}
		for _, b := range state.Failover.Bonds {
			if b.BalancesLoad {
				longest = max(longest, b.RecoveryTime.Duration)
			}
		}
	}
	return longest
}

// failoverTimeOf describes the failover time of one node. With several bonds, the slowest one counts.
func failoverTimeOf(f *v1beta1.FailoverStatus, backupWait time.Duration) FailoverTime {
	var slowest v1beta1.BondStatus
	for _, b := range f.Bonds {
		if b.RecoveryTime.Duration > slowest.RecoveryTime.Duration {
			slowest = b
		}
	}
	recovery := slowest.RecoveryTime.Duration
	why := fmt.Sprintf("dead interval %v", f.DeadInterval.Duration)
	if recovery > 0 {
		why += fmt.Sprintf(", and %v for %s to recover (%s)", recovery, slowest.Name, slowest.Settings)
	}
	if backupWait > recovery {
		why += fmt.Sprintf("; %.1f s if its backup has a load-balancing bond", failoverSeconds(f, backupWait))
	}
	return FailoverTime{Seconds: failoverSeconds(f, recovery), Why: why}
}

// failoverSeconds returns the time from a node's last heartbeat to the takeover. The dead interval, for which a node
// may be silent, and the recovery of a bond run concurrently, so they do not add up.
func failoverSeconds(f *v1beta1.FailoverStatus, recovery time.Duration) float64 {
	timing := liveness.Timing{DeadInterval: f.DeadInterval.Duration}
	return timing.FailoverTime(recovery).Round(100 * time.Millisecond).Seconds()
}

// FailoverLines formats failover times as tab-separated lines.
func FailoverLines(times []FailoverTime) (lines []string) {
	for _, t := range times {
		lines = append(lines, fmt.Sprintf("%s\t%.1f s\t%s", render.Abbreviate(t.Nodes, 3), t.Seconds, t.Why))
	}
	return lines
}
