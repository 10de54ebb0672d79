// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// view holds the state that every part of a Machine reads: the configuration, the current time, the replicated table,
// and the liveness of the peers. It does not refer to any of the parts.
type view struct {
	cfg Config
	now time.Time

	table *replication.Table // written only through the replicator
	peers *liveness.Detector
}

// alive reports whether a node is this one, or one whose speaker is alive.
func (v *view) alive(node model.NodeName) bool { return v.peers.Alive(node) || node == v.cfg.Self }

// claim returns the effective claim for a group, that is, for a set of VIPs with one owner (section 3.1). A claim names
// that owner, and has epoch 0 if no speaker has written it. The result is the first of these that exists:
//
//  1. the claim on the group's key;
//  2. a claim on another of its VIPs, as after two groups were merged;
//  3. a claim of epoch 0 for the owner that the Services record, as after all speakers have restarted.
func (v *view) claim(g *group) replication.Claim {
	c := v.table.Claim(g.Key)
	for i := 0; c.Owner == "" && i < len(g.Addresses); i++ {
		if other := v.table.Claim(g.Addresses[i]); other.Owner != "" {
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

// wasAnnounced reports whether some owner has announced a VIP for a Service of the group, so that clients may use it. A
// claim left by an earlier Service with the same IP is not enough.
func (v *view) wasAnnounced(g *group, vip netip.Addr) bool {
	c := v.table.Claim(vip)
	recordedOnService := !slices.Contains(g.Tentative, vip) // the controller has seen the VIP announced
	if c.Epoch == 0 {
		return recordedOnService && g.Owner != ""
	}
	return c.Announced && (recordedOnService || g.hasService(c.ServiceID))
}
