// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// minLostPackets is how many packets in a row must be lost before a firewall is blamed.
const minLostPackets = 3

// Traffic is a kind of packets that Herald's rules steer, and that the node's firewall sees afterwards.
type Traffic string

// The kinds of Traffic.
const (
	// TrafficEgress are the packets of Pods with an egress IP. They pass the hook forward.
	TrafficEgress Traffic = "egress"
	// TrafficGateway are the replies that are marked for a gateway. They pass the hook forward.
	TrafficGateway Traffic = "gateway"
)

// Path is the way of one kind of Traffic through the firewall of one IP family.
type Path struct {
	Traffic Traffic
	Family  model.Family
}

// Count is how many packets have entered the firewall on a Path, and how many have left the node as they should.
type Count struct{ BeforeFirewall, AfterFirewall uint64 }

// Firewall finds the Paths on which all packets are lost. An accept in Herald's table cannot override a drop in another
// one, and Herald cannot read every kind of firewall. So it counts the packets before and after. The zero value has
// found nothing.
type Firewall struct {
	// lost has, for each Path, how many packets have entered it since one last left it.
	lost map[Path]uint64
}

// Observe takes the counts since the last call. They have an entry for each Path that the rules use.
func (f *Firewall) Observe(counts map[Path]Count) {
	lost := map[Path]uint64{}
	for path, count := range counts { // each by itself
		if count.AfterFirewall == 0 {
			lost[path] = f.lost[path] + count.BeforeFirewall
		}
	}
	f.lost = lost
}

// Problems describes, for people, each Path on which all packets are lost, and how to fix that. They are sorted.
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
