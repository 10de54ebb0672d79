// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/balance"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Move is a requested switchover of a Service's VIPs from one node to another.
type Move struct {
	Service model.ServiceKey `json:"service"`
	// IP is the VIP to move if the Service's VIPs have separate owners. Otherwise it is the zero Addr.
	IP   netip.Addr `json:"ip,omitzero"`
	From string     `json:"from"`
	To   string     `json:"to"`
	// With has one Service from each other namespace that shares the VIPs. Speakers move shared VIPs only if every
	// namespace requests it.
	With []model.ServiceKey `json:"with,omitempty"`
	// RateLimit is the --l2-rate-limit of the target's speaker, or 0. Only Balance sets it.
	RateLimit int `json:"-"`
}

// part identifies the IPs that move: m.IP or, if that is zero, all of the Service's.
func (m Move) part() model.Part { return model.Part{Service: m.Service, IP: m.IP} }

// services returns the Services that request the move.
func (m Move) services() []model.ServiceKey { return append([]model.ServiceKey{m.Service}, m.With...) }

// Subject names what moves, for a sentence: a Service, or one of its IPs.
func (m Move) Subject() string { return describePart(m.part()) }

// newMove returns the Move of a part, without From and To. g is its VIP group: the IPs that must have the same owner,
// with all Services that share them.
func newMove(id model.Part, g *announce.Group) Move {
	m := Move{Service: id.Service, IP: id.IP}
	seen := map[string]bool{id.Service.Namespace: true}
	for _, key := range g.Services {
		if !seen[key.Namespace] {
			seen[key.Namespace] = true
			m.With = append(m.With, key)
		}
	}
	return m
}

// Moves plans the moves of a Service's VIPs to a node: one, or one for each VIP if they have separate owners. A valid
// ip selects one of these. There is no move for VIPs that the node owns already. The error says why a VIP cannot move.
func Moves(v *ctl.View, key model.ServiceKey, ip netip.Addr, to string) ([]Move, error) {
	parts, err := partsToMove(v, key, ip)
	if err != nil {
		return nil, err
	}
	var moves []Move
	for _, id := range parts {
		g, _ := v.Announce.Group(id)
		owners, _ := v.GroupOwners(g)
		if slices.Equal(owners, []string{to}) {
			continue
		}
		if len(owners) == 0 {
			return nil, fmt.Errorf("no node answers for %s now: see heraldctl explain service %s",
				describePart(id), key)
		}
		if err := checkMoveTarget(v, id, g, owners[0], to); err != nil {
			return nil, err
		}
		m := newMove(id, g)
		m.From = strings.Join(owners, ",")
		m.To = to
		moves = append(moves, m)
	}
	return moves, nil
}

// partsToMove returns the parts of a Service that have a VIP group: all, or the one with ip if that is valid. It
// returns an error if there are none.
func partsToMove(v *ctl.View, key model.ServiceKey, ip netip.Addr) ([]model.Part, error) {
	svc, ok := v.Service(key)
	if !ok {
		return nil, v.NotServedError(key)
	}
	if len(svc.Assigned) == 0 {
		//nolint:staticcheck // a kind has a capital letter
		return nil, fmt.Errorf("Service %s has no address yet: see heraldctl explain service %[1]s", key)
	}
	if ip.IsValid() && !slices.Contains(svc.Assigned, ip) {
		return nil, fmt.Errorf("%s is not an IP of Service %s, which has %s",
			ip, key, render.Enumerate(svc.Assigned, model.MaxRequestedIPs))
	}
	parts := v.Announce.Parts(key)
	if ip.IsValid() {
		parts = []model.Part{v.Announce.PartWith(key, ip)}
	}
	parts = slices.DeleteFunc(parts, func(id model.Part) bool {
		_, hasGroup := v.Announce.Group(id)
		return !hasGroup
	})
	if len(parts) == 0 {
		return nil, fmt.Errorf("no L2Advertisement covers %s, so no node answers ARP or NDP requests for it",
			describePart(model.Part{Service: key, IP: ip}))
	}
	return parts, nil
}

// checkMoveTarget returns an error unless the node to can take over the VIP group g of a part, and would keep it.
func checkMoveTarget(v *ctl.View, id model.Part, g *announce.Group, from, to string) error {
	if !v.HasNode(to) {
		return fmt.Errorf("there is no node %q", to)
	}
	if why := v.Announce.Explain(announce.ProtocolL2, id, model.NodeName(to)); why.Code != "" {
		return fmt.Errorf("node %q is not eligible to answer for %s: %s: %s",
			to, describePart(id), why.Code, render.TrimNodeName(why.Text, to))
	}
	if departure := v.Snapshot.DepartureOf(model.NodeName(to)); departure != "" {
		return fmt.Errorf("node %q is leaving: %s", to, departure.Describe())
	}
	if v.Down(api.ComponentSpeaker, to) {
		return fmt.Errorf("no speaker Pod is ready on node %q", to)
	}
	if fault := v.HarmfulFault(g, model.NodeName(to)); fault.Code != "" {
		return fmt.Errorf("node %q fails a health check: %s: %s", to, fault.Code, render.TrimNodeName(fault.Text, to))
	}
	target, _ := g.Candidate(model.NodeName(to))
	owner, ok := g.Candidate(model.NodeName(from))
	if ok && owner.ServesMoreThan(target) {
		return fmt.Errorf("node %q lacks the Pods of a Service that shares the IP of Service %s: "+
			"run one there first", to, id.Service)
	}
	if ok && owner.Score > target.Score {
		return fmt.Errorf("the addresses of Service %s would move back immediately: node %q has preference %d, "+
			"and node %q has %d. Change the L2Advertisement's preferredNodeSelectors instead",
			id.Service, from, owner.Preference(), to, target.Preference())
	}
	return nil
}

// Balance returns the sequence of moves after which all nodes own about the same number of VIP groups. A group moves
// only to one of its most preferred nodes. If a Service has several IPs of one family, they are placed on different
// nodes where possible.
func Balance(v *ctl.View) []Move {
	assignments := make([]balance.Assignment, 0, len(v.Announce.Groups))
	moves := map[netip.Addr]Move{} // by the key of the group, without From and To
	for i := range v.Announce.Groups {
		g := &v.Announce.Groups[i]
		owners, _ := v.GroupOwners(g)
		if len(owners) != 1 { // it has no owner, or a switchover is in progress
			continue
		}
		moves[g.Key] = newMove(g.Parts[0], g)
		assignments = append(assignments, balance.Assignment{
			Key:        g.Key,
			Owner:      model.NodeName(owners[0]),
			Candidates: v.Servers(g).Preferred,
			Siblings:   closestSiblings(g),
		})
	}
	rateLimits := map[string]int{}
	for _, pod := range v.Cluster.Pods {
		rateLimits[pod.Node] = max(rateLimits[pod.Node], pod.L2RateLimit)
	}
	var out []Move
	for _, planned := range balance.Plan(assignments) {
		m := moves[planned.Key]
		m.From = string(planned.From)
		m.To = string(planned.To)
		m.RateLimit = rateLimits[m.To]
		out = append(out, m)
	}
	return out
}

// closestSiblings returns the siblings of a VIP group from its own pool or, if there are none, all of them. Siblings
// are the Service's other IPs of the same family, which should be on other nodes.
func closestSiblings(g *announce.Group) (ips []netip.Addr) {
	anyOfSamePool := slices.ContainsFunc(g.Siblings, func(s announce.Sibling) bool { return s.SamePool })
	for _, s := range g.Siblings {
		if s.SamePool || !anyOfSamePool {
			ips = append(ips, s.IP)
		}
	}
	return ips
}

// MoveWarning warns that some moves reset connections for lack of connection handoff, or returns "".
func MoveWarning(v *ctl.View, moves ...Move) string {
	for _, m := range moves {
		// It is the new owner that forwards the connections.
		if warning := v.ResetWarning(m.To); warning != "" {
			return warning
		}
	}
	return ""
}

// describePart names a part in a sentence.
func describePart(id model.Part) string {
	if id.IP.IsValid() {
		return fmt.Sprintf("%s of Service %s", id.IP, id.Service)
	}
	return "Service " + id.Service.String()
}
