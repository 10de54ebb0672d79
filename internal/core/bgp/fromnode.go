// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"

	"github.com/heraldlb/herald/internal/core/model"
)

// nodeField identifies one field of a BGPPeer's spec.fromNode.
type nodeField struct{ peer, field string }

// nodeValues takes the values for spec.fromNode of BGPPeers from a node's annotations and labels.
type nodeValues struct {
	node     *model.Node
	previous map[nodeField]string // the values that the previous Resolve used: the fallback for invalid ones
	used     map[nodeField]string // the values that this Resolve has used
}

// fill returns the peer with the fields set that its spec.fromNode names.
func (n *nodeValues) fill(peer model.Peer) model.Peer {
	n.fillAddress(&peer, "peerAddress", peer.FromNode.Address, &peer.Address)
	n.fillAddress(&peer, "sourceAddress", peer.FromNode.SourceAddress, &peer.SourceAddress)
	n.fillASN(&peer, "myASN", peer.FromNode.MyASN, &peer.MyASN)
	n.fillASN(&peer, "peerASN", peer.FromNode.PeerASN, &peer.PeerASN)
	return peer
}

// fillAddress sets *dst to the node's address for a field, if there is a valid one.
func (n *nodeValues) fillAddress(peer *model.Peer, field string, source model.NodeValue, dst *netip.Addr) {
	valid := func(text string) bool {
		address, _ := netip.ParseAddr(text) // no subnet contains an invalid address
		return within(source.Within, address)
	}
	if text, ok := n.lookup(peer, field, source.Key, fmt.Sprint("addresses in ", source.Within), valid); ok {
		*dst, _ = netip.ParseAddr(text)
	}
}

// fillASN sets *dst to the node's AS number for a field, if there is a valid one.
func (n *nodeValues) fillASN(peer *model.Peer, field string, source model.NodeValue, dst *uint32) {
	valid := func(text string) bool {
		asn, err := strconv.ParseUint(text, 10, 32)
		return err == nil && source.Min <= uint32(asn) && uint32(asn) <= source.Max
	}
	if text, ok := n.lookup(peer, field, source.Key, fmt.Sprintf("%d to %d", source.Min, source.Max), valid); ok {
		asn, _ := strconv.ParseUint(text, 10, 32)
		*dst = uint32(asn)
	}
}

// lookup returns the value of the node's annotation or label with this key. If that is not valid, it returns the
// previous value and sets the peer's Notice, a warning. If neither is valid, it sets the peer's Problem, which keeps it
// from connecting, and reports false. It also reports false if key is empty. allowed describes the valid values, for
// those messages.
func (n *nodeValues) lookup(peer *model.Peer, field, key, allowed string, valid func(string) bool) (string, bool) {
	if key == "" {
		return "", false
	}
	id := nodeField{peer: peer.Name, field: field}
	text := cmp.Or(n.node.Annotations[key], n.node.Labels[key])
	if valid(text) {
		n.used[id] = text
		return text, true
	}

	problem := fmt.Sprintf("%s of this node is %.64q, but spec.fromNode.%s allows only %s: change one of them",
		key, text, field, allowed)
	if text == "" {
		problem = fmt.Sprintf(
			"this node has no %s label for spec.fromNode.%s: set it (an annotation must begin with heraldlb.io/)",
			key, field)
	}
	previous := n.previous[id]
	if !valid(previous) {
		peer.Problem = cmp.Or(peer.Problem, problem)
		return "", false
	}
	n.used[id] = previous
	peer.Notice = problem + "; the session continues with " + previous
	return previous, true
}
