// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// group is a VIP group on this node: its part of the plan, its state, and the history that outlasts a state.
type group struct {
	*announce.Group
	groupState

	// rings has the candidates: one ring for each score, the highest first. Groups with the same candidates share them.
	rings []ring.Ring
	// onSubnet tells for each of Addresses whether it lies in a subnet of some candidate; see cluster.updateOnSubnet.
	onSubnet []bool

	// recreatedAt is when a plan last replaced all Services of the group, or added the group. The first plan does not
	// count: a speaker that starts has seen no change.
	recreatedAt time.Time
	// departedService is the ID of a Service that has left the group while others stayed. A claim for it stays valid.
	departedService uint64
	// invalidClaim holds while the claim is invalid because of a change of the plan that this node has seen itself.
	invalidClaim condition
	// fulfilledMove is the last request to move the group that has been carried out. It moves the group only once.
	fulfilledMove model.Move
	// generation counts how often a peer has repeated this node's claim after answering itself; see l2.VIP.Generation.
	generation uint64
	// unreportedTakeover is a takeover that counts only when its probes have ended: the previous owner may still answer them.
	unreportedTakeover Takeover
	// gated means that this node would have taken or announced the group, but for its readiness gate.
	gated bool

	offers            offerPacing
	conflicts         conflictHistory
	incumbency        incumbency
	connectionHandoff groupConnectionHandoff
	scope             groupScope
	timer             groupTimer
}

// claimedIPs returns the IPs that carry a claim of the group: its VIPs and its key, which need not be a VIP because no
// L2Advertisement may cover it. Callers must not change the result.
func (g *group) claimedIPs() []netip.Addr {
	if g.Has(g.Key) {
		return g.Addresses
	}
	return append([]netip.Addr{g.Key}, g.Addresses...)
}

// hasService reports whether a Service belongs to the group.
func (g *group) hasService(id uint64) bool { return slices.Contains(g.IDs, id) }

// ringNodes yields the candidates that run, or have run, a speaker.
func (g *group) ringNodes(yield func(model.NodeName) bool) {
	for _, r := range g.rings {
		for _, p := range r {
			if !yield(p.Node) {
				return
			}
		}
	}
}

// allows reports whether a claim agrees with this node's plan: it is for one of the group's Services, and its owner is
// a candidate, or rightly says that there is none.
func (g *group) allows(c replication.Claim) bool {
	if c.Owner == "" {
		return true
	}
	if !g.hasService(c.ServiceID) && c.ServiceID != g.departedService {
		return false
	}
	if c.NoCandidates {
		return len(g.Candidates) == 0
	}
	_, isCandidate := g.Candidate(c.Owner)
	return isCandidate
}
