// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"fmt"
	"net/netip"
	"time"
)

// slowInterval is the shortest transmit interval of a session that is not Up (section 6.8.3).
const slowInterval = time.Second

// intervals are bfd.DesiredMinTxInterval and bfd.RequiredMinRxInterval of section 6.8.1.
type intervals struct{ tx, rx time.Duration }

// session holds the state variables of section 6.8.1.
type session struct {
	key      Key
	settings Settings

	state         State
	diagnostic    Diagnostic
	discriminator uint32 // the local one
	dropReason    string // why the last packet from the peer was dropped; empty if it was not
	counters      Counters

	advertised intervals // sent to the peer
	inUse      intervals // used by the timers; they differ from advertised only during a Poll Sequence
	polling    bool      // a Poll Sequence (section 6.5) is in progress

	remote     Packet    // the peer's last packet, or initialRemote if none has arrived within the detection time
	receivedAt time.Time // when remote arrived
	sentAt     time.Time // when the transmit timer was restarted
	jitter     uint64    // thousandths of the interval by which the next packet is early
	// source is the address that the peer sends to. Packets to the peer must come from it, even if the kernel would now
	// choose another one.
	source netip.Addr
}

// initialRemote returns the values that section 6.8.1 assumes for a peer that has sent nothing.
func initialRemote() Packet { return Packet{State: Down, RequiredMinRx: 1} }

// peerKnown reports whether a packet from the peer has arrived within the detection time.
func (s *session) peerKnown() bool { return s.remote.MyDiscriminator != 0 }

// desiredIntervals returns the intervals to advertise in the present state.
func (s *session) desiredIntervals() intervals {
	desired := intervals{tx: s.settings.TransmitInterval, rx: s.settings.ReceiveInterval}
	if s.state != Up {
		desired.tx = max(desired.tx, slowInterval)
	}
	return desired
}

// negotiate advertises the desired intervals (section 6.8.3). It reports whether it has started a Poll Sequence, whose
// first packet should be sent at once.
//
// Only a session that is Up polls. In other states, new intervals take effect without the peer's confirmation.
func (s *session) negotiate() bool {
	desired := s.desiredIntervals()
	switch {
	case s.state != Up:
		s.advertised = desired
		s.inUse = desired
		s.polling = false
		return false
	case s.polling || s.advertised == desired:
		return false // only one Poll Sequence at a time
	}
	s.advertised = desired
	// Until the peer has answered, it may still use the old intervals, so take the safer value of each.
	s.inUse = intervals{tx: min(s.inUse.tx, desired.tx), rx: max(s.inUse.rx, desired.rx)}
	s.polling = true
	return true
}

// finishPoll handles the Final bit, with which the peer confirms the advertised intervals. It reports whether it has
// started another Poll Sequence, because the settings have changed meanwhile.
func (s *session) finishPoll() bool {
	if !s.polling {
		return false
	}
	s.polling = false
	s.inUse = s.advertised
	return s.negotiate()
}

// transmitInterval returns the time between packets before jitter (section 6.8.7), or 0 if none must be sent.
func (s *session) transmitInterval() time.Duration {
	if s.awaitsPeer() || s.remote.RequiredMinRx == 0 {
		return 0
	}
	return max(s.inUse.tx, duration(s.remote.RequiredMinRx))
}

// awaitsPeer reports whether the session is passive, and must not send until the peer has (section 6.1).
func (s *session) awaitsPeer() bool { return s.settings.Passive && !s.peerKnown() }

// detectionTime returns how long the peer may send nothing (section 6.8.4), or 0 if the peer is not known.
func (s *session) detectionTime() time.Duration {
	if !s.peerKnown() {
		return 0
	}
	return time.Duration(s.remote.Multiplier) * max(s.inUse.rx, duration(s.remote.DesiredMinTx))
}

// sendAt returns when the next periodic packet is due, or the zero time if none is.
func (s *session) sendAt() time.Time {
	interval := s.transmitInterval()
	if interval == 0 {
		return time.Time{}
	}
	return s.sentAt.Add(interval - interval*time.Duration(s.jitter)/1000)
}

// expiresAt returns when the detection time ends, or the zero time if it is not running.
func (s *session) expiresAt() time.Time {
	detection := s.detectionTime()
	if detection == 0 {
		return time.Time{}
	}
	return s.receivedAt.Add(detection)
}

// due reports whether a deadline has been reached. The zero time never is.
func due(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// nextState returns the state that a session enters when it receives a packet with the remote state (section 6.8.6).
func nextState(local, remote State) State {
	next := [...][4]State{
		//         AdminDown, Down, Init, Up
		AdminDown: {AdminDown, AdminDown, AdminDown, AdminDown},
		Down:      {Down, Init, Up, Down},
		Init:      {Down, Init, Up, Up},
		Up:        {Down, Down, Up, Up},
	}
	return next[local][remote]
}

// packet returns the control packet to send now (section 6.8.7), with the Final bit if final is set.
func (s *session) packet(final bool) Packet {
	// RequiredMinEchoRx stays 0: the node's own forwarding would have to return the peer's echo packets (RFC 5881
	// section 4), and a firewall or a sysctl that prevents this would take the session down.
	return Packet{
		State:             s.state,
		Diagnostic:        s.diagnostic,
		Poll:              s.polling && !final,
		Final:             final,
		Multiplier:        s.settings.DetectMultiplier,
		MyDiscriminator:   s.discriminator,
		YourDiscriminator: s.remote.MyDiscriminator,
		DesiredMinTx:      micros(s.advertised.tx),
		RequiredMinRx:     micros(s.advertised.rx),
	}
}

// checkTTL returns why the TTL of a packet is too low for this session, or "".
func (s *session) checkTTL(in *Arrival) string {
	switch {
	case s.key.Multihop && in.TTL < s.settings.MinimumTTL:
		return fmt.Sprintf("packet with TTL %d, at least %d (minimumTtl) is required", in.TTL, s.settings.MinimumTTL)
	case !s.key.Multihop && in.TTL < 255: // RFC 5881 section 5
		return fmt.Sprintf("packet with TTL %d, expected 255: is the router directly connected?", in.TTL)
	}
	return ""
}

func (s *session) status() Status {
	return Status{
		Key:              s.key,
		State:            s.state,
		Diagnostic:       s.diagnostic,
		Remote:           s.remote.State,
		TransmitInterval: s.transmitInterval(),
		DetectionTime:    s.detectionTime(),
		Problem:          s.dropReason,
		Counters:         s.counters,
	}
}
