// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// minSendHoldTime is the lower bound of the time that a router may take to read what is sent. RFC 9687 calls that time
// SendHoldTime, and requires it to be longer than the hold time.
const minSendHoldTime = 10 * time.Second

// notificationWait is how long a router may take to read a NOTIFICATION and close the connection.
const notificationWait = 2 * time.Second

// peering runs the BGP state machine on one TCP connection. Only the goroutine of run uses the state machine. read and
// watchAcks have goroutines of their own.
type peering struct {
	session *session
	conn    *conn
	machine *bgp.Machine
	// outdated is bgp.Session.Outdated for the routes that the machine has.
	outdated bool
	// ackTimeout passes bgp.Machine.AckTimeout to watchAcks.
	ackTimeout atomic.Int64

	incoming chan bgp.Message // from read, which closes it when it ends
	readErr  error            // why read has ended; set before incoming is closed
}

func newPeering(s *session, conn *conn) *peering {
	desired := s.getDesired()
	// Closed counts the connections that ended before Established. The router may have refused the format of the OPEN
	// (RFC 9072), so DelayOpen lets it send its OPEN first, and the reply uses the same format.
	refusedBefore := s.snapshot().Closed > 0
	m := bgp.NewMachine(bgp.Config{
		Session:      desired,
		Local:        conn.localFor(&desired),
		DelayOpen:    refusedBefore,
		WasUp:        s.wasUp,
		Booted:       s.booted,
		HoldRejected: s.holdRejected,
	}, time.Now())
	m.Set(desired.Routes)
	return &peering{session: s, conn: conn, machine: m, outdated: desired.Outdated, incoming: make(chan bgp.Message, 4)}
}

// run speaks BGP until the connection or ctx ends, and closes the connection. The cause of ctx is a bgp.End. The text
// of the result is empty if the session was stopped.
func (p *peering) run(ctx context.Context) bgp.End {
	ctx, disconnect := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { disconnect(p.watchAcks(ctx)) })
	go p.read()
	end := p.loop(ctx)
	disconnect(nil)
	watching.Wait()
	_ = p.conn.close()
	for range p.incoming { // until read has ended
	}
	return end
}

// loop passes events to the state machine and sends its output, until the connection ends.
func (p *peering) loop(ctx context.Context) bgp.End {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		p.machine.Withhold(p.session.absence.WithholdUntil(p.outdated))
		p.tick()
		if end := p.send(ctx); end != nil {
			return *end
		}
		timer.Reset(p.untilNextTick())
		select {
		case msg, ok := <-p.incoming:
			if ok {
				p.session.absence.Heard(time.Now())
				p.machine.Receive(msg, time.Now())
				continue
			}
			var malformed bgp.End
			if !errors.As(p.readErr, &malformed) {
				return connectionLost(p.readErr, p.machine.State(), p.conn.local.Address)
			}
			p.machine.Close(malformed.Send, malformed.Text)
		case <-ctx.Done():
			var end bgp.End
			errors.As(context.Cause(ctx), &end)
			p.machine.Close(end.Send, end.Text)
		case <-p.session.wake:
			desired := p.session.getDesired()
			p.machine.Set(desired.Routes)
			p.outdated = desired.Outdated
			p.machine.SetTimers(desired.Timers)
			p.machine.SetLocal(p.conn.localFor(&desired), desired.NextHop4, desired.NextHop6)
		case <-p.session.addressesChanged:
			p.conn.findAddresses()
			p.session.wake.Notify()
		case <-p.session.probe:
			p.machine.Probe()
		case <-timer.C:
		}
	}
}

// untilNextTick returns the time until a timer of the state machine expires, or an hour if none is running.
func (p *peering) untilNextTick() time.Duration {
	next := p.machine.Next()
	if next.IsZero() {
		return time.Hour
	}
	return time.Until(next)
}

// send writes the state machine's pending messages. It returns why the connection must end, or nil if it stays open.
func (p *peering) send(ctx context.Context) *bgp.End {
	ready := p.machine.Ready()
	if ready.End != nil {
		return p.sendNotification(ctx, ready.End)
	}
	p.report()
	p.setAckTimeout(p.machine.AckTimeout())
	buf, err := p.encode(ready.Send)
	if err != nil {
		return internalError(err)
	}
	if deadline := p.machine.HoldDeadline(); !deadline.IsZero() { // loop cannot check the hold timer during a write
		var stop func()
		ctx, stop = p.withHoldTimer(ctx, deadline)
		defer stop()
	}
	sendHoldTime := max(minSendHoldTime, 2*p.session.getDesired().Timers.Hold)
	if err := p.conn.write(ctx, buf, sendHoldTime); err != nil {
		return p.writeFailed(err)
	}
	return nil
}

// sendNotification tries to send the NOTIFICATION of a connection that ends, if it has one. It returns the end to
// report.
func (p *peering) sendNotification(ctx context.Context, end *bgp.End) *bgp.End {
	if end.Send == nil {
		return end
	}
	buf, err := p.encode([]bgp.Message{*end.Send})
	if err != nil {
		return internalError(err)
	}
	// After a failure, the router may be dead, and waiting would delay the next connection, which replaces the routes.
	failure := end.Text != ""
	if err := p.conn.write(ctx, buf, closeTimeout); err == nil && !failure {
		p.awaitClose()
	}
	return end
}

// awaitClose waits until the router closes the connection, for at most notificationWait. If the node closed it first,
// FRR could see that before a NOTIFICATION that is queued behind UPDATEs, and keep the routes for a graceful restart.
func (p *peering) awaitClose() {
	_ = p.conn.tcp.SetReadDeadline(time.Now().Add(notificationWait)) // if this fails, so does reading
	for range p.incoming {                                           // until read has ended
	}
}

func internalError(err error) *bgp.End { return &bgp.End{Text: "internal error: " + err.Error()} }

// encode returns the bytes of the messages, and counts them as sent.
func (p *peering) encode(messages []bgp.Message) ([]byte, error) {
	e := encoder{localAS: p.session.key.LocalAS, internal: p.machine.Internal(), fourByteAS: p.machine.FourByteAS()}
	var buf []byte
	for _, m := range messages {
		extended, n, err := e.encode(buf, m)
		if err != nil {
			return nil, err
		}
		buf = extended
		p.session.count(&p.session.state.Sent, m, n)
	}
	return buf, nil
}

// writeFailed closes the state machine after a failed write, and returns the end of the connection. An expired hold
// timer or a NOTIFICATION from the router is the better explanation, so those come first.
func (p *peering) writeFailed(err error) *bgp.End {
	p.tick()
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		for msg := range p.incoming { // the router may have sent a NOTIFICATION before it closed the connection
			p.machine.Receive(msg, time.Now())
		}
	}
	end := bgp.End{Text: "cannot send to the router: " + err.Error()}
	errors.As(err, &end) // if the session was stopped during the write, err is the cause
	p.machine.Close(nil, end.Text)
	return p.machine.Ready().End
}

// tick lets the state machine handle its timers.
func (p *peering) tick() {
	if len(p.incoming) > 0 {
		p.machine.ResetHoldTimer(time.Now()) // messages are queued, perhaps because sending took long
	}
	p.machine.Tick(time.Now())
}

// withHoldTimer returns a context that is canceled at the deadline, unless a message from the router is queued by then.
// A socket deadline would not work, because conn.write sets a new one for each chunk.
func (p *peering) withHoldTimer(ctx context.Context, deadline time.Time) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(time.Until(deadline), func() {
		if len(p.incoming) == 0 {
			cancel(errors.New("it has been silent for the hold time"))
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// report copies the state of the state machine to the session.
func (p *peering) report() {
	p.session.updateState(func(st *bgp.SessionState) {
		st.State = p.machine.State()
		st.Prefixes = p.machine.Prefixes()
		st.HoldTime = p.machine.HoldTime()
		st.RejectedHoldTime = p.machine.RejectedHoldTime()
		st.Notice = p.machine.Notice()
		st.Unsent = p.machine.Unsent()
		st.RestartTime = p.machine.RestartTime()
		if st.State == bgp.Established && st.Notice == "" {
			st.Notice = p.session.desired.Notice
		}
	})
}

// read passes the router's messages to loop, until reading fails.
func (p *peering) read() {
	defer close(p.incoming)
	for {
		msg, err := p.conn.reader.next()
		if err != nil {
			p.readErr = err
			return
		}
		p.session.count(&p.session.state.Received, msg, 1)
		p.incoming <- msg
	}
}

// connectionLost explains why a connection has ended without a NOTIFICATION. local is the node's address on it.
func connectionLost(err error, state bgp.State, local netip.Addr) bgp.End {
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case closed && state == bgp.OpenSent:
		text := fmt.Sprintf("router accepted the connection and closed it immediately: "+
			"does it have a neighbor with this node's address %s, and is an address family activated for it?", local)
		return bgp.End{Text: text, Uncertain: true}
	case closed:
		return bgp.End{Text: "router closed the connection without a NOTIFICATION", Uncertain: true}
	}
	return bgp.End{Text: "connection lost: " + err.Error()}
}
