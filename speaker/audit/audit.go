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
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/announced"
)

// Withdrawal reasons that appear only in the audit log, never in a status condition.
const (
	addressReleased reason.Code = "AddressReleased"
	speakerStopped  reason.Code = "SpeakerStopped"
)

// State is what a node announces at one moment.
type State struct {
	announced.State
	// Interfaces are the interfaces that have a carrier and are not isolated, that is, have not stopped getting answers
	// to their probes.
	Interfaces []string
	// Carriers is the result of CarriersOf.
	Carriers Carriers
}

// Carriers tells for each session and model.Family whether routes reach the router.
type Carriers map[string][2]bool

// CarriersOf returns the Carriers of the established sessions.
func CarriersOf(desired []bgp.Session, states []bgp.SessionState) Carriers {
	carriers := Carriers{}
	for i := range desired {
		session := &desired[i]
		j := slices.IndexFunc(states, func(state bgp.SessionState) bool { return state.Peer == session.Peer })
		if j < 0 || states[j].State != bgp.Established {
			continue
		}
		carriers[session.Peer] = [2]bool{
			model.IPv4: session.Key.V4 && !states[j].Unsent[model.IPv4],
			model.IPv6: session.Key.V6 && !states[j].Unsent[model.IPv6],
		}
	}
	return carriers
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

// Log is the audit log of one node. Only AddTakeovers may be called concurrently with other methods.
type Log struct {
	log  *slog.Logger
	node model.NodeName
	// logged is the State of the last Update.
	logged State

	mu        sync.Mutex // guards takeovers, and is never held while logging
	takeovers []election.Takeover
}

// New returns the Log of a node that announces nothing yet.
func New(node model.NodeName, log *slog.Logger) *Log {
	return &Log{node: node, log: log.With(telemetry.KeyComponent, telemetry.ComponentAudit)}
}

// AddTakeovers queues takeovers for the next Update. It does no I/O.
func (l *Log) AddTakeovers(takeovers []election.Takeover) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takeovers = append(l.takeovers, takeovers...)
}

// Update logs what has changed since the last call, withdrawals first.
func (l *Log) Update(s *State) {
	l.logTakeovers(&s.Plan)
	changed := s.ChangedSince(&l.logged.State)
	if !maps.Equal(s.Carriers, l.logged.Carriers) {
		changed = slices.AppendSeq(changed, s.BGP.Keys())
	}
	before, after := l.logged.announcements(changed), s.announcements(changed)
	for _, a := range missingFrom(after, before) {
		l.about(a).Info("withdrew IP", telemetry.KeyReason, s.whyWithdrawn(a, &l.logged))
	}
	for _, a := range missingFrom(before, after) {
		l.about(a).Info("announced IP", telemetry.KeyReason, reason.Announcing)
	}
	l.logged = *s
}

// missingFrom returns the announcements of all that are not in some, sorted.
func missingFrom(some, all map[announcement]bool) []announcement {
	sorted := slices.SortedFunc(maps.Keys(all), announcement.compare)
	return slices.DeleteFunc(sorted, func(a announcement) bool { return some[a] })
}

// Stop logs the end of all announcements, when the speaker exits.
func (l *Log) Stop(plan *announce.Units) {
	l.logTakeovers(plan)
	all := l.logged.announcements(l.logged.ChangedSince(&announced.State{}))
	for _, a := range missingFrom(nil, all) {
		l.about(a).Info("withdrew IP", telemetry.KeyReason, speakerStopped)
	}
	l.logged = State{}
}

// logTakeovers logs the queued takeovers, with one line for each IP of each Service.
func (l *Log) logTakeovers(plan *announce.Units) {
	l.mu.Lock()
	takeovers := l.takeovers
	l.takeovers = nil
	l.mu.Unlock()
	for _, t := range takeovers {
		group := plan.Groups.Get(t.Key)
		if group == nil {
			continue // its Services have just been deleted
		}
		for _, ip := range group.Addresses {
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

// announcements returns those of the given Services.
func (s *State) announcements(services []model.ServiceKey) map[announcement]bool {
	all := map[announcement]bool{}
	for _, key := range services {
		for _, ip := range s.answered(key) {
			all[announcement{service: key, ip: ip, protocol: announce.ProtocolL2}] = true
		}
		for _, ip := range s.advertised(key) {
			all[announcement{service: key, ip: ip, protocol: announce.ProtocolBGP}] = true
		}
	}
	return all
}

// answered returns the IPs of a Service that the node answers for. Those that it is still probing do not count.
func (s *State) answered(key model.ServiceKey) []netip.Addr {
	svc := s.Plan.Services.Get(key)
	if svc == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(svc.Assigned), func(ip netip.Addr) bool {
		vip := s.L2.Get(ip)
		return vip == nil || len(vip.Interfaces) == 0
	})
}

// advertised returns the IPs of a Service that the node advertises on at least one established session.
func (s *State) advertised(key model.ServiceKey) []netip.Addr {
	routed := s.BGP.Get(key)
	if routed == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(routed.Addresses), func(ip netip.Addr) bool {
		carries := func(peer string) bool { return s.Carriers[peer][model.FamilyOf(ip)] }
		return !slices.ContainsFunc(routed.Peers, carries)
	})
}

// whyWithdrawn explains the end of an announcement that was made in an earlier state.
func (s *State) whyWithdrawn(a announcement, earlier *State) reason.Code {
	isService := func(svc *model.Service) bool { return svc.Key == a.service }
	if !slices.ContainsFunc(s.Plan.ServicesAt(a.ip), isService) {
		return addressReleased
	}
	unit := s.Plan.Of(a.service)
	if why := unit.Explain(a.protocol, unit.PartWith(a.service, a.ip), s.Plan.Self); why.Code != "" {
		return why.Code
	}
	if a.protocol == announce.ProtocolBGP {
		return s.whyNotAdvertised(a)
	}
	interfaces := earlier.L2.Get(a.ip).Interfaces
	if !slices.ContainsFunc(interfaces, func(name string) bool { return slices.Contains(s.Interfaces, name) }) {
		return reason.NodeNoInterface
	}
	return reason.NodeNotElected
}

// whyNotAdvertised explains why a route is missing although the plan allows it. If the Service is among the desired
// routes, no established session carries it. Otherwise the readiness gate (package readiness) is holding it back.
func (s *State) whyNotAdvertised(a announcement) reason.Code {
	if s.BGP.Get(a.service) != nil {
		return reason.NoSession
	}
	return reason.ProxyNotReady
}
