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

// group is a set of VIPs that must have the same owner, such as the IPv4 and IPv6 addresses of a dual-stack Service. It
// combines the group's entry in the plan, its State on this node, and data that persists across state transitions.
//
// The speakers agree on the owner by gossiping a claim (replication.Claim), whose epoch grows with each change.
type group struct {
	*announce.Group
	groupState

	// rings has the candidates, ordered by the hashes of their names. There is one ring for each score (the weight from
	// preferredNodeSelectors), the highest first. Groups with the same candidates share them.
	rings []ring.Ring
	// onSubnet[i] is true if Addresses[i] is in a subnet of some candidate; see cluster.updateOnSubnet.
	onSubnet []bool

	// recreatedAt is when a plan last added the group or replaced all its Services, as when a Service is deleted and
	// recreated with the same IP. The first plan after startup does not set it. For recreationWindow afterwards, a
	// claim for the old Service counts as invalid, because it comes from a speaker whose plan lags behind.
	recreatedAt time.Time
	// departedService is the ServiceID of the last valid claim before the plan changed. If two Services share a VIP and
	// the one named in the claim is deleted, this keeps the claim valid, so the VIP does not move.
	departedService uint64
	// invalidClaim holds if this node has seen a plan change invalidate the claim; see groupPlan.detectInvalidClaim.
	invalidClaim condition
	// fulfilledMove is the last move request that was carried out. Remembering it keeps the same request from moving
	// the group back after a failover.
	fulfilledMove model.Move
	// generation is incremented to make the responder announce the VIPs again; see l2.VIP.Generation. When two nodes
	// have both answered for a VIP, clients may have cached the MAC address of the one that yields. That node therefore
	// rewrites the winner's claim with a higher epoch, and the winner increments generation on receiving it.
	generation uint64
	// unreportedTakeover is a takeover that has not been added to Ready.Takeovers yet. It is held back while the VIPs
	// are probed, because the previous owner may answer a probe and keep the group.
	unreportedTakeover Takeover
	// gated means that the group is waiting for this node's readiness gate to open.
	gated bool

	offers            offerPacing     // limits how often this node offers the group to another
	conflicts         conflictHistory // this node's takeovers, and its disputes with other owners
	incumbency        incumbency      // whether another load balancer answers for the group
	connectionHandoff groupConnectionHandoff
	scope             groupScope // caches whether the owner is too far away on the ring for this node to be a backup
	timer             groupTimer
	counted           censusEntry // what the census has for the group
}

// claimedIPs returns the IPs under which the group's claim is stored: its VIPs and its key. The key is usually one of
// the VIPs, but can be a Service IP that no L2Advertisement covers. Callers must not change the result.
func (g *group) claimedIPs() []netip.Addr {
	if g.Has(g.Key) {
		return g.Addresses
	}
	return append([]netip.Addr{g.Key}, g.Addresses...)
}

// hasService reports whether a Service belongs to the group.
func (g *group) hasService(id uint64) bool { return slices.Contains(g.IDs, id) }

// ringNodes yields the candidates that have a speaker Pod or a gossiped node record, whether or not they are alive.
func (g *group) ringNodes(yield func(model.NodeName) bool) {
	for _, r := range g.rings {
		for _, p := range r {
			if !yield(p.Node) {
				return
			}
		}
	}
}

// allows reports whether a claim is consistent with this node's plan. The claim must be for one of the group's
// Services, and either its owner is a candidate, or it sets NoCandidates and the plan has none. A claim without an
// owner is always allowed. NoCandidates lets an owner keep its claim, without answering, while no node is eligible, as
// when the Service has no endpoints.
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
