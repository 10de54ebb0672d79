// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"crypto/sha256"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// TunnelName is the name of the Tunnel's device.
	TunnelName = "herald-handoff"
	// TunnelInterface stands for the index of that device in a Hop. The kernel chooses the real one.
	TunnelInterface = -1
)

// Tunnel is a VXLAN device (RFC 7348) that carries the packets of connection handoff between nodes in different
// subnets. Without it, the router between them would hash each packet again.
type Tunnel struct {
	// Peers are the speaker IPs of the nodes at its other ends, sorted.
	Peers []netip.Addr
	// Senders are the IPs that may send into it, sorted: those of all nodes.
	Senders []netip.Addr
	// VIPs are the only destinations of the packets that may come out of it.
	VIPs []netip.Addr
	// Filtered says for each model.Family whether the node gets the rules that enforce Senders and VIPs. A kernel that
	// lacks connection handoff in a family might refuse them, and all others with them.
	Filtered [2]bool
}

// Needed reports whether the node should have the device.
func (t *Tunnel) Needed() bool { return len(t.Peers) > 0 }

// newTunnel returns the tunnel of a node. The node has it as soon as it shares no subnet with some node of a chain,
// whether it sends to that node or not: any node may become the next one when another one fails.
func newTunnel(in *Inputs, roles []Role) (t Tunnel) {
	peers := map[netip.Addr]bool{}
	for _, role := range roles {
		distant := slices.DeleteFunc(role.members(), func(m Member) bool { return m.Hop.Interface != TunnelInterface })
		if len(distant) == 0 || !in.supports(model.ConnectionHandoff, role.VIP) {
			continue
		}
		t.VIPs = append(t.VIPs, role.VIP)
		for _, member := range distant {
			peers[member.SpeakerAddr] = true
		}
	}
	if len(peers) == 0 {
		return Tunnel{}
	}
	t.Peers = slices.SortedFunc(maps.Keys(peers), netip.Addr.Compare)
	t.Senders = slices.Concat(in.Nodes, t.Peers)
	slices.SortFunc(t.Senders, netip.Addr.Compare)
	t.Senders = slices.Compact(t.Senders)
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		t.Filtered[family] = in.supportsFamily(model.ConnectionHandoff, family)
	}
	return t
}

// TunnelNextHop returns the IP that stands for a peer on the Tunnel, in one family: a hash in 240.0.0.0/5 (reserved) or
// fe80::/64. It only selects an entry of the device's neighbour table. No packet and no route has it.
func TunnelNextHop(peer netip.Addr, family model.Family) netip.Addr {
	hash := sha256.Sum256(peer.AsSlice())
	if family == model.IPv4 {
		return netip.AddrFrom4([4]byte{240 | hash[0]&7, hash[1], hash[2], hash[3]})
	}
	linkLocal := [16]byte{0xfe, 0x80}
	copy(linkLocal[8:], hash[:])
	return netip.AddrFrom16(linkLocal)
}
