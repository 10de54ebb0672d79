// SPDX-License-Identifier: Apache-2.0

// Package audit logs each IP that a node starts or stops announcing, and each VIP that it takes over.
//
// It runs beside the failover engine and BGP, and needs no API server: after a change, it compares their state with
// what it has logged. docs/monitoring.md#find-out-who-had-an-ip describes the lines.
package audit

import (
	"cmp"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Withdrawal reasons that appear only in the audit log, never in a status condition.
const (
	addressReleased reason.Code = "AddressReleased"
	speakerStopped  reason.Code = "SpeakerStopped"
)

// State is what a node announces at one moment.
type State struct {
	Plan *announce.Result
	// VIPs are those of the ARP and NDP responder.
	VIPs []l2.VIPState
	// Interfaces are the interfaces that have a carrier and are not isolated, that is, have not stopped getting answers
	// to their probes.
	Interfaces []string
	Routes     bgp.Desired
	Sessions   []bgp.SessionState
}

// announcement is one IP of one Service, announced with one protocol.
type announcement struct {
	service  model.ServiceKey
	ip       netip.Addr
	protocol string
}

func (a announcement) compare(b announcement) int {
	return cmp.Or(a.service.Compare(b.service), a.ip.Compare(b.ip), cmp.Compare(a.protocol, b.protocol))
}

// sighting is the last time that an announcement was found in a State.
type sighting struct {
	// update is the value of Log.updates at that time.
	update uint64
	// interfaces are those of an L2 announcement.
	interfaces []string
}

// Log is the audit log of one node. Only AddTakeovers may be called concurrently with other methods.
type Log struct {
	log  *slog.Logger
	node model.NodeName
	// logged is updated in place, because it may have thousands of entries, and nearly all stay.
	logged  map[announcement]*sighting
	updates uint64

	mu        sync.Mutex // guards takeovers, and is never held while logging
	takeovers []election.Takeover
}

// New returns the Log of a node that announces nothing yet.
func New(node model.NodeName, log *slog.Logger) *Log {
	return &Log{
		node:   node,
		log:    log.With(telemetry.KeyComponent, telemetry.ComponentAudit),
		logged: map[announcement]*sighting{},
	}
}

// AddTakeovers queues takeovers for the next Update. It does no I/O.
func (l *Log) AddTakeovers(takeovers []election.Takeover) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takeovers = append(l.takeovers, takeovers...)
}

// Update logs what has changed since the last call.
func (l *Log) Update(s *State) {
	l.logTakeovers(s.Plan)
	l.updates++
	var added []announcement
	see := func(a announcement, interfaces []string) {
		last := l.logged[a]
		if last == nil {
			last = &sighting{}
			l.logged[a] = last
			added = append(added, a)
		}
		*last = sighting{update: l.updates, interfaces: interfaces}
	}
	s.visitL2(see)
	s.visitBGP(see)
	for _, a := range l.unseen() {
		l.about(a).Info("withdrew IP", telemetry.KeyReason, s.whyWithdrawn(a, l.logged[a].interfaces))
		delete(l.logged, a)
	}
	slices.SortFunc(added, announcement.compare)
	for _, a := range added {
		l.about(a).Info("announced IP", telemetry.KeyReason, reason.Announcing)
	}
}

// unseen returns the logged announcements that the current update has not found, sorted.
func (l *Log) unseen() (gone []announcement) {
	for a, last := range l.logged { // sorted below
		if last.update != l.updates {
			gone = append(gone, a)
		}
	}
	slices.SortFunc(gone, announcement.compare)
	return gone
}

// Stop logs the end of all announcements, when the speaker exits.
func (l *Log) Stop(plan *announce.Result) {
	l.logTakeovers(plan)
	for _, a := range slices.SortedFunc(maps.Keys(l.logged), announcement.compare) {
		l.about(a).Info("withdrew IP", telemetry.KeyReason, speakerStopped)
	}
	clear(l.logged)
}

// logTakeovers logs the queued takeovers, with one line for each IP of each Service.
func (l *Log) logTakeovers(plan *announce.Result) {
	l.mu.Lock()
	takeovers := l.takeovers
	l.takeovers = nil
	l.mu.Unlock()
	compareKey := func(g announce.Group, key netip.Addr) int { return g.Key.Compare(key) }
	for _, t := range takeovers {
		i, found := slices.BinarySearchFunc(plan.Groups, t.Key, compareKey)
		if !found {
			continue // its Services have just been deleted
		}
		for _, ip := range plan.Groups[i].Addresses {
			for _, svc := range plan.ServicesAt(ip) {
				log := l.about(announcement{service: svc.Key, ip: ip, protocol: announce.ProtocolL2})
				log.Info("moved IP", telemetry.KeyReason, t.Cause, "from", t.From)
			}
		}
	}
}

func (l *Log) about(a announcement) *slog.Logger {
	return l.log.With(telemetry.KeyService, a.service.String(), telemetry.KeyAddress, a.ip.String(),
		telemetry.KeyNode, string(l.node), telemetry.KeyProtocol, a.protocol)
}

// visitL2 visits the VIPs that the node answers for. Those that it is still probing do not count.
func (s *State) visitL2(visit func(a announcement, interfaces []string)) {
	for _, vip := range s.VIPs {
		if len(vip.Interfaces) == 0 {
			continue
		}
		for _, svc := range s.Plan.ServicesAt(vip.IP) {
			visit(announcement{service: svc.Key, ip: vip.IP, protocol: announce.ProtocolL2}, vip.Interfaces)
		}
	}
}

// visitBGP visits the IPs that the node advertises on at least one established session.
func (s *State) visitBGP(visit func(a announcement, interfaces []string)) {
	carries := map[string][2]bool{} // by peer and model.Family
	for i := range s.Routes.Sessions {
		desired := &s.Routes.Sessions[i]
		j := slices.IndexFunc(s.Sessions, func(state bgp.SessionState) bool { return state.Peer == desired.Peer })
		if j < 0 || s.Sessions[j].State != bgp.Established {
			continue
		}
		carries[desired.Peer] = [2]bool{
			model.IPv4: desired.Key.V4 && !s.Sessions[j].Unsent[model.IPv4],
			model.IPv6: desired.Key.V6 && !s.Sessions[j].Unsent[model.IPv6],
		}
	}
	for svc := range s.Routes.Services.Values() {
		for _, ip := range svc.Addresses {
			if slices.ContainsFunc(svc.Peers, func(peer string) bool { return carries[peer][model.FamilyOf(ip)] }) {
				visit(announcement{service: svc.Service, ip: ip, protocol: announce.ProtocolBGP}, nil)
			}
		}
	}
}

// whyWithdrawn explains the end of an announcement that was made on the given interfaces.
func (s *State) whyWithdrawn(a announcement, interfaces []string) reason.Code {
	isService := func(svc *model.Service) bool { return svc.Key == a.service }
	if !slices.ContainsFunc(s.Plan.ServicesAt(a.ip), isService) {
		return addressReleased
	}
	part := s.Plan.PartWith(a.service, a.ip)
	if why := s.Plan.Explain(a.protocol, part, s.Plan.Self); why.Code != "" {
		return why.Code
	}
	if a.protocol == announce.ProtocolBGP {
		return s.whyNotAdvertised(a)
	}
	if !slices.ContainsFunc(interfaces, func(name string) bool { return slices.Contains(s.Interfaces, name) }) {
		return reason.NodeNoInterface
	}
	return reason.NodeNotElected
}

// whyNotAdvertised explains why a route is missing although the plan allows it. If the Service is among the desired
// routes, no established session carries it. Otherwise the readiness gate (package readiness) is holding it back.
func (s *State) whyNotAdvertised(a announcement) reason.Code {
	if s.Routes.Services.Get(a.service) != nil {
		return reason.NoSession
	}
	return reason.ProxyNotReady
}
