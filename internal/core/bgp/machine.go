// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// Timers of a Machine.
const (
	// openWait is how long the router may take to send OPEN, and then its first KEEPALIVE. RFC 4271 suggests minutes,
	// but users should learn sooner that a router accepts connections and sends nothing.
	openWait = 20 * time.Second
	// openDelay is how long a Machine with Config.DelayOpen waits for the router's OPEN before it sends its own.
	openDelay = 500 * time.Millisecond
	// minHold is the shortest valid hold time other than 0 (RFC 4271, section 4.2).
	minHold = 3 * time.Second
	// minKeepalive is the shortest time between two KEEPALIVEs (RFC 4271, section 4.4).
	minKeepalive = time.Second
	// preferredHoldKeepalive is the keepalive interval with Timers.PreferredHold. Before Linux 6.15, TCP retransmits
	// a lost KEEPALIVE after about 3.4 and 6.6 seconds. With a hold time of 9 seconds and the usual third of that, the
	// second attempt would be too late, so a network outage of 4 seconds could end the session.
	preferredHoldKeepalive = 1500 * time.Millisecond
)

// Config is the desired session and the addresses of the connection that a Machine runs on.
type Config struct {
	Session
	Local Local
	// DelayOpen lets the router send its OPEN first (RFC 4271, section 8.1.1), so that the reply can use the same
	// format. No single format works everywhere: FRR with extended-optional-parameters requires the RFC 9072 format,
	// which older routers reject.
	DelayOpen bool
	// WasUp means that this process has had a session with the router before, so it must not claim to have restarted.
	// A router that is restarting itself would not wait for this node's routes before it deletes the stale ones.
	WasUp bool
	// Booted means that this is the first process since the node booted. The kernel keeps forwarding while a speaker
	// restarts, but not while the node does.
	Booted bool
	// HoldRejected means that an earlier connection ended with End.HoldRejected.
	HoldRejected bool
}

// proposesPreferredHold reports whether an OPEN would propose Timers.PreferredHold.
func (c *Config) proposesPreferredHold() bool { return c.Timers.PreferredHold > 0 && !c.HoldRejected }

// proposedHold returns the hold time for an OPEN.
func (c *Config) proposedHold() time.Duration {
	if c.proposesPreferredHold() {
		return c.Timers.PreferredHold
	}
	return c.Timers.Hold
}

// Machine is the state machine of one connection with a router (RFC 4271, section 8). It starts by sending OPEN. After
// any call, Ready returns what to do.
type Machine struct {
	cfg   Config
	state State
	sent  Open // this node's OPEN, once it has been queued
	peer  Open // the router's OPEN, once it has been accepted

	hold            time.Duration // the negotiated hold time; 0 disables the hold timer and KEEPALIVEs
	receivedAt      time.Time     // when the hold timer was last restarted
	keepaliveSentAt time.Time
	probeDue        bool      // Probe has been called since the last KEEPALIVE
	openDueAt       time.Time // when to send a delayed OPEN; zero once it has been sent
	withheldUntil   time.Time // see Withhold; zero once it has passed
	queue           []Message // to send before any changed routes
	end             *End      // nil while the connection lasts

	table adjRIBOut
}

// End describes why a connection ends, and how to close it.
type End struct {
	// Send is the NOTIFICATION to send before closing, or nil.
	Send *Notification
	// Text is the reason for users. It is empty if the speaker closed the session on purpose.
	Text string
	// Persistent means that the router reported a cause that needs an operator to fix it, such as a wrong AS number. It
	// does not stop retries, but keeps Text in the session's status when later attempts fail differently.
	Persistent bool
	// Uncertain means that the cause in Text is only a guess, so an earlier Persistent cause is shown instead.
	Uncertain bool
	// HoldRejected means that the router rejected Timers.PreferredHold. Set Config.HoldRejected for later connections.
	HoldRejected bool
}

// Error implements error, so that an End can be the cause of a cancelled context.
func (e End) Error() string { return e.Text }

// Ready is the output of a Machine.
type Ready struct {
	// Send are the messages to send, in order.
	Send []Message
	// End, if not nil, tells the caller to send its notification, close the connection, and drop the Machine.
	End *End
}

// NewMachine returns the state machine for a new TCP connection. It is in OpenSent, with the OPEN waiting in Ready
// unless that is delayed.
func NewMachine(cfg Config, now time.Time) *Machine {
	m := &Machine{cfg: cfg, state: OpenSent, receivedAt: now}
	if cfg.DelayOpen {
		m.openDueAt = now.Add(openDelay)
	} else {
		m.sendOpen()
	}
	return m
}

// sendOpen queues the OPEN, in the format of the router's if that has arrived.
func (m *Machine) sendOpen() {
	cfg := &m.cfg
	open := Open{
		AS:                 cfg.Key.LocalAS,
		Hold:               cfg.proposedHold(),
		RouterID:           cfg.Key.RouterID,
		V4:                 cfg.Key.V4,
		V6:                 cfg.Key.V6,
		ExtendedNextHop:    cfg.Key.V4 && cfg.Local.Address.Is6(),
		GracefulRestart:    cfg.Key.GracefulRestart,
		RestartTime:        cfg.Timers.Restart,
		Restarted:          cfg.Key.GracefulRestart && !cfg.WasUp,
		Forwarding:         cfg.Key.GracefulRestart && (cfg.WasUp || !cfg.Booted),
		ExtendedParameters: m.peer.ExtendedParameters,
	}
	m.sent = open
	m.queue = append(m.queue, open)
	m.openDueAt = time.Time{}
}

// State returns OpenSent, OpenConfirm or Established, or Idle after the connection has ended.
func (m *Machine) State() State { return m.state }

// Internal reports whether the session is iBGP. It is valid after the router's OPEN.
func (m *Machine) Internal() bool { return m.peer.AS == m.cfg.Key.LocalAS }

// FourByteAS reports whether AS numbers have four bytes on this session (RFC 6793).
func (m *Machine) FourByteAS() bool { return m.peer.FourByteAS }

// HoldTime returns the negotiated hold time, which is 0 if the hold timer is disabled. It is valid after the router's
// OPEN.
func (m *Machine) HoldTime() time.Duration { return m.hold }

// RejectedHoldTime returns Timers.PreferredHold if the router has rejected it, and 0 otherwise.
func (m *Machine) RejectedHoldTime() time.Duration {
	if !m.cfg.HoldRejected {
		return 0
	}
	return m.cfg.Timers.PreferredHold
}

// AckTimeout returns how long the router's TCP may fail to acknowledge before the caller must close the connection, or
// 0 if the hold timer is enough. It tells a router that is unreachable from one that is merely slow, for which the hold
// timer of a session with Timers.PreferredHold waits longer than was negotiated.
func (m *Machine) AckTimeout() time.Duration {
	if m.state != Established || m.silenceLimit() == m.hold {
		return 0
	}
	return m.hold
}

// silenceLimit returns how long the router of an established session may send nothing. 0 means forever.
func (m *Machine) silenceLimit() time.Duration {
	if m.hold > 0 && m.cfg.Timers.PreferredHold > 0 {
		return m.cfg.Timers.Hold
	}
	return m.hold
}

// Prefixes returns the number of prefixes that are advertised to the router.
func (m *Machine) Prefixes() int { return m.table.count() }

// Notice says why some desired routes of an established session cannot be sent. It is empty if all can.
func (m *Machine) Notice() string { return m.table.notice() }

// Unsent reports for each model.Family whether the session is configured for it, but cannot send its routes.
func (m *Machine) Unsent() (out [2]bool) {
	for _, hop := range m.table.hops {
		out[hop.family] = !hop.usable()
	}
	return out
}

// RestartTime returns how long the router keeps the routes if the speaker restarts (RFC 4724). It is 0 unless the
// session is established, and has negotiated graceful restart.
func (m *Machine) RestartTime() time.Duration {
	if m.state != Established || !m.peer.RestartHelper {
		return 0
	}
	return m.sent.RestartTime
}

// Set takes all desired routes. They are sent when the session is established. After that, only changes are sent.
func (m *Machine) Set(routes Routes) { m.table.set(routes) }

// Withhold delays the initial routes and End-of-RIB until a time. The zero time ends the delay. It has no effect once
// they have been sent.
func (m *Machine) Withhold(until time.Time) { m.withheldUntil = until }

// SetLocal updates the addresses of the connection's interface and of the Node. Routes whose next hop changes are sent
// again.
func (m *Machine) SetLocal(local Local, node4, node6 netip.Addr) {
	m.cfg.Local = local
	m.cfg.NextHop4 = node4
	m.cfg.NextHop6 = node6
	if m.state == Established {
		m.queue = append(m.queue, m.table.setHops(m.hops())...)
	}
}

// SetTimers updates the timers. A new keepalive interval applies immediately. A new hold time ends the connection if it
// would change the negotiated one.
func (m *Machine) SetTimers(t Timers) {
	m.cfg.Timers = t
	if m.state == OpenConfirm || m.state == Established {
		m.closeIfHoldChanged()
	}
}

// closeIfHoldChanged ends the connection if a new one would negotiate a different hold time, because only an OPEN can
// tell the router. With graceful restart it sends no NOTIFICATION, so the router keeps the routes meanwhile (RFC 4724).
func (m *Machine) closeIfHoldChanged() {
	desired := negotiateHold(m.cfg.proposedHold(), m.peer.Hold)
	if desired == m.hold {
		return
	}
	var n *Notification
	if !m.cfg.Key.GracefulRestart {
		n = Reconfigured()
	}
	m.Close(n, fmt.Sprintf("session was reset to change its hold time from %s to %s", m.hold, desired))
}

// negotiateHold returns the hold time that results from two proposals: the lower one, in whole seconds (RFC 4271,
// section 4.2). So either side can disable the hold timer by proposing 0.
func negotiateHold(local, router time.Duration) time.Duration {
	return min(local, router).Truncate(time.Second)
}

// Close ends the session. n may be nil, and text is the reason for users. Only the first call has an effect.
func (m *Machine) Close(n *Notification, text string) {
	if m.end == nil {
		m.state = Idle
		m.end = &End{Send: n, Text: text}
	}
}

// ResetHoldTimer restarts the hold timer. Call it if messages have arrived that cannot be passed to Receive yet.
func (m *Machine) ResetHoldTimer(now time.Time) { m.receivedAt = now }

// Probe sends the next KEEPALIVE of an established session as early as possible. If the router has dropped the
// connection unnoticed, it responds with a TCP reset.
func (m *Machine) Probe() { m.probeDue = m.state == Established }

// Receive handles a message from the router.
func (m *Machine) Receive(msg Message, now time.Time) {
	if m.end != nil {
		return
	}
	switch t := msg.Type(); {
	case t == TypeNotification:
		m.receiveNotification(msg.(Notification))
	case t == TypeOpen && m.state == OpenSent:
		m.receiveOpen(msg.(Open), now)
	case t == TypeKeepalive && m.state == OpenConfirm:
		m.state = Established
		m.receivedAt = now
		m.table.open(m.hops())
	case t != TypeOpen && m.state == Established:
		m.receivedAt = now
		if r, ok := msg.(Refresh); ok {
			m.queue = append(m.queue, m.table.refresh(r.Family)...)
		}
	default:
		// RFC 6608: the subcode is the state.
		subcode := map[State]uint8{OpenSent: 1, OpenConfirm: 2, Established: 3}[m.state]
		text := fmt.Sprintf("router sent %s unexpectedly (state %s)", t, m.state)
		m.Close(&Notification{Code: codeFSM, Subcode: subcode}, text)
	}
}

// receiveNotification ends the connection.
func (m *Machine) receiveNotification(n Notification) {
	m.state = Idle
	if n.Code == codeOpen && n.Subcode == subHoldTime && m.cfg.proposesPreferredHold() {
		text := fmt.Sprintf("router rejected the default hold time of %s, so Herald proposes %s instead",
			m.cfg.Timers.PreferredHold, m.cfg.Timers.Hold)
		m.end = &End{Text: text, HoldRejected: true}
		return
	}
	m.end = endOf(n, m.cfg.Key.LocalAS)
}

// Tick handles the timers that have expired. Call it at the time of Next; further calls do no harm.
func (m *Machine) Tick(now time.Time) {
	expired := func(at time.Time) bool { return m.end == nil && !at.IsZero() && !now.Before(at) }
	if expired(m.HoldDeadline()) {
		text := fmt.Sprintf("hold timer expired: nothing received from the router for %s", m.silenceLimit())
		if m.state != Established {
			text = fmt.Sprintf("router accepted the connection but sent nothing for %s (state %s)",
				openWait, m.state)
		}
		m.Close(&Notification{Code: codeHold}, text)
	}
	if expired(m.openDueAt) {
		m.sendOpen()
	}
	if expired(m.withheldUntil) {
		m.withheldUntil = time.Time{}
	}
	if expired(m.keepaliveDeadline()) {
		m.sendKeepalive(now)
	}
}

// Next returns when Tick is due, or the zero time.
func (m *Machine) Next() time.Time {
	delayed := pace.Earlier(m.openDueAt, m.withheldUntil)
	return pace.Earlier(delayed, pace.Earlier(m.HoldDeadline(), m.keepaliveDeadline()))
}

// HoldDeadline returns when the hold timer expires, or the zero time if it is disabled.
func (m *Machine) HoldDeadline() time.Time {
	switch {
	case m.state != Established:
		return m.receivedAt.Add(openWait)
	case m.hold == 0:
		return time.Time{}
	}
	return m.receivedAt.Add(m.silenceLimit())
}

// keepaliveDeadline returns when the next KEEPALIVE is due, or the zero time. The interval is the configured one, but
// at most a third of the hold time.
func (m *Machine) keepaliveDeadline() time.Time {
	if m.probeDue {
		return m.keepaliveSentAt.Add(minKeepalive)
	}
	if m.hold == 0 {
		return time.Time{}
	}
	interval := m.hold / 3
	if configured := m.cfg.Timers.Keepalive; configured > 0 {
		interval = min(interval, configured)
	}
	if m.cfg.proposesPreferredHold() {
		interval = min(interval, preferredHoldKeepalive)
	}
	return m.keepaliveSentAt.Add(interval)
}

func (m *Machine) sendKeepalive(now time.Time) {
	m.queue = append(m.queue, Keepalive{})
	m.keepaliveSentAt = now
	m.probeDue = false
}

// Ready returns what to do, and returns each message only once. Call it when everything that it returned before has
// been sent. Then no messages pile up for a router that does not read, and a route that changes often is sent once.
func (m *Machine) Ready() Ready {
	if m.end != nil {
		return Ready{End: m.end}
	}
	r := Ready{Send: m.queue}
	m.queue = nil
	withheld := m.table.endOfRIBDue && !m.withheldUntil.IsZero()
	if m.state == Established && !withheld {
		r.Send = append(r.Send, m.table.changes()...)
	}
	return r
}

// receiveOpen moves from OpenSent to OpenConfirm, or closes the connection if the router's OPEN is not acceptable.
func (m *Machine) receiveOpen(o Open, now time.Time) {
	if n, text := checkOpen(o, &m.cfg.Key); n != nil {
		m.Close(n, text)
		return
	}
	m.peer = o
	if !m.openDueAt.IsZero() {
		m.sendOpen()
	}
	m.hold = negotiateHold(m.sent.Hold, o.Hold)
	m.state = OpenConfirm
	m.receivedAt = now
	m.sendKeepalive(now)
	m.closeIfHoldChanged() // SetTimers may have been called since this node's OPEN
}

// checkOpen validates the router's OPEN (RFC 4271, section 6.2). If it is not acceptable, it returns the NOTIFICATION
// to send and the reason for users.
func checkOpen(o Open, key *Key) (*Notification, string) {
	if o.Version != 4 {
		n := &Notification{Code: codeOpen, Subcode: subVersion, Data: []byte{0, 4}}
		return n, fmt.Sprintf("router speaks BGP version %d, not 4", o.Version)
	}
	if problem := checkPeerAS(o.AS, key); problem != "" {
		return openError(subPeerAS), problem
	}
	bothV4 := key.V4 && o.V4
	bothV6 := key.V6 && o.V6
	switch {
	case o.RouterID.IsUnspecified() || !o.RouterID.Is4():
		return openError(subRouterID), "router has no router ID"
	case o.RouterID == key.RouterID && o.AS == key.LocalAS:
		return openError(subRouterID), fmt.Sprintf("router has the same router ID as this node, %s: "+
			"change the router's ID, or give this node its own BGPPeer with a different routerID", o.RouterID)
	case o.Hold != 0 && o.Hold < minHold:
		return openError(subHoldTime), fmt.Sprintf("router proposed a hold time of %s; the minimum is 3s",
			o.Hold)
	case !bothV4 && !bothV6:
		return openError(subCapability), fmt.Sprintf("router supports %s on this session, but Herald needs %s: "+
			"activate the address family for this neighbor, or set dualStackAddressFamily",
			families(o.V4, o.V6), families(key.V4, key.V6))
	}
	return nil, ""
}

func openError(subcode uint8) *Notification { return &Notification{Code: codeOpen, Subcode: subcode} }

// checkPeerAS returns why the router's AS number is not the configured one, or "".
func checkPeerAS(as uint32, key *Key) string {
	switch {
	case key.PeerAS != 0 && as != key.PeerAS:
		return fmt.Sprintf("router reports AS %d, but the BGPPeer's peerASN is %d: change one of them",
			as, key.PeerAS)
	case key.PeerAS == 0 && key.Dynamic == "internal" && as != key.LocalAS:
		return fmt.Sprintf("router reports AS %d, but dynamicASN internal requires the local AS %d: "+
			"set dynamicASN to external, or reconfigure the router", as, key.LocalAS)
	case key.PeerAS == 0 && key.Dynamic == "external" && as == key.LocalAS:
		return fmt.Sprintf("router reports AS %d, which is the local AS, but dynamicASN is external: "+
			"set it to internal, or reconfigure the router", as)
	}
	return ""
}

// families names a set of address families, for messages.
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
