// SPDX-License-Identifier: Apache-2.0

package election

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// forgetAfter is how long a claim is kept on an address that is in no group. Other nodes may learn of a Service earlier,
// and a Service that is created again should find its owner.
const forgetAfter = time.Minute

// group is what this node knows of an announce.Group.
type group struct {
	*announce.Group
	rings   []ring     // see ringsOf
	near    []bool     // for each address; see locate
	due     time.Time  // decide on it then; zero: when something changes
	renewed time.Time  // when all its Services were new last
	former  uint64     // a Service that has left the group, while others stay
	moved   model.Move // the last request to move it that was fulfilled

	answers []l2.VIP
	round   uint64            // see l2.VIP
	held    replication.Claim // under which this node answers by itself; zero: it does not

	role     role
	prepared prepared

	// As the owner:
	taken, kept       time.Time      // when this node took the group, and when it last kept it against another claim
	from              model.NodeName // the former owner, or the node that this one has kept the group against
	told              time.Time      // when it was told of that last
	offered, repeated time.Time      // when this node began to offer the group, and when it did so last; zero: it does not
	retry             time.Time      // no offer before then
	pause             time.Duration  // between the last offers and retry

	// As another node:
	waits    bool // it is in Machine.preparing
	heir     bool // of the owner that it watches
	remote   bool // the owner was beyond the reach of this node at the last decision
	owner    place
	reach    *reach
	layout   uint64         // that reach is of
	watched  model.NodeName // the owner, if this node is an heir or its neighbour
	learnt   time.Time      // since when
	waiting  time.Time      // since when the speaker of the owner is away, or there is no owner
	unlinked time.Time      // since when the owner says that its link is down
	outdated time.Time      // when the plan changed so that the claim does not fit; zero: it has not
	lostTo   model.NodeName // took the group from this node, and was not heard since: so it is not gone, whatever its kernel seems to do
	trial    time.Time      // until then, lostTo may be alive only because memberlist says so
}

// all lists the addresses of a group, and its key, which no advertisement may cover.
func (g *group) all() []netip.Addr {
	if g.Has(g.Key) {
		return g.Addresses
	}
	return append([]netip.Addr{g.Key}, g.Addresses...)
}

// nodes returns the nodes of the rings.
func (g *group) nodes(yield func(model.NodeName) bool) {
	for _, r := range g.rings {
		for _, p := range r {
			if !yield(p.node) {
				return
			}
		}
	}
}

// fits reports whether a claim is right for the plan of this node.
func (g *group) fits(c replication.Claim) bool {
	_, candidate := g.Candidate(c.Owner)
	if c.NoCandidates {
		candidate = len(g.Candidates) == 0
	}
	return c.Owner == "" || candidate && (slices.Contains(g.IDs, c.ServiceID) || c.ServiceID == g.former)
}

// SetPlan gives the newest plan, which must not change afterwards. Only groups that have changed are decided again.
func (m *Machine) SetPlan(p Plan) {
	first, before := m.planned.IsZero(), m.groups
	if first {
		m.planned, m.addresses = m.now, make(map[netip.Addr]*group, len(p.Groups))
	}
	if slices.ContainsFunc(m.ring, func(o place) bool { _, stays := p.Speakers[o.node]; return !stays && o.node != m.cfg.Self }) {
		m.departed = m.now
	}
	nodes := first || !maps.Equal(p.Speakers, m.plan.Speakers) || !slices.Equal(p.Nodes, m.plan.Nodes)
	m.plan, m.groups, m.rewatch = p, make([]*group, len(p.Groups)), true
	var differences announce.GroupComparer
	for i := range p.Groups {
		next := &p.Groups[i]
		for ; len(before) > 0 && before[0].Key.Less(next.Key); before = before[1:] {
			m.remove(before[0])
		}
		if len(before) > 0 && before[0].Key == next.Key {
			m.groups[i], before = before[0], before[1:]
		} else {
			m.groups[i] = &group{}
		}
		g := m.groups[i]
		changed := g.Group == nil || differences.Differ(g.Group, next)
		if changed {
			m.change(g, next, first)
		}
		if g.Group, g.reach = next, nil; changed || nodes {
			g.rings = nil
		}
	}
	m.shareRings()
	for _, g := range before {
		m.remove(g)
	}
	if nodes {
		m.setNodes()
	}
}

// shareRings gives rings to the groups that have none. Groups with the same list of candidates share them, also with groups of former plans.
func (m *Machine) shareRings() {
	m.reaches = map[kind]*reach{}
	rings := map[*announce.Candidate][]ring{}
	for _, g := range m.groups {
		if g.rings != nil {
			rings[&g.Candidates[0]] = g.rings
		}
	}
	for _, g := range m.groups {
		if g.rings != nil || len(g.Candidates) == 0 {
			continue
		}
		if _, known := rings[&g.Candidates[0]]; !known {
			rings[&g.Candidates[0]] = m.ringsOf(g.Candidates)
		}
		g.rings = rings[&g.Candidates[0]]
	}
}

// change follows a group that is new, or differs from the last plan.
func (m *Machine) change(g *group, next *announce.Group, first bool) {
	fitted, stays := true, false
	if g.Group != nil {
		c := m.claim(g)
		if fitted = g.fits(c); fitted {
			g.former = c.ServiceID
		}
		stays = slices.ContainsFunc(next.IDs, func(id uint64) bool { return slices.Contains(g.IDs, id) })
		m.release(g, func(ip netip.Addr) bool { return ip != next.Key && !next.Has(ip) })
	}
	if g.Group = next; !first && !stays {
		g.renewed, g.former = m.now, 0
	}
	// Only a change counts. A node that cannot reach the API server sees none, so it takes nothing for its old plan.
	if !first && fitted && !g.fits(m.claim(g)) {
		g.outdated = m.now
	}
	for _, ip := range g.all() {
		m.addresses[ip] = g
		m.table.CountClaim(ip, true)
		delete(m.unused, ip)
	}
	m.at(g, m.now)
}

// remove follows a group that is no longer in the plan.
func (m *Machine) remove(g *group) {
	m.release(g, func(netip.Addr) bool { return true })
	m.rewant = true
}

// release notes that addresses have left a group. Another group may have them already.
func (m *Machine) release(g *group, leaves func(netip.Addr) bool) {
	for _, ip := range g.all() {
		if leaves(ip) && m.addresses[ip] == g {
			delete(m.addresses, ip)
			m.table.CountClaim(ip, false)
			m.unused[ip] = m.now
		}
	}
}

// setNodes follows the nodes and speakers of a new plan.
func (m *Machine) setNodes() {
	m.ring, m.all, m.layout = append(m.ring[:0], m.place), true, m.layout+1
	for node := range m.plan.Speakers { // sorted below
		m.ring = append(m.ring, placeOf(node))
	}
	slices.SortFunc(m.ring, place.compare)
	for _, r := range m.table.Records() {
		if !m.belongs(r.Node) {
			m.replaceNetworks(&r, &replication.NodeRecord{})
			m.table.ForgetRecord(r.Node)
			delete(m.repairs, r.Node)
		}
	}
}

func (m *Machine) belongs(node model.NodeName) bool {
	_, found := slices.BinarySearch(m.plan.Nodes, node)
	return found || node == m.cfg.Self
}

// missing reports whether there is a speaker that this node has never heard of.
func (m *Machine) missing() bool {
	return slices.ContainsFunc(m.ring, func(p place) bool { return p.node != m.cfg.Self && m.table.Record(p.node).Version == 0 })
}

// isCold reports whether the cluster still starts.
func (m *Machine) isCold() bool {
	m.cold = m.cold && m.missing() && m.now.Sub(m.planned) < coldLimit
	return m.cold
}

// tidy forgets what is over, once a second.
func (m *Machine) tidy() {
	if m.now.Sub(m.tidied) < time.Second {
		return
	}
	m.tidied = m.now
	if m.late || m.status.ColdStart != m.isCold() || m.members.Shaken() {
		m.watch()
	}
	for ip, since := range m.unused { // in any order
		if m.now.Sub(since) >= forgetAfter {
			delete(m.unused, ip)
			m.table.Forget(ip)
		}
	}
}

// claim returns the claim that counts for a group: the one on its key. Those on other addresses count when groups were
// joined. Without any, the owner that the Service names has a claim of epoch 0.
func (m *Machine) claim(g *group) replication.Claim {
	c := m.table.Claim(g.Key)
	for i := 0; c.Owner == "" && i < len(g.Addresses); i++ {
		if other := m.table.Claim(g.Addresses[i]); other.Owner != "" {
			c = other
		}
	}
	if c.Epoch == 0 && g.Owner != "" {
		c.Owner, c.ServiceID, c.Announced = g.Owner, g.IDs[0], true
	}
	return c
}

// announced reports whether the last owner has announced an address for a Service of the group.
func (m *Machine) announced(g *group, ip netip.Addr) bool {
	c, old := m.table.Claim(ip), !slices.Contains(g.Tentative, ip)
	if c.Epoch == 0 {
		return old && g.Owner != ""
	}
	return c.Announced && (old || slices.Contains(g.IDs, c.ServiceID))
}

// Probing reports whether this node asks the network for an address before it announces it.
func (m *Machine) Probing() bool { return m.probing }

// NeedsResponderState reports whether it is time for SetResponderState.
func (m *Machine) NeedsResponderState() bool {
	return m.probing && m.now.Sub(m.looked) >= 2*liveness.HeartbeatInterval
}

// SetResponderState tells which addresses this node has announced by now: their next owners need not probe them. If a node whose speaker
// is not heard answers the probes, the address is left to it (rule 5).
func (m *Machine) SetResponderState(s l2.State) {
	m.looked = m.now
	for _, other := range s.Conflicts {
		g, c := m.addresses[other.Address], m.table.Claim(other.Address)
		if node := m.peers[other.MAC]; g != nil && c.Owner == m.cfg.Self && !c.Announced && node != "" && !m.alive(node) {
			m.write(g, replication.Claim{Owner: node, ServiceID: c.ServiceID}, func(netip.Addr) bool { return true })
			g.held = replication.Claim{}
			m.at(g, m.now)
		}
	}
	for _, a := range s.Addresses {
		g, c := m.addresses[a.IP], m.table.Claim(a.IP)
		if g == nil || len(a.Interfaces) == 0 || a.Contested {
			continue
		}
		if g.held.Owner != "" && c.Owner != m.cfg.Self {
			g.held.Announced = true // another claim has won meanwhile: see contest
		}
		if c.Owner != m.cfg.Self || c.Announced {
			continue
		}
		c.Epoch, c.Announced = c.Epoch+1, true
		m.tell(c)
		if key := m.table.Claim(g.Key); !g.Has(g.Key) && key.Owner == m.cfg.Self {
			key.Epoch, key.Announced = key.Epoch+1, true
			m.tell(key)
		}
		m.at(g, m.now)
	}
}

// at makes the machine decide on a group again, at that time or earlier.
func (m *Machine) at(g *group, due time.Time) {
	if g.due.IsZero() || due.Before(g.due) {
		g.due = due
		m.agenda.Add(due.Sub(m.planned), g)
	}
}
