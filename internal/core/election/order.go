// SPDX-License-Identifier: Apache-2.0

package election

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

const (
	// maxHeirs is how many nodes watch an owner.
	maxHeirs = 4
	// maxWatched is how many nodes a node watches whose speakers it does not hear, and how many neighbours when it is shaken.
	maxWatched = 16
	// moveAge is how long a request to move a group counts. An annotation may stay on its Service for ever.
	moveAge = time.Minute
)

// rank says how much a group wants a node. The first field that differs decides.
type rank struct {
	suits     bool // the node is a candidate, and has an interface for each address
	requested bool // somebody has asked for the node (model.Move)
	healthy   bool // kube-proxy works there
	score     int  // see announce.Candidate
}

func (a rank) compare(b rank) int {
	return cmp.Or(compareBool(a.suits, b.suits), compareBool(a.requested, b.requested), compareBool(a.healthy, b.healthy), cmp.Compare(a.score, b.score))
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// rank returns the rank of a node that can take a group.
func (m *Machine) rank(g *group, node model.NodeName) rank {
	c, _ := g.Candidate(node)
	requested := node == g.Move.To && g.Move != g.moved && m.now.Sub(g.Move.At).Abs() <= moveAge
	return rank{true, requested, !m.table.Record(node).Unhealthy, c.Score}
}

// order returns a function that sorts the best node for a group first. Among equal ranks it is the order of MetalLB,
// so that a cluster which switches keeps its owners.
func (m *Machine) order(g *group) func(a, b model.NodeName) int {
	return func(a, b model.NodeName) int {
		if c := m.rank(g, b).compare(m.rank(g, a)); c != 0 {
			return c
		}
		m.work += 2
		x, y := hash(a, g.Key), hash(b, g.Key)
		return bytes.Compare(x[:], y[:])
	}
}

func hash(node model.NodeName, key netip.Addr) [sha256.Size]byte {
	var buf [128]byte
	return sha256.Sum256(key.AppendTo(append(append(buf[:0], node...), '#')))
}

// linksFor returns the links on which a node may answer for the i-th address of a group, also those that are down. These are
// the links that an advertisement names. Otherwise, if any candidate is in the network of the address, they are the links
// in this network. Otherwise they are all links.
func (m *Machine) linksFor(g *group, i int, node model.NodeName) (out []*replication.Interface) {
	c, ok := g.CandidateFor(i, node)
	links := m.table.Record(node).Interfaces
	for j := 0; ok && j < len(links); j++ {
		if l := &links[j]; slices.Contains(c.Interfaces, l.Name) || c.Interfaces == nil && (!g.near[i] || l.OnSubnet(g.Addresses[i])) {
			out = append(out, l)
		}
	}
	// A prefix does not begin and end on all nodes at the same moment. That must not move the addresses of a Service that has both.
	for j := 0; ok && out == nil && c.Interfaces == nil && j < len(links); j++ {
		if slices.ContainsFunc(g.Addresses, func(ip netip.Addr) bool { return sameSuffix(ip, g.Addresses[i]) && links[j].OnSubnet(ip) }) {
			out = append(out, &links[j])
		}
	}
	return out
}

// sameSuffix reports whether two IPv6 addresses have the same interface identifier (RFC 4291 section 2.5.1).
func sameSuffix(a, b netip.Addr) bool {
	x, y := a.As16(), b.As16()
	return a.Is6() && b.Is6() && bytes.Equal(x[8:], y[8:])
}

// answerOn returns the links on which this node answers for the i-th address of a group. If some are in the network of the address, and
// are known to work, only the oldest of these is used: clients must not learn the MAC address of one that comes and goes, such as a macvlan.
func (m *Machine) answerOn(g *group, i int) (out []l2.Interface) {
	var oldest *link
	for _, l := range m.linksFor(g, i, m.cfg.Self) {
		own := &m.links[slices.IndexFunc(m.links, func(own link) bool { return own.Name == l.Name })]
		if !l.Up {
			continue
		}
		there := replication.Interface{Addrs: own.given}
		if out = append(out, own.l2()); there.OnSubnet(g.Addresses[i]) && m.members.Proven(l.Name) && (oldest == nil || own.Index < oldest.Index) {
			oldest = own
		}
	}
	if c, _ := g.CandidateFor(i, m.cfg.Self); oldest != nil && c.Interfaces == nil {
		return []l2.Interface{oldest.l2()}
	}
	return out
}

// locate finds the addresses of a group that lie in the network of a candidate.
func (m *Machine) locate(g *group) {
	g.near = g.near[:0]
	for _, ip := range g.Addresses {
		near := false
		for bits, prefixes := range m.networks { // in any order
			prefix, _ := ip.Prefix(bits) // not valid if the length is one of the other family
			near = near || m.anyCandidate(g, prefixes[prefix])
		}
		g.near = append(g.near, near)
	}
}

// anyCandidate reports whether one of some nodes is a candidate with a speaker. It goes through the shorter list.
func (m *Machine) anyCandidate(g *group, nodes map[model.NodeName]bool) bool {
	if len(nodes) >= len(g.Candidates) {
		return slices.ContainsFunc(g.Candidates, func(c announce.Candidate) bool { return nodes[c.Node] && m.hasSpeaker(c.Node) })
	}
	for node := range nodes { // in any order
		if _, ok := g.Candidate(node); ok && m.hasSpeaker(node) {
			return true
		}
	}
	return false
}

func (m *Machine) hasSpeaker(node model.NodeName) bool {
	_, planned := m.plan.Speakers[node]
	return planned || node == m.cfg.Self
}

// networks has the nodes in each network, by the length of its prefix.
type networks map[int]map[netip.Prefix]map[model.NodeName]bool

// replaceNetworks follows a change of a record.
func (m *Machine) replaceNetworks(before, after *replication.NodeRecord) {
	n := m.networks
	if !slices.EqualFunc(before.Interfaces, after.Interfaces, func(a, b replication.Interface) bool { return a.MAC == b.MAC && slices.Equal(a.Addrs, b.Addrs) }) {
		m.layout++
	}
	for p := range before.Subnets() {
		if delete(n[p.Bits()][p], before.Node); len(n[p.Bits()][p]) == 0 {
			delete(n[p.Bits()], p)
		}
	}
	for p := range after.Subnets() {
		if n[p.Bits()] == nil {
			n[p.Bits()] = map[netip.Prefix]map[model.NodeName]bool{}
		}
		if n[p.Bits()][p] == nil {
			n[p.Bits()][p] = map[model.NodeName]bool{}
		}
		n[p.Bits()][p][after.Node] = true
	}
}

// clientLinks returns those of linksFor by which clients are known to come. For an address in no network of the nodes
// nobody knows, so it is the link with the address of the speaker, if there is one.
func (m *Machine) clientLinks(g *group, i int, node model.NodeName) []*replication.Interface {
	links := m.linksFor(g, i, node)
	if g.near[i] {
		return links
	}
	if c, _ := g.CandidateFor(i, node); c.Interfaces != nil {
		return links
	}
	speaker := cmp.Or(m.plan.Speakers[node].Addr(), m.cfg.Addr)
	if j := slices.IndexFunc(links, func(l *replication.Interface) bool { return l.OnSubnet(speaker) }); j >= 0 {
		return links[j : j+1]
	}
	return links
}

// ownLinks returns the names of the clientLinks of this node, for all addresses of a group.
func (m *Machine) ownLinks(g *group) (names []string) {
	for i := range g.Addresses {
		for _, l := range m.clientLinks(g, i, m.cfg.Self) {
			names = append(names, l.Name)
		}
	}
	return names
}

// linked reports whether a node is a candidate with a link for each address of a group, and whether it has such links that are up.
func (m *Machine) linked(g *group, node model.NodeName) (suits, up bool) {
	if suits = true; g.Covers != nil { // else only candidates have links
		_, suits = g.Candidate(node)
	}
	up = suits
	for i := 0; suits && i < len(g.Addresses); i++ {
		links := m.clientLinks(g, i, node)
		suits, up = len(links) > 0, up && slices.ContainsFunc(links, func(l *replication.Interface) bool { return l.Up })
	}
	return suits, up
}

// can reports whether a node can take a group now.
func (m *Machine) can(g *group, node model.NodeName, stage replication.Stage) bool {
	if m.work++; m.table.Record(node).Stage < stage || !m.alive(node) {
		return false
	}
	_, up := m.linked(g, node)
	return up
}

// heirs returns the nodes that would get a group from its owner, in no order: the healthy ones with the highest scores that
// are next to the owner in the ring. So a node has few others to watch, however many groups there are.
func (m *Machine) heirs(g *group, owner model.NodeName) []model.NodeName {
	heirs, sick := make([]model.NodeName, 0, maxHeirs), []model.NodeName(nil)
	for _, r := range g.rings {
		for node := range r.around(owner) {
			switch {
			case !m.can(g, node, replication.StageReady):
			case m.table.Record(node).Unhealthy:
				sick = append(sick, node)
			default:
				if heirs = append(heirs, node); len(heirs) == maxHeirs {
					return heirs
				}
			}
		}
	}
	return append(heirs, sick[:min(len(sick), maxHeirs-len(heirs))]...)
}

// neighbour returns the node that stands in for an owner without heirs: the next one in the ring on its network.
func (m *Machine) neighbour(g *group, owner model.NodeName) model.NodeName {
	if suits, _ := m.linked(g, owner); !suits || len(g.Addresses) == 0 {
		return ""
	}
	link := m.clientLinks(g, 0, owner)[0]
	works := func(l replication.Interface) bool { return l.Up && link.SameSegment(&l) }
	for node := range m.ring.around(owner) {
		if r := m.table.Record(node); r.Stage == replication.StageReady && m.alive(node) && slices.ContainsFunc(r.Interfaces, works) {
			return node
		}
	}
	return ""
}

// ring is an order of nodes. Names that look alike are often racked together and fail together, so their hashes give the order.
type ring []place

type place struct {
	at   uint64
	node model.NodeName
}

func placeOf(node model.NodeName) place {
	sum := hash(node, netip.Addr{})
	return place{binary.BigEndian.Uint64(sum[:]), node}
}

func (a place) compare(b place) int { return cmp.Compare(a.at, b.at) }

// ringsOf returns a ring of the candidates for each score, the highest first. It leaves out those that never had a speaker, and are to
// have none: speakers may run on a few nodes of a thousand.
func (m *Machine) ringsOf(candidates []announce.Candidate) []ring {
	var out []ring
	sorted := slices.DeleteFunc(slices.Clone(candidates), func(c announce.Candidate) bool { return !m.hasSpeaker(c.Node) && m.table.Record(c.Node).Version == 0 })
	slices.SortFunc(sorted, func(a, b announce.Candidate) int { return cmp.Compare(b.Score, a.Score) })
	for i, c := range sorted {
		if i == 0 || c.Score != sorted[i-1].Score {
			out = append(out, nil)
		}
		out[len(out)-1] = append(out[len(out)-1], placeOf(c.Node))
	}
	for _, r := range out {
		slices.SortFunc(r, place.compare)
	}
	return out
}

// nearest returns the first nodes of around.
func (r ring) nearest(node model.NodeName, n int) (out []model.NodeName) {
	for other := range r.around(node) {
		if out = append(out, other); len(out) == n {
			break
		}
	}
	return out
}

// around returns the other nodes of the ring, by their distance from the place of a node.
func (r ring) around(node model.NodeName) iter.Seq[model.NodeName] {
	return func(yield func(model.NodeName) bool) {
		after, found := slices.BinarySearchFunc(r, placeOf(node), place.compare)
		before, others := after-1+len(r), len(r)
		if found {
			after, others = after+1, others-1
		}
		for i := range others {
			at := after + i/2
			if i%2 == 1 {
				at = before - i/2
			}
			if !yield(r[at%len(r)].node) {
				return
			}
		}
	}
}
