// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// overdue is how long after a sign of life the kernel of a watched node is asked.
	overdue = HeartbeatInterval * 3 / 2
	// grace is added to Config.DeadInterval.
	grace = 75 * time.Millisecond
	// echoAge limits the age of the echo in a heartbeat. For so long, recorded heartbeats can be played back.
	echoAge = time.Second
	// answering is how long a node sends heartbeats to a node that has asked for them.
	answering = 5 * HeartbeatInterval
	// joining is how long a speaker that starts needs to find the others.
	joining = 3 * time.Second
	// maxSilent is how many silent bystanders get a heartbeat in each Interval. If there are more, they take turns.
	maxSilent = 2
)

// Detector knows who is heard. Call Tick first, then other inputs in any order, then Ready.
type Detector struct {
	cfg        Config
	start, now time.Time
	late       time.Time // a node that was not heard since then is overdue
	beatAt     time.Time // when the next heartbeats are due
	next       time.Time // see Next

	peers   map[model.NodeName]*peer
	members int     // how many of peers are members
	close   []*peer // those that exchange heartbeats with this node, by name
	turn    int     // see maxSilent
	links   []*link

	side   int       // see Side
	sideAt time.Time // when only so many speakers were heard

	ready Ready
}

// peer is another node.
type peer struct {
	name      model.NodeName
	member    bool      // memberlist says that its speaker lives
	watched   bool      // by this node
	bystander bool      // see Watch
	wants     time.Time // until when it gets heartbeats, although it is not watched
	echo      uint64    // its last clock
	heard     time.Time // its last heartbeat, or when this node began to watch it
	lived     time.Time // its last heartbeat was sent after that
	ways      []*way

	alive, absent bool      // see Alive and Absent
	changed       time.Time // when alive changed
}

// New makes a machine that knows of nobody.
func New(cfg Config) *Detector {
	cfg.DeadInterval = cmp.Or(cfg.DeadInterval, DefaultDeadInterval)
	return &Detector{cfg: cfg, peers: map[model.NodeName]*peer{}}
}

// Tick tells the time.
func (m *Detector) Tick(now time.Time) {
	if m.now, m.late = now, now.Add(-overdue); m.start.IsZero() {
		m.start = now
	}
}

// SetMember tells what memberlist says of the speaker of a node.
func (m *Detector) SetMember(node model.NodeName, member bool) {
	p := m.peer(node)
	switch {
	case member && !p.member:
		m.members++
	case !member && p.member:
		m.members--
	}
	p.member, m.ready.Distant = member, m.ready.Distant || p.watched && !p.alive // see Shaken
	m.judge(p)
}

// Watch gives all nodes to watch, with the ways to their kernels. It forgets the other nodes that are not alive.
// Bystanders are those of them that lose nothing if their return is noticed late.
func (m *Detector) Watch(nodes map[model.NodeName][]Path, bystanders ...model.NodeName) {
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		p := m.peer(name)
		if !p.watched {
			if p.watched = true; p.alive {
				p.heard = m.now
			}
			m.send(p)
		}
		p.bystander = slices.Contains(bystanders, name)
		p.setWays(nodes[name])
	}
	for _, p := range m.close {
		if _, watched := nodes[p.name]; !watched {
			p.watched, p.ways = false, nil
		}
	}
	maps.DeleteFunc(m.peers, func(_ model.NodeName, p *peer) bool { return !p.alive && !slices.Contains(m.close, p) })
}

// Receive takes a heartbeat whose sender is certain. It returns a time after which the heartbeat was sent, or the zero
// time if the heartbeat may be old.
func (m *Detector) Receive(b Heartbeat) (after time.Time) {
	p := m.peer(b.Node)
	known, age := b.Clock-p.echo < uint64(echoAge), m.clock()-b.Echo
	if p.echo = b.Clock; b.Monitoring {
		p.wants = m.now.Add(answering)
		m.befriend(p)
	}
	if !known { // the sender waits for an echo
		m.send(p)
	}
	if age >= uint64(echoAge) {
		return time.Time{}
	}
	for _, w := range p.ways {
		if m.overdue(p) || w.Beats && w.verified() { // what its kernel did not answer says nothing now
			m.forgive(w)
		}
	}
	p.heard, p.lived = m.now, m.now.Add(-time.Duration(age))
	m.judge(p)
	return p.lived
}

// Ready returns the work that is due.
func (m *Detector) Ready() Ready {
	beats := !m.now.Before(m.beatAt)
	if beats { // on the clock, so the heartbeats of other nodes arrive while this process is awake anyway
		m.beatAt = m.now.Add(HeartbeatInterval - time.Duration(m.now.UnixNano())%HeartbeatInterval)
	}
	m.next = m.beatAt
	for _, p := range m.close {
		if m.judge(p); p.watched && !p.absent {
			m.wakeBy(p.heard.Add(grace + min(m.cfg.DeadInterval, DefaultDeadInterval)))
		}
		for _, w := range p.ways {
			due := m.due(p, w)
			if !m.now.Before(due) {
				m.ask(p, w)
				due = m.due(p, w)
			}
			m.wakeBy(due)
		}
	}
	if beats {
		m.beat()
	}
	r := m.ready
	m.ready = Ready{}
	return r
}

// Next is when Ready has work, at the latest after an Interval. Ask after Ready.
func (m *Detector) Next() time.Time { return m.next }

func (m *Detector) wakeBy(at time.Time) {
	if at.Before(m.next) {
		m.next = at
	}
}

// beat sends the heartbeats, and counts the speakers that are heard.
func (m *Detector) beat() {
	side := 1 + m.members
	var silent []*peer
	for _, p := range m.close {
		if !p.bystander || p.alive || m.now.Before(p.wants) {
			m.send(p)
		} else if p.watched {
			silent = append(silent, p)
		}
		switch {
		case p.member && !p.alive:
			side--
		case !p.member && p.alive:
			side++
		}
	}
	for range min(len(silent), maxSilent) {
		m.turn = (m.turn + 1) % len(silent)
		m.send(silent[m.turn])
	}
	if side <= m.side || m.now.Sub(m.sideAt) > PartitionMemory || m.now.Sub(m.start) < joining {
		m.side, m.sideAt = side, m.now
	}
	m.close = slices.DeleteFunc(m.close, func(p *peer) bool { return !p.watched && !m.now.Before(p.wants) && p.alive == p.member })
}

func (m *Detector) send(p *peer) {
	m.befriend(p)
	if p.watched || m.now.Before(p.wants) {
		m.ready.Send = append(m.ready.Send, Heartbeat{Node: p.name, Clock: m.clock(), Echo: p.echo, Monitoring: p.watched})
	}
}

// judge brings up to date whether the speaker of a node is alive.
func (m *Detector) judge(p *peer) {
	silence := m.now.Sub(p.heard) - grace
	alive := silence < m.cfg.DeadInterval || p.member && !p.watched
	absent := !alive || p.watched && silence >= DefaultDeadInterval
	if alive != p.alive {
		p.changed = m.now
	}
	if alive != p.alive || absent != p.absent {
		m.ready.Changed, m.ready.Distant = m.ready.Changed || p.watched, true
	}
	p.alive, p.absent = alive, absent
}

func (m *Detector) overdue(p *peer) bool { return !p.heard.After(m.late) }

func (m *Detector) clock() uint64 { return m.cfg.Clock + uint64(m.now.Sub(m.start)) }

func (m *Detector) peer(name model.NodeName) *peer {
	if m.peers[name] == nil {
		m.peers[name] = &peer{name: name, absent: true}
	}
	return m.peers[name]
}

// befriend adds a node to those that exchange heartbeats with this one.
func (m *Detector) befriend(p *peer) {
	if i, found := slices.BinarySearchFunc(m.close, p, func(a, b *peer) int { return cmp.Compare(a.name, b.name) }); !found {
		m.close = slices.Insert(m.close, i, p)
	}
}

// Alive reports whether the speaker of a node lives, and since when. For a watched node its heartbeats decide, for
// other nodes memberlist does.
func (m *Detector) Alive(node model.NodeName) (since time.Time, alive bool) {
	if p := m.peers[node]; p != nil && p.alive {
		return p.changed, true
	}
	return time.Time{}, false
}

// Absent reports whether a speaker may have stopped. It is the opposite of Alive, without the patience of Config.DeadInterval.
func (m *Detector) Absent(node model.NodeName) bool {
	return m.peers[node] == nil || m.peers[node].absent
}

// Close lists the nodes whose speakers are alive and exchange heartbeats with this one, sorted.
func (m *Detector) Close() (nodes []model.NodeName) {
	for _, p := range m.close {
		if p.alive {
			nodes = append(nodes, p.name)
		}
	}
	return nodes
}

// Side returns the smallest number of speakers that were alive within the Memory, with this one. After a partition, it is
// the size of the side that this node was on.
func (m *Detector) Side() int { return m.side }

// View returns what the machine knows.
func (m *Detector) View() View {
	s := View{Isolated: len(m.close) > 0 && len(m.Close()) == 0}
	for _, l := range m.links {
		if l.Up && m.Deaf(l.Name) {
			s.IsolatedInterfaces = append(s.IsolatedInterfaces, l.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.peers)) {
		p := m.peers[name]
		n := PeerView{Node: name, Up: p.alive, Member: p.member, Monitored: p.watched}
		for _, w := range p.ways {
			if w.works() {
				n.Answers = append(n.Answers, w.Interface)
			}
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}
