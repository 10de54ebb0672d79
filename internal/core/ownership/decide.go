// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
)

const (
	// turnTime is how long the first heir has to take a group from an owner that is gone (see turn), and how long a node has to
	// take an offer. Machine.patience is added.
	turnTime = 300 * time.Millisecond
	// An owner makes so many offers, each for a second at most, and then none for retryOffer; if it could stay, twice
	// as long each time. It repeats an offer, because the offer or the claim of the successor may be lost.
	offers        = 3
	retryOffer    = time.Second
	maxRetryOffer = time.Minute
	repeatOffer   = 20 * time.Millisecond
	// warmDelay is how long a node must be alive before an owner that could stay offers it a group. The node may not reach all
	// Pods yet: the kernel repeats ARP requests, and kube-proxy makes rules, once a second.
	warmDelay = 2 * time.Second
	// replaceLimit is Config.StandInLimit for a node that has no speaker Pod. A DaemonSet replaces a Pod sooner.
	replaceLimit = 10 * time.Second
)

// decide brings one group up to date.
func (m *Machine) decide(g *group) {
	if g.due = (time.Time{}); slices.ContainsFunc(g.answers, probed) && !m.looked.Equal(m.now) {
		// The probes may have ended, and then the group has clients. So first ask for SetState.
		m.looked = time.Time{}
		m.at(g, m.now.Add(time.Nanosecond))
		return
	}
	watched, c := g.watched, m.claim(g)
	g.watched, g.remote = "", false
	m.work += 12
	m.locate(g)
	if g.fits(c) {
		g.outdated = time.Time{}
	} else if m.now.Sub(g.renewed) < members.Memory { // the claim may arrive after the plan
		g.outdated = cmp.Or(g.outdated, m.now)
	}
	if m.now.Before(g.trial) {
		m.at(g, g.trial)
	} else if m.alive(g.lostTo) {
		g.lostTo = ""
	}
	if c.Node == g.Move.To {
		g.moved = g.Move
	}
	var answers []l2.Address
	switch {
	case m.settled.IsZero() || m.stopped && !m.going:
		g.offered = time.Time{}
	case c.Node == m.cfg.Self:
		g.waiting = time.Time{}
		answers = m.hold(g, c)
	case c.Offered == m.cfg.Self && m.woke.IsZero() && slices.Contains(g.IDs, c.Service) && m.can(g, m.cfg.Self, claims.Settled):
		if m.prepare(g, c) {
			answers = m.take(g, c, offered, false)
		} else { // it stays an heir
			answers = m.follow(g, c, watched)
		}
	case g.held.Node != "":
		answers = m.contest(g, c)
	case c.Node == "":
		answers = m.elect(g, c)
	default:
		g.offered = time.Time{}
		answers = m.follow(g, c, watched)
	}
	// A former owner that is back may still answer, and repairs may take long. If the group has moved on, its new owner does not know of that node.
	if since, alive := m.members.Alive(g.from); alive && since.After(g.told) {
		g.told = since
		m.tellGroup(g.from, g)
	}
	if !slices.Equal(answers, g.answers) {
		m.rewatch = m.rewatch || g.watched != ""
		g.answers, m.rewant = answers, true
	}
	m.rewatch = m.rewatch || watched != g.watched
	m.cast(g)
}

// elect gives a group without an owner to the first node that can take it (rule 1).
func (m *Machine) elect(g *group, c claims.Claim) []l2.Address {
	if !m.can(g, m.cfg.Self, claims.Settled) || !m.woke.IsZero() {
		g.waiting = time.Time{}
		return nil
	}
	g.waiting = cmp.Or(g.waiting, m.now)
	turn, order := m.informed(g.waiting), m.order(g)
	for other := range g.nodes {
		if m.alive(other) && order(other, m.cfg.Self) < 0 && m.can(g, other, claims.Planned) { // the cheapest test first
			if turn = turn.Add(claimTimeout + m.patience); turn.After(m.now) {
				m.at(g, turn)
				return nil
			}
		}
	}
	return m.take(g, c, "", false)
}

// follow watches the owner of a group if this node is an heir. It stands in, or takes over (rules 2 to 5).
func (m *Machine) follow(g *group, c claims.Claim, watched lb.NodeName) []l2.Address {
	if g.owner.node != c.Node {
		g.owner = placeOf(c.Node)
	}
	g.remote = c.Offered != m.cfg.Self && g.lostTo == "" && m.beyond(g)
	if g.remote || !m.can(g, m.cfg.Self, claims.Settled) && m.neighbour(g, c.Node) != m.cfg.Self {
		return nil // the search for heirs may be long
	}
	heirs := m.heirs(g, c.Node)
	heir := slices.Contains(heirs, m.cfg.Self)
	if !heir && (len(heirs) > 0 || m.neighbour(g, c.Node) != m.cfg.Self) {
		return nil
	}
	if watched != c.Node || heir != g.heir {
		g.learnt, g.waiting, g.unlinked = m.now, time.Time{}, time.Time{}
	}
	g.watched, g.heir = c.Node, heir
	since, why, unsure := m.vacant(g, c)
	if since.IsZero() || !m.woke.IsZero() {
		return nil
	}
	slices.SortFunc(heirs, m.order(g))
	place := max(0, slices.Index(heirs, m.cfg.Self))
	if turn := since.Add(m.turn(place)); m.now.Before(turn) {
		if m.at(g, turn); place == 0 && unsure && !g.waiting.IsZero() {
			return m.standIn(g, c.Node)
		}
	} else if heir {
		return m.take(g, c, why, unsure)
	}
	return nil
}

// turn returns how long an heir waits that has so many others before it. The first one has the most time. The later ones are
// needed only when several nodes fail together. If two of them then take a group at once, it moves once more within milliseconds.
func (m *Machine) turn(place int) time.Duration {
	if place == 0 {
		return 0
	}
	return (turnTime + m.patience) * time.Duration(2+place) / 3
}

// standIn returns the answers that the owner of a group would give.
func (m *Machine) standIn(g *group, owner lb.NodeName) (out []l2.Address) {
	for i, ip := range g.Addresses {
		theirs, ours := m.linksFor(g, i, owner), m.linksFor(g, i, m.cfg.Self)
		for j, own := range m.self.Links {
			var mac l2.MAC
			if k := slices.IndexFunc(theirs, own.Meets); k >= 0 {
				mac = theirs[k].MAC
			} else if slices.ContainsFunc(ours, own.Meets) {
				mac, _ = m.members.Kernel(owner, own.Name)
			}
			if own.Up && mac != (l2.MAC{}) && m.announced(g, ip) {
				out = append(out, l2.Address{IP: ip, Link: m.links[j].l2(), StandIn: mac})
			}
		}
	}
	return out
}

// vacant returns from when on the heirs may take a group from its owner, or the zero time. If it is unsure, a speaker
// that is not heard may answer for the group.
func (m *Machine) vacant(g *group, c claims.Claim) (since time.Time, why Cause, unsure bool) {
	record, alive, gone := m.table.Record(c.Node), m.alive(c.Node), m.members.Gone(c.Node, m.ownLinks(g))
	suits, up := m.linked(g, c.Node)
	speaks := !m.members.Absent(c.Node) && record.Stage == claims.Settled
	switch {
	case !gone.IsZero() && g.lostTo != c.Node && !(speaks && up): // an owner that hears others is as right as this node
		if again := g.learnt.Add(turnTime); again.After(gone) {
			gone = again // a claim may arrive before the heartbeats of its node do, when a partition ends
		}
		return gone, kernel, record.Version == 0 || m.members.CutOff() || m.members.Unheard(m.ownLinks(g), c.Node)
	case !g.outdated.IsZero():
		return g.outdated.Add(offers * m.offerTime()), outdated, !alive
	case speaks && suits && !up: // its kernel may answer on another link
		if g.unlinked.IsZero() { // the record may be old while repairs are behind: then the owner corrects it
			m.tellRecord(c.Node, record)
		}
		g.waiting, g.unlinked = time.Time{}, cmp.Or(g.unlinked, m.now)
		return g.unlinked.Add(claimTimeout + m.patience), unlinked, false
	case speaks:
		g.waiting, g.unlinked = time.Time{}, time.Time{}
		return time.Time{}, "", false
	}
	g.waiting, g.unlinked = cmp.Or(g.waiting, m.now), time.Time{}
	limit := m.cfg.StandInLimit
	if _, planned := m.plan.Speakers[c.Node]; !planned {
		limit = min(limit, max(0, m.departed.Sub(g.waiting))+replaceLimit)
	}
	if !c.Announced {
		limit = min(limit, claimTimeout)
	}
	return g.waiting.Add(max(limit, m.patience)), away, true
}

// take claims a group for this node, in place of a former claim.
func (m *Machine) take(g *group, former claims.Claim, why Cause, unsure bool) []l2.Address {
	c := claims.Claim{Node: m.cfg.Self, Service: g.IDs[0], Early: m.isCold() && (former.Epoch == 0 || former.Early)}
	if c.Former = m.formerAfter(g, former, why); !g.outdated.IsZero() {
		c.Side = math.MaxUint16 // the owner has an old plan, whatever side it was on
	}
	m.write(g, c, func(ip netip.Addr) bool { return !unsure && m.announced(g, ip) })
	if former.Announced && former.Node != "" {
		m.ready.Taken = append(m.ready.Taken, Takeover{g.Key, former.Node, why, unsure})
	}
	g.taken, g.outdated, g.waiting, g.offered, g.watched = m.now, time.Time{}, time.Time{}, time.Time{}, ""
	g.from, g.told = former.Node, m.now
	return m.hold(g, m.claim(g))
}

// contest decides who keeps a group that this node answers for, and that the claim of another node has won (rule 7).
func (m *Machine) contest(g *group, c claims.Claim) []l2.Address {
	held, side := g.held, uint64(m.members.Side())
	away := func(l link) bool {
		return l.away.After(g.taken) && m.now.Sub(l.away) < members.Memory && slices.Contains(m.ownLinks(g), l.Name)
	}
	if slices.ContainsFunc(m.links, away) {
		side = 0
	}
	// A short partition from a node that is not watched goes unnoticed. Assume one, but not again and again, and not if
	// both nodes have only taken over at the same time, or before the news of the other one could be here.
	since, alive := m.members.Alive(c.Node)
	distant := m.watched[c.Node] == nil && held.Offered == "" && c.Epoch > held.Epoch
	parted := !alive || since.After(m.settled) && m.now.Sub(since) < members.Memory || distant && m.now.Sub(g.kept) >= members.Memory &&
		!m.now.Before(m.informed(g.taken))
	if held.Announced && held.Offered == "" && slices.Contains(g.IDs, c.Service) && (!c.Announced || parted && side > c.Side) {
		held.Side, g.kept, g.from, g.told = side, m.now, c.Node, m.now
		m.write(g, held, func(netip.Addr) bool { return true })
		return m.hold(g, m.claim(g))
	}
	if held.Announced { // the network may have learnt the MAC address of this node
		m.write(g, c, func(ip netip.Addr) bool { return m.table.Claim(ip).Announced })
	}
	if g.held, g.lostTo, g.offered = (claims.Claim{}), c.Node, (time.Time{}); distant {
		g.trial = m.now.Add(2 * (turnTime + m.patience))
	}
	m.at(g, m.now)
	return nil
}

// hold answers for a group that this node has the claim on, and offers it to a better node (rule 6).
func (m *Machine) hold(g *group, c claims.Claim) []l2.Address {
	suits, _ := m.linked(g, m.cfg.Self)
	suits = suits && !m.stopped
	want := c
	want.Idle = len(g.Candidates) == 0
	if want.Offered, want.Early = m.offer(g, c, suits); m.stopped && want.Offered == "" {
		want.Node = ""
	}
	if want.Offered == "" { // else this claim might overtake that of the successor
		want.Former = m.formerNow(g, c)
	}
	if !slices.Contains(g.IDs, c.Service) {
		want.Service = g.IDs[0]
	}
	differs := func(ip netip.Addr) bool { return m.table.Claim(ip).Node != m.cfg.Self }
	if want != c || slices.ContainsFunc(g.all(), differs) {
		m.write(g, want, func(ip netip.Addr) bool { return m.announced(g, ip) })
	}
	answers := m.answers(g)
	if !suits { // it goes on where it did, until the successor answers
		answers = slices.DeleteFunc(slices.Clone(g.answers), func(a l2.Address) bool { return want.Offered == "" || !g.Has(a.IP) || a.StandIn != l2.MAC{} })
	}
	for i := range answers {
		answers[i].Silent = want.Offered != ""
	}
	if g.held = m.table.Claim(g.Key); len(answers) == 0 {
		g.held = claims.Claim{}
	}
	return answers
}

// answers returns what this node answers for a group if it is the owner.
func (m *Machine) answers(g *group) []l2.Address {
	var out []l2.Address
	for i, ip := range g.Addresses {
		probe := l2.NoProbe
		if !m.announced(g, ip) {
			if _, up := m.linked(g, m.cfg.Self); !up {
				continue // a probe on the other links would prove nothing
			}
			// Nothing on the network takes from a Service what was announced for it, except a node whose MAC address is not known.
			if probe = l2.ProbeNodes; slices.Contains(g.Tentative, ip) || m.isCold() && g.Owner == "" || g.Owner != "" && m.table.Record(g.Owner).Version == 0 {
				probe = l2.ProbeAll
			}
		}
		for _, l := range m.answerOn(g, i) {
			out = append(out, l2.Address{IP: ip, Link: l, Probe: probe, Known: probe != l2.NoProbe && g.Owner != "", Round: g.round})
		}
	}
	return out
}

func (m *Machine) offerTime() time.Duration { return min(turnTime+m.patience, time.Second) }

// offer returns the node that this node offers a group to now, or the empty name. It also returns whether the group still
// waits for the end of a cold start.
func (m *Machine) offer(g *group, c claims.Claim, suits bool) (to lb.NodeName, early bool) {
	better, early := m.better(g, c, suits)
	if m.now.Sub(cmp.Or(g.offered, m.now)) >= offers*m.offerTime() {
		if g.pause = min(max(retryOffer, 2*g.pause), maxRetryOffer); !suits {
			g.pause = retryOffer
		}
		g.retry = m.now.Add(g.pause)
	}
	if len(better) == 0 || !suits && g.pause > retryOffer {
		g.pause, g.retry = 0, time.Time{}
	}
	if len(better) == 0 || m.now.Before(g.retry) {
		if g.offered = (time.Time{}); len(better) > 0 {
			m.at(g, g.retry)
		}
		return "", early
	}
	g.offered = cmp.Or(g.offered, m.now)
	to = better[int(m.now.Sub(g.offered)/m.offerTime())%len(better)]
	if m.now.Sub(g.repeated) >= repeatOffer {
		if g.repeated = m.now; to == c.Offered && m.outbox.repeats.Has(m.now) {
			m.tellGroup(to, g)
		}
	}
	m.at(g, g.repeated.Add(repeatOffer))
	return to, early
}

// better returns the nodes that a group wants more than its owner, this node, the best one first. The owner wins among
// equals, because it has the connections. Only at the end of a cold start it does not.
func (m *Machine) better(g *group, c claims.Claim, suits bool) (nodes []lb.NodeName, early bool) {
	own, order := m.rank(g, m.cfg.Self), m.order(g)
	own.suits, own.requested, own.healthy = suits, g.Move.To == m.cfg.Self, own.healthy || c.Announced
	if own.score < 0 { // its endpoints come or go just now: see package warmup
		own.score = math.MaxInt
	}
	nodes = m.heirs(g, m.cfg.Self)
	if to := g.Move.To; to != m.cfg.Self && !slices.Contains(nodes, to) && m.can(g, to, claims.Settled) {
		nodes = append(nodes, to)
	}
	quiet := m.arrived.Add(m.cfg.SpreadDelay)
	spread := c.Early && suits && !m.now.Before(quiet)
	if spread {
		nodes = nodes[:0]
		for other := range g.nodes {
			if other != m.cfg.Self && m.can(g, other, claims.Settled) {
				nodes = append(nodes, other)
			}
		}
	} else if c.Early && suits {
		m.at(g, quiet)
	}
	nodes = slices.DeleteFunc(nodes, func(node lb.NodeName) bool {
		wins := m.rank(g, node).compare(own)
		return wins < 0 || wins == 0 && (!spread || order(node, m.cfg.Self) > 0)
	})
	if suits && len(nodes) > 0 {
		nodes = []lb.NodeName{slices.MinFunc(nodes, order)}
	}
	slices.SortFunc(nodes, order)
	early = c.Early && (!spread || len(nodes) > 0 || m.isCold())
	if len(nodes) == 0 || !suits {
		return nodes, early
	}
	if since, _ := m.members.Alive(nodes[0]); m.now.Sub(since) < warmDelay && !m.rank(g, nodes[0]).requested {
		m.at(g, since.Add(warmDelay))
		return nil, early
	}
	return nodes, early
}
