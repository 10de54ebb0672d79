// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/sleep"
)

// session connects to one router, and reconnects whenever the connection ends.
type session struct {
	key              bgp.Key
	problem          string // a configuration error; if set, the session never connects
	booted           bool   // Config.Booted
	conflicts        *conflicts
	onChange         func() // called when state has changed in more than its message counters
	log              *slog.Logger
	stop             context.CancelCauseFunc // ends the session for good; the cause is a bgp.End
	done             chan struct{}           // closed when run has returned
	wake             latest.Signal           // desired has changed
	addressesChanged latest.Signal           // the addresses of the node have changed
	probe            latest.Signal           // contact the router now: send a KEEPALIVE, or try to connect

	// Only the goroutine of run uses these.
	wasUp           bool      // it was established before, so its OPEN must not claim a graceful restart
	holdRejected    bool      // see bgp.Config.HoldRejected
	lastErrorAt     time.Time // when state.LastError was set
	persistentCause string    // the last misconfiguration that the router reported since the session was up
	absence         bgp.Absence

	mu         sync.Mutex // guards all below
	desired    bgp.Session
	disconnect context.CancelCauseFunc // ends the current connection; nil before the first
	state      bgp.SessionState
}

func newSession(desired *bgp.Session, conflicts *conflicts, log *slog.Logger, onChange func()) *session {
	return &session{
		key:              desired.Key,
		problem:          desired.Problem,
		conflicts:        conflicts,
		onChange:         onChange,
		log:              log.With("peer", desired.Peer),
		done:             make(chan struct{}),
		wake:             latest.NewSignal(),
		addressesChanged: latest.NewSignal(),
		probe:            latest.NewSignal(),
		desired:          *desired,
		state: bgp.SessionState{
			Peer:      desired.Peer,
			State:     bgp.Idle,
			Since:     time.Now(),
			Address:   desired.Key.Address,
			VRF:       desired.Key.Device,
			Router:    desired.Key.Name(),
			LastError: desired.Problem,
		},
	}
}

// canUpdate reports whether the session can take the desired settings without a new connection. The key holds the
// settings whose change resets a session, such as the addresses and the password.
func (s *session) canUpdate(desired *bgp.Session) bool {
	return s.key == desired.Key && s.problem == desired.Problem
}

// set updates the routes, timers and next hops of the session.
func (s *session) set(desired bgp.Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if desired == s.desired {
		return
	}
	if desired.Timers.Connect != s.desired.Timers.Connect {
		s.probe.Notify() // the current wait may last for hours
	}
	s.desired = desired
	s.wake.Notify()
}

// bfdDown closes the current connection, because the BFD session with the router has failed.
func (s *session) bfdDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disconnect != nil {
		s.disconnect(bgp.End{Send: bgp.BFDDown(), Text: "BFD detected that the router is down"})
	}
}

// getDesired returns what was set last.
func (s *session) getDesired() bgp.Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.desired
}

// count adds n messages of the type of m to counts, which is a field of s.state.
func (s *session) count(counts *bgp.MessageCounts, m bgp.Message, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts[m.Type()] += uint64(n)
}

// snapshot returns a copy of the session's state.
func (s *session) snapshot() bgp.SessionState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// updateState calls update on the session's state while it holds mu. It maintains Since and Closed, and calls onChange.
// Closed counts the connections that have ended before Established since the session was last up.
func (s *session) updateState(update func(*bgp.SessionState)) {
	s.mu.Lock()
	before := s.state
	update(&s.state)
	if s.state.State == bgp.Established {
		s.state.Closed = 0
	}
	stillConnecting := connecting(before.State) && connecting(s.state.State)
	if s.state.State != before.State && !stillConnecting {
		s.state.Since = time.Now()
	}
	after := s.state
	s.mu.Unlock()

	if after.State == bgp.Established && before.State != bgp.Established {
		s.log.Info("BGP session is up", "ip", after.Address)
	}
	// The message counters do not count as a change.
	after.Sent = before.Sent
	after.Received = before.Received
	if after != before {
		s.onChange()
	}
}

// connecting reports whether a session in this state is trying to come up.
func connecting(state bgp.State) bool {
	return state != bgp.Idle && state != bgp.Established
}

// failed records that a connection or an attempt to connect has ended, and logs the error if it is new.
func (s *session) failed(state bgp.State, end bgp.End) {
	now := time.Now()
	wasUp := s.snapshot().State == bgp.Established
	if wasUp {
		s.persistentCause = ""
	}
	if end.Persistent {
		s.persistentCause = end.Text
	}
	text := errorText(end, s.persistentCause)
	isNew := false
	s.updateState(func(st *bgp.SessionState) {
		st.State = state
		st.Prefixes = 0
		st.Notice = ""
		st.Unsent = [2]bool{}
		st.RestartTime = 0
		// Keep an error for at least StableAfter, unless the session has been up since. Attempts to reach a router that
		// is down may alternate between errors, which would flood the log and the status.
		replaceable := wasUp || st.LastError == "" || now.Sub(s.lastErrorAt) >= bgp.StableAfter
		isNew = text != "" && text != st.LastError && replaceable
		if isNew {
			st.LastError = text
		}
	})
	if isNew {
		s.lastErrorAt = now
		s.log.Warn("BGP session is down", "error", text)
	}
}

// errorText returns the LastError for a connection that has ended. persistentCause is a misconfiguration that the
// router reported earlier, such as a wrong AS number. It stays visible until the router reports another: it replaces an
// error that is only a guess, and is prepended to any other.
func errorText(end bgp.End, persistentCause string) string {
	switch {
	case end.Persistent || persistentCause == "":
		return end.Text
	case end.Uncertain:
		return persistentCause
	case end.Text != "":
		return persistentCause + ". Since then: " + end.Text
	}
	return ""
}

// run connects and reconnects until the session is stopped.
func (s *session) run(ctx context.Context) {
	defer close(s.done)
	if s.problem != "" {
		s.log.Warn("cannot establish BGP session", "error", s.problem)
		<-ctx.Done()
		return
	}
	s.pauseForBFD(ctx) // the session may replace another one, or that of the previous speaker
	var backoff bgp.Backoff
	for ctx.Err() == nil {
		backoff.Connect = s.getDesired().Timers.Connect
		outcome, took := s.attempt(ctx, backoff.Attempt())
		retry := time.After(backoff.Wait(outcome, took, rand.Float64()))
		if outcome != bgp.Unreachable {
			s.pauseForBFD(ctx)
		}
		select {
		case <-retry:
		case <-s.probe:
		case <-ctx.Done():
		}
	}
}

// pauseForBFD waits for bgp.BFDPause if the session uses BFD.
func (s *session) pauseForBFD(ctx context.Context) {
	if s.getDesired().BFD != nil {
		sleep.For(ctx, bgp.BFDPause)
	}
}

// attempt makes one connection, and returns when that has ended. It returns how long the session was up or, if it did
// not come up, how long the attempt took.
func (s *session) attempt(ctx context.Context, dialTimeout time.Duration) (bgp.Outcome, time.Duration) {
	start := time.Now()
	s.updateState(func(st *bgp.SessionState) {
		if st.State == bgp.Idle {
			st.State = bgp.Connect // later attempts stay in Active
		}
	})
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := dial(dialCtx, s.key.Endpoint, func(router netip.Addr) *bgp.Conflict { return s.check(ctx, router) })
	if conflict, ok := errors.AsType[*bgp.Conflict](err); ok {
		return conflict.Outcome, time.Since(start)
	}
	if err != nil {
		if ctx.Err() == nil {
			s.failed(bgp.Active, bgp.End{Text: err.Error()})
		}
		return bgp.Unreachable, time.Since(start)
	}

	end := s.serve(ctx, conn)
	if last := s.snapshot(); last.State == bgp.Established {
		s.wasUp = true
		s.failed(bgp.Active, end)
		return bgp.Lost, time.Since(last.Since)
	}
	if end.HoldRejected {
		s.holdRejected = true
		s.failed(bgp.Active, end)
		return bgp.HoldRejected, time.Since(start)
	}
	s.updateState(func(st *bgp.SessionState) { st.Closed++ })
	s.failed(bgp.Active, end)
	return bgp.Refused, time.Since(start)
}

// check returns a conflict if the session with this router must be left to another process on the node, and nil
// otherwise. It also records the result in the session's state.
func (s *session) check(ctx context.Context, router netip.Addr) *bgp.Conflict {
	adjacency := adjacencyOf(s.key.Endpoint, sourceFor(ctx, s.key.Endpoint, router), router)
	conflict := s.conflicts.check(adjacency)
	if conflict == nil {
		justReleased := s.snapshot().Conflict
		s.updateState(func(st *bgp.SessionState) { st.Conflict = false })
		if justReleased && s.getDesired().BFD != nil {
			return &bgp.Conflict{Outcome: bgp.InUse} // until bgp.BFDPause has passed
		}
		return nil
	}
	if s.snapshot().LastError != conflict.Text {
		s.log.Warn("BGP session is in use", "error", conflict.Text)
	}
	s.updateState(func(st *bgp.SessionState) {
		st.State = bgp.Active
		st.Address = router
		st.Conflict = true
		st.LastError = conflict.Text
	})
	return conflict
}

// serve speaks BGP on a new connection until that ends.
func (s *session) serve(ctx context.Context, conn *conn) bgp.End {
	s.updateState(func(st *bgp.SessionState) {
		st.State = bgp.OpenSent
		st.Address = conn.local.Remote
	})
	ctx, disconnect := context.WithCancelCause(ctx)
	defer disconnect(nil)
	s.mu.Lock()
	s.disconnect = disconnect
	s.mu.Unlock()
	return newPeering(s, conn).run(ctx)
}
