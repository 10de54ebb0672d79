// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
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
	// replaceLimit is Config.ProxyTimeout for a node that has no speaker Pod. A DaemonSet replaces a Pod sooner.
	replaceLimit = 10 * time.Second
)

// decide brings one group up to date.
func (m *Machine) decide(g *group) {
	if g.due = (time.Time{}); slices.ContainsFunc(g.answers, probed) && !m.looked.Equal(m.now) {
		// The probes may have ended, and then the group has clients. So first ask for SetResponderState.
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
	} else if m.now.Sub(g.renewed) < liveness.PartitionMemory { // the claim may arrive after the plan
		g.outdated = cmp.Or(g.outdated, m.now)
	}
	if m.now.Before(g.trial) {
		m.at(g, g.trial)
	} else if m.alive(g.lostTo) {
		g.lostTo = ""
	}
	if c.Owner == g.Move.To {
		g.moved = g.Move
	}
	var answers []l2.VIP
	switch {
	case m.settled.IsZero() || m.stopped && !m.going:
		g.offered = time.Time{}
	case c.Owner == m.cfg.Self:
		g.waiting = time.Time{}
		answers = m.hold(g, c)
	case c.OfferedTo == m.cfg.Self && m.woke.IsZero() && slices.Contains(g.IDs, c.ServiceID) && m.can(g, m.cfg.Self, replication.StageReady):
		if m.prepare(g, c) {
			answers = m.take(g, c, offered, false)
		} else { // it stays an heir
			answers = m.follow(g, c, watched)
		}
	case g.held.Owner != "":
		answers = m.contest(g, c)
	case c.Owner == "":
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
func (m *Machine) elect(g *group, c replication.Claim) []l2.VIP {
	if !m.can(g, m.cfg.Self, replication.StageReady) || !m.woke.IsZero() {
		g.waiting = time.Time{}
		return nil
	}
	g.waiting = cmp.Or(g.waiting, m.now)
	turn, order := m.informed(g.waiting), m.order(g)
	for other := range g.nodes {
		if m.alive(other) && order(other, m.cfg.Self) < 0 && m.can(g, other, replication.StageJoining) { // the cheapest test first
			if turn = turn.Add(claimTimeout + m.patience); turn.After(m.now) {
				m.at(g, turn)
				return nil
			}
		}
	}
	return m.take(g, c, "", false)
}

// follow watches the owner of a group if this node is an heir. It stands in, or takes over (rules 2 to 5).
func (m *Machine) follow(g *group, c replication.Claim, watched model.NodeName) []l2.VIP {
	if g.owner.node != c.Owner {
		g.owner = placeOf(c.Owner)
	}
	g.remote = c.OfferedTo != m.cfg.Self && g.lostTo == "" && m.beyond(g)
	if g.remote || !m.can(g, m.cfg.Self, replication.StageReady) && m.neighbour(g, c.Owner) != m.cfg.Self {
		return nil // the search for heirs may be long
	}
	heirs := m.heirs(g, c.Owner)
	heir := slices.Contains(heirs, m.cfg.Self)
	if !heir && (len(heirs) > 0 || m.neighbour(g, c.Owner) != m.cfg.Self) {
		return nil
	}
	if watched != c.Owner || heir != g.heir {
		g.learnt, g.waiting, g.unlinked = m.now, time.Time{}, time.Time{}
	}
	g.watched, g.heir = c.Owner, heir
	since, why, unsure := m.vacant(g, c)
	if since.IsZero() || !m.woke.IsZero() {
		return nil
	}
	slices.SortFunc(heirs, m.order(g))
	place := max(0, slices.Index(heirs, m.cfg.Self))
	if turn := since.Add(m.turn(place)); m.now.Before(turn) {
		if m.at(g, turn); place == 0 && unsure && !g.waiting.IsZero() {
			return m.standIn(g, c.Owner)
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
func (m *Machine) standIn(g *group, owner model.NodeName) (out []l2.VIP) {
	for i, ip := range g.Addresses {
		theirs, ours := m.linksFor(g, i, owner), m.linksFor(g, i, m.cfg.Self)
		for j, own := range m.self.Interfaces {
			var mac l2.MAC
			if k := slices.IndexFunc(theirs, own.SameSegment); k >= 0 {
				mac = theirs[k].MAC
			} else if slices.ContainsFunc(ours, own.SameSegment) {
				mac, _ = m.members.Kernel(owner, own.Name)
			}
			if own.Up && mac != (l2.MAC{}) && m.announced(g, ip) {
				out = append(out, l2.VIP{IP: ip, Interface: m.links[j].l2(), ProxyFor: mac})
			}
		}
	}
	return out
}

// vacant returns from when on the heirs may take a group from its owner, or the zero time. If it is unsure, a speaker
// that is not heard may answer for the group.
func (m *Machine) vacant(g *group, c replication.Claim) (since time.Time, why Cause, unsure bool) {
	record, alive, gone := m.table.Record(c.Owner), m.alive(c.Owner), m.members.Gone(c.Owner, m.ownLinks(g))
	suits, up := m.linked(g, c.Owner)
	speaks := !m.members.Absent(c.Owner) && record.Stage == replication.StageReady
	switch {
	case !gone.IsZero() && g.lostTo != c.Owner && !(speaks && up): // an owner that hears others is as right as this node
		if again := g.learnt.Add(turnTime); again.After(gone) {
			gone = again // a claim may arrive before the heartbeats of its node do, when a partition ends
		}
		return gone, kernel, record.Version == 0 || m.members.CutOff() || m.members.Unheard(m.ownLinks(g), c.Owner)
	case !g.outdated.IsZero():
		return g.outdated.Add(offers * m.offerTime()), outdated, !alive
	case speaks && suits && !up: // its kernel may answer on another link
		if g.unlinked.IsZero() { // the record may be old while repairs are behind: then the owner corrects it
			m.tellRecord(c.Owner, record)
		}
		g.waiting, g.unlinked = time.Time{}, cmp.Or(g.unlinked, m.now)
		return g.unlinked.Add(claimTimeout + m.patience), unlinked, false
	case speaks:
		g.waiting, g.unlinked = time.Time{}, time.Time{}
		return time.Time{}, "", false
	}
	g.waiting, g.unlinked = cmp.Or(g.waiting, m.now), time.Time{}
	limit := m.cfg.ProxyTimeout
	if _, planned := m.plan.Speakers[c.Owner]; !planned {
		limit = min(limit, max(0, m.departed.Sub(g.waiting))+replaceLimit)
	}
	if !c.Announced {
		limit = min(limit, claimTimeout)
	}
	return g.waiting.Add(max(limit, m.patience)), away, true
}

// take claims a group for this node, in place of a former claim.
func (m *Machine) take(g *group, former replication.Claim, why Cause, unsure bool) []l2.VIP {
	c := replication.Claim{Owner: m.cfg.Self, ServiceID: g.IDs[0], Provisional: m.isCold() && (former.Epoch == 0 || former.Provisional)}
	if c.PreviousOwners = m.formerAfter(g, former, why); !g.outdated.IsZero() {
		c.PartitionSize = math.MaxUint16 // the owner has an old plan, whatever side it was on
	}
	m.write(g, c, func(ip netip.Addr) bool { return !unsure && m.announced(g, ip) })
	if former.Announced && former.Owner != "" {
		m.ready.Takeovers = append(m.ready.Takeovers, Takeover{g.Key, former.Owner, why, unsure})
	}
	g.taken, g.outdated, g.waiting, g.offered, g.watched = m.now, time.Time{}, time.Time{}, time.Time{}, ""
	g.from, g.told = former.Owner, m.now
	return m.hold(g, m.claim(g))
}

// contest decides who keeps a group that this node answers for, and that the claim of another node has won (rule 7).
func (m *Machine) contest(g *group, c replication.Claim) []l2.VIP {
	held, side := g.held, uint64(m.members.Side())
	away := func(l link) bool {
		return l.away.After(g.taken) && m.now.Sub(l.away) < liveness.PartitionMemory && slices.Contains(m.ownLinks(g), l.Name)
	}
	if slices.ContainsFunc(m.links, away) {
		side = 0
	}
	// A short partition from a node that is not watched goes unnoticed. Assume one, but not again and again, and not if
	// both nodes have only taken over at the same time, or before the news of the other one could be here.
	since, alive := m.members.Alive(c.Owner)
	distant := m.watched[c.Owner] == nil && held.OfferedTo == "" && c.Epoch > held.Epoch
	parted := !alive || since.After(m.settled) && m.now.Sub(since) < liveness.PartitionMemory || distant && m.now.Sub(g.kept) >= liveness.PartitionMemory &&
		!m.now.Before(m.informed(g.taken))
	if held.Announced && held.OfferedTo == "" && slices.Contains(g.IDs, c.ServiceID) && (!c.Announced || parted && side > c.PartitionSize) {
		held.PartitionSize, g.kept, g.from, g.told = side, m.now, c.Owner, m.now
		m.write(g, held, func(netip.Addr) bool { return true })
		return m.hold(g, m.claim(g))
	}
	if held.Announced { // the network may have learnt the MAC address of this node
		m.write(g, c, func(ip netip.Addr) bool { return m.table.Claim(ip).Announced })
	}
	if g.held, g.lostTo, g.offered = (replication.Claim{}), c.Owner, (time.Time{}); distant {
		g.trial = m.now.Add(2 * (turnTime + m.patience))
	}
	m.at(g, m.now)
	return nil
}

// hold answers for a group that this node has the claim on, and offers it to a better node (rule 6).
func (m *Machine) hold(g *group, c replication.Claim) []l2.VIP {
	suits, _ := m.linked(g, m.cfg.Self)
	suits = suits && !m.stopped
	want := c
	want.NoCandidates = len(g.Candidates) == 0
	if want.OfferedTo, want.Provisional = m.offer(g, c, suits); m.stopped && want.OfferedTo == "" {
		want.Owner = ""
	}
	if want.OfferedTo == "" { // else this claim might overtake that of the successor
		want.PreviousOwners = m.formerNow(g, c)
	}
	if !slices.Contains(g.IDs, c.ServiceID) {
		want.ServiceID = g.IDs[0]
	}
	differs := func(ip netip.Addr) bool { return m.table.Claim(ip).Owner != m.cfg.Self }
	if want != c || slices.ContainsFunc(g.all(), differs) {
		m.write(g, want, func(ip netip.Addr) bool { return m.announced(g, ip) })
	}
	answers := m.answers(g)
	if !suits { // it goes on where it did, until the successor answers
		answers = slices.DeleteFunc(slices.Clone(g.answers), func(a l2.VIP) bool { return want.OfferedTo == "" || !g.Has(a.IP) || a.ProxyFor != l2.MAC{} })
	}
	for i := range answers {
		answers[i].AnswerOnly = want.OfferedTo != ""
	}
	if g.held = m.table.Claim(g.Key); len(answers) == 0 {
		g.held = replication.Claim{}
	}
	return answers
}

// answers returns what this node answers for a group if it is the owner.
func (m *Machine) answers(g *group) []l2.VIP {
	var out []l2.VIP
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
			out = append(out, l2.VIP{IP: ip, Interface: l, Probe: probe, PreviouslyAnnounced: probe != l2.NoProbe && g.Owner != "", Generation: g.round})
		}
	}
	return out
}

func (m *Machine) offerTime() time.Duration { return min(turnTime+m.patience, time.Second) }

// offer returns the node that this node offers a group to now, or the empty name. It also returns whether the group still
// waits for the end of a cold start.
func (m *Machine) offer(g *group, c replication.Claim, suits bool) (to model.NodeName, early bool) {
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
		if g.repeated = m.now; to == c.OfferedTo && m.outbox.repeats.Has(m.now) {
			m.tellGroup(to, g)
		}
	}
	m.at(g, g.repeated.Add(repeatOffer))
	return to, early
}

// better returns the nodes that a group wants more than its owner, this node, the best one first. The owner wins among
// equals, because it has the connections. Only at the end of a cold start it does not.
func (m *Machine) better(g *group, c replication.Claim, suits bool) (nodes []model.NodeName, early bool) {
	own, order := m.rank(g, m.cfg.Self), m.order(g)
	own.suits, own.requested, own.healthy = suits, g.Move.To == m.cfg.Self, own.healthy || c.Announced
	if own.score < 0 { // its endpoints come or go just now: see package warmup
		own.score = math.MaxInt
	}
	nodes = m.heirs(g, m.cfg.Self)
	if to := g.Move.To; to != m.cfg.Self && !slices.Contains(nodes, to) && m.can(g, to, replication.StageReady) {
		nodes = append(nodes, to)
	}
	quiet := m.arrived.Add(m.cfg.SpreadDelay)
	spread := c.Provisional && suits && !m.now.Before(quiet)
	if spread {
		nodes = nodes[:0]
		for other := range g.nodes {
			if other != m.cfg.Self && m.can(g, other, replication.StageReady) {
				nodes = append(nodes, other)
			}
		}
	} else if c.Provisional && suits {
		m.at(g, quiet)
	}
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool {
		wins := m.rank(g, node).compare(own)
		return wins < 0 || wins == 0 && (!spread || order(node, m.cfg.Self) > 0)
	})
	if suits && len(nodes) > 0 {
		nodes = []model.NodeName{slices.MinFunc(nodes, order)}
	}
	slices.SortFunc(nodes, order)
	early = c.Provisional && (!spread || len(nodes) > 0 || m.isCold())
	if len(nodes) == 0 || !suits {
		return nodes, early
	}
	if since, _ := m.members.Alive(nodes[0]); m.now.Sub(since) < warmDelay && !m.rank(g, nodes[0]).requested {
		m.at(g, since.Add(warmDelay))
		return nil, early
	}
	return nodes, early
}
