// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// TestDownSinceIsStable checks that failed connection attempts do not change a session's timestamp, which would cause
// status writes.
func TestDownSinceIsStable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		s := &session{
			log:      slog.New(slog.DiscardHandler),
			onChange: func() {},
			state:    bgp.SessionState{State: bgp.Idle, Since: begun},
		}
		step := func(state bgp.State, want time.Duration) {
			t.Helper()
			time.Sleep(time.Minute)
			if state == bgp.Active {
				s.failed(state, bgp.End{Text: "refused"})
			} else {
				s.updateState(func(st *bgp.SessionState) { st.State = state })
			}
			if got := s.snapshot().Since.Sub(begun); got != want {
				t.Errorf("%s after %v: since %v, want %v", state, time.Since(begun), got, want)
			}
		}
		step(bgp.Connect, time.Minute)
		step(bgp.Active, time.Minute)
		step(bgp.OpenSent, time.Minute)
		step(bgp.Active, time.Minute)
		step(bgp.OpenSent, time.Minute)
		step(bgp.Established, 6*time.Minute)
		step(bgp.Active, 7*time.Minute)
		step(bgp.OpenSent, 7*time.Minute)
	})
}

// TestNotificationOutranksInferredCause: a router says why it ends a session, and then closes each connection without a
// NOTIFICATION.
func TestNotificationOutranksInferredCause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &session{log: slog.New(slog.DiscardHandler), onChange: func() {}}
		guess := bgp.End{Text: "no neighbor?", Uncertain: true}
		for _, step := range []struct {
			up   bool
			end  bgp.End
			want string
		}{
			{true, bgp.End{Text: "too many prefixes", Persistent: true}, "too many prefixes"},
			{false, guess, "too many prefixes"},
			{false, bgp.End{Text: "no route"}, "too many prefixes. Since then: no route"},
			{true, bgp.End{Text: "reset"}, "reset"},
			{false, guess, "no neighbor?"},
		} {
			time.Sleep(time.Minute)
			if step.up {
				s.updateState(func(st *bgp.SessionState) { st.State = bgp.Established })
			}
			s.failed(bgp.Active, step.end)
			if s.snapshot().LastError != step.want {
				t.Errorf("after %q: %q, want %q", step.end.Text, s.snapshot().LastError, step.want)
			}
		}
	})
}
