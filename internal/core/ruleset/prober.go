// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// ProbeInterval is the timeout of a Probe, and the time between two probes of a path that is in doubt.
const ProbeInterval = 500 * time.Millisecond

const (
	// threshold is how many consecutive probes must fail to make a node unreachable, or pass to make it reachable.
	threshold = 3
	// blockedThreshold is the failure threshold while the node's speaker is up. It is higher because TCP survives a
	// short outage, such as a firewall reload, whereas skipping the node resets its connections.
	blockedThreshold = 10
	// previousOwnerThreshold is the failure threshold for a previous owner, which may be a paused VM. It covers the
	// time for which the election keeps a silent previous owner, plus a second for the kernel to resolve the node's MAC
	// address again.
	previousOwnerThreshold = int((election.PreviousOwnerTimeout+time.Second)/ProbeInterval) + 1
	// restIntervals is the average number of ProbeIntervals between two probes of a path that is not in doubt.
	restIntervals = 20
)

// Probe tests the path on which connection handoff forwards packets. It resembles such a packet: an untracked TCP ACK
// for a VIP, from an IP that is not the node's. The kernel of the other node echoes it in the same form.
type Probe struct {
	ID  uint16
	VIP netip.Addr
	To  Member
}

// Prober finds the nodes that forwarded packets must skip, whatever the cause: a node has died, its rules have expired,
// or a firewall or a hypervisor drops the packets. Connections through such a node would hang instead of being reset.
//
// A new path is assumed to work until probes show otherwise. If that is wrong, clients retransmit, whereas wrongly
// skipping a node would reset its connections.
//
// The zero value is ready for use. A Prober is not safe for concurrent use.
type Prober struct {
	lastID uint16
	nodes  map[model.NodeName]*probedNode
	// downNICs is how many of this node's NICs were down at the last SetRoles.
	downNICs int
}

// probedNode is the state of the paths to one node.
type probedNode struct {
	// speakerUp means that the node's speaker is running, and has written its rules.
	speakerUp bool
	// previousOwner means that the node is a previous owner of a VIP in L2 mode.
	previousOwner bool
	// paths contains a template Probe, without an ID, for each next hop to the node. pending contains the probes that
	// have been sent and not yet evaluated.
	paths, pending []Probe
	sent           time.Time

	unreachable bool
	// streak counts consecutive failures while the node is reachable, and consecutive successes while it is not.
	streak int
	// blocked is the last probe if it was lost although the speaker is up. Otherwise it is nil.
	blocked *Probe
}

// SetRoles selects the paths to test: those to the other members of this node's handoff chains (see Role), except for
// chains that it has left (RelayOnly). An owner in L2 mode also tests the path to one other node for each IP family, so
// that a problem is reported before the first VIP moves.
func (p *Prober) SetRoles(in *Inputs, roles []Role, network *Network) {
	paths := map[model.NodeName][]Probe{}
	var sampled [2]bool // by model.Family
	for _, role := range roles {
		if role.RelayOnly || !in.supports(model.ConnectionHandoff, role.VIP) {
			continue
		}
		members := role.members()
		if family := model.FamilyOf(role.VIP); role.Owner && !sampled[family] {
			sampled[family] = true
			members = append(members, nextNeighbour(network, role.VIP)...)
		}
		for _, m := range members {
			if !slices.ContainsFunc(paths[m.Node], func(other Probe) bool { return other.To.Hop == m.Hop }) {
				paths[m.Node] = append(paths[m.Node], Probe{VIP: role.VIP, To: m})
			}
		}
	}
	p.forgetOwnOutage(network.Interfaces)
	p.setPaths(paths, network.Speakers)
	for name, n := range p.nodes {
		ownedBefore := func(r Role) bool { return slices.Contains(r.PreviousOwners, name) }
		n.previousOwner = slices.ContainsFunc(roles, ownedBefore)
	}
}

// forgetOwnOutage discards all results when a local NIC comes back up. Probes that were lost while it was down say
// nothing about the other nodes.
func (p *Prober) forgetOwnOutage(nics []election.LocalNIC) {
	down := 0
	for i := range nics {
		if !nics[i].Up {
			down++
		}
	}
	if down < p.downNICs {
		p.nodes = nil
	}
	p.downNICs = down
}

// setPaths keeps the state of the nodes that still have a path, and forgets the others.
func (p *Prober) setPaths(paths map[model.NodeName][]Probe, speakers []handoffchain.Speaker) {
	before := p.nodes
	p.nodes = map[model.NodeName]*probedNode{}
	for _, speaker := range speakers {
		if len(paths[speaker.Node]) == 0 {
			continue
		}
		n := cmp.Or(before[speaker.Node], &probedNode{})
		if speaker.Current() && !n.speakerUp {
			// The speaker is back, so start over. Probes that were lost along with its heartbeats do not indicate a
			// firewall, and the outage may even have been this node's own.
			n = &probedNode{}
		}
		n.paths = paths[speaker.Node]
		n.speakerUp = speaker.Current()
		if !n.speakerUp {
			n.blocked = nil
		}
		p.nodes[speaker.Node] = n
	}
}

// nextNeighbour returns the next node by name that echoes probes and shares a subnet with this one, or nil. Each node
// tests a different one, so that a single firewalled node does not make all owners report a problem.
func nextNeighbour(network *Network, vip netip.Addr) []Member {
	isDown := func(nic replication.NICRecord) bool { return !nic.Up }
	followsSelf := func(s handoffchain.Speaker) bool { return s.Node > network.Self }
	next := max(0, slices.IndexFunc(network.Speakers, followsSelf))
	for _, speaker := range slices.Concat(network.Speakers[next:], network.Speakers[:next]) {
		peer := election.Peer{
			SpeakerAddr: speaker.Membership.Addr,
			Interfaces:  slices.DeleteFunc(slices.Clone(network.PeerInterfaces[speaker.Node]), isDown),
		}
		if member, ok := directMember(network.Interfaces, speaker.Node, peer, vip); ok && speaker.Current() {
			return []Member{member}
		}
	}
	return nil
}

// Step evaluates the probes that have reached their timeout, and returns those to send now. echoed has the IDs of the
// probes that have come back.
func (p *Prober) Step(now time.Time, echoed map[uint16]bool) (send []Probe) {
	for _, name := range slices.Sorted(maps.Keys(p.nodes)) {
		n := p.nodes[name]
		if len(n.pending) > 0 && now.Sub(n.sent) >= ProbeInterval {
			n.evaluate(echoed)
		}
		if due, ok := n.due(name); !ok || now.Before(due) {
			continue
		}
		n.sent = now
		for _, probe := range n.paths {
			p.lastID++
			probe.ID = p.lastID
			n.pending = append(n.pending, probe)
		}
		send = append(send, n.pending...)
	}
	return send
}

// evaluate updates the node's reachability from the pending probes. The round fails if any of them was lost.
func (n *probedNode) evaluate(echoed map[uint16]bool) {
	i := slices.IndexFunc(n.pending, func(probe Probe) bool { return !echoed[probe.ID] })
	lost := i >= 0
	n.blocked = nil
	needed := threshold
	if lost && n.speakerUp {
		needed = blockedThreshold
		n.blocked = &n.pending[i]
	}
	if lost && n.previousOwner {
		needed = previousOwnerThreshold
	}
	n.pending = nil
	n.streak++
	if lost == n.unreachable || n.streak >= needed {
		n.unreachable = lost
		n.streak = 0
	}
}

// due returns when the node's probes must next be sent or evaluated. It returns false for a dead node, which is not
// probed until its speaker is back, because the kernel would keep broadcasting ARP requests for it.
func (n *probedNode) due(name model.NodeName) (time.Time, bool) {
	dead := n.unreachable && !n.speakerUp
	inDoubt := !n.speakerUp || n.streak > 0 || len(n.pending) > 0
	mayRecover := n.unreachable && n.blocked == nil
	if inDoubt || mayRecover {
		return n.sent.Add(ProbeInterval), !dead
	}
	// The pause differs from node to node, so that the kernel does not refresh all ARP entries in the same second.
	intervals := restIntervals/2 + ring.PositionOf(name).Hash%restIntervals
	return n.sent.Add(time.Duration(intervals) * ProbeInterval), true
}

// Next returns when Step is due. It is zero if there is nothing to probe.
func (p *Prober) Next() (next time.Time) {
	for name, n := range p.nodes { // in any order
		if due, ok := n.due(name); ok {
			next = pace.Earlier(next, due)
		}
	}
	return next
}

// IsUnreachable reports whether packets must skip a node.
func (p *Prober) IsUnreachable(node model.NodeName) bool {
	return p.nodes[node] != nil && p.nodes[node].unreachable
}

// Unreachable returns the nodes that packets must skip, sorted.
func (p *Prober) Unreachable() []model.NodeName {
	isReachable := func(node model.NodeName) bool { return !p.IsUnreachable(node) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.nodes)), isReachable)
}

// Problem returns a human-readable description of the first path that fails although the other node's speaker is
// running, or "" if there is none.
func (p *Prober) Problem() string {
	for _, name := range p.Unreachable() {
		n := p.nodes[name]
		if n.blocked == nil {
			continue
		}
		return fmt.Sprintf("connection handoff is disabled between this node and node %s, because forwarded %s "+
			"packets are dropped: accept untracked TCP packets to the pools in the firewalls of both nodes, and "+
			"allow foreign source IPs on their hypervisor or switch ports", name, model.FamilyOf(n.blocked.VIP))
	}
	return ""
}
