// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
)

func defaultTimers() bgp.Timers {
	return bgp.Timers{Hold: 90 * time.Second, PreferredHold: 9 * time.Second, Keepalive: 30 * time.Second}
}

func TestPreferredHold(t *testing.T) {
	t.Parallel()
	const s = time.Second
	type times struct{ Proposed, Negotiated, Keepalive, Silence, Ack, Rejected time.Duration }
	tests := map[string]struct {
		timers   bgp.Timers
		rejected bool
		router   time.Duration
		want     times
	}{
		"accepted": {
			timers: defaultTimers(), router: 180 * s,
			want: times{Proposed: 9 * s, Negotiated: 9 * s, Keepalive: 3 * s / 2, Silence: 90 * s, Ack: 9 * s},
		},
		"the router's is lower": {
			timers: defaultTimers(), router: 3 * s,
			want: times{Proposed: 9 * s, Negotiated: 3 * s, Keepalive: s, Silence: 90 * s, Ack: 3 * s},
		},
		"the router has no timer": {
			timers: defaultTimers(),
			want:   times{Proposed: 9 * s},
		},
		"rejected": {
			timers: defaultTimers(), rejected: true, router: 180 * s,
			want: times{Proposed: 90 * s, Negotiated: 90 * s, Keepalive: 30 * s, Silence: 90 * s, Rejected: 9 * s},
		},
		"set by the user": {
			timers: bgp.Timers{Hold: 9 * s}, router: 180 * s,
			want: times{Proposed: 9 * s, Negotiated: 9 * s, Keepalive: 3 * s, Silence: 9 * s},
		},
		"set by the user after a rejection": {
			timers: bgp.Timers{Hold: 30 * s}, rejected: true, router: 180 * s,
			want: times{Proposed: 30 * s, Negotiated: 30 * s, Keepalive: 10 * s, Silence: 30 * s},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := config()
			cfg.Timers = tt.timers
			cfg.HoldRejected = tt.rejected
			open := peerOpen()
			open.Hold = tt.router
			m, _ := up(t, cfg, open)
			m.SetTimers(tt.timers) // as with every change of the routes
			if end := m.Ready().End; end != nil {
				t.Fatalf("unchanged timers ended the connection: %v", end)
			}
			got := times{
				Proposed:   bgp.NewMachine(cfg, begin).Ready().Send[0].(bgp.Open).Hold,
				Negotiated: m.HoldTime(),
				Keepalive:  max(m.Next().Sub(begin), 0),
				Silence:    max(m.HoldDeadline().Sub(begin), 0),
				Ack:        m.AckTimeout(),
				Rejected:   m.RejectedHoldTime(),
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// Only the default has a fallback, and only for "Unacceptable Hold Time".
func TestHoldRejected(t *testing.T) {
	t.Parallel()
	unacceptable := bgp.Notification{Code: 2, Subcode: 6}
	tests := map[string]struct {
		timers       bgp.Timers
		rejected     bool
		notification bgp.Notification
		wantFallback bool
	}{
		"the default":         {timers: defaultTimers(), notification: unacceptable, wantFallback: true},
		"the fallback":        {timers: defaultTimers(), rejected: true, notification: unacceptable},
		"the user's":          {timers: bgp.Timers{Hold: 9 * time.Second}, notification: unacceptable},
		"another OPEN error":  {timers: defaultTimers(), notification: bgp.Notification{Code: 2, Subcode: 2}},
		"another code with 6": {timers: defaultTimers(), notification: bgp.Notification{Code: 6, Subcode: 6}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := config()
			cfg.Timers = tt.timers
			cfg.HoldRejected = tt.rejected
			m := bgp.NewMachine(cfg, begin)
			receiveAll(m, []bgp.Message{peerOpen(), tt.notification})
			if end := m.Ready().End; end.HoldRejected != tt.wantFallback {
				t.Errorf("end %#v, want a fallback: %t", end, tt.wantFallback)
			}
		})
	}
}

// The fallback waits neither for connectTime, nor for a backoff that grew while the router was down.
func TestFallbackDoesNotWait(t *testing.T) {
	t.Parallel()
	b := bgp.Backoff{Connect: 2 * time.Minute}
	for range 10 {
		b.Wait(bgp.Refused, 0, 0)
	}
	if got := b.Wait(bgp.HoldRejected, 0, 0); got != bgp.MinWait {
		t.Errorf("wait after the rejection: %v, want %v", got, bgp.MinWait)
	}
	if got := b.Wait(bgp.Refused, 0, 0); got != bgp.RetryInterval {
		t.Errorf("wait if the router is not ready yet: %v, want %v", got, bgp.RetryInterval)
	}
}
