// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"math"
	"net/netip"
	"time"
)

// Switches police ARP: with Dynamic ARP Inspection, many disable a port that sends more than 15 packets in a second. So
// packets are counted as a switch counts them, in a sliding second, for all interfaces together. ARP and NDP are
// counted separately.

const (
	// MinLimit is the lowest useful Config.Limit. Liveness probes get a third of the limit, and need that many packets
	// to detect one failed node.
	MinLimit = 15

	// quietRate is a soft limit in packets per second: above it, only urgent packets are sent. It is well below
	// MinLimit, to leave room for the kernel's own ARP traffic and for replies to clients.
	quietRate = 8
	// packetsPerNewVIP scales the soft limit on a node with more than five new VIPs. For example, a node that takes
	// over 20 VIPs may send 30 packets per second instead of quietRate.
	packetsPerNewVIP = 1.5
	// quietRefreshRate is the soft limit for periodic refreshes. It is lower than quietRate, to leave room for a
	// failover in the same second.
	quietRefreshRate = 4
	// packetsPerRefresh is the cost of refreshing one VIP: an announcement and a conflict check.
	packetsPerRefresh = 2

	// budgetRetry is how long a target waits after it has found the budget exhausted.
	budgetRetry = 100 * time.Millisecond
)

// priority ranks the packets that the Machine sends by itself.
type priority uint8

const (
	urgentPriority  priority = iota // VIP probes, the first packet of a burst, and defending announcements
	repeatPriority                  // the rest of a burst, and the checks of a rival claim
	refreshPriority                 // periodic refreshes
)

// window has the times of the packets that were sent in the last second, oldest first.
type window []time.Time

// count returns the number of packets in the second up to now, and forgets older ones.
func (w *window) count(now time.Time) int {
	for len(*w) > 0 && now.Sub((*w)[0]) > time.Second {
		*w = (*w)[1:]
	}
	return len(*w)
}

// emptyAt returns when all packets will have left the window. It is after now, even if they already have.
func (w *window) emptyAt(now time.Time) time.Time {
	newest := now
	if w.count(now) > 0 {
		newest = (*w)[len(*w)-1]
	}
	return newest.Add(time.Second + time.Nanosecond)
}

// add records packets that are sent now.
func (w *window) add(now time.Time, packets int) {
	for range packets {
		*w = append(*w, now)
	}
}

// admit records one packet, unless the last second has limit packets already.
func (w *window) admit(now time.Time, limit int) bool {
	if w.count(now) >= limit {
		return false
	}
	w.add(now, 1)
	return true
}

// budget counts the packets of one protocol.
type budget struct {
	announcements  window // with VIP probes and conflict checks
	livenessProbes window
	replies        window // only with Config.Limit

	// vips is the number of targets that are not proxies: a VIP counts once for each interface. newVIPs counts those
	// that are still being probed, or are sending their initial burst of announcements.
	vips, newVIPs int
}

// budgetFor returns the budget of the protocol that resolves an IP.
func (m *Machine) budgetFor(ip netip.Addr) *budget {
	if ip.Is4() {
		return &m.arp
	}
	return &m.ndp
}

// countNewVIPs updates newVIPs in the budgets. There may be thousands of them, so it does this at most once per
// budgetRetry.
func (m *Machine) countNewVIPs(now time.Time) {
	if now.Sub(m.countedAt) < budgetRetry {
		return
	}
	m.countedAt = now
	m.arp.newVIPs = 0
	m.ndp.newVIPs = 0
	for t := range m.activeTargets {
		if !t.isProxy() && m.priority(t) != refreshPriority {
			m.budgetFor(t.IP).newVIPs++
		}
	}
}

// share returns the part of Config.Limit for each of announcements, liveness probes and replies. With fixed shares, no
// kind of packet can starve another.
func (cfg *Config) share() int {
	if cfg.Limit == 0 {
		return math.MaxInt
	}
	return cfg.Limit / 3
}

// allows reports whether the given number of packets may be sent at priority p. ip selects the ARP or NDP budget. A
// Config.Rate of 0 allows everything.
func (m *Machine) allows(now time.Time, ip netip.Addr, packets int, p priority) bool {
	b := m.budgetFor(ip)
	announcements := b.announcements.count(now) + packets
	if m.cfg.Rate == 0 || packets == 0 {
		return true
	}
	rate := min(m.cfg.Rate, m.cfg.share())
	quiet := max(quietRate, int(packetsPerNewVIP*float64(b.newVIPs)))
	refreshRate := max(rate/20, packetsPerRefresh)
	switch p {
	case urgentPriority:
		return announcements <= rate
	case repeatPriority:
		rate /= 2
		// On a node with many VIPs, the refreshes alone would otherwise keep all repeats waiting.
		quiet += max(0, min(m.quietRefreshes(b), refreshRate)-quietRefreshRate)
	case refreshPriority:
		rate = refreshRate
		quiet = m.quietRefreshes(b)
	}
	// The first announcement in each second is exempt from the soft limit. Otherwise, continuous liveness probes, as on
	// a network that drops NDP, would starve the announcements.
	firstInSecond := announcements == packets
	isQuiet := announcements+b.livenessProbes.count(now) <= quiet
	return announcements <= rate && (isQuiet || firstInSecond)
}

// quietRefreshes returns the soft limit for refreshes. They are not spread perfectly evenly, so it is twice their
// average rate.
func (m *Machine) quietRefreshes(b *budget) int {
	if m.cfg.Refresh == 0 {
		return 0
	}
	return max(quietRefreshRate, int(2*packetsPerRefresh*time.Duration(b.vips)*time.Second/m.cfg.Refresh))
}

// AdmitProbe reports whether a liveness probe may be sent now, to test whether another host is reachable. ARP probes
// are counted, and only Config.Limit refuses one. NDP probes are neither counted nor refused.
func (m *Machine) AdmitProbe(now time.Time, p *Packet) bool {
	return p.TargetIP.Is6() || m.arp.livenessProbes.admit(now, m.cfg.share())
}

// admitARPReply reports whether an ARP request may be answered now. Only Config.Limit refuses that.
func (m *Machine) admitARPReply(now time.Time) bool {
	return m.cfg.Limit == 0 || m.arp.replies.admit(now, m.cfg.share())
}
