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
	// Responding means any status but 200. Where requests without Credentials get 401, all API servers are equal.
	Responding
	// Ready means the status 200.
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
	// Denied means the status 401 or 403. The server is Responding, and does not tell whether it is ready.
	Denied bool
	// CredentialsProblem tells people why the check is Denied although the node has Credentials. It has no secret.
	CredentialsProblem string
}

// healthHistory has the recent results of checking an API server. Servers that become unhealthy together do not do so
// in the same moment, and the one with the VIP has the most load. So the serving node is rated by its best result in
// the Window, and the others by their worst.
type healthHistory struct {
	lastSeen     [Ready + 1]time.Time // when each Health was last observed
	lastResponse time.Time
	lastDenied   time.Time // see ProbeResult.Denied
	refused      bool      // the last connection was refused
}

// newHealthHistory returns a history whose best is Ready and whose worst is NotResponding. A node that knows nothing
// yet thus neither loses the VIP nor gets it.
func newHealthHistory(now time.Time) healthHistory {
	return healthHistory{lastSeen: [...]time.Time{NotResponding: now, Ready: now}, lastResponse: now}
}

// add records the result of a health check.
func (h *healthHistory) add(now time.Time, result ProbeResult) {
	if result.Health == NotListening {
		// The process has certainly ended, so its history says nothing about the next one.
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
