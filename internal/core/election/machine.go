// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Machine.patience is added to the first three of these times.
const (
	// joinTimeout is how long a speaker that starts waits for the table (rule 8).
	joinTimeout = 3 * time.Second
	// claimTimeout is how long the first node has to claim a new address: it may not know the Service yet.
	claimTimeout = 2 * time.Second
	// freezeLimit is the gap between two Ticks after which the others may have taken over: it may begin just before a heartbeat.
	freezeLimit = 200 * time.Millisecond
	// syncTimeout is how long a speaker that was away waits for the table (rule 8).
	syncTimeout = time.Second
	// joinLimit is how long a speaker that starts waits at most while other speakers start.
	joinLimit = 15 * time.Second
	// coldLimit is how long after its start a speaker still takes missing speakers for a cold start.
	coldLimit = 10 * time.Minute

	// mostWork bounds Machine.work in one Ready, so that heartbeats go on. That takes about 10 ms.
	mostWork = 15_000
	// A review takes reviewPause for each reviewBatch groups.
	reviewBatch = 250
	reviewPause = 25 * time.Millisecond
)

// Machine decides what this node answers for. Call Tick first, then other inputs in any order, then Ready. One
// goroutine owns a Machine.
type Machine struct {
	cfg      Config
	patience time.Duration // how much longer than by default a node may be silent
	now      time.Time
	members  *liveness.Detector
	table    *replication.Table
	self     replication.NodeRecord
	place    place
	links    []link // nil until SetInterfaces

	plan      Plan
	planned   time.Time // when the first plan came; zero: not yet
	groups    []*group  // by key
	addresses map[netip.Addr]*group
	unused    map[netip.Addr]time.Time  // claims on addresses of no group, and when they were last seen
	ring      ring                      // of the speakers
	departed  time.Time                 // when a speaker left the plan last
	peers     map[l2.MAC]model.NodeName // the other nodes
	noted     uint64                    // the layout that peers is of
	networks  networks
	reaches   map[kind]*reach
	layout    uint64 // counts the changes of the ring, and of the addresses of its nodes
	watched   map[model.NodeName][]liveness.Path
	// bystanders are watched only to find out whether they have failed together with others.
	bystanders map[model.NodeName]bool

	settled        time.Time        // when this node got the table; zero: not yet
	woke           time.Time        // when it went on after it stood still; zero: the table is up to date
	still          []model.NodeName // see stoodStill
	lease          time.Time
	cold           bool      // some speakers were never heard of since this one started
	arrived        time.Time // when a speaker was last heard of for the first time
	stopped, going bool      // see Stop

	all, distant bool                   // something has changed at this node or one that it watches, or at another one: see review
	reviewed     time.Time              // when the last review is over
	agenda       pace.TimerHeap[*group] // by group.due, counted from planned; a group may also be there for former times
	work         int                    // in this Ready: about how many nodes were looked at
	pass         uint64                 // counts the calls of decideAll
	rewatch      bool
	rewant       bool
	probing      bool      // see Probing
	looked       time.Time // of the last SetResponderState
	tidied       time.Time
	wanted       l2.Desired // of the last Ready that had one, without the addresses
	status       Status
	late         bool             // the status leaves out a speaker that is late
	failed       []model.NodeName // unreachable, and not because they were stopped

	parts, applied uint64   // versions of Parts: the last one, and that of the rules
	reparts        bool     // a role has changed
	laid           uint64   // the layout that the last Parts are of
	preparing      []*group // wait for SetRulesApplied

	news    map[model.NodeName]*replication.Message // to send, by receiver; the empty name stands for all
	outbox  outbox
	repairs map[model.NodeName]repair
	ready   Ready
}

// New makes a machine that does nothing until it has a plan and links.
func New(cfg Config) *Machine {
	if cfg.Self == "" {
		panic("ownership: Config.Self is empty")
	}
	return &Machine{
		cfg: cfg, patience: max(0, cfg.Liveness.DeadInterval-liveness.DefaultDeadInterval), members: liveness.New(cfg.Liveness),
		table: replication.NewTable(), self: replication.NodeRecord{Node: cfg.Self}, place: placeOf(cfg.Self), cold: true, outbox: newOutbox(), networks: networks{},
		unused: map[netip.Addr]time.Time{}, news: map[model.NodeName]*replication.Message{}, repairs: map[model.NodeName]repair{},
	}
}

// Tick tells the time.
func (m *Machine) Tick(now time.Time) {
	// The clock on the wall counts, too: the monotonic clock stands still while a virtual machine is suspended.
	pause := max(now.Sub(m.now), now.Round(0).Sub(m.now.Round(0))) - m.patience
	if pause >= freezeLimit && !m.settled.IsZero() && !m.members.Alone() {
		m.woke, m.still = now, nil
		for i := range m.links {
			if m.links[i].away = now; !m.links[i].deaf.IsZero() {
				m.links[i].deaf = now
			}
		}
	}
	if m.now = now; !m.woke.IsZero() && now.Sub(m.woke) >= syncTimeout {
		m.woke, m.all = time.Time{}, true
		m.doubt("")
	}
	m.members.Tick(now)
}

// Lease returns until when this node may answer without another Tick. Ask after Ready.
func (m *Machine) Lease() time.Time { return m.lease }

// Next returns when Ready has work, at the latest after liveness.HeartbeatInterval. Ask after Ready.
func (m *Machine) Next() time.Time {
	if !m.running() {
		return m.now.Add(liveness.HeartbeatInterval)
	}
	if due, _, ok := m.agenda.Peek(); ok {
		return pace.Earlier(m.members.Next(), m.planned.Add(due))
	}
	return m.members.Next()
}

// SetMember tells what memberlist says of the speaker of a node.
func (m *Machine) SetMember(node model.NodeName, member bool) { m.members.SetMember(node, member) }

// SetUnhealthy tells whether kube-proxy has stopped working on this node.
func (m *Machine) SetUnhealthy(sick bool) {
	if m.self.Unhealthy != sick {
		m.self.Unhealthy, m.all = sick, true
	}
}

// Stop ends the work of this speaker; go on as before until Done. If the node is going, the speaker first hands over
// its addresses. Otherwise they stay with the node, and other nodes stand in.
func (m *Machine) Stop(going bool) { m.stopped, m.going, m.all = true, going, true }

// Done reports whether the speaker may end: it has looked at all its groups, and offers none. Ask after Ready.
func (m *Machine) Done() bool {
	offers := func(g *group) bool { return !g.offered.IsZero() }
	return m.stopped && m.work < mostWork && !m.NeedsResponderState() && !slices.ContainsFunc(m.groups, offers)
}

func (m *Machine) running() bool { return !m.planned.IsZero() && m.links != nil }

// Ready returns the work that is due.
func (m *Machine) Ready() Ready {
	if m.woke.IsZero() {
		m.lease = m.now.Add(freezeLimit + m.patience)
	}
	if !m.running() {
		return Ready{}
	}
	var beats []liveness.Heartbeat
	m.work = 0
	for again := true; again; { // a node that is watched for the first time is asked at once
		r := m.members.Ready()
		beats, m.all, m.distant = append(beats, r.Send...), m.all || r.Changed, m.distant || r.Distant
		m.ask(r.Ask)
		m.settle()
		m.publish()
		if again = m.decideAll(); again {
			m.watch()
		}
	}
	m.tidy()
	m.want()
	m.tellParts()
	m.send(beats)
	r := m.ready
	m.ready = Ready{}
	return r
}

// decideAll brings the groups up to date that are due, and reports whether the nodes to watch may have changed.
func (m *Machine) decideAll() bool {
	if m.pass++; m.all || m.distant && !m.now.Before(m.reviewed) {
		m.review()
	}
	for due, g, ok := m.agenda.Peek(); ok && m.work < mostWork && due <= m.now.Sub(m.planned); due, g, ok = m.agenda.Peek() {
		if m.agenda.Pop(); !g.due.IsZero() && !m.now.Before(g.due) && m.addresses[g.Key] == g {
			m.decide(g)
		}
	}
	return m.rewatch
}

// review makes all groups due that are not remote, because a node has changed. Those that this node owns or watches come first.
// The others are spread over time: in a large cluster, some node changes all the time.
func (m *Machine) review() {
	m.all, m.distant, m.rewatch = false, false, true
	m.reviewed = m.now.Add(time.Duration(len(m.groups)/reviewBatch) * reviewPause)
	if m.settled.IsZero() {
		return
	}
	for i, g := range m.groups {
		switch {
		case g.remote && m.work < mostWork/2 && m.beyond(g): // the other half is for the groups that come first
		case g.watched != "" || m.claim(g).Owner == m.cfg.Self:
			m.at(g, m.planned)
		default:
			m.at(g, m.now.Add(time.Duration(i/reviewBatch)*reviewPause))
		}
	}
}

// settle ends the wait for the table when it is over, or when the whole cluster starts: then nobody has one. While speakers
// keep coming it waits on, because the addresses of those that come late would have to move.
func (m *Machine) settle() {
	if !m.settled.IsZero() {
		return
	}
	waits := m.now.Sub(m.planned) < joinTimeout+m.patience || m.now.Sub(m.arrived) < joinTimeout && m.now.Sub(m.planned) < joinLimit && m.missing()
	for node := range m.plan.Speakers { // in any order
		if waits && (!m.alive(node) || m.table.Record(node).Stage != replication.StageJoining) {
			return
		}
	}
	m.settled, m.all = m.now, true
	m.doubt("")
}

// synced takes the proof that a node had the same table as this one, after a certain time.
func (m *Machine) synced(node model.NodeName, after time.Time) {
	if m.table.Record(node).Stage != replication.StageReady {
		return
	}
	cutOff := func(w liveness.Path) bool { return w.Beats && w.Down } // so its table may be as old as this one
	if (m.settled.IsZero() || !m.woke.IsZero() && !after.Before(m.woke)) && !slices.ContainsFunc(m.ways(node), cutOff) {
		m.settled, m.woke, m.all = cmp.Or(m.settled, m.now), time.Time{}, true
	}
	for i := range m.links {
		if l := &m.links[i]; !after.Before(l.deaf) {
			l.deaf = time.Time{}
		}
	}
}

// stoodStill takes the word of a node that it has stood still, too. If all that this node watches have, none has taken over.
func (m *Machine) stoodStill(node model.NodeName, after time.Time) {
	if _, watched := m.watched[node]; watched && !m.woke.IsZero() && !after.Before(m.woke) && !slices.Contains(m.still, node) {
		m.still = slices.DeleteFunc(append(m.still, node), func(n model.NodeName) bool { return m.watched[n] == nil })
		if len(m.still) >= len(m.watched) {
			m.woke, m.all = time.Time{}, true
		}
	}
}

// doubt is called when no other speaker has confirmed the table after this node was away, from one link or from all. A speaker
// behind a firewall may have taken over meanwhile, so this node asks the network first (rule 5).
func (m *Machine) doubt(link string) {
	for _, g := range m.groups {
		c := m.claim(g)
		if c.Owner != m.cfg.Self {
			continue
		}
		m.locate(g)
		if links := m.ownLinks(g); (link == "" || slices.Contains(links, link)) && m.members.Unheard(links, "") {
			m.write(g, c, func(netip.Addr) bool { return false })
		}
	}
}

// watch tells members whom to watch: the neighbours in the ring on each network, so that each node is watched and knows whether its
// links work, the owners that this node is an heir of, and the former owners of its own groups. A node that hears no speaker is the heir of all. It watches them in turn.
func (m *Machine) watch() {
	nodes, bystanders := map[model.NodeName][]liveness.Path{}, map[model.NodeName]bool{}
	add := func(node model.NodeName) {
		if _, known := nodes[node]; !known && node != "" {
			nodes[node] = m.ways(node)
		}
	}
	for _, own := range m.self.Interfaces {
		found := 0
		for node := range m.ring.around(m.cfg.Self) {
			if r := m.table.Record(node); r.Version == 0 || own.Shares(&r) {
				if add(node); found == maxHeirs-1 {
					break
				}
				found++
			}
		}
	}
	least := maxHeirs
	if m.members.Shaken() { // it may be the heir of nodes that it takes for alive, or wait for heirs that are dead
		least = maxWatched
	}
	survivors := 0
	for node := range m.ring.around(m.cfg.Self) {
		if len(nodes)+survivors >= least {
			break
		}
		switch _, known := nodes[node]; {
		case known || len(nodes) < maxHeirs:
			add(node)
		case m.members.Survived(node):
			survivors++
		default:
			add(node)
			bystanders[node] = true
		}
	}
	var standing, silent []model.NodeName
	for _, g := range m.groups {
		if g.watched == "" {
			continue
		}
		delete(bystanders, g.watched)
		if m.watched[g.watched] != nil || m.alive(g.watched) {
			add(g.watched)
		} else {
			silent = append(silent, g.watched)
		}
		if len(g.answers) > 0 {
			standing = append(standing, g.watched)
		}
	}
	room := least + maxWatched - maxHeirs - len(slices.DeleteFunc(slices.Collect(maps.Keys(nodes)), m.alive))
	for limit := len(nodes) + room; len(silent) > 0 && len(nodes) < limit; silent = silent[1:] {
		add(silent[0])
	}
	for _, node := range m.formerOwners() {
		delete(bystanders, node)
		add(node)
	}
	m.members.Watch(nodes, slices.Sorted(maps.Keys(bystanders))...)
	m.watched, m.bystanders, m.rewatch = nodes, bystanders, false
	m.report(slices.Compact(slices.Sorted(slices.Values(standing))))
	m.notePeers(slices.Sorted(maps.Keys(nodes)))
}

// report brings the Status up to date. A node that is cut off, or has stood still, says nothing new of the others. Speakers that are
// only late are no news: on a busy host they are all the time, and each report makes work for all nodes.
func (m *Machine) report(standing []model.NodeName) {
	m.late = false
	late := func(node model.NodeName) bool {
		is := m.members.Late(node) && m.table.Record(node).Stage == replication.StageReady
		m.late = m.late || is
		return is
	}
	s := Status{Synced: !m.settled.IsZero(), ColdStart: m.isCold(), Unreachable: m.status.Unreachable, ProxyingFor: slices.DeleteFunc(standing, late)}
	if !m.members.CutOff() && m.woke.IsZero() {
		s.Unreachable = slices.DeleteFunc(m.ring.nearest(m.cfg.Self, announce.ReportedPeers), func(n model.NodeName) bool { return m.alive(n) || late(n) })
		slices.Sort(s.Unreachable)
	}
	for _, l := range m.self.Interfaces {
		if !l.Up {
			s.DownInterfaces = append(s.DownInterfaces, l.Name)
		}
	}
	failed := slices.DeleteFunc(slices.Clone(s.Unreachable), func(n model.NodeName) bool { return m.table.Record(n).Stage == replication.StageStopped })
	m.ready.Alarm = m.ready.Alarm || !slices.Equal(failed, m.failed) && !m.members.Shaken() // else one report tells of all, a little later
	m.ready.Changed = m.ready.Changed || s.Synced != m.status.Synced || !slices.Equal(s.Unreachable, m.status.Unreachable) ||
		!slices.Equal(s.ProxyingFor, m.status.ProxyingFor) || !slices.Equal(s.DownInterfaces, m.status.DownInterfaces) || s.ColdStart != m.status.ColdStart
	m.status, m.failed = s, failed
}

// want puts all answers into Ready, if one has changed.
func (m *Machine) want() {
	if !m.rewant {
		return
	}
	w, count := m.wanted, 0
	for _, g := range m.groups {
		count += len(g.answers)
	}
	w.VIPs = slices.Grow(w.VIPs, count) // else this loop would spend most of its time collecting garbage
	for _, g := range m.groups {
		w.VIPs = append(w.VIPs, g.answers...)
	}
	m.probing = slices.ContainsFunc(w.VIPs, probed)
	m.ready.Responder, m.rewant = &w, false
}

func probed(a l2.VIP) bool { return a.Probe != l2.NoProbe }

func (m *Machine) alive(node model.NodeName) bool {
	_, alive := m.members.Alive(node)
	return alive || node == m.cfg.Self
}

// Status returns what this node has to say of the others. Callers must not change it.
func (m *Machine) Status() Status { return m.status }

// Interfaces returns the links of this node, as it tells them to the others. Callers must not change them.
func (m *Machine) Interfaces() []replication.Interface { return m.table.Record(m.cfg.Self).Interfaces }

// Liveness returns what this node knows of the others.
func (m *Machine) Liveness() liveness.View { return m.members.View() }

// Claims returns the table of claims, by address.
func (m *Machine) Claims() []replication.Claim { return m.table.Claims() }
