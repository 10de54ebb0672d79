// SPDX-License-Identifier: Apache-2.0

package handoffchain

import (
	"cmp"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

// peer is another node. It stays in its handoff chains while its speaker is down, because its conntrack entries and
// rules are still in the kernel. A handoff chain consists of the nodes that pass a BGP VIP's packet along, in the order
// of their names' hashes, until it reaches the one that tracks its connection.
type peer struct {
	position ring.Position
	// membership is the last Membership that the node published with its handoff rules installed, or zero if there is
	// none. A restarted speaker publishes the zero Membership at first, which must not remove the node from its chains.
	membership Membership
	// current means that the speaker is running and forwarding, so that the node's rules are up to date.
	current bool
}

// SetSpeakers replaces the list of other speakers. A node that is not listed is assumed to have left the cluster.
func (t *Tracker) SetSpeakers(speakers []Speaker) {
	before := t.byName
	t.peers = make([]*peer, len(speakers))
	t.byName = make(map[model.NodeName]*peer, len(speakers))
	for i := range speakers {
		s := &speakers[i]
		p := before[s.Node]
		if p == nil {
			p = &peer{position: ring.PositionOf(s.Node)}
		}
		if s.Membership.Forwarding {
			p.membership = s.Membership
		}
		p.current = s.Current()
		t.peers[i] = p
		t.byName[s.Node] = p
	}
	slices.SortFunc(t.peers, func(a, b *peer) int { return cmp.Compare(a.position.Hash, b.position.Hash) })
}
