// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// minSendLimit is the shortest time that a router may take to read what is sent
// (RFC 9687 calls it SendHoldTimer and wants it above the hold time).
const minSendLimit = 10 * time.Second

// link is one connection with its state machine. Only the goroutine of run uses
// the machine. The reader has a goroutine of its own.
type link struct {
	s       *session
	conn    *conn
	machine *bgp.Machine

	incoming chan bgp.Message // from the reader; closed at its end
	readErr  error            // why reading ended; set before incoming is closed
}

func newLink(s *session, conn *conn) *link {
	want := s.wanted()
	m := bgp.NewMachine(bgp.Config{Session: want, Local: conn.end(&want)}, time.Now())
	m.Set(want.Routes)
	return &link{s: s, conn: conn, machine: m, incoming: make(chan bgp.Message, 4)}
}

// run works until the connection or ctx ends. The cause of ctx is a bgp.End. The text of the
// result is empty if the session was stopped.
func (l *link) run(ctx context.Context) bgp.End {
	go l.read()
	end := l.loop(ctx)
	_ = l.conn.close()
	for range l.incoming { // until the reader ends
	}
	return end
}

func (l *link) loop(ctx context.Context) bgp.End {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		l.tick()
		if end := l.send(ctx); end != nil {
			return *end
		}
		wait := time.Hour
		if next := l.machine.Next(); !next.IsZero() {
			wait = time.Until(next)
		}
		timer.Reset(wait)
		select {
		case msg, ok := <-l.incoming:
			if !ok {
				end := lost(l.readErr, l.machine.State(), l.conn.local.Address)
				if !errors.As(l.readErr, &end) {
					return end
				}
				l.machine.Close(end.Send, end.Text)
				continue
			}
			l.machine.Receive(msg, time.Now())
		case <-ctx.Done():
			var end bgp.End
			errors.As(context.Cause(ctx), &end)
			l.machine.Close(end.Send, end.Text)
		case <-l.s.wake:
			want := l.s.wanted()
			l.machine.Set(want.Routes)
			l.machine.SetTimers(want.Timers)
			l.machine.SetLocal(l.conn.end(&want), want.NextHop4, want.NextHop6)
		case <-l.s.readdressed:
			l.conn.findAddresses()
			l.s.wake.Notify()
		case <-timer.C:
		}
	}
}

// send sends what the machine wants. It returns the end of the connection, or nil.
func (l *link) send(ctx context.Context) *bgp.End {
	r, limit := l.machine.Ready(), max(minSendLimit, 2*l.s.wanted().Timers.Hold)
	switch {
	case r.End == nil:
		l.report()
	case r.End.Send != nil:
		r.Send, limit = []bgp.Message{*r.End.Send}, goodbyeLimit
	}
	e := encoder{localAS: l.s.key.LocalAS, internal: l.machine.Internal(), fourByteAS: l.machine.FourByteAS()}
	var buf []byte
	for _, m := range r.Send {
		b, n, err := e.encode(buf, m)
		if err != nil {
			return &bgp.End{Text: "internal error: " + err.Error()}
		}
		buf = b
		l.s.count(&l.s.state.Sent, m, n)
	}
	if at := l.machine.HoldDeadline(); r.End == nil && !at.IsZero() { // the loop cannot look at the time while it writes
		var stop func()
		ctx, stop = l.untilSilent(ctx, at)
		defer stop()
	}
	err := l.conn.write(ctx, buf, limit)
	if err == nil || r.End != nil {
		return r.End
	}
	l.tick()
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		for msg := range l.incoming { // before the router closed the connection, it may have said why
			l.machine.Receive(msg, time.Now())
		}
	}
	end := bgp.End{Text: "router does not take what is sent: " + err.Error()}
	errors.As(err, &end)
	l.machine.Close(nil, end.Text)
	return l.machine.Ready().End
}

// tick passes the time to the machine.
func (l *link) tick() {
	if len(l.incoming) > 0 {
		l.machine.ResetHoldTimer(time.Now()) // its messages wait, perhaps because sending took long
	}
	l.machine.Tick(time.Now())
}

// untilSilent returns a context that ends at the given time, unless the router has sent something by then. A deadline
// of the socket would not do: write sets a new one for each chunk.
func (l *link) untilSilent(ctx context.Context, at time.Time) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(time.Until(at), func() {
		if len(l.incoming) == 0 {
			cancel(errors.New("it has been silent for the hold time"))
		}
	})
	return ctx, func() { timer.Stop(); cancel(nil) }
}

// report shows the state of the machine.
func (l *link) report() {
	l.s.show(func(st *bgp.SessionState) {
		st.State, st.Prefixes, st.Notice = l.machine.State(), l.machine.Prefixes(), l.machine.Notice()
		st.Unsent = l.machine.Unsent()
		if st.State == bgp.Established && st.Notice == "" {
			st.Notice = l.s.want.Notice
		}
	})
}

// read passes messages to the loop.
func (l *link) read() {
	defer close(l.incoming)
	for {
		msg, err := l.conn.reader.next()
		if err != nil {
			l.readErr = err
			return
		}
		l.s.count(&l.s.state.Received, msg, 1)
		l.incoming <- msg
	}
}

// lost explains why a connection ended without a NOTIFICATION.
func lost(err error, state bgp.State, local netip.Addr) bgp.End {
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case closed && state == bgp.OpenSent:
		return bgp.End{Text: fmt.Sprintf("router accepted the connection and closed it at once: does it have a neighbor with this node's address %s?", local), Uncertain: true}
	case closed:
		return bgp.End{Text: "router closed the connection without saying why", Uncertain: true}
	}
	return bgp.End{Text: "connection lost: " + err.Error()}
}
