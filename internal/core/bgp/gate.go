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

// The answers of kube-proxy.
const (
	HealthUnknown Health = iota // no answer
	HealthNotServing
	HealthServing
)

// proxyLag is how far the rules of kube-proxy may be behind the API server. It changes them once a second
// (minSyncPeriod), and needs time to do so.
const proxyLag = 2 * time.Second

// unreportedDelay is the longest ProxyGate.Delay that alone does not make a Service appear in Waiting.
const unreportedDelay = 500 * time.Millisecond

// The longest times that a route waits for kube-proxy, counted from the first health check.
const (
	// NoAnswerLimit applies if the port does not answer. Some replacements of kube-proxy have no such ports.
	NoAnswerLimit = proxyLag
	// NotServingLimit applies if kube-proxy answers that it does not serve the Service. It may be wrong, so the route
	// does not wait for ever.
	NotServingLimit = 10 * time.Second
)

// ProxyGate holds back new announcements until kube-proxy can serve them. The speaker and kube-proxy learn of a new
// endpoint at the same time, but kube-proxy needs longer to program its rules than a router to send the first packet
// (docs/decisions/0007).
//
// A Service with externalTrafficPolicy Local has a health check node port, at which kube-proxy reports whether it has
// the rules. Other Services wait for Delay only, because nodes without endpoints serve them, too.
//
// The health check does not say which endpoints the rules are for. If the last Pod of a node is replaced quickly,
// kube-proxy may still mean the old one. So the gate ignores it until proxyLag after the announcement was withdrawn.
//
// The announcements of the first Step do not wait: the speaker has restarted, so kube-proxy has the rules already.
type ProxyGate struct {
	// Delay is the shortest time that a new announcement waits.
	Delay time.Duration
	// Health returns kube-proxy's last answer at a health check node port.
	Health func(port uint16) Health

	// waitStart holds, for each announcement of the last Step, when its wait starts, or the zero time once it is due.
	// The map is nil before the first Step.
	waitStart map[entryKey]time.Time
	// staleUntil holds, for each recently withdrawn announcement, until when the health check may be about its old
	// endpoints.
	staleUntil map[entryKey]time.Time
	ports      []uint16           // see Ports
	waiting    []model.ServiceKey // see Waiting
}

// entryKey identifies the announcements of one IP of a Service.
type entryKey struct {
	service model.ServiceKey
	address netip.Addr
}

// Step returns those of the desired announcements that are due, and the time until the next one is. That time is 0 if
// all are due. It does not modify desired.
func (g *ProxyGate) Step(desired []announce.Announcement, now time.Time) ([]announce.Announcement, time.Duration) {
	waitStart := make(map[entryKey]time.Time, len(desired))
	due := make([]announce.Announcement, 0, len(desired))
	var next time.Duration
	g.ports = nil
	g.waiting = nil
	for _, a := range desired {
		key := entryKey{service: a.Service, address: a.Address}
		start := g.startOfWait(key, a.HealthPort, now)
		remaining := g.remainingWait(start, a.HealthPort, now)
		if remaining <= 0 {
			waitStart[key] = time.Time{}
			due = append(due, a)
			continue
		}
		waitStart[key] = start
		if next == 0 || remaining < next {
			next = remaining
		}
		if a.HealthPort != 0 || g.Delay > unreportedDelay {
			g.waiting = append(g.waiting, a.Service)
		}
		if !start.After(now) {
			g.addPort(a.HealthPort)
		}
	}
	g.waiting = withoutDue(g.waiting, due)
	g.recordWithdrawn(waitStart, now)
	g.waitStart = waitStart
	return due, next
}

// startOfWait returns when the wait of an announcement starts, or the zero time if it need not wait. The start is in
// the future while the health check may be stale.
func (g *ProxyGate) startOfWait(key entryKey, port uint16, now time.Time) time.Time {
	start, known := g.waitStart[key]
	isFirstStep := g.waitStart == nil
	if known || isFirstStep {
		return start
	}
	if until := g.staleUntil[key]; port != 0 && until.After(now) {
		return until
	}
	return now
}

// remainingWait returns how long to wait before an announcement is looked at again. It is not positive if it is due.
func (g *ProxyGate) remainingWait(start time.Time, port uint16, now time.Time) time.Duration {
	switch {
	case start.After(now):
		return start.Sub(now)
	case start.IsZero():
		return 0
	}
	return start.Add(g.totalWait(port)).Sub(now)
}

// totalWait returns how long an announcement waits in total, given kube-proxy's last answer at its port (0: no port).
func (g *ProxyGate) totalWait(port uint16) time.Duration {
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

// addPort adds a health check node port to Ports, unless it is 0 or there already.
func (g *ProxyGate) addPort(port uint16) {
	if port != 0 && !slices.Contains(g.ports, port) {
		g.ports = append(g.ports, port)
	}
}

// withoutDue sorts Services in place, and removes duplicates and those with an announcement that is due.
func withoutDue(services []model.ServiceKey, due []announce.Announcement) []model.ServiceKey {
	slices.SortFunc(services, model.ServiceKey.Compare)
	services = slices.Compact(services)
	for _, a := range due {
		if i, found := slices.BinarySearchFunc(services, a.Service, model.ServiceKey.Compare); found {
			services = slices.Delete(services, i, i+1)
		}
	}
	return services
}

// recordWithdrawn adds to staleUntil the announcements of the previous Step that are no longer desired, and removes
// expired entries.
func (g *ProxyGate) recordWithdrawn(desired map[entryKey]time.Time, now time.Time) {
	if g.staleUntil == nil {
		g.staleUntil = map[entryKey]time.Time{}
	}
	maps.DeleteFunc(g.staleUntil, func(_ entryKey, until time.Time) bool { return !now.Before(until) })
	for key := range g.waitStart { // in any order
		if _, ok := desired[key]; !ok {
			g.staleUntil[key] = now.Add(proxyLag)
		}
	}
}

// Ports returns the health check node ports that the caller must poll, as of the last Step.
func (g *ProxyGate) Ports() []uint16 { return g.ports }

// Waiting returns the Services of which no announcement was due at the last Step, sorted. It leaves out those that wait
// only for a short Delay.
func (g *ProxyGate) Waiting() []model.ServiceKey { return g.waiting }
