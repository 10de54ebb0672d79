// SPDX-License-Identifier: Apache-2.0

// Package report says what the speaker of one node does, in objects that belong to
// this node: a ServiceL2Status or ServiceBGPStatus for each Service that it announces,
// a BGPSession for each router, and one ConfigurationState. It writes nothing about
// other nodes, and nothing on Services: what all these reports mean together is the
// controller's to say (internal/core/announce, Outcome).
//
// It is pure: what the node does goes in, writes come out.
package report

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Node is what a node does at one moment.
type Node struct {
	// State are its interfaces, their networks, and its port.
	State v1beta1.ConfigurationStateStatus
	election.Status
	// L2 is what it answers for with ARP and NDP, and what it noticed.
	L2 l2.State
	// NodesByMAC are the nodes of the cluster that have the MAC addresses of conflicts.
	NodesByMAC map[l2.MAC]model.NodeName
	Links      []netlink.Interface

	// Routes is what it announces with BGP, and Sessions what became of it.
	Routes   bgp.Desired
	Sessions status.Sessions
	// BGPStatusLimit is the largest product of nodes and Services with BGP for which it writes ServiceBGPStatus objects.
	BGPStatusLimit int32
}

// Plan is the plan that the report refers to.
type Plan struct {
	Snapshot *model.Snapshot
	Problems []snapshot.Problem
	Plan     *announce.Result
}

// Writes returns what has to be written for the objects of a node to say what it does,
// and the series of metallb_speaker_announced. What it says of itself comes first: that
// another node is dead must be known when it reports that node's addresses.
func Writes(who status.Speaker, objs snapshot.Objects, p Plan, n *Node, now time.Time) ([]status.Write, []telemetry.Announcement) {
	var out []status.Write
	says := n.State
	says.Unreachable = started(n.Unreachable, objs.SpeakerPods)
	for _, node := range n.ProxyingFor {
		says.ProxyingFor = append(says.ProxyingFor, string(node))
	}
	sessions, routes := n.Sessions, n.Routes.Services
	if sessions.Rough = tooMany(p, objs.ConfigurationStates, n.BGPStatusLimit); sessions.Rough {
		says.BGPStatusLimit, routes = &n.BGPStatusLimit, nil
	}
	if w, ok := status.SpeakerState(who, objs.ConfigurationStates, p.Problems, says, n.Synced, now); ok {
		out = append(out, w)
	}
	out = append(out, status.BGPSessions(who, objs.BGPSessions, sessions)...)
	answered, series := answers(who.Node, p, n)
	if n.Synced { // until then, what the last speaker of the node has written is the best guess
		out = append(out, status.L2Statuses(who, objs.L2Statuses, answered)...)
		out = append(out, status.BGPStatuses(who, objs.BGPStatuses, routes)...)
	}
	return out, append(series, routed(who.Node, n)...)
}

// SecondarySubnets returns the networks of those used links that lack the default route, sorted: replies to remote clients leave by
// another link. It also returns those on which such clients are dropped.
func SecondarySubnets(all []netlink.Interface, used []string, strict func(link string) bool) (side, dropping []string) {
	if !slices.ContainsFunc(all, func(l netlink.Interface) bool { return l.Gateway.IsValid() }) {
		return nil, nil
	}
	for _, l := range all {
		for _, a := range l.Addrs {
			if l.Gateway.IsValid() || a.IsSingleIP() || !a.Addr().IsGlobalUnicast() || !slices.Contains(used, l.Name) {
				continue
			}
			if side = append(side, a.Masked().String()); a.Addr().Is4() && strict(l.Name) {
				dropping = append(dropping, a.Masked().String())
			}
		}
	}
	slices.Sort(side)
	slices.Sort(dropping)
	return slices.Compact(side), slices.Compact(dropping)
}

// tooMany reports whether there would be more ServiceBGPStatus objects than the limit. If the speaker has said so before, they
// must be a fifth below it: a Service that comes and goes must not make all of them come and go.
func tooMany(p Plan, said []*v1beta1.ConfigurationState, limit int32) bool {
	objects := 0
	for i := range p.Snapshot.Services {
		if p.Plan.CoveredByBGP(p.Snapshot.Services[i].Key) {
			objects += len(p.Snapshot.Nodes)
		}
	}
	if slices.ContainsFunc(said, func(s *v1beta1.ConfigurationState) bool {
		return s.Status.BGPStatusLimit != nil && *s.Status.BGPStatusLimit == limit
	}) {
		limit -= limit / 5
	}
	return objects > int(limit)
}

// started leaves out the nodes whose speaker Pods do not run yet: while speakers are
// replaced one by one, there is always one, and nobody needs to read about it.
func started(nodes []model.NodeName, pods []*corev1.Pod) []string {
	runs := make(map[string]bool, len(pods))
	for _, p := range pods {
		runs[p.Spec.NodeName] = runs[p.Spec.NodeName] || p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil
	}
	var out []string
	for _, n := range nodes {
		if runs[string(n)] {
			out = append(out, string(n))
		}
	}
	return out
}

// answers returns a report for each Service whose addresses the node answers for, or
// would if nobody else had them, and a series for each address that it answers for.
// While it is still being found out whether somebody else has an address there is
// nothing to report.
func answers(self model.NodeName, p Plan, n *Node) (reports []v1beta1.ServiceL2StatusStatus, series []telemetry.Announcement) {
	states := make(map[netip.Addr]*l2.VIPState, len(n.L2.Addresses))
	for i := range n.L2.Addresses {
		states[n.L2.Addresses[i].IP] = &n.L2.Addresses[i]
	}
	reports, series = slices.Grow(reports, len(states)), slices.Grow(series, len(states)+len(n.Routes.Services))
	conflicts := map[netip.Addr][]l2.Conflict{}
	for _, c := range n.L2.Conflicts {
		conflicts[c.Address] = append(conflicts[c.Address], c)
	}
	for i := range p.Snapshot.Services {
		svc := &p.Snapshot.Services[i]
		before := series
		r := v1beta1.ServiceL2StatusStatus{ServiceName: svc.Key.Name, ServiceNamespace: svc.Key.Namespace}
		for _, ip := range svc.Assigned {
			s := states[ip]
			if s == nil {
				continue
			}
			n.answer(&r, self, s, conflicts[ip])
			if len(s.Interfaces) > 0 {
				series = append(series, row(self, svc.Key, announce.ProtocolL2, ip))
			}
		}
		// An address may be answered for only on behalf of others that share it.
		if len(r.Interfaces) == 0 && r.Reason == "" || p.Plan.Verdict(announce.ProtocolL2, svc.Key).Code != "" {
			series = before
			continue
		}
		slices.SortFunc(r.Interfaces, func(a, b v1beta1.InterfaceInfo) int { return strings.Compare(a.Name, b.Name) })
		r.Interfaces = slices.Compact(r.Interfaces)
		reports = append(reports, r)
	}
	return reports, series
}

// answer adds to a report what becomes of one address, which others may have, too.
func (n *Node) answer(r *v1beta1.ServiceL2StatusStatus, self model.NodeName, s *l2.VIPState, others []l2.Conflict) {
	for _, name := range s.Interfaces {
		r.Interfaces = append(r.Interfaces, v1beta1.InterfaceInfo{Name: name})
	}
	if len(others) == 0 {
		return
	}
	text, ours := n.conflict(self, s, others)
	r.Reason, r.Message = string(reason.AddressConflict), text
	r.ConflictingNodes = nil
	for _, c := range others {
		if node, ok := n.NodesByMAC[c.MAC]; ok {
			r.ConflictingNodes = append(r.ConflictingNodes, string(node))
		}
	}
	if len(s.Interfaces) == 0 && !ours && !n.ColdStart {
		r.Conflicts = append(r.Conflicts, v1beta1.AddressConflict{Address: s.IP.String(), MAC: others[0].MAC.String()})
	}
}

// routed returns a series for each address that the node announces to a router.
func routed(self model.NodeName, n *Node) []telemetry.Announcement {
	rows := make([]telemetry.Announcement, 0, len(n.Routes.Services))
	up := map[string]bool{}
	for _, s := range n.Sessions.States {
		up[s.Peer] = s.State == bgp.Established
	}
	for i := range n.Routes.Services {
		if sp := &n.Routes.Services[i]; slices.ContainsFunc(sp.Peers, func(peer string) bool { return up[peer] }) {
			for _, ip := range sp.Addresses {
				rows = append(rows, row(self, sp.Service, announce.ProtocolBGP, ip))
			}
		}
	}
	return rows
}

// row is a series of metallb_speaker_announced.
func row(self model.NodeName, key model.ServiceKey, protocol string, ip netip.Addr) telemetry.Announcement {
	return telemetry.Announcement{Service: key.String(), Protocol: protocol, Node: string(self), IP: ip.String()}
}
