// SPDX-License-Identifier: Apache-2.0

package connreset

import "time"

const (
	// firstDelay is the time before the first tickle ACK. By then the clients have learnt the new owner's MAC address.
	firstDelay = 100 * time.Millisecond
	// firstPause is the time between the first two tickle ACKs: Linux answers only two such packets a second. Each
	// further pause is twice as long as the one before.
	firstPause = 600 * time.Millisecond
	// SeriesDuration is the maximum duration of a series of tickle ACKs. It is long enough for routers to notice a dead
	// node.
	SeriesDuration = 20 * time.Second
)

// series is the schedule for repeating a tickle ACK, with exponential backoff. A tickle ACK is an out-of-window TCP
// ACK, sent to an idle client after a VIP has moved. The client replies, and the new owner resets the stale connection.
type series struct {
	started time.Time
	next    time.Time     // when the next tickle ACK is due
	pause   time.Duration // between that one and the one after it
}

func newSeries(now time.Time) *series {
	return &series{started: now, next: now.Add(firstDelay), pause: firstPause}
}

// finished reports whether the last tickle ACK has been sent.
func (s *series) finished() bool { return s.next.Sub(s.started) > SeriesDuration }

// due reports whether it is time for a tickle ACK.
func (s *series) due(now time.Time) bool { return !s.finished() && !now.Before(s.next) }

// advance records that a tickle ACK is sent now.
func (s *series) advance(now time.Time) {
	s.next = now.Add(s.pause)
	s.pause *= 2
}
