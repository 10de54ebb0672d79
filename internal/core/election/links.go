// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// link is a Link of this node.
type link struct {
	Interface
	given []netip.Prefix // Interface.Addrs also has those that are remembered
	deaf  time.Time      // when it was deaf last; zero: the table was up to date since then
	away  time.Time      // when it was deaf last, or this process stood still
}

func (l *link) l2() l2.Interface { return l2.Interface{Name: l.Name, Index: l.Index, MAC: l.MAC} }

// SetInterfaces gives the interfaces on which this node may answer, also those that are down. A link that loses all addresses
// of a family still belongs to their networks, until it gets new ones: it may be down, or its network is being set up anew.
func (m *Machine) SetInterfaces(links []Interface) {
	next := make([]link, min(len(links), replication.MaxInterfaces))
	carriers := make([]liveness.Interface, len(next))
	for i := range next {
		l := &next[i]
		if j := slices.IndexFunc(m.links, func(old link) bool { return old.Name == links[i].Name }); j >= 0 {
			*l = m.links[j]
		}
		remembered := slices.DeleteFunc(slices.Clone(l.Addrs), func(p netip.Prefix) bool {
			same := func(o netip.Prefix) bool { return o.Addr().IsGlobalUnicast() && o.Addr().Is4() == p.Addr().Is4() }
			return !same(p) || slices.ContainsFunc(links[i].Addrs, same)
		})
		l.Interface, l.given = links[i], links[i].Addrs
		l.Addrs = slices.Concat(l.given, remembered)
		l.Addrs = l.Addrs[:min(len(l.Addrs), replication.MaxAddrs)]
		carriers[i] = liveness.Interface{Name: l.Name, Up: l.Up, Gateway: l.Gateway}
	}
	m.links, m.rewant = next, true
	m.members.SetLinks(carriers)
}

// publish writes the record of this node, if it has changed.
func (m *Machine) publish() {
	switch {
	case m.stopped:
		m.self.Stage = replication.StageStopped
	case !m.settled.IsZero():
		m.self.Stage = replication.StageReady
	default:
		m.self.Stage = replication.StageJoining
	}
	m.self.Interfaces = m.self.Interfaces[:0]
	for i := range m.links {
		l := &m.links[i]
		if m.members.Deaf(l.Name) && len(m.plan.Speakers) > 0 {
			l.deaf, l.away = m.now, m.now
		} else if !l.deaf.IsZero() && m.now.Sub(l.deaf) >= syncTimeout {
			l.deaf = time.Time{}
			m.doubt(l.Name)
		}
		if !m.members.Proven(l.Name) && m.now.Sub(m.planned) >= joinTimeout {
			l.away = m.now
		}
		m.self.Interfaces = append(m.self.Interfaces, l.Interface.Interface)
		m.self.Interfaces[i].Up, m.self.Interfaces[i].Isolated = l.Up && l.deaf.IsZero(), l.Up && !l.deaf.IsZero()
	}
	if known := m.table.Record(m.cfg.Self); !m.self.Equal(&known) {
		// Higher than in the former lives of this node, if the clock is right. If it is not, the others will say so.
		m.self.Version = max(m.self.Version+1, uint64(max(0, m.now.UnixMilli())))
		r := m.self
		r.Interfaces = slices.Clone(r.Interfaces)
		m.table.MergeRecord(r)
		m.replaceNetworks(&known, &r)
		m.message("").Records, m.all = []replication.NodeRecord{r}, true
	}
}

// ways returns the ways to the kernel of a node, at least one for each link of this node.
func (m *Machine) ways(node model.NodeName) []liveness.Path {
	var out []liveness.Path
	speaker, theirs := m.plan.Speakers[node].Addr(), m.table.Record(node).Interfaces
	for i := range m.links {
		own, before := &m.links[i], len(out)
		for _, l := range theirs {
			ip, shared := speaker, slices.IndexFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() && own.OnSubnet(p.Addr()) })
			if !own.SameSegment(&l) {
				continue
			}
			if len(l.Addrs) > 0 && !slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr() == speaker }) {
				ip = l.Addrs[max(0, shared)].Addr()
			}
			out = append(out, liveness.Path{Probe: liveness.Probe{Interface: own.Name, Addr: ip, MAC: l.MAC}, Down: !l.Up, Deaf: l.Isolated, Beats: ip == speaker && own.OnSubnet(ip)})
		}
		if len(out) == before {
			w := liveness.Path{Probe: liveness.Probe{Interface: own.Name}}
			if own.OnSubnet(speaker) {
				w.Addr = speaker
			}
			out = append(out, w)
		}
	}
	return out
}

// ask makes packets of questions.
func (m *Machine) ask(questions []liveness.Probe) {
	for _, q := range questions {
		l := &m.links[slices.IndexFunc(m.links, func(l link) bool { return l.Name == q.Interface })]
		var from netip.Addr
		if i := slices.IndexFunc(l.given, func(p netip.Prefix) bool { return p.Contains(q.Addr) && p.Addr() != q.Addr }); i >= 0 {
			from = l.given[i].Addr() // so both kernels learn the other one's MAC address at once after a partition
		}
		m.ready.Probes = append(m.ready.Probes, l2.NewRequest(l.l2(), from, q.Addr, q.MAC))
	}
}

// ReceivePacket takes a packet of ARP or NDP: see l2.Desired.ProbeInterfaces.
func (m *Machine) ReceivePacket(p l2.Packet) {
	i := slices.IndexFunc(m.links, func(l link) bool { return l.Index == p.Interface })
	if i < 0 {
		return
	}
	ip, mac := p.Claim()
	if from := (liveness.Probe{Interface: m.links[i].Name, Addr: ip, MAC: mac}); p.IsUnicastReply() {
		m.members.Answered(from)
	} else {
		m.members.Overheard(from)
	}
}

// notePeers brings up to date what the responder must know besides the addresses.
func (m *Machine) notePeers(watched []model.NodeName) {
	w := l2.Desired{PeerMACs: m.wanted.PeerMACs, ReceiveAll: slices.ContainsFunc(m.links, func(l link) bool { return l.Up && m.members.Deaf(l.Name) })}
	if m.noted != m.layout {
		m.peers, m.noted, w.PeerMACs = m.recorded(), m.layout, nil
	}
	if m.addKernels(m.peers, watched); len(m.peers) != len(w.PeerMACs) {
		w.PeerMACs = slices.SortedFunc(maps.Keys(m.peers), func(a, b l2.MAC) int { return slices.Compare(a[:], b[:]) })
	}
	for i := range m.links {
		w.ProbeInterfaces = append(w.ProbeInterfaces, m.links[i].Index)
	}
	m.rewant = m.rewant || w.ReceiveAll != m.wanted.ReceiveAll || !slices.Equal(w.PeerMACs, m.wanted.PeerMACs) || !slices.Equal(w.ProbeInterfaces, m.wanted.ProbeInterfaces)
	m.wanted = w
}

// NodesByMAC returns the other nodes by their MAC addresses.
func (m *Machine) NodesByMAC() map[l2.MAC]model.NodeName {
	out := m.recorded()
	m.addKernels(out, m.plan.Nodes)
	return out
}

// recorded returns the other nodes by the MAC addresses in their records.
func (m *Machine) recorded() map[l2.MAC]model.NodeName {
	out := map[l2.MAC]model.NodeName{}
	for _, r := range m.table.Records() {
		for _, l := range r.Interfaces {
			if r.Node != m.cfg.Self {
				out[l.MAC] = r.Node
			}
		}
	}
	return out
}

// addKernels adds the MAC addresses with which the kernels of some nodes have answered.
func (m *Machine) addKernels(stations map[l2.MAC]model.NodeName, nodes []model.NodeName) {
	for _, node := range nodes {
		for i := range m.links {
			if mac, ok := m.members.Kernel(node, m.links[i].Name); ok {
				stations[mac] = cmp.Or(stations[mac], node)
			}
		}
	}
}
