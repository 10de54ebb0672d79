// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// minLostPackets is how many packets in a row must be lost before a firewall is blamed.
const minLostPackets = 3

// Traffic is a class of packets that Herald's rules act on, and that must also pass the node's firewall.
type Traffic string

// The kinds of Traffic.
const (
	// TrafficEgress is the packets from Pods that use a VIP as their source IP. They traverse the forward hook.
	TrafficEgress Traffic = "egress"
	// TrafficGateway is the replies that a packet mark (see MarkMask) routes to the gateway of an L2Advertisement. They
	// traverse the forward hook.
	TrafficGateway Traffic = "gateway"
)

// Path identifies one class of Traffic in one IP family.
type Path struct {
	Traffic Traffic
	Family  model.Family
}

// Count is the number of packets on a Path that were seen before and after the node's firewall.
type Count struct{ BeforeFirewall, AfterFirewall uint64 }

// Firewall detects the Paths on which the node's firewall drops every packet. An accept verdict in Herald's table
// cannot override a drop in another table, and Herald cannot parse every kind of firewall, so it compares packet
// counters instead. The zero value is ready for use.
type Firewall struct {
	// lost is the number of packets on each Path that have entered the firewall since one last got through.
	lost map[Path]uint64
}

// Observe records the packets counted since the last call. Paths that are missing from counts are forgotten.
func (f *Firewall) Observe(counts map[Path]Count) {
	lost := map[Path]uint64{}
	for path, count := range counts { // the order does not matter
		if count.AfterFirewall == 0 {
			lost[path] = f.lost[path] + count.BeforeFirewall
		}
	}
	f.lost = lost
}

// Problems returns a human-readable message, with a fix, for each blocked Path. The messages are sorted.
func (f *Firewall) Problems() (problems []string) {
	for path, lost := range f.lost {
		if lost >= minLostPackets {
			problems = append(problems, fmt.Sprintf(path.Traffic.problemFormat(), path.Family))
		}
	}
	slices.Sort(problems)
	return problems
}

// problemFormat is the format of a problem. Its argument is the IP family.
func (t Traffic) problemFormat() string {
	switch t {
	case TrafficEgress:
		return "no %s packet leaves with an egress IP: let the firewall (FORWARD) and the NetworkPolicies accept " +
			"outbound connections from the Pods"
	case TrafficGateway:
		return "no %s reply reaches the gateway of an L2Advertisement: accept the replies in FORWARD, " +
			"and make sure that no rule changes bits 0x103f of their mark"
	}
	return "a firewall drops %s packets"
}
