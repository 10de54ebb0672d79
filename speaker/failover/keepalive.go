// SPDX-License-Identifier: Apache-2.0

package failover

import "time"

// postponeKeepalives makes the Engine send keepalives and renew the responder's lease after a delay, and from then on.
// Each step calls it again, so that only happens while the Engine is behind; see election.Keepalive.
//
// Keepalives need a goroutine of their own. On a saturated CPU, a goroutine that has just woken up runs next, whereas
// one that has been preempted waits behind planning, status writes and garbage collection.
//
// The timer is replaced, because Reset would leave it in the timer heap of another thread, which would still wake up at
// the old time.
func (e *Engine) postponeKeepalives(delay time.Duration) {
	e.stopKeepalives()
	e.keepaliveMu.Lock()
	defer e.keepaliveMu.Unlock()
	e.keepaliveTimer = time.AfterFunc(delay, e.sendKeepalives)
}

// stopKeepalives ends the keepalives until the next postponeKeepalives.
func (e *Engine) stopKeepalives() {
	e.keepaliveMu.Lock()
	defer e.keepaliveMu.Unlock()
	if e.keepaliveTimer != nil {
		e.keepaliveTimer.Stop()
		e.keepaliveTimer = nil
	}
}

// sendKeepalives sends one round of keepalives, and sets the timer for the next.
func (e *Engine) sendKeepalives() {
	e.keepaliveMu.Lock()
	defer e.keepaliveMu.Unlock()
	if e.keepaliveTimer == nil {
		return // it was stopped just as it fired
	}
	keepalive := e.machine.Keepalive()
	send, ok := keepalive.Beat(time.Now())
	if !ok {
		return
	}
	for i := range send {
		e.cfg.Gossip.Send(send[i].To, &send[i].Message)
	}
	if lease := keepalive.Lease(); time.Now().Before(lease) {
		e.cfg.Responder.Lease(lease)
	}
	e.keepaliveTimer.Reset(keepalive.Interval())
}

// tick gives the machine the time, and returns it.
func (e *Engine) tick() time.Time {
	e.keepaliveMu.Lock()
	defer e.keepaliveMu.Unlock()
	now := time.Now()
	e.machine.Tick(now)
	return now
}

// renewLease passes the machine's lease to the responder.
func (e *Engine) renewLease() {
	e.keepaliveMu.Lock()
	defer e.keepaliveMu.Unlock()
	e.cfg.Responder.Lease(e.machine.Lease())
}
