// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// Interval is the longest time between two calls of Step.
	Interval = 100 * time.Millisecond
	// A node sends a beacon to those that it hears each beaconInterval, and to everybody each searchInterval.
	beaconInterval = 250 * time.Millisecond
	searchInterval = time.Second
	// late is the age of a beacon at which its sender may have ended.
	late = 3 * beaconInterval
	// silence is how long a beacon counts, and memory how long its node does.
	silence = 2 * time.Second
	memory  = 10 * time.Minute
	// listenFirst is how long a node that starts only listens: for the other nodes, its API server and its speaker.
	listenFirst = 1500 * time.Millisecond
)

// Node is what a node says of itself.
type Node struct {
	Name string `json:"name"`
	// Addr is not valid if the node cannot take part.
	Addr netip.Addr `json:"addr"`
	// Best and Worst are the healths of its API server in the last Window.
	Best  Health `json:"best"`
	Worst Health `json:"worst"`
	// Serving means that it answers ARP and NDP for the address, or wants routers to send it there.
	Serving bool `json:"serves,omitempty"`
	// PreviousOwner means that it served before it restarted, and does not know yet who does. Barred means that it must not serve.
	PreviousOwner bool `json:"former,omitempty"`
	Ineligible    bool `json:"barred,omitempty"`
	// Routed means that it has a session with a router. Interface is where it serves.
	Routed    bool   `json:"routed,omitempty"`
	Interface string `json:"interface,omitempty"`
	// Problem says what is wrong, and how to mend it.
	Problem string `json:"problem,omitempty"`
	// Unreachable means that all this is what it said last. Only Status has it.
	Unreachable bool `json:"unheard,omitempty"`
}

// Hello is the message between nodes.
type Hello struct {
	Node
	Addresses []netip.Addr `json:"addresses"`
	// Clock is the time at the sender. Echo is the last Clock that it got from the receiver. A beacon counts only if that is recent,
	// so a recorded one is worth nothing.
	Clock int64 `json:"clock"`
	Echo  int64 `json:"echo,omitempty"`
	Page  Page  `json:"page,omitzero"`
}

// Status is what a node knows.
type Status struct {
	Addresses []netip.Addr `json:"addresses"`
	// Nodes has this node first, then the others by address.
	Nodes   []Node   `json:"nodes"`
	Routers []Router `json:"routers,omitempty"`
	// Standby counts the connections of other nodes that this one would wake.
	Standby int `json:"standby"`
}

// Problem says what is wrong on the node of this status; empty: nothing.
func (s *Status) Problem() string {
	if i := slices.IndexFunc(s.Routers, func(r Router) bool { return r.Error != "" }); i >= 0 && s.Nodes[0].Problem == "" {
		return fmt.Sprintf("router %s: %s", s.Routers[i].Addr, s.Routers[i].Error)
	}
	return s.Nodes[0].Problem
}

// Backups counts the other nodes that could serve.
func (s *Status) Backups() (n int) {
	for _, other := range s.Nodes[1:] {
		if !other.Unreachable && other.Best >= Answering {
			n++
		}
	}
	return n
}

// Translation is what the kernel does with packets for one address (rule 3).
type Translation struct {
	From, To netip.Addr
	// Interface is where packets come from the network. These are always translated, if they were sent to MAC: a bridge also shows the
	// kernel what only passes it. The zero MAC stands for all.
	Interface string
	MAC       l2.MAC
	Local     LocalTraffic
}

// LocalTraffic says where the programs and Pods of a node connect to.
type LocalTraffic uint8

// The values of Local.
const (
	ToOwner LocalTraffic = iota // to the node that serves; connections to the node's own API server are reset
	ToSelf                      // to the node's own API server; other connections are reset
	// ToSelfTemporarily is for the time when the node that serves is not heard. This node may stand in for it, and would not hear its own
	// answers. So new connections go to the node's own API server, and none is reset.
	ToSelfTemporarily
)

// Work is one batch of work. All but Send and Wake are the whole wanted state.
type Work struct {
	// Plan is nil if it has not changed, and with BGP.
	Plan *election.Plan
	BGP  bgp.Desired
	// Rules is nil while the node does not know who serves. Those of the last process then stay.
	Rules []Translation
	// Probe are the nodes whose API servers are to be asked.
	Probe  []netip.Addr
	Send   []Envelope
	Tickle []connreset.Connection
}

// Envelope is a beacon and its receiver.
type Envelope struct {
	To netip.Addr
	Hello
}

// peer is another node.
type peer struct {
	Node
	clock   int64
	heard   time.Time
	refused bool // its API server has refused this node, after its last beacon
	clients map[Client]bool
	// missed is since when the engine does not hear it, although its beacons arrive; zero: it does.
	missed time.Time
}

// Machine decides what this node does for the address. One goroutine owns it.
type Machine struct {
	cfg       Config
	addresses []netip.Addr
	place     Attachment
	mac       l2.MAC // of its link
	password  string
	started   time.Time

	self      Node
	health    history
	elsewhere bool // somebody else served last
	peers     map[netip.Addr]*peer
	planned   *election.Plan // last
	obstacles

	told             Node // in the last beacon
	beaconed, sought time.Time
	greeted          map[netip.Addr]int64 // the clocks of beacons that did not count, and get an answer

	waker   waker
	routers []router
}

// Host is what differs from node to node.
type Host struct {
	Name string
	Attachment
	// Password is that of BGP.
	Password string
	// Served means that the kernel still has the rules of a node that serves.
	Served bool
}

// New returns the machine of a node. The Config must be valid.
func New(now time.Time, cfg Config, host Host) *Machine {
	m := &Machine{
		cfg: cfg, addresses: cfg.Sorted(), place: host.Attachment, password: host.Password, started: now,
		self:   Node{Name: host.Name, Addr: host.Addr(), Interface: host.Interface, PreviousOwner: host.Served && !cfg.bgp(), Serving: host.Served && cfg.bgp()},
		health: newHistory(now), peers: map[netip.Addr]*peer{}, greeted: map[netip.Addr]int64{},
	}
	for _, r := range cfg.Routers {
		m.routers = append(m.routers, router{Router: Router{Addr: r}})
	}
	return m
}

// Name returns what the engine calls the node with an address. Host names may be missing, or the same on cloned machines.
func Name(addr netip.Addr) model.NodeName { return model.NodeName(addr.String()) }

// Probed takes an answer of the API server on a node.
func (m *Machine) Probed(now time.Time, node netip.Addr, h Health) {
	if node == m.self.Addr {
		m.health.add(now, h)
	} else if p := m.peers[node]; p != nil {
		p.refused = h == NotListening
	}
}

// Receive takes a beacon. sealed means that it was made with the key.
func (m *Machine) Receive(now time.Time, b *Hello, sealed bool) {
	if !b.Addr.IsValid() || b.Addr == m.self.Addr {
		return
	}
	if !sealed || !slices.Equal(b.Addresses, m.addresses) {
		m.hearStranger(now, b)
		return
	}
	p := m.peers[b.Addr]
	known := p != nil && now.Sub(p.heard) < silence
	if age := time.Duration(m.clock(now) - b.Echo); age < 0 || age >= silence {
		m.greeted[b.Addr] = b.Clock
		return
	}
	if behind := known && b.Clock < p.clock && time.Duration(p.clock-b.Clock) < silence; behind { // more than that is a restart
		return
	}
	if p == nil {
		p = &peer{clients: map[Client]bool{}}
		m.peers[b.Addr] = p
	}
	if !known {
		m.beaconed = time.Time{}
	}
	p.Node, p.clock, p.heard, p.refused = b.Node, b.Clock, now, false
	b.Page.Update(p.clients)
}

// clock does not jump when the time of the node is set.
func (m *Machine) clock(now time.Time) int64 { return m.started.UnixNano() + int64(now.Sub(m.started)) }

// Step returns the work that is due. Call it after any input.
func (m *Machine) Step(now time.Time) Work {
	maps.DeleteFunc(m.peers, func(_ netip.Addr, p *peer) bool { return now.Sub(p.heard) >= memory })
	peers := m.sorted()
	w := Work{Probe: []netip.Addr{m.self.Addr}}
	var heard []*peer
	for _, p := range peers {
		if p.Unreachable = now.Sub(p.heard) >= silence; !p.Unreachable {
			heard = append(heard, p)
		}
		// It keeps the address for a while, and cannot say that its server has ended.
		if now.Sub(p.heard) >= late && (p.Serving || p.PreviousOwner) && !m.self.Serving && !m.cfg.bgp() {
			w.Probe = append(w.Probe, p.Addr)
		}
	}
	m.self.Best, m.self.Worst = m.health.rate(now)
	m.weigh(now, heard)
	if now.Sub(m.started) >= listenFirst {
		m.decide(now, peers, heard, &w)
	}
	w.Tickle = m.wake(now, peers)
	w.Send = m.send(now, peers, heard)
	return w
}

func (m *Machine) sorted() []*peer {
	return slices.SortedFunc(maps.Values(m.peers), func(a, b *peer) int { return a.Addr.Compare(b.Addr) })
}

func (m *Machine) decide(now time.Time, peers, heard []*peer, w *Work) {
	if m.cfg.bgp() {
		m.self.Serving = m.announces(heard)
		w.BGP = m.sessions(now, peers)
	}
	others := m.cfg.bgp() || m.conflict != "" || m.self.Ineligible || slices.ContainsFunc(heard, serves)
	m.elsewhere = !m.self.Serving && (m.elsewhere || others)
	if m.self.PreviousOwner = m.self.PreviousOwner && !m.self.Serving && !others; !m.cfg.bgp() {
		w.Plan = m.plan(peers)
	}
	local := ToOwner
	switch {
	case m.taken != "": // what listens on the address itself, such as haproxy, must go on getting its clients
		w.Rules = []Translation{}
		return
	case m.self.Serving:
		local = ToSelf
	case !m.elsewhere:
		return
	case !others && m.self.Best >= Answering:
		local = ToSelfTemporarily
	}
	for i, a := range m.addresses {
		w.Rules = append(w.Rules, Translation{From: a, To: m.place.Own[i].Addr(), Interface: m.place.Interface, MAC: m.mac, Local: local})
	}
}

func serves(p *peer) bool { return p.Serving }

// plan gives each node its health as its score (rule 2). The engine moves an address only to a higher score.
func (m *Machine) plan(peers []*peer) *election.Plan {
	// Tentative for ever: after a power cut, nothing is left that could say that the address was theirs.
	g := announce.Group{Key: m.addresses[0], Addresses: m.addresses, Tentative: m.addresses, IDs: []uint64{1}}
	plan := &election.Plan{Speakers: map[model.NodeName]netip.AddrPort{}}
	add := func(n *Node, score Health, may bool) {
		c := announce.Candidate{Node: Name(n.Addr), Score: int(score), Interfaces: []string{n.Interface}}
		if plan.Nodes = append(plan.Nodes, c.Node); may && !n.Ineligible {
			g.Candidates = append(g.Candidates, c)
		}
		if n.PreviousOwner && !n.Ineligible {
			g.Owner = max(g.Owner, c.Node)
		}
	}
	if m.elsewhere { // as the others see it, so that all agree on the successor
		add(&m.self, m.self.Worst, true)
	} else {
		add(&m.self, m.self.Best, true)
	}
	for _, p := range peers {
		add(&p.Node, p.Worst, !p.refused || m.self.Worst == NotListening)
		plan.Speakers[Name(p.Addr)] = netip.AddrPortFrom(p.Addr, m.cfg.Port)
	}
	slices.Sort(plan.Nodes)
	slices.SortFunc(g.Candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Node, b.Node) })
	if plan.Groups = []announce.Group{g}; reflect.DeepEqual(plan, m.planned) {
		return nil
	}
	m.planned = plan
	return plan
}

// send returns the beacons that are due (rule 1).
func (m *Machine) send(now time.Time, peers, heard []*peer) (out []Envelope) {
	add := func(to netip.Addr, echo int64, page Page) {
		out = append(out, Envelope{to, Hello{Node: m.self, Addresses: m.addresses, Clock: m.clock(now), Echo: echo, Page: page}})
	}
	for _, to := range slices.SortedFunc(maps.Keys(m.greeted), netip.Addr.Compare) {
		add(to, m.greeted[to], Page{})
	}
	if clear(m.greeted); now.Sub(m.sought) >= searchInterval {
		m.sought = now
		all := slices.Concat([]netip.Addr{m.place.everybody()}, m.cfg.Peers)
		for _, p := range peers {
			if p.Unreachable && !slices.Contains(all, p.Addr) {
				all = append(all, p.Addr)
			}
		}
		for _, to := range all {
			add(to, 0, Page{})
		}
	}
	if m.self == m.told && now.Sub(m.beaconed) < beaconInterval {
		return out
	}
	pages := []Page{{}}
	if m.self == m.told && m.self.Serving {
		pages = m.waker.pages()
	}
	m.told, m.beaconed = m.self, now
	for _, page := range pages {
		for _, p := range heard {
			add(p.Addr, p.clock, page)
		}
	}
	return out
}

// Status returns what this node knew at the last Step.
func (m *Machine) Status() Status {
	s := Status{Addresses: m.addresses, Nodes: []Node{m.self}}
	for _, p := range m.sorted() {
		s.Nodes, s.Standby = append(s.Nodes, p.Node), s.Standby+len(p.clients)
	}
	for _, r := range m.routers {
		s.Routers = append(s.Routers, r.Router)
	}
	return s
}
