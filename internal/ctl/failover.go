// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// FailoverTime says how long after the failure of some nodes their L2 VIPs are on other nodes, and why.
type FailoverTime struct {
	Nodes []string `json:"nodes"`
	// Seconds is rounded to a tenth.
	Seconds float64 `json:"seconds"`
	Why     string  `json:"why"`
}

// failoverTimes returns the failover times of the nodes whose speakers report theirs. Nodes with the same time for the
// same reason share an entry.
func (v *View) failoverTimes(nodes []model.NodeName) (times []FailoverTime) {
	backupWait := v.loadBalancingRecoveryTime()
	for _, node := range nodes {
		reported := v.speakerState(string(node)).Failover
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

// loadBalancingRecoveryTime returns the longest recovery time of any load-balancing bond. A backup on such a bond waits
// for that long whichever node has failed, because one of its own members may be at fault.
func (v *View) loadBalancingRecoveryTime() (longest time.Duration) {
	for _, state := range v.states {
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

func failoverSeconds(f *v1beta1.FailoverStatus, recovery time.Duration) float64 {
	timing := liveness.Timing{DeadInterval: f.DeadInterval.Duration}
	return timing.FailoverTime(recovery).Round(100 * time.Millisecond).Seconds()
}

func failoverLines(times []FailoverTime) (lines []string) {
	for _, t := range times {
		lines = append(lines, fmt.Sprintf("%s\t%.1f s\t%s", abbreviate(t.Nodes, 3), t.Seconds, t.Why))
	}
	return lines
}

// checkFailover lists the failover times, and warns of bonds that are too slow to wait for. Both concern only L2 mode.
func (s *Status) checkFailover(v *View) {
	if len(v.snap.L2Advertisements) == 0 {
		return
	}
	nodes := slices.Sorted(maps.Keys(v.speakers))
	s.Failover = v.failoverTimes(nodes)
	s.checkFastFailover(v, nodes)

	var slowBonds []v1beta1.BondStatus
	nodesWith := map[v1beta1.BondStatus][]model.NodeName{}
	for _, node := range nodes {
		reported := v.speakerState(string(node)).Failover
		if reported == nil {
			continue
		}
		for _, b := range reported.Bonds {
			if b.Warning != "" && nodesWith[b] == nil {
				slowBonds = append(slowBonds, b)
			}
			nodesWith[b] = append(nodesWith[b], node)
		}
	}
	for _, b := range slowBonds {
		s.warning(named("bond", b.Name), "", "on %s: %s", enumerate(nodesWith[b], 3), b.Warning)
	}
}

// checkFastFailover warns about the first node whose dead interval is under a second without working handoff.
func (s *Status) checkFastFailover(v *View, nodes []model.NodeName) {
	for _, node := range nodes {
		interval := v.speakers[node].DeadInterval
		if why := v.whyNoHandoff(node); why != "" && 0 < interval && interval < time.Second {
			s.warning(whole("speaker.failoverAfter"), "", "a node that pauses for %v loses its connections: "+
				"use at least 1s while connection handoff is unavailable (%s)", interval, why)
			return
		}
	}
}

// failoverLines describes the failover times of the nodes that may announce the Service in L2 mode.
func (e *explanation) failoverLines() []string {
	var nodes []model.NodeName
	for _, id := range e.view.announce.Parts(e.key) {
		if group, ok := e.view.announce.Group(id); ok {
			for _, c := range group.Candidates {
				nodes = append(nodes, c.Node)
			}
		}
	}
	return failoverLines(e.view.failoverTimes(sorted.Set(nodes)))
}

// hasBalanceALB reports whether a node has a bond that answers for its own IP with the MAC address of any member.
func (v *View) hasBalanceALB(node model.NodeName) bool {
	reported := v.speakerState(string(node)).Failover
	isALB := func(b v1beta1.BondStatus) bool { return b.Mode == string(bond.BalanceALB) }
	return reported != nil && slices.ContainsFunc(reported.Bonds, isALB)
}
