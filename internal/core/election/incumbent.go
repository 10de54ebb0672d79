// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// An incumbent is a node on which another program, such as kube-vip or MetalLB during a migration, answers ARP or NDP
// for a VIP. That node has the clients' connections, so it should own the VIP (section 6.13,
// docs/development/design.md#incumbents).
//
// A speaker receives no replies from its own node, so it cannot tell that it is on the incumbent. Instead, an owner is
// elected as usual, sees the incumbent reply to its VIP probes or conflict checks, and offers it the group.

// incumbency is what the owner of a group knows about an incumbent.
type incumbency struct {
	// replies is reset when a peer changes the claim, because earlier replies may have come from the previous owner's
	// speaker and not from another program.
	replies nodeReplies
	// switchedOverAt is when an incumbent last accepted the group from this node. For incumbentHoldTime afterwards, no
	// node counts as the incumbent. If several nodes answer, the group would otherwise circulate among them.
	switchedOverAt time.Time
}

// nodeReplies records when a node first and last replied for a group's VIPs. It is zero if no node has replied.
type nodeReplies struct {
	node        model.NodeName
	first, last time.Time
}

// onVIPReply records an ARP or NDP reply for ip from mac. It ignores the reply unless this node owns the IP and the MAC
// address belongs to another node. If several nodes reply, only the first is tracked.
func (r *responderLink) onVIPReply(ip netip.Addr, mac l2.MAC, at time.Time) {
	g := r.plan.byVIP[ip]
	if g == nil || !g.state.owns() {
		return
	}
	node, isPeer := r.peerMACs[mac]
	if !isPeer {
		return
	}
	replies := &g.incumbency.replies
	if at.Sub(replies.last) >= incumbentTTL {
		*replies = nodeReplies{node: node, first: at}
		r.plan.census.update(g)
		r.scheduler.reselectPeers = true
	}
	if replies.node == node && at.After(replies.last) {
		replies.last = at
		r.scheduler.schedule(g, r.now)
	}
}

// onClaim is called when a peer has changed the claim on a group that is in the given state.
func (i *incumbency) onClaim(now time.Time, state State, c replication.Claim) {
	if state == Offering && c.Owner == i.replies.node {
		i.switchedOverAt = now
	}
	i.replies = nodeReplies{}
}

// replyingNode returns the other node that has recently answered for a group that this node owns, or the empty string.
func (g *group) replyingNode(now time.Time) model.NodeName {
	if replies := &g.incumbency.replies; g.state.owns() && now.Sub(replies.last) < incumbentTTL {
		return replies.node
	}
	return ""
}

// isIncumbent reports whether a node is the incumbent of a group. Only the owner tracks incumbents, so the result is
// always false on other nodes.
func (rk *ranker) isIncumbent(g *group, node model.NodeName) bool {
	replies := g.incumbency.replies
	if node == "" || node != g.replyingNode(rk.now) {
		return false
	}
	if rk.now.Sub(g.incumbency.switchedOverAt) < incumbentHoldTime {
		return false
	}
	if g.Owner == "" && !rk.claim(g).Announced {
		return true // no speaker has answered for the group yet
	}
	// The replies may come from the node's own speaker, if it believes that it is the owner because it has not received
	// this node's claim. To rule that out, require them to continue for incumbentConfirmTime while that speaker is
	// reachable. This needs heartbeats, because memberlist takes too long to notice a partition.
	since, alive := rk.peers.AliveSince(node)
	if replies.first.After(since) {
		since = replies.first
	}
	return alive && rk.peers.Monitors(node) && replies.last.Sub(since) >= incumbentConfirmTime
}

// isInherited reports whether a VIP was assigned by another load balancer, and no speaker is known to have announced it
// since: the VIP is not new (Tentative), yet the Services' status records no owner (g.Owner).
func (g *group) isInherited(vip netip.Addr) bool {
	return g.Owner == "" && !slices.Contains(g.Tentative, vip)
}
