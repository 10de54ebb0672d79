// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

const (
	defaultJoinTimeout  = 3 * time.Second
	defaultClaimTimeout = 2 * time.Second

	// wakeTimeout is how long a node that stood still waits for the table of
	// another one before it believes that it is cut off from all.
	wakeTimeout = 500 * time.Millisecond
	// joinGrace is how long a new node counts as alive after a message mentions it. The news that the node is
	// up may still be on the way.
	joinGrace = 350 * time.Millisecond
	// retakeInterval is how long a node waits before it takes the same group from a living node again. The
	// address must not flap while two nodes have different plans.
	retakeInterval = time.Minute
	// forgetAfter is how long a claim is kept on an address that is in no group.
	// Other nodes may learn of a Service earlier, and a Service that is created
	// again should find its owner.
	forgetAfter = time.Minute
)

// Machine decides what this node answers for. See the package comment.
//
// Inputs may be given in any order and as often as wanted; after one or more
// of them, Ready returns what is to be done.
type Machine struct {
	cfg   Config
	now   time.Time
	table *claims.Table
	self  claims.Record // what this node says of itself
	nodes map[lb.NodeName]*node
	peers []lb.NodeName // nodes that should have a speaker, sorted; nil: not told yet
	// lastGraceEnd is when the last joinGrace ends; zero: none is running.
	lastGraceEnd time.Time

	settled  bool      // this node knows the table, so it may claim and answer
	informed bool      // it has got the whole table of a settled node
	deadline time.Time // when it settles at the latest; zero: no limit yet
	asked    time.Time // for whole tables, last

	leaving, left bool // see Leave

	groups    map[netip.Addr]*group // by key; nil: not told yet
	sorted    []*group              // the same, by key
	addresses map[netip.Addr]*address
	moving    map[netip.Addr]*group // groups that this node hands over, by key
	unused    map[netip.Addr]time.Time

	// See improve.go.
	checkPreference bool      // a group may prefer another node
	spreading       bool      // nodes have come
	improveAt       time.Time // when to look for groups to move next
	spreadAt        time.Time // the same for spread
	balanceAt       time.Time // and for balance

	recent []change // in the table, the newest last; see News

	allChanged bool                // decide on all groups
	news       map[netip.Addr]bool // addresses whose claims are to be sent to all
	asks       []*group            // being handed over, whose successors are to be asked
	newSelf    bool                // the own record is to be sent
	ready      Ready
}

// node is what the heartbeats say of another node. What it says of itself is in
// the table.
type node struct {
	alive bool
	dead  bool // it was alive, and is not any more
	// graceUntil: the node counts as alive until then, although it is not heard.
	graceUntil time.Time
}

// group is what this node knows of the addresses of an announce.Group.
type group struct {
	announce.Group
	listed  bool          // in the newest plan; used by SetGroups only
	changed bool          // decide on it
	due     time.Time     // decide on it then; zero: when something changes
	ranked  []lb.NodeName // see ranking
	free    time.Time     // since when no node holds it; zero: one does

	// ineligibleSince is when this node saw that the holder is no candidate; zero: there is no such holder.
	// taken is the value of ineligibleSince when this node last took the group from such a holder.
	ineligibleSince, taken time.Time

	moveTo  lb.NodeName // where this node should move it to
	heard   lb.Move     // the last request to move it
	handing handOver
	// pinned: the group does not move when nodes join. This node took the group, or held it for long, while all
	// nodes were up.
	pinned bool
}

// address is what this node does for an address.
type address struct {
	group  *group // nil: in none any more
	answer Answer // without Interfaces: this node does not answer
}

// New makes a machine that knows nothing yet and answers for nothing.
func New(cfg Config) *Machine {
	if cfg.Self == "" {
		panic("ownership: Config.Self is empty")
	}
	cfg.JoinTimeout = cmp.Or(cfg.JoinTimeout, defaultJoinTimeout) + cfg.Patience
	cfg.ClaimTimeout = cmp.Or(cfg.ClaimTimeout, defaultClaimTimeout) + cfg.Patience
	cfg.FreezeLimit = cmp.Or(cfg.FreezeLimit, DefaultFreezeLimit) + cfg.Patience
	cfg.SpreadDelay = cmp.Or(cfg.SpreadDelay, DefaultSpreadDelay)
	return &Machine{
		cfg:       cfg,
		table:     claims.New(),
		self:      claims.Record{Node: cfg.Self},
		nodes:     map[lb.NodeName]*node{},
		addresses: map[netip.Addr]*address{},
		moving:    map[netip.Addr]*group{},
		unused:    map[netip.Addr]time.Time{},
		news:      map[netip.Addr]bool{},
	}
}

// Tick tells the time. It is the first input of all, and then due at least
// every TickInterval; call it before other inputs too if time may have passed.
func (m *Machine) Tick(now time.Time) {
	last := m.now
	m.now = now
	if last.IsZero() {
		// A version that is higher than those of this node's former lives, if
		// the clock is right. If it is not, the others will say so.
		m.self.Version = uint64(max(0, now.UnixMilli()))
		m.publish()
		return
	}
	if m.settled && elapsed(last, now) >= m.cfg.FreezeLimit && m.othersAlive() {
		m.unsettle(wakeTimeout + m.cfg.Patience)
	}
	m.trySettle()
	if !m.lastGraceEnd.IsZero() && !now.Before(m.lastGraceEnd) {
		m.lastGraceEnd, m.allChanged = time.Time{}, true
	}
	m.forgetUnused()
	m.improve()
}

// Lease is until when this node may answer without another Tick. Later, the others may have declared it dead.
func (m *Machine) Lease() time.Time { return m.now.Add(m.cfg.FreezeLimit) }

// Next is when Tick is wanted before the TickInterval is over; the zero time
// means that it is not. Ask after Ready.
func (m *Machine) Next() time.Time {
	var next time.Time
	for _, g := range m.moving { // the least of all, whatever the order
		if next.IsZero() || g.due.Before(next) {
			next = g.due
		}
	}
	return next
}

// elapsed measures by the clock on the wall too: the monotonic clock stands
// still while a virtual machine is suspended.
func elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}

// Leave gives everything away and claims nothing any more. Go on as before
// until Left.
func (m *Machine) Leave() {
	m.leaving = true
	m.allChanged = true
}

// Left reports whether nothing is left to give away after Leave: everything has
// another owner, or the time for it is over. Ask after Ready.
func (m *Machine) Left() bool { return m.left }

// publish makes a new version of what this node says of itself.
func (m *Machine) publish() {
	m.self.Ready = m.groups != nil && m.self.Interfaces != nil && !m.left
	m.self.Settled = m.settled
	m.self.Version++
	m.table.MergeRecord(m.self)
	m.note(change{node: m.cfg.Self})
	m.newSelf = true
	m.allChanged = true
}

// lives reports whether a node is alive, as far as this one knows.
func (m *Machine) lives(name lb.NodeName) bool {
	if name == m.cfg.Self {
		return true
	}
	n := m.nodes[name]
	return n != nil && (n.alive || m.now.Before(n.graceUntil))
}

func (m *Machine) othersAlive() bool {
	for _, n := range m.nodes {
		if n.alive {
			return true
		}
	}
	return false
}
