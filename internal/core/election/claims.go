// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// claim returns the claim that counts for a group (section 3.1). It is the first of these that exists:
//
//  1. the claim on the group's key;
//  2. a claim on another of its VIPs, as after two groups were merged;
//  3. a claim of epoch 0 for the owner that the Services record, as after all speakers have restarted.
func (m *Machine) claim(g *group) replication.Claim {
	c := m.table.Claim(g.Key)
	for i := 0; c.Owner == "" && i < len(g.Addresses); i++ {
		if other := m.table.Claim(g.Addresses[i]); other.Owner != "" {
			c = other
		}
	}
	if recordedOwner := g.Owner; c.Epoch == 0 && recordedOwner != "" {
		c.Owner = recordedOwner
		c.ServiceID = g.IDs[0]
		c.Announced = true
	}
	return c
}

// wasAnnounced reports whether some owner has announced a VIP for a Service of the group, so that clients may use it.
func (m *Machine) wasAnnounced(g *group, vip netip.Addr) bool {
	c := m.table.Claim(vip)
	recordedOnService := !slices.Contains(g.Tentative, vip) // the controller has seen the VIP announced
	if c.Epoch == 0 {
		return recordedOnService && g.Owner != ""
	}
	return c.Announced && (recordedOnService || g.hasService(c.ServiceID))
}

// announcedFlag tells writeClaim how to set Claim.Announced for each VIP.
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

// writeClaim writes a claim on all IPs of a group, with an epoch above all of theirs, and sends it to all speakers.
func (m *Machine) writeClaim(g *group, c replication.Claim, flag announcedFlag) {
	affected := m.affectedPeers(g, c)
	ips := g.claimedIPs()
	c.Epoch = 0
	for _, ip := range ips {
		c.Epoch = max(c.Epoch, m.table.Claim(ip).Epoch+1)
	}
	for _, ip := range ips {
		c.VIP = ip
		switch flag {
		case announcedIfKnown:
			c.Announced = m.wasAnnounced(g, ip)
		case announcedUnchanged:
			c.Announced = m.table.Claim(ip).Announced
		case announcedAll:
			c.Announced = true
		case announcedNone:
			c.Announced = false
		}
		m.replicator.Write(c)
		for _, node := range affected {
			m.replicator.SendClaim(node, c)
		}
	}
}

// affectedPeers returns the live speakers that must act on a new claim, and so cannot wait for the fan-out: the old and
// the new owner, their backups, and the target of an offer. It leaves out monitored peers, which get updates at once.
func (m *Machine) affectedPeers(g *group, next replication.Claim) []model.NodeName {
	if len(m.cluster.speakers) <= 1+maxBackups {
		return nil // all are monitored
	}
	m.locateVIPs(g)
	oldOwner := m.claim(g).Owner
	nodes := []model.NodeName{oldOwner, next.Owner, next.OfferedTo}
	nodes = append(nodes, m.backups(g, oldOwner)...)
	nodes = append(nodes, m.backups(g, next.Owner)...)
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool {
		return node == m.cfg.Self || !m.alive(node) || m.peers.Monitors(node)
	})
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// sendClaims sends the current claims of a group to one speaker.
func (m *Machine) sendClaims(g *group, to model.NodeName) {
	for _, ip := range g.claimedIPs() {
		m.replicator.SendClaim(to, m.table.Claim(ip))
	}
}
