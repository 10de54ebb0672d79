// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/latest"
)

// session connects to one router, again and again, and holds each connection as
// long as it lasts.
type session struct {
	key         bgp.Key
	problem     string
	poke        func()
	log         *slog.Logger
	stop        context.CancelCauseFunc // ends the session for good; the cause is a bgp.End
	done        chan struct{}
	failedAt    time.Time     // when LastError was set; only run uses it
	said        string        // what the router has named as the cause, since the session was up last; only run uses it
	wake        latest.Signal // want changed
	readdressed latest.Signal // the addresses of the node changed

	mu     sync.Mutex // guards the rest
	want   bgp.Session
	hangUp context.CancelCauseFunc // ends the connection; nil: there has been none
	state  bgp.SessionState
}

func newSession(want *bgp.Session, log *slog.Logger, poke func()) *session {
	return &session{
		key: want.Key, problem: want.Problem, poke: poke,
		log:  log.With("peer", want.Peer),
		done: make(chan struct{}), wake: latest.NewSignal(), readdressed: latest.NewSignal(),
		want: *want,
		state: bgp.SessionState{
			Peer: want.Peer, State: bgp.Idle, Since: time.Now(), Address: want.Key.Address, VRF: want.Key.Device,
			Router: want.Key.Name(), LastError: want.Problem,
		},
	}
}

// fits reports whether the session can change to what is wanted without a new
// connection.
func (s *session) fits(want *bgp.Session) bool {
	return s.key == want.Key && s.problem == want.Problem
}

func (s *session) set(want bgp.Session) {
	s.mu.Lock()
	s.want = want
	s.mu.Unlock()
	s.wake.Notify()
}

// lose ends the connection, because BFD has lost the router.
func (s *session) lose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hangUp != nil {
		s.hangUp(bgp.End{Send: bgp.BFDDown(), Text: "BFD has lost the router"})
	}
}

func (s *session) wanted() bgp.Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.want
}

// count counts n messages of the type of m.
func (s *session) count(c *bgp.MessageCounts, m bgp.Message, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c[m.Type()] += uint64(n)
}

func (s *session) snapshot() bgp.SessionState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// show changes the state that others see.
func (s *session) show(fn func(*bgp.SessionState)) {
	s.mu.Lock()
	before := s.state
	fn(&s.state)
	if s.state.State == bgp.Established {
		s.state.Closed = 0
	}
	if s.state.State != before.State && !(connecting(before.State) && connecting(s.state.State)) {
		s.state.Since = time.Now()
	}
	after := s.state
	s.mu.Unlock()
	if after.State == bgp.Established && before.State != bgp.Established {
		s.log.Info("BGP session is up", "ip", after.Address)
	}
	after.Sent, after.Received = before.Sent, before.Received
	if after != before {
		s.poke()
	}
}

// connecting reports whether a session with this state tries to come up. Since
// says when that began, not when the last attempt was.
func connecting(state bgp.State) bool {
	return state != bgp.Idle && state != bgp.Established
}

// failed shows an error, and logs it if it is new. While a router is down, errors
// may alternate, so each stays for a while. What the router has said outranks a guess.
func (s *session) failed(state bgp.State, end bgp.End) {
	const while = 10 * time.Second
	news, text, now := false, end.Text, time.Now()
	if s.snapshot().State == bgp.Established {
		s.said = ""
	}
	switch {
	case end.Persistent:
		s.said = text
	case s.said != "" && end.Uncertain:
		text = s.said
	case s.said != "" && text != "":
		text = s.said + ". Since then: " + text
	}
	s.show(func(st *bgp.SessionState) {
		wasUp := st.State == bgp.Established
		st.State, st.Prefixes, st.Notice, st.Unsent = state, 0, "", [2]bool{}
		if text != "" && st.LastError != text && (wasUp || st.LastError == "" || now.Sub(s.failedAt) >= while) {
			st.LastError, s.failedAt, news = text, now, true
		}
	})
	if news {
		s.log.Warn("BGP session is down", "error", text)
	}
}

// run works until the session is stopped.
func (s *session) run(ctx context.Context) {
	defer close(s.done)
	if s.problem != "" {
		s.log.Warn("BGP session is not possible", "error", s.problem)
		<-ctx.Done()
		return
	}
	var backoff bgp.Backoff
	for ctx.Err() == nil {
		backoff.Limit = s.wanted().Timers.Connect
		outcome, took := s.attempt(ctx, backoff.Attempt())
		_ = pause(ctx, backoff.Wait(outcome, took, rand.Float64()))
	}
}

// taken says why a router does not accept the session.
const taken = "router has a session with this node already: another program here speaks BGP with it, or another BGPPeer has the same address"

// attempt makes one connection and holds it as long as it lasts. It returns how
// long the session was up, or how long the attempt took if it failed.
func (s *session) attempt(ctx context.Context, limit time.Duration) (bgp.Outcome, time.Duration) {
	start := time.Now()
	s.show(func(st *bgp.SessionState) {
		if st.State == bgp.Idle {
			st.State = bgp.Connect // later attempts do not change what is shown
		}
	})
	// With graceful restart, a new connection means that the node has restarted. So the router would drop the session of the
	// other program, which would connect again, and so on.
	if at := s.snapshot().Address; s.key.GracefulRestart && at.IsValid() && connected(localTo(ctx, s.key.Endpoint, at), netip.AddrPortFrom(at, s.key.Port)) {
		s.failed(bgp.Active, bgp.End{Text: taken})
		return bgp.InUse, time.Since(start)
	}
	dialing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := dial(dialing, s.key.Endpoint)
	if err != nil {
		if ctx.Err() == nil {
			s.failed(bgp.Active, bgp.End{Text: err.Error()})
		}
		return bgp.Unreachable, time.Since(start)
	}
	s.show(func(st *bgp.SessionState) { st.State, st.Address = bgp.OpenSent, conn.local.Remote })
	linked, hangUp := context.WithCancelCause(ctx)
	defer hangUp(nil)
	s.mu.Lock()
	s.hangUp = hangUp
	s.mu.Unlock()
	end := newLink(s, conn).run(linked)
	outcome := bgp.Lost
	if last := s.snapshot(); last.State == bgp.Established {
		start = last.Since
	} else {
		outcome = bgp.Refused
		s.show(func(st *bgp.SessionState) { st.Closed++ })
		if ctx.Err() == nil && connected(conn.local.Address, netip.AddrPortFrom(conn.local.Remote, s.key.Port)) {
			outcome, end = bgp.InUse, bgp.End{Text: taken + ". Its answer: " + end.Text}
		}
	}
	s.failed(bgp.Active, end)
	return outcome, time.Since(start)
}
