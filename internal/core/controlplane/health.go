// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"fmt"
	"slices"
	"time"
)

// Health is how an API server responds at /readyz. Higher is better.
type Health uint8

// The values of Health. Their numbers are part of the wire format.
const (
	// NotListening means that the connection is refused.
	NotListening Health = iota
	// NotResponding means that there is no response.
	NotResponding
	// Responding means any HTTP status other than 200. If the cluster rejects anonymous requests and no Credentials are
	// configured, every running API server gets this rating, whether or not it is ready.
	Responding
	// Ready means HTTP status 200.
	Ready
)

func healthNames() []string { return []string{"NotListening", "NotResponding", "Responding", "Ready"} }

// String returns the name of the constant.
func (h Health) String() string { return healthNames()[min(h, Ready)] }

// MarshalText implements encoding.TextMarshaler.
func (h Health) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Health) UnmarshalText(text []byte) error {
	i := slices.Index(healthNames(), string(text))
	if i < 0 {
		return fmt.Errorf("unknown health %q", text)
	}
	*h = Health(i)
	return nil
}

// ProbeResult is the result of one health check of an API server.
type ProbeResult struct {
	Health Health
	// Denied means HTTP status 401 or 403: the server is Responding, but its readiness is unknown.
	Denied bool
	// CredentialsProblem explains why the check was denied even though Credentials are configured. It is shown to
	// users, and never contains a secret.
	CredentialsProblem string
}

// healthHistory records the recent health check results of an API server.
//
// The serving node is rated by its best result in the last Window, and the other nodes by their worst. This keeps the
// VIP in place when all API servers degrade together. For example, when etcd is slow, the API server behind the VIP
// tends to fail first, because it has the most load. Moving the VIP would only break connections.
type healthHistory struct {
	lastSeen     [Ready + 1]time.Time // when each Health was last observed
	lastResponse time.Time
	lastDenied   time.Time // see ProbeResult.Denied
	refused      bool      // the last connection was refused
}

// newHealthHistory returns a history whose best result is Ready and whose worst is NotResponding, so that a node that
// has just started neither loses nor gains the VIP before it has real results.
func newHealthHistory(now time.Time) healthHistory {
	return healthHistory{lastSeen: [...]time.Time{NotResponding: now, Ready: now}, lastResponse: now}
}

// add records the result of a health check.
func (h *healthHistory) add(now time.Time, result ProbeResult) {
	if result.Health == NotListening {
		// The API server has exited. Discard its history, which does not apply to the next process.
		*h = healthHistory{lastResponse: now, refused: true}
		return
	}
	if now.Sub(h.lastResponse) > slowResponse {
		h.lastSeen[NotResponding] = now
	}
	if result.Denied {
		h.lastDenied = now
	}
	h.lastSeen[result.Health] = now
	h.lastResponse = now
	h.refused = false
}

// rate returns the best and the worst Health of the last Window.
func (h *healthHistory) rate(now time.Time) (best, worst Health) {
	if h.refused {
		return NotListening, NotListening
	}
	best = NotResponding
	worst = Ready
	for health := NotResponding; health <= Ready; health++ {
		if now.Sub(h.lastSeen[health]) < Window {
			best = max(best, health)
			worst = min(worst, health)
		}
	}
	if now.Sub(h.lastResponse) > slowResponse {
		worst = NotResponding
	}
	return best, worst
}
