// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// plan is the schedule of a target: first the burst (Config.Repeats), then the slow refresh. While probing, step counts
// the probes.
type plan struct {
	started time.Time // of the burst
	step    int       // next entry of Config.Repeats; beyond them: refresh
	extra   bool      // an additional announcement is due, which does not count as a step
	reply   bool      // the ARP request of this announcement is sent, and the reply is due
	due     time.Time // zero: nothing is due
}

// batch limits how many targets one Tick serves, because the driver holds a lock meanwhile.
const batch = 64

// start starts the burst of a target.
func (m *Machine) start(now time.Time, t *target) {
	t.started, t.step, t.extra = now, -1, false
	m.advance(now, t)
}

// advance schedules the next announcement of a target. It skips overdue repeats: after a pause of the process, they would
// all be sent at once.
func (m *Machine) advance(now time.Time, t *target) {
	t.reply = false
	if t.extra {
		t.extra = false
	} else {
		t.step++
	}
	for t.step > 0 && t.step < len(m.cfg.Repeats) && t.started.Add(m.cfg.Repeats[t.step]).Before(now) {
		t.step++
	}
	switch {
	case t.step < len(m.cfg.Repeats):
		t.due = t.started.Add(m.cfg.Repeats[t.step])
	case m.cfg.Refresh > 0:
		t.due = nextRefresh(now, t.IP, m.cfg.Refresh)
	default:
		t.due = time.Time{}
	}
	m.wakeBy(t.due)
}

// wakeBy makes Next return this time or an earlier one. The zero time changes nothing.
func (m *Machine) wakeBy(at time.Time) { m.next = pace.Earlier(m.next, at) }

// refreshGrid groups refreshes by the second, because waking up the process costs more than sending a packet.
const refreshGrid = time.Second

// nextRefresh spreads the refreshes of many addresses evenly over the interval.
func nextRefresh(now time.Time, ip netip.Addr, interval time.Duration) time.Time {
	place := int64(hash(ip, MAC{}, 0) % uint64(interval))
	if grid := int64(refreshGrid); int64(interval) > 10*grid {
		place -= place % grid
	}
	return now.Add(interval - time.Duration((now.UnixNano()-place)%int64(interval)))
}

// hash returns a number to spread events over time.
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

// Tick appends the packets that are due now to out. It serves a limited number of addresses: call it again while Next is
// not after now.
//
// The addresses take turns, with one announcement each. It takes long to announce thousands of addresses, and clients
// wait for the first packet of each: no address sends its second packet before that.
func (m *Machine) Tick(now time.Time, out []Packet) []Packet {
	if m.next.IsZero() || m.next.After(now) {
		return out
	}
	m.next = time.Time{}
	m.spent, m.spentAt = max(0, m.spent-now.Sub(m.spentAt).Seconds()*float64(m.cfg.Rate)), now
	for served, idle := 0, 0; idle < len(m.order); m.turn++ {
		if served == batch {
			m.next = now
			return out
		}
		m.turn %= len(m.order)
		t := m.order[m.turn]
		out = m.recheck(now, t, out)
		share, before := m.share(t), len(out)
		switch {
		case t.due.IsZero() || t.due.After(now):
			m.wakeBy(t.due)
			idle++
			continue
		case share == refreshShare && !m.mayRefresh(now):
			m.wakeBy(m.refreshAt)
			idle++
			continue
		case !m.affords(share):
			m.wakeBy(now.Add(refill))
			idle++
			continue
		case t.stage == announcing:
			out = m.announce(now, t, out)
		default:
			out = m.serveProbe(now, t, out)
		}
		if m.spent += float64(len(out) - before); share == refreshShare {
			m.refreshes += float64(len(out) - before)
		}
		served, idle = served+1, 0
	}
	return out
}

// The budget of Config.Rate is a bucket that holds the packets of so many seconds. An address that finds too little in it
// looks again after refill.
const (
	savings = 2
	refill  = 100 * time.Millisecond

	repeatShare  = 0.5
	refreshShare = 0.1
)

// affords reports whether less than a share of the budget is spent.
func (m *Machine) affords(share float64) bool {
	return m.cfg.Rate <= 0 || m.spent < share*savings*float64(m.cfg.Rate)
}

// share returns how much of the budget may be spent before the next packet of a target has to wait.
func (m *Machine) share(t *target) float64 {
	switch {
	case t.stage != announcing || t.gratuitous == 0 || t.extra:
		return 1
	case t.step < len(m.cfg.Repeats):
		return repeatShare
	}
	return refreshShare
}

// mayRefresh reports whether refreshes are within their share of the rate: they go on for ever. They get that share once in each
// refreshGrid, so a node with thousands of addresses need not look through them more often.
func (m *Machine) mayRefresh(now time.Time) bool {
	share := refreshShare * refreshGrid.Seconds() * float64(m.cfg.Rate)
	if !now.Before(m.refreshAt) {
		m.refreshes, m.refreshAt = max(0, m.refreshes-share), now.Add(refreshGrid-time.Duration(now.UnixNano())%refreshGrid)
	}
	return m.cfg.Rate <= 0 || m.refreshes < share
}

// announce appends the next announcement of a target, and schedules the one after it.
func (m *Machine) announce(now time.Time, t *target, out []Packet) []Packet {
	if t.AnswerOnly {
		m.advance(now, t)
		return out
	}
	refresh := t.step >= len(m.cfg.Repeats) && !t.extra
	t.gratuitous++
	switch {
	case t.IP.Is6():
		out = append(out, t.advertisement())
	case refresh:
		out = append(out, t.announcement(ARPRequest))
	case t.reply:
		out = append(out, t.announcement(ARPReply))
	default:
		t.reply = true
		return append(out, t.announcement(ARPRequest))
	}
	if refresh || !t.extra && t.gratuitous > 1 && !now.Before(t.started.Add(m.cfg.Check)) {
		out = append(out, t.question())
	}
	m.advance(now, t)
	return out
}

// announcement returns a gratuitous ARP packet. Some stations accept only the request form, others only the reply form. In
// the reply form the target is the sender, too: Linux recognises it by that.
func (t *target) announcement(kind Kind) Packet {
	p := Packet{
		Kind: kind, Interface: t.Interface.Index,
		Src: t.Interface.MAC, Dst: broadcastMAC(),
		SenderMAC: t.Interface.MAC, SenderIP: t.IP, TargetIP: t.IP,
	}
	if kind == ARPReply {
		p.TargetMAC = t.Interface.MAC
	}
	return p
}

// advertisement returns an unsolicited neighbour advertisement to all nodes (RFC 4861 section 7.2.6).
func (t *target) advertisement() Packet {
	all := netip.IPv6LinkLocalAllNodes()
	return Packet{
		Kind: Advertisement, Interface: t.Interface.Index,
		Src: t.Interface.MAC, Dst: groupMAC(all),
		SenderMAC: t.Interface.MAC, SenderIP: t.IP, TargetIP: t.IP, DestIP: all,
		Override: true,
	}
}

// question returns a request that asks whether another station has the address. Only this node gets the answer, and no
// cache changes. For IPv4 it is the probe of RFC 5227. For IPv6 it is an ordinary solicitation from the link-local address
// of our MAC: the answer to a probe would go to all nodes, and point their caches to the other station.
func (t *target) question() Packet { return NewRequest(t.Interface, netip.Addr{}, t.IP, MAC{}) }

// NewRequest returns a request for an address. It goes to the station with the MAC address, or to all if that is zero. The station
// learns that the address from belongs to the link; from need not be valid.
func NewRequest(link Interface, from, ip netip.Addr, mac MAC) Packet {
	p := Packet{Interface: link.Index, Src: link.MAC, SenderMAC: link.MAC, TargetIP: ip}
	if ip.Is4() {
		p.Kind, p.Dst, p.SenderIP = ARPRequest, cmp.Or(mac, broadcastMAC()), cmp.Or(from, netip.IPv4Unspecified())
		return p
	}
	// Only a solicitation to the group gets an answer with a MAC address in it, also if just one station receives it.
	p.DestIP = SolicitedNode(ip)
	p.Kind, p.Dst, p.SenderIP = Solicitation, cmp.Or(mac, groupMAC(p.DestIP)), cmp.Or(from, linkLocal(link.MAC))
	return p
}
