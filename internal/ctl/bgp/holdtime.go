// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"

	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
)

// describeRejectedHoldTimes says which routers on these paths have rejected the default hold time, and so take longer
// to notice a dead node.
func describeRejectedHoldTimes(v *ctl.View, paths []Path) []string {
	var notes []string
	for _, p := range paths {
		obj := v.Sessions[ctl.SessionID{Node: p.Node, Peer: p.Peer}]
		if obj == nil || !p.Announced {
			continue
		}
		if s := reportedSession(obj); s.RejectedHoldTime != "" {
			peer, _ := corebgp.SplitName(s.Peer)
			notes = append(notes, fmt.Sprintf("The router of BGPPeer %s rejected the default of %s, and uses %s. "+
				"Set holdTime to the lowest value that it accepts.", peer, s.RejectedHoldTime, s.HoldTime))
		}
	}
	return sorted.Set(notes)
}
