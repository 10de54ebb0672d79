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

// An incumbent is a node on which another program, such as kube-vip or MetalLB, answers ARP or NDP for a VIP. Clients
// use that node, so it should own the VIP (section 6.13). A speaker gets no reply from its own node. So it is the owner
// that finds an incumbent, by the replies to its VIP probes and conflict checks, and offers the group to it.

// incumbency is what the owner of a group knows about an incumbent.
type incumbency struct {
	// replies are those since the claim last changed, because the speaker of a former owner replies too.
	replies nodeReplies
	// switchedOverAt is when an incumbent last accepted the group from this node.
	switchedOverAt time.Time
}

// nodeReplies is a series of replies of one node for the VIPs of a group. It has no node if there was none.
type nodeReplies struct {
	node        model.NodeName
	first, last time.Time
}

// onVIPReply records that the host with a MAC address has answered for an IP, if that host is another node and the IP
// is a VIP of this one. Of several nodes that answer, the first one counts.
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

// replyingNode returns the other node that has lately answered for a group of this node, or the empty string.
func (g *group) replyingNode(now time.Time) model.NodeName {
	if replies := &g.incumbency.replies; g.state.owns() && now.Sub(replies.last) < incumbentTTL {
		return replies.node
	}
	return ""
}

// isIncumbent reports whether a node counts as the incumbent of a group. That is never so on a node that does not own
// the group.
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
	// The reply may be from the node's speaker, until that has got this node's claim. Only heartbeats show in time that
	// it cannot get it, so this node monitors it.
	since, alive := rk.peers.AliveSince(node)
	if replies.first.After(since) {
		since = replies.first
	}
	return alive && rk.peers.Monitors(node) && replies.last.Sub(since) >= incumbentConfirmTime
}

// isInherited reports whether a Service has got a VIP from another load balancer, and no speaker is known to have
// announced it since.
func (g *group) isInherited(vip netip.Addr) bool {
	return g.Owner == "" && !slices.Contains(g.Tentative, vip)
}
