// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// claimWriter writes the claims of groups, and sends them to the speakers that must act on them (section 3.3). A claim
// is the entry in the replicated table that names a VIP's owner.
type claimWriter struct {
	*view
	replicator *replication.Replicator
	cluster    *cluster
	ranker     *ranker
}

// announcedFlag tells claimWriter.write how to set Claim.Announced for each VIP. Announced means that clients may be
// using the VIP, so that its owner answers without first probing for an IP conflict.
type announcedFlag uint8

const (
	// announcedIfKnown sets it for the VIPs that were announced for a Service of the group; see wasAnnounced.
	announcedIfKnown announcedFlag = iota
	// announcedUnchanged copies it from the claim in the table.
	announcedUnchanged
	// announcedAll sets it for all VIPs.
	announcedAll
	// announcedNone clears it, so that the owner probes the VIPs before it announces them.
	announcedNone
)

// write stores a claim for each of a group's VIPs and for its key, and sends it to all speakers. It sets the epoch to
// one more than the highest among the existing claims, so that the new claim supersedes them all.
func (w *claimWriter) write(g *group, c replication.Claim, flag announcedFlag) {
	affected := w.affectedPeers(g, c)
	ips := g.claimedIPs()
	c.Epoch = 0
	for _, ip := range ips {
		c.Epoch = max(c.Epoch, w.table.Claim(ip).Epoch+1)
	}
	for _, ip := range ips {
		c.VIP = ip
		switch flag {
		case announcedIfKnown:
			c.Announced = w.wasAnnounced(g, ip)
		case announcedUnchanged:
			c.Announced = w.table.Claim(ip).Announced
		case announcedAll:
			c.Announced = true
		case announcedNone:
			c.Announced = false
		}
		w.replicator.Write(c)
		for _, node := range affected {
			w.replicator.SendClaim(node, c)
		}
	}
}

// affectedPeers returns the live speakers that must act on a new claim, and so cannot wait for the rate-limited
// fan-out: the old and new owners, their backups, and the target of an offer. It omits the peers that this node
// monitors with heartbeats, which receive all updates immediately anyway.
func (w *claimWriter) affectedPeers(g *group, next replication.Claim) []model.NodeName {
	if len(w.cluster.speakers) <= 1+maxBackups {
		return nil // all are monitored
	}
	w.cluster.updateOnSubnet(g)
	oldOwner := w.claim(g).Owner
	nodes := []model.NodeName{oldOwner, next.Owner, next.OfferedTo}
	nodes = append(nodes, w.ranker.backups(g, oldOwner)...)
	nodes = append(nodes, w.ranker.backups(g, next.Owner)...)
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool {
		return node == w.cfg.Self || !w.alive(node) || w.peers.Monitors(node)
	})
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// send sends the current claims of a group to one speaker.
func (w *claimWriter) send(g *group, to model.NodeName) {
	for _, ip := range g.claimedIPs() {
		w.replicator.SendClaim(to, w.table.Claim(ip))
	}
}

// markAnnounced rewrites the claim on a single IP with Announced set.
func (w *claimWriter) markAnnounced(c replication.Claim) {
	c.Epoch++
	c.Announced = true
	w.replicator.Write(c)
}
