// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"fmt"
	"slices"
	"time"
)

// Health is how an API server answers /readyz. Higher is better.
type Health uint8

// The healths.
const (
	NotListening Health = iota // the connection is refused
	Silent                     // it does not answer
	Answering                  // with anything but 200. Where anonymous requests get 401, all servers are equal
	Ready
)

func healthNames() []string { return []string{"NotListening", "Silent", "Answering", "Ready"} }

// String returns the name of the constant.
func (h Health) String() string { return healthNames()[min(h, Ready)] }

// MarshalText implements encoding.TextMarshaler.
func (h Health) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Health) UnmarshalText(text []byte) error {
	i := slices.Index(healthNames(), string(text))
	if i < 0 {
		return fmt.Errorf("%q is no health", text)
	}
	*h = Health(i)
	return nil
}

const (
	// ProbeInterval is the time between two questions to an API server.
	ProbeInterval = 500 * time.Millisecond
	// Window is how long an answer counts.
	Window = 4 * time.Second
	// slow is the time without an answer after which a server is no good place to move to.
	slow = ProbeInterval + time.Second
)

// history has the answers of an API server. Servers that fall sick together do not do so in the same moment, and the one with the
// address has the most work. So the node that serves counts with its best answer, and the others with their worst.
type history struct {
	seen    [Ready + 1]time.Time // when each was last
	last    time.Time            // of any answer
	refused bool                 // the last probe was
}

// newHistory knows nothing, so it is no reason to lose the address, nor to get it.
func newHistory(now time.Time) history {
	return history{seen: [...]time.Time{Silent: now, Ready: now}, last: now}
}

func (h *history) add(now time.Time, answer Health) {
	if answer == NotListening { // that is certain, and the next server is another one
		*h = history{last: now, refused: true}
		return
	}
	if now.Sub(h.last) > slow {
		h.seen[Silent] = now
	}
	h.seen[answer], h.last, h.refused = now, now, false
}

func (h *history) rate(now time.Time) (best, worst Health) {
	if h.refused {
		return NotListening, NotListening
	}
	best, worst = Silent, Ready
	for one := Silent; one <= Ready; one++ {
		if now.Sub(h.seen[one]) < Window {
			best, worst = max(best, one), min(worst, one)
		}
	}
	if now.Sub(h.last) > slow {
		worst = Silent
	}
	return best, worst
}
