// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"hash/fnv"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// schedule says what a target sends next, and when. Announcements come first as a burst (Config.Repeats), then as a
// periodic refresh.
type schedule struct {
	burstStart time.Time
	// step is the index of the next entry of Config.Repeats; past their end, a refresh is next. While the target is
	// probing, it is the number of probes sent.
	step      int
	defending bool      // the next announcement defends the VIP, and does not count as a step
	replyDue  bool      // the request form of a gratuitous ARP has been sent, and the reply form is next
	due       time.Time // when the next packet is due; zero if none is
}

// tickBatch limits how many targets one Tick serves, because the driver holds a lock meanwhile.
const tickBatch = 64

// refreshGrid groups refreshes by the second, because waking up the process costs more than sending a packet.
const refreshGrid = time.Second

// startBurst restarts the announcements of a target from the first entry of Config.Repeats.
func (m *Machine) startBurst(now time.Time, t *target) {
	t.burstStart = now
	t.step = -1
	t.defending = false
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

// hash is the deterministic source of jitter.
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
	m.budget.refill(now)
	served := 0
	skipped := 0 // targets in a row that could send nothing
	for ; skipped < len(m.order); m.cursor++ {
		if served == tickBatch {
			m.next = now
			return out
		}
		m.cursor %= len(m.order)
		t := m.order[m.cursor]
		out = m.recheck(now, t, out)
		if wait, until := m.mustWait(now, t); wait {
			m.wakeBy(until)
			skipped++
			continue
		}
		out = m.serve(now, t, out)
		served++
		skipped = 0
	}
	return out
}

// mustWait reports whether a target has nothing due or is rate-limited, and when to look at it again (zero: never).
func (m *Machine) mustWait(now time.Time, t *target) (wait bool, until time.Time) {
	if t.due.IsZero() || t.due.After(now) {
		return true, t.due
	}
	share := m.budgetShare(t)
	if share == refreshShare {
		m.budget.refillRefreshes(now)
		if !m.budget.allowsRefresh() {
			return true, m.budget.refreshesRefillAt
		}
	}
	if !m.budget.allows(share) {
		return true, now.Add(budgetRetry)
	}
	return false, time.Time{}
}

// serve appends the announcement or probe that is due for a target, and charges it to the budget.
func (m *Machine) serve(now time.Time, t *target, out []Packet) []Packet {
	share := m.budgetShare(t)
	before := len(out)
	if t.state == announcing {
		out = m.announce(now, t, out)
	} else {
		out = m.continueProbing(now, t, out)
	}
	m.budget.spend(len(out)-before, share)
	return out
}

// budgetShare returns the share of the token bucket that the next packet of a target may use.
func (m *Machine) budgetShare(t *target) float64 {
	switch {
	case t.state != announcing || t.gratuitous == 0 || t.defending:
		return urgentShare
	case m.inBurst(t):
		return repeatShare
	}
	return refreshShare
}

// announce appends the next announcement of a target, and schedules the one after it.
func (m *Machine) announce(now time.Time, t *target, out []Packet) []Packet {
	if t.AnswerOnly {
		m.advance(now, t)
		return out
	}
	isRefresh := !m.inBurst(t) && !t.defending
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
	isRepeat := !t.defending && t.gratuitous > 1
	previousOwnerStopped := !now.Before(t.burstStart.Add(m.cfg.Check))
	if isRefresh || (isRepeat && previousOwnerStopped) {
		out = append(out, t.conflictCheck())
	}
	m.advance(now, t)
	return out
}
