// SPDX-License-Identifier: Apache-2.0

// Package readiness decides whether a node can forward the traffic of a VIP yet, and so may begin to announce it with
// L2 or BGP (docs/reference/health-checks.md). It never ends an announcement: kube-proxy's rules outlive kube-proxy.
//
// The speaker and kube-proxy learn of a Service or an endpoint at the same time, but kube-proxy needs longer to program
// its rules than a client needs to send its first packet. So a VIP waits for all of these:
//
//  1. the node has Service rules, which it lacks after a reboot;
//  2. kube-proxy, if there is one, is keeping them up to date;
//  3. Gate.Delay has passed;
//  4. with externalTrafficPolicy Local, kube-proxy reports at the Service's health check node port that it serves it.
//
// A speaker that restarts on a node with rules waits for nothing: the node has been forwarding all along.
//
// The package has no I/O and reads no clock.
package readiness

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

const (
	// proxyLag is how far the rules of kube-proxy may be behind the API server. It changes them once a second
	// (minSyncPeriod), and needs time to do so.
	proxyLag = 2 * time.Second
	// faultDelay is how long kube-proxy may be broken before that is reported. A restart of kube-proxy takes less.
	faultDelay = 10 * time.Second
	// notServingTimeout is how long a VIP waits for a health check node port that denies serving it. The wait must be
	// bounded, because the port does so for as long as all endpoints are terminating.
	notServingTimeout = 10 * time.Second
	// removalTime is how long kube-proxy must be down until VIPs stop waiting for it: it may have been replaced.
	removalTime = 2 * time.Minute
	// unreportedDelay is the longest Gate.Delay that alone does not make a VIP appear in State.Waiting.
	unreportedDelay = 500 * time.Millisecond
)

// KubeProxyState is what the health endpoint of a node's kube-proxy, or of its replacement, reports.
type KubeProxyState string

const (
	// KubeProxyAbsent means that nothing has listened there since the speaker started.
	KubeProxyAbsent KubeProxyState = ""
	// KubeProxyHealthy means that it keeps its rules up to date.
	KubeProxyHealthy KubeProxyState = "Healthy"
	// KubeProxyHung means that it listens, but does not respond, is unhealthy, or has not synced since it started.
	KubeProxyHung KubeProxyState = "Hung"
	// KubeProxyDown means that it has exited.
	KubeProxyDown KubeProxyState = "Down"
)

// Broken reports whether the node's rules are not being kept up to date.
func (s KubeProxyState) Broken() bool { return s == KubeProxyHung || s == KubeProxyDown }

// Node is the state of a node's data plane.
type Node struct {
	// HasRules means that the node has been seen to forward to Services.
	HasRules  bool
	KubeProxy KubeProxyState
	// ProxyMode is the mode that kube-proxy has reported: iptables, ipvs or nftables. It is empty if that is unknown,
	// as with a replacement of kube-proxy that serves only its health endpoint.
	ProxyMode string
	// DataPlane is the result of Identify.
	DataPlane model.DataPlane
}

// PortState is kube-proxy's answer at the health check node port of a Service.
type PortState uint8

// The answers of kube-proxy.
const (
	NoAnswer PortState = iota
	NotServing
	Serving
)

// State is the output of a Gate. It must not be changed.
type State struct {
	// Open has the VIPs that the node may announce.
	Open map[netip.Addr]bool
	// Waiting has those of the other VIPs that wait for long enough to be worth reporting.
	Waiting map[netip.Addr]bool
	// Ports are the health check node ports that the caller must poll, sorted.
	Ports []uint16
	// Fault is the state of kube-proxy if that has been broken for long enough to report it. Otherwise it is empty.
	Fault KubeProxyState
}

// Gate holds back the VIPs that are new on a node. It is not safe for concurrent use.
type Gate struct {
	// Delay is the shortest time that a VIP waits.
	Delay time.Duration
	// Port returns kube-proxy's last answer at a health check node port.
	Port func(port uint16) PortState

	// waitStart has each VIP of the last Step with the start of its wait, or with the zero time if the gate is open for
	// it. The map is nil before the first Step.
	waitStart map[netip.Addr]time.Time
	// staleUntil has the VIPs that have just left the node. A health check node port does not tell which endpoints it
	// means, so until then its answer may be about the old ones.
	staleUntil map[netip.Addr]time.Time
	// brokenSince is since when kube-proxy has been broken. It is zero if it is not.
	brokenSince time.Time
}

// Step takes the VIPs that the node could announce, each with its health check node port or 0. It returns the state of
// the gate, and when that may change by itself, or the zero time.
func (g *Gate) Step(now time.Time, vips map[netip.Addr]uint16, node Node) (s State, next time.Time) {
	s = State{Open: make(map[netip.Addr]bool, len(vips)), Waiting: map[netip.Addr]bool{}}
	blocked, next := g.checkNode(now, node, &s)
	restarted := g.waitStart == nil && node.HasRules
	waitStart := make(map[netip.Addr]time.Time, len(vips))
	for vip, port := range vips { // in any order
		start, known := g.waitStart[vip]
		wasOpen := known && start.IsZero()
		if !known || blocked {
			start = g.earliestStart(now, vip, port)
		}
		due := g.due(now, start, port)
		passes := !blocked && !now.Before(due)
		if wasOpen || restarted || passes {
			s.Open[vip] = true
			waitStart[vip] = time.Time{}
			continue
		}
		waitStart[vip] = start
		if blocked || port != 0 || g.Delay > unreportedDelay {
			s.Waiting[vip] = true
		}
		if blocked {
			continue
		}
		next = pace.Earlier(next, due)
		if port != 0 && !start.After(now) {
			s.Ports = append(s.Ports, port)
		}
	}
	slices.Sort(s.Ports)
	s.Ports = slices.Compact(s.Ports)
	g.recordDepartures(now, vips)
	g.waitStart = waitStart
	return s, next
}

// checkNode sets State.Fault. It reports whether all new VIPs must wait, and when either changes by itself.
func (g *Gate) checkNode(now time.Time, node Node, s *State) (blocked bool, next time.Time) {
	if !node.KubeProxy.Broken() {
		g.brokenSince = time.Time{}
		return !node.HasRules, next
	}
	if g.brokenSince.IsZero() {
		g.brokenSince = now
	}
	if reportAt := g.brokenSince.Add(faultDelay); now.Before(reportAt) {
		return true, reportAt
	}
	s.Fault = node.KubeProxy
	if removedAt := g.brokenSince.Add(removalTime); now.Before(removedAt) {
		return true, removedAt
	}
	return !node.HasRules || node.KubeProxy == KubeProxyHung, next
}

// earliestStart returns when the wait of a VIP can start: now, unless its health check node port may be stale.
func (g *Gate) earliestStart(now time.Time, vip netip.Addr, port uint16) time.Time {
	if until := g.staleUntil[vip]; port != 0 && until.After(now) {
		return until
	}
	return now
}

// due returns when to look at a waiting VIP again. If that is not in the future, its wait is over.
func (g *Gate) due(now, start time.Time, port uint16) time.Time {
	switch {
	case start.After(now):
		return start
	case port == 0 || g.Port(port) == Serving:
		return start.Add(g.Delay)
	case g.Port(port) == NotServing:
		return start.Add(max(g.Delay, notServingTimeout))
	}
	return start.Add(max(g.Delay, proxyLag)) // some replacements of kube-proxy have no such ports
}

// recordDepartures adds the VIPs that have left since the last Step to staleUntil, and removes expired entries.
func (g *Gate) recordDepartures(now time.Time, vips map[netip.Addr]uint16) {
	if g.staleUntil == nil {
		g.staleUntil = map[netip.Addr]time.Time{}
	}
	maps.DeleteFunc(g.staleUntil, func(_ netip.Addr, until time.Time) bool { return !now.Before(until) })
	for vip := range g.waitStart { // in any order
		if _, stays := vips[vip]; !stays {
			g.staleUntil[vip] = now.Add(proxyLag)
		}
	}
}
