// SPDX-License-Identifier: Apache-2.0

package bgp

import "time"

const (
	// longAbsence is how long a node can be cut off before Kubernetes may mark its Pods not ready. It also exceeds the
	// default keepalive interval.
	longAbsence = 35 * time.Second
	// WithholdLimit is how long a node that has returned waits for the API server before it advertises anyway.
	WithholdLimit = 10 * time.Second
)

// Absence detects that a node has returned after a long time without a router. Its plan is then from before the
// outage, during which Kubernetes has marked its Pods not ready. If it advertised that plan, a route would come, go as
// soon as the node has caught up, and come again when the Pods are ready. Each change breaks connections.
//
// The zero value is ready to use.
type Absence struct {
	heardAt    time.Time // when the router last sent a message
	returnedAt time.Time // when a message last ended a long silence
}

// Heard records a message from the router, on any connection.
func (a *Absence) Heard(now time.Time) {
	if !a.heardAt.IsZero() && now.Sub(a.heardAt) >= longAbsence {
		a.returnedAt = now
	}
	a.heardAt = now
}

// WithholdUntil returns the argument for Machine.Withhold. outdated is Session.Outdated.
func (a *Absence) WithholdUntil(outdated bool) time.Time {
	if !outdated || a.returnedAt.IsZero() {
		return time.Time{}
	}
	return a.returnedAt.Add(WithholdLimit)
}
