// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"hash/fnv"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// schedule says what a target (a VIP on one interface) sends next, and when. Announcements come first as a burst
// (Config.Repeats), then as a periodic refresh.
type schedule struct {
	burstStart time.Time
	// step is the index of the next entry of Config.Repeats; past their end, a refresh is next. While the target is
	// probing, it is the number of probes sent.
	step      int
	defending bool      // the next announcement counters another host's use of the VIP, and does not count as a step
	replyDue  bool      // the request form of a gratuitous ARP has been sent, and the reply form is next
	due       time.Time // when the next packet is due; zero if none is
}

// tickBatch limits how many targets one Tick serves, because the driver holds a lock meanwhile. Each
// protocol gets half.
const tickBatch = 64

// refreshGrid groups refreshes by the second, because waking up the process costs more than sending a packet.
const refreshGrid = time.Second

// startBurst restarts the announcements of a target from the first entry of Config.Repeats.
func (m *Machine) startBurst(now time.Time, t *target) {
	t.burstStart = now
	t.step = -1
	t.defending = false
	m.activate(t)
	m.advance(now, t)
}

// advance schedules the next announcement of a target. It skips overdue repeats: after a pause of the process, they
// would all be sent at once.
func (m *Machine) advance(now time.Time, t *target) {
	t.replyDue = false
	if t.defending {
		t.defending = false
	} else {
		t.step++
	}
	for t.step > 0 && m.inBurst(t) && m.repeatTime(t).Before(now) {
		t.step++
	}
	switch {
	case m.inBurst(t):
		t.due = m.repeatTime(t)
	case m.cfg.Refresh > 0:
		t.due = nextRefresh(now, t.IP, m.cfg.Refresh)
	default:
		t.due = time.Time{}
	}
	m.wakeBy(t.due)
}

// inBurst reports whether an announcing target has entries of Config.Repeats left.
func (m *Machine) inBurst(t *target) bool { return t.step < len(m.cfg.Repeats) }

// repeatTime returns when the next announcement of a target's burst is due.
func (m *Machine) repeatTime(t *target) time.Time { return t.burstStart.Add(m.cfg.Repeats[t.step]) }

// wakeBy makes Next return this time or an earlier one. The zero time changes nothing.
func (m *Machine) wakeBy(at time.Time) { m.next = pace.Earlier(m.next, at) }

// nextRefresh returns the next refresh time of an IP. It spreads the refreshes of many IPs evenly over the interval.
func nextRefresh(now time.Time, ip netip.Addr, interval time.Duration) time.Time {
	offset := int64(hash(ip, MAC{}, 0) % uint64(interval))
	if interval > 10*refreshGrid {
		offset -= offset % int64(refreshGrid)
	}
	sinceLast := time.Duration((now.UnixNano() - offset) % int64(interval))
	return now.Add(interval - sinceLast)
}

// hash provides deterministic jitter.
func hash(ip netip.Addr, mac MAC, n byte) uint64 {
	h := fnv.New64a()
	b := ip.As16()
	h.Write(b[:])
	h.Write(mac[:])
	h.Write([]byte{n})
	return h.Sum64()
}

// Next returns the time at which Tick has something to do, or the zero time. It may be early.
func (m *Machine) Next() time.Time { return m.next }

// Tick appends the packets that are due now to out. It serves a limited number of VIPs: call it again while Next is not
// after now.
//
// VIPs are served round-robin, one announcement each. Announcing thousands of VIPs takes long, and clients wait for the
// first packet of each, so no VIP sends its second packet before all have sent their first.
func (m *Machine) Tick(now time.Time, out []Packet) []Packet {
	if m.next.IsZero() || m.next.After(now) {
		return out
	}
	m.next = time.Time{}
	m.countNewVIPs(now)
	for _, q := range []*queue{&m.arpQueue, &m.ndpQueue} {
		var quota int
		out, quota = m.serveActive(now, q, out, tickBatch/2)
		out, quota = m.serveResting(now, q, out, quota)
		if quota == 0 {
			m.wakeBy(now)
		}
	}
	return out
}

// serveActive appends the packets that are due for the active targets of a queue. It serves at most quota targets, and
// returns the rest of the quota.
func (m *Machine) serveActive(now time.Time, q *queue, out []Packet, quota int) ([]Packet, int) {
	skipped := 0 // targets in a row that could send nothing
	for ; skipped < len(q.active); q.cursor++ {
		if quota == 0 {
			return out, 0
		}
		q.cursor %= len(q.active)
		t := q.active[q.cursor]
		out = m.recheck(now, t, out)
		if wait, until := m.mustWait(now, t); wait {
			m.wakeBy(until)
			skipped++
			continue
		}
		out = m.serve(now, t, out)
		quota--
		skipped = 0
	}
	m.pruneActive(q)
	return out, quota
}

// serveResting is serveActive for the refreshes of the resting targets. The longest overdue goes first.
func (m *Machine) serveResting(now time.Time, q *queue, out []Packet, quota int) ([]Packet, int) {
	for t := q.firstResting(); t != nil && quota > 0; t = q.firstResting() {
		if wait, until := m.mustWait(now, t); wait {
			m.wakeBy(until)
			break
		}
		q.resting.Pop()
		out = m.serve(now, t, out)
		q.rest(t)
		quota--
	}
	return out, quota
}

// mustWait reports whether a target has nothing due or is rate-limited, and when to look at it again (zero: never).
func (m *Machine) mustWait(now time.Time, t *target) (wait bool, until time.Time) {
	if t.due.IsZero() || t.due.After(now) {
		return true, t.due
	}
	p := m.priority(t)
	switch {
	case m.allows(now, t.IP, m.packetsDue(now, t), p):
		return false, time.Time{}
	case p == refreshPriority: // a node with thousands of VIPs must not wake up for each packet that the budget frees
		return true, m.budgetFor(t.IP).announcements.emptyAt(now)
	}
	return true, now.Add(budgetRetry)
}

// packetsDue returns how many packets serve would append for a target.
func (m *Machine) packetsDue(now time.Time, t *target) int {
	sendsProbe := t.state == probing && t.step < probeCount
	announces := t.state == announcing && !t.AnswerOnly
	switch {
	case sendsProbe && t.SolicitFrom.IsValid(), announces && m.checkFollows(now, t):
		return 2
	case sendsProbe, announces:
		return 1
	}
	return 0
}

// serve appends the announcement or probe that is due for a target, and charges it to the budget.
func (m *Machine) serve(now time.Time, t *target, out []Packet) []Packet {
	before := len(out)
	if t.state == announcing {
		out = m.announce(now, t, out)
	} else {
		out = m.continueProbing(now, t, out)
	}
	m.budgetFor(t.IP).announcements.add(now, len(out)-before)
	return out
}

// priority returns the priority of the next packet of a target.
func (m *Machine) priority(t *target) priority {
	startsBurst := t.step == 0 && m.inBurst(t) && !t.replyDue
	switch {
	case t.state != announcing || startsBurst || t.defending:
		return urgentPriority
	case m.inBurst(t):
		return repeatPriority
	}
	return refreshPriority
}

// checkFollows reports whether a conflict check follows the next announcement of a target. The check is a request for
// the VIP, to which any other host that has it replies.
func (m *Machine) checkFollows(now time.Time, t *target) bool {
	switch {
	case t.defending:
		return false
	case !m.inBurst(t):
		return true
	}
	completesRepeat := t.gratuitous > 0 && (t.IP.Is6() || t.replyDue)
	previousOwnerStopped := !now.Before(t.burstStart.Add(m.cfg.Check))
	return completesRepeat && previousOwnerStopped
}

// announce appends the next announcement of a target, and schedules the one after it.
func (m *Machine) announce(now time.Time, t *target, out []Packet) []Packet {
	if t.AnswerOnly {
		m.advance(now, t)
		return out
	}
	isRefresh := !m.inBurst(t) && !t.defending
	checkFollows := m.checkFollows(now, t)
	t.gratuitous++
	switch {
	case t.IP.Is6():
		out = append(out, t.advertisement())
	case isRefresh:
		out = append(out, t.gratuitousARP(ARPRequest))
	case t.replyDue:
		out = append(out, t.gratuitousARP(ARPReply))
	default:
		// The target stays due, and sends the reply form in its next turn.
		t.replyDue = true
		return append(out, t.gratuitousARP(ARPRequest))
	}
	if checkFollows {
		out = append(out, t.conflictCheck())
	}
	m.advance(now, t)
	return out
}
