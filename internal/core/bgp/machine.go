// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// Times of a Machine.
const (
	// openWait is how long the router may take to send OPEN, and its first
	// KEEPALIVE. RFC 4271 suggests minutes, but users should learn sooner that a
	// router accepts connections and sends nothing.
	openWait = 20 * time.Second
	// minHold is the shortest hold time (RFC 4271, section 4.2).
	minHold = 3 * time.Second
)

// Config is what a Machine is made from.
type Config struct {
	Session
	Local Local
}

// Machine is the state machine of one connection with a router. It starts by
// sending OPEN. After any call, Ready returns what to do.
type Machine struct {
	cfg   Config
	state State
	peer  Open

	hold            time.Duration // negotiated; 0: none
	heardAt, sentAt time.Time     // the last message of the router, and our last KEEPALIVE
	queue           []Message     // to send before routes
	end             *End

	table table
}

// End is the end of a connection.
type End struct {
	// Send is the last message to the router; nil: none.
	Send *Notification
	// Text is the reason in words; empty: the speaker wanted it.
	Text string
	// Persistent means that the router has named a cause that stays until somebody acts. Vague means that Text is only a guess.
	Persistent, Uncertain bool
}

// Error implements error, so that an End can be the cause of the end of a context.
func (e End) Error() string { return e.Text }

// Ready is what to do now.
type Ready struct {
	Send []Message
	// End, when not nil: send its notification, close, and drop the machine.
	End *End
}

// NewMachine returns the machine of a connection that has just been made.
func NewMachine(cfg Config, now time.Time) *Machine {
	m := &Machine{cfg: cfg, state: OpenSent, heardAt: now}
	m.queue = append(m.queue, Open{
		AS: cfg.Key.LocalAS, Hold: cfg.Timers.Hold, RouterID: cfg.Key.RouterID, V4: cfg.Key.V4, V6: cfg.Key.V6,
		ExtendedNextHop: cfg.Key.V4 && cfg.Local.Address.Is6(), GracefulRestart: cfg.Key.GracefulRestart,
	})
	return m
}

// State returns OpenSent, OpenConfirm or Established, or Idle after the end.
func (m *Machine) State() State { return m.state }

// Internal reports whether the router is of the same AS. It is valid after the
// router's OPEN.
func (m *Machine) Internal() bool { return m.peer.AS == m.cfg.Key.LocalAS }

// FourByteAS reports whether AS numbers have four bytes on this session.
func (m *Machine) FourByteAS() bool { return m.peer.FourByteAS }

// Prefixes returns how many prefixes of this node the router has.
func (m *Machine) Prefixes() int { return m.table.count() }

// Notice describes a problem of an established session; empty: there is none.
func (m *Machine) Notice() string { return m.table.notice() }

// Unsent says for each model.Family whether the session is to carry it, and cannot.
func (m *Machine) Unsent() (out [2]bool) {
	for _, x := range m.table.hops {
		out[x.family] = x.problem != ""
	}
	return out
}

// Set gives the wanted routes. They are sent when the session is established.
// After that, only changes are sent.
func (m *Machine) Set(routes []Route) { m.table.wanted, m.table.dirty = routes, true }

// SetLocal tells that the addresses of this node have changed. Routes whose next hop changes are sent again.
func (m *Machine) SetLocal(local Local, node4, node6 netip.Addr) {
	if m.cfg.Local, m.cfg.NextHop4, m.cfg.NextHop6 = local, node4, node6; m.state == Established {
		m.queue = append(m.queue, m.table.setHops(m.hops())...)
	}
}

// SetTimers changes those timers that can change during a session.
func (m *Machine) SetTimers(t Timers) { m.cfg.Timers = t }

// Close ends the session with a notification, or without one. Only the first call counts.
func (m *Machine) Close(n *Notification, text string) {
	if m.end == nil {
		m.state = Idle
		m.end = &End{Send: n, Text: text}
	}
}

// ResetHoldTimer says that the router is not silent.
func (m *Machine) ResetHoldTimer(now time.Time) { m.heardAt = now }

// Receive takes a message of the router.
func (m *Machine) Receive(msg Message, now time.Time) {
	if m.end != nil {
		return
	}
	switch t := msg.Type(); {
	case t == TypeNotification:
		m.state, m.end = Idle, endOf(msg.(Notification), m.cfg.Key.LocalAS)
	case t == TypeOpen && m.state == OpenSent:
		m.open(msg.(Open), now)
	case t == TypeKeepalive && m.state == OpenConfirm:
		m.state, m.heardAt = Established, now
		m.table.open(m.hops())
	case t != TypeOpen && m.state == Established:
		m.heardAt = now
		if r, ok := msg.(Refresh); ok {
			m.queue = append(m.queue, m.table.refresh(r.Family)...)
		}
	default:
		// RFC 6608: the subcode is the state.
		sub := map[State]uint8{OpenSent: 1, OpenConfirm: 2, Established: 3}[m.state]
		m.Close(&Notification{Code: codeFSM, Subcode: sub}, fmt.Sprintf("router sent %s, which does not belong there (state %s)", t, m.state))
	}
}

// Tick passes the time. Call it at the time of Next, or at any other time.
func (m *Machine) Tick(now time.Time) {
	due := func(at time.Time) bool { return m.end == nil && !at.IsZero() && !now.Before(at) }
	if due(m.HoldDeadline()) {
		text := fmt.Sprintf("router sent nothing for the hold time of %s", m.hold)
		if m.state != Established {
			text = fmt.Sprintf("router accepted the connection and then was silent for %s (state %s)", openWait, m.state)
		}
		m.Close(&Notification{Code: codeHold}, text)
	}
	if due(m.sendAt()) {
		m.queue = append(m.queue, Keepalive{})
		m.sentAt = now
	}
}

// Next returns when Tick is due, or the zero time.
func (m *Machine) Next() time.Time { return pace.Earlier(m.HoldDeadline(), m.sendAt()) }

// HoldDeadline is when the router has been silent for too long, or the zero time.
func (m *Machine) HoldDeadline() time.Time {
	switch {
	case m.state != Established:
		return m.heardAt.Add(openWait)
	case m.hold == 0:
		return time.Time{}
	}
	return m.heardAt.Add(m.hold)
}

// sendAt is when the next KEEPALIVE is due, or the zero time: as configured, but at least three times in the hold time.
func (m *Machine) sendAt() time.Time {
	if m.hold == 0 {
		return time.Time{}
	}
	interval := m.hold / 3
	if k := m.cfg.Timers.Keepalive; k > 0 {
		interval = min(interval, k)
	}
	return m.sentAt.Add(interval)
}

// Ready returns what to do, once. Call it when everything that it returned before
// has been sent. Then no messages pile up for a router that does not read, and
// routes that change often are sent only once.
func (m *Machine) Ready() Ready {
	if m.end != nil {
		return Ready{End: m.end}
	}
	r := Ready{Send: m.queue}
	m.queue = nil
	if m.state == Established {
		r.Send = append(r.Send, m.table.changes()...)
	}
	return r
}

// open handles the OPEN of the router.
func (m *Machine) open(o Open, now time.Time) {
	if n, text := m.judge(o); n != nil {
		m.Close(n, text)
		return
	}
	m.peer, m.hold = o, min(m.cfg.Timers.Hold, o.Hold)
	m.state = OpenConfirm
	m.queue = append(m.queue, Keepalive{})
	m.heardAt, m.sentAt = now, now
}

func (m *Machine) judge(o Open) (*Notification, string) {
	key := &m.cfg.Key
	refuse := func(sub uint8, format string, args ...any) (*Notification, string) {
		return &Notification{Code: codeOpen, Subcode: sub}, fmt.Sprintf(format, args...)
	}
	switch {
	case o.Version != 4:
		return &Notification{Code: codeOpen, Subcode: subVersion, Data: []byte{0, 4}}, fmt.Sprintf("router speaks BGP version %d, not 4", o.Version)
	case key.PeerAS != 0 && o.AS != key.PeerAS:
		return refuse(subPeerAS, "router says it is AS %d, but peerASN of the BGPPeer is %d: correct one of the two", o.AS, key.PeerAS)
	case key.PeerAS == 0 && key.Dynamic == "internal" && o.AS != key.LocalAS:
		return refuse(subPeerAS, "router says it is AS %d, but dynamicASN internal wants our own, %d: set dynamicASN to external, or correct the router", o.AS, key.LocalAS)
	case key.PeerAS == 0 && key.Dynamic == "external" && o.AS == key.LocalAS:
		return refuse(subPeerAS, "router says it is AS %d, which is our own, but dynamicASN is external: set it to internal, or correct the router", o.AS)
	case o.RouterID.IsUnspecified() || !o.RouterID.Is4():
		return refuse(subRouterID, "router has no router ID")
	case o.RouterID == key.RouterID && o.AS == key.LocalAS:
		return refuse(subRouterID, "router has the same router ID as this node, %s: correct the router, or give this node a BGPPeer of its own with another routerID", o.RouterID)
	case o.Hold != 0 && o.Hold < minHold:
		return refuse(subHoldTime, "router wants a hold time of %s; 3 s is the shortest there is", o.Hold)
	case !(key.V4 && o.V4) && !(key.V6 && o.V6):
		return refuse(subCapability, "router speaks %s on this session, and we want %s: activate the address family for this neighbor, or set dualStackAddressFamily", families(o.V4, o.V6), families(key.V4, key.V6))
	}
	return nil, ""
}

func families(v4, v6 bool) string {
	switch {
	case v4 && v6:
		return "IPv4 and IPv6"
	case v4:
		return "only IPv4"
	case v6:
		return "only IPv6"
	}
	return "neither IPv4 nor IPv6"
}

// hops returns the next hop for each family, or why its routes cannot be sent. It is the address of the session. For the other
// family, and if that address floats, it is an address of the interface, or else of the node.
func (m *Machine) hops() []familyHop {
	local, session := m.cfg.Local, m.cfg.Local.Address.WithZone("")
	if session.IsLoopback() { // the router is on this host, and other routers need an address of the node
		session, local.Interface4, local.Interface6 = netip.Addr{}, netip.Addr{}, netip.Addr{}
	}
	if local.Floating {
		session = firstOf([]netip.Addr{local.Interface4, local.Interface6, session}, model.FamilyOf(session))
	}
	four := familyHop{family: model.IPv4, nextHop: firstOf([]netip.Addr{session, local.Interface4, m.cfg.NextHop4, local.Address}, model.IPv4)}
	six := familyHop{family: model.IPv6, nextHop: firstOf([]netip.Addr{session, local.Interface6, m.cfg.NextHop6}, model.IPv6)}
	if session.Is6() && session.IsLinkLocalUnicast() && local.Interface6.IsValid() {
		six.nextHop, six.linkLocal = local.Interface6, session // RFC 2545, section 3: the router is on the same link
	}
	if session.Is6() && m.peer.ExtendedNextHop {
		four.nextHop, four.linkLocal = six.nextHop, six.linkLocal // RFC 8950
	}
	switch {
	case !m.peer.V4:
		four.problem = "router does not take IPv4 routes on this session"
	case !four.nextHop.IsValid():
		four.problem = "router does not take IPv4 routes with an IPv6 next hop (RFC 8950), and this node has no IPv4 address"
	}
	switch {
	case !m.peer.V6:
		six.problem = "router does not take IPv6 routes on this session"
	case !six.nextHop.IsValid():
		six.problem = "this node has no IPv6 address that could be the next hop of IPv6 routes"
	}
	var out []familyHop
	if m.cfg.Key.V4 {
		out = append(out, four)
	}
	if m.cfg.Key.V6 {
		out = append(out, six)
	}
	return out
}
