// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// Health is kube-proxy's answer at the health check node port of a Service.
type Health uint8

// The answers.
const (
	HealthUnknown Health = iota // no answer
	HealthNotServing
	HealthServing
)

// proxyLag is how far the rules of kube-proxy may be behind the API server. It changes
// them once a second (minSyncPeriod), and needs time to do so.
const proxyLag = 2 * time.Second

// moment is the longest Delay that nobody needs to be told of.
const moment = 500 * time.Millisecond

// How long a route waits for kube-proxy at most, from the first request.
const (
	// NoAnswerLimit is for replacements of kube-proxy that have no such ports.
	NoAnswerLimit = proxyLag
	// NotServingLimit is for a kube-proxy that says that it does not serve. It may
	// be wrong, so the route does not wait for ever.
	NotServingLimit = 10 * time.Second
)

// ProxyGate holds back new announcements until kube-proxy can serve them. The
// speaker and kube-proxy learn of a new endpoint at the same time, but kube-proxy
// needs longer to make its rules than a router to send the first packet
// (docs/decisions/0007).
//
// A Service with externalTrafficPolicy Local has a port at which kube-proxy says
// whether it has made the rules. Other Services wait for Delay only, because nodes
// without endpoints serve them, too.
//
// That answer does not say which endpoints the rules are for. If the last Pod of a node
// is replaced quickly, kube-proxy may still mean the old one. So the gate does not ask
// until proxyLag after it has withdrawn the announcement.
//
// Announcements of the first plan do not wait: the speaker has restarted, and
// kube-proxy made the rules long ago.
type ProxyGate struct {
	// Delay is the shortest time that a new announcement waits.
	Delay time.Duration
	// Health returns kube-proxy's last answer at a port.
	Health func(port uint16) Health

	// since is when the announcements of the last plan begin to wait, or the zero time if they are due. It is nil before the
	// first plan.
	since map[entryKey]time.Time
	// stale is until when kube-proxy may answer for the endpoints of an announcement that is gone.
	stale   map[entryKey]time.Time
	ports   []uint16
	waiting []model.ServiceKey
}

type entryKey struct {
	service model.ServiceKey
	address netip.Addr
}

// Step returns the announcements that are due, and the time until others are (0: no
// others). It does not change the list.
func (g *ProxyGate) Step(wanted []announce.Announcement, now time.Time) ([]announce.Announcement, time.Duration) {
	since := make(map[entryKey]time.Time, len(wanted))
	due := make([]announce.Announcement, 0, len(wanted))
	var again time.Duration
	g.ports, g.waiting = nil, nil
	for _, a := range wanted {
		key := entryKey{a.Service, a.Address}
		begun, known := g.since[key]
		if !known && g.since != nil {
			begun = now
			if until := g.stale[key]; a.HealthPort != 0 && until.After(now) {
				begun = until
			}
		}
		var left time.Duration
		stale := begun.After(now)
		if stale {
			left = begun.Sub(now)
		} else if !begun.IsZero() {
			left = begun.Add(g.wait(a.HealthPort)).Sub(now)
		}
		if left <= 0 {
			since[key] = time.Time{}
			due = append(due, a)
			continue
		}
		since[key] = begun
		if a.HealthPort != 0 || g.Delay > moment {
			g.waiting = append(g.waiting, a.Service)
		}
		if again == 0 || left < again {
			again = left
		}
		if a.HealthPort != 0 && !stale && !slices.Contains(g.ports, a.HealthPort) {
			g.ports = append(g.ports, a.HealthPort)
		}
	}
	slices.SortFunc(g.waiting, model.ServiceKey.Compare)
	g.waiting = slices.Compact(g.waiting)
	for _, a := range due {
		if i, found := slices.BinarySearchFunc(g.waiting, a.Service, model.ServiceKey.Compare); found {
			g.waiting = slices.Delete(g.waiting, i, i+1)
		}
	}
	g.noteWithdrawn(since, now)
	g.since = since
	return due, again
}

// noteWithdrawn updates stale with the announcements that are not wanted any more.
func (g *ProxyGate) noteWithdrawn(wanted map[entryKey]time.Time, now time.Time) {
	if g.stale == nil {
		g.stale = map[entryKey]time.Time{}
	}
	maps.DeleteFunc(g.stale, func(_ entryKey, until time.Time) bool { return !now.Before(until) })
	for key := range g.since { // in any order
		if _, ok := wanted[key]; !ok {
			g.stale[key] = now.Add(proxyLag)
		}
	}
}

// wait returns how long an announcement waits in total.
func (g *ProxyGate) wait(port uint16) time.Duration {
	if port == 0 {
		return g.Delay
	}
	switch g.Health(port) {
	case HealthServing:
		return g.Delay
	case HealthNotServing:
		return max(g.Delay, NotServingLimit)
	default:
		return max(g.Delay, NoAnswerLimit)
	}
}

// Ports returns the ports at which to ask kube-proxy.
func (g *ProxyGate) Ports() []uint16 { return g.ports }

// Waiting returns the Services of which no announcement was due at the last Step, sorted. It leaves out those that wait only for a moment.
func (g *ProxyGate) Waiting() []model.ServiceKey { return g.waiting }
