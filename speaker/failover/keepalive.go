// SPDX-License-Identifier: Apache-2.0

package failover

import "time"

// keepAlive sends keepalives and renews the responder's lease whenever the timer fires, until Run ends. Each step
// postpones the timer, so it only fires while the Engine is behind; see election.Keepalive.
//
// It needs a goroutine of its own. On a saturated CPU, a goroutine that has just woken up runs next, whereas one that
// has been preempted waits behind planning, status writes and garbage collection.
func (e *Engine) keepAlive(timer *time.Timer) {
	for {
		select {
		case <-e.ended:
			return
		case <-timer.C:
			e.sendKeepalives(timer)
		}
	}
}

// sendKeepalives sends one round of keepalives, and sets the timer for the next.
func (e *Engine) sendKeepalives(timer *time.Timer) {
	e.keepaliveMu.Lock()
	defer e.keepaliveMu.Unlock()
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
	timer.Reset(keepalive.Interval())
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
