// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// This file covers two features that need kernel rules on the owner, the node that answers ARP and NDP for a VIP:
// routing replies through a gateway, and egress IPs. With an egress IP, the owner translates (SNAT) the outbound
// connections of a Service's Pods to its LoadBalancer IP. model.Service.Egress is the request for that, or nil.

// ReturnPath returns the first L2Advertisement that names a gateway for the replies from a Service's IP on a node, or
// nil if none does. The Service must be in the snapshot.
func (r *Result) ReturnPath(key model.ServiceKey, ip netip.Addr, node *model.Node) *model.L2Advertisement {
	for i := range r.snapshot.L2Advertisements {
		ad := &r.snapshot.L2Advertisements[i]
		if !ad.Gateways[model.FamilyOf(ip)].IsValid() || !ad.SelectsNode(node.Labels) {
			continue
		}
		if svc := r.service(key); covers(&ad.Scope, svc, r.selection.poolsOf(ip, svc)) {
			return ad
		}
	}
	return nil
}

// applyEgress adjusts a group's candidates for a Service that requests an egress IP. svc.Egress must not be nil.
//
// A Pod may need outbound connections from the VIP in order to become ready. While the group has no other candidates,
// the selected nodes that run one of the Service's Pods therefore become candidates.
func (r *Result) applyEgress(g *Group, svc *model.Service, selected []Candidate) {
	if len(g.Candidates) > 0 || !r.snapshot.HasEgress(svc) {
		return
	}
	g.Local = true
	g.Candidates = slices.DeleteFunc(slices.Clone(selected), func(c Candidate) bool {
		return !slices.ContainsFunc(svc.Egress.Pods, func(p model.Placement) bool { return p.Node == c.Node })
	})
}

// RestrictsEgress reports whether a Service's Pods may connect outside the cluster only from its LoadBalancer IP. The
// restriction also applies while the Service waits for an IP, when those connections are dropped. It does not apply if
// the egress request is refused.
func (r *Result) RestrictsEgress(svc *model.Service) bool {
	if !r.snapshot.HasEgress(svc) {
		return false
	}
	_, hasGroup := r.Group(svc.Key.Whole())
	return hasGroup || len(svc.Assigned) == 0
}

// Egress says whether the egress IP of a Service is in effect, or why not. It returns the zero Reason if the Service
// does not request one, or has no IP and no restriction.
func (r *Result) Egress(svc *model.Service, speakers map[model.NodeName]*Speaker) reason.Reason {
	if len(svc.Assigned) == 0 && r.RestrictsEgress(svc) {
		return reason.New(reason.EgressPending, "the Service has no IP yet")
	}
	if svc.Egress == nil || len(svc.Assigned) == 0 {
		return reason.Reason{}
	}
	group, hasGroup := r.Group(svc.Key.Whole())
	switch {
	case svc.Egress.Invalid != "":
		return reason.New(reason.EgressRefused, "%s", svc.Egress.Invalid)
	case !hasGroup && !r.snapshot.HasSeparateIPs(svc):
		return reason.New(reason.EgressRefused,
			"egress needs an L2Advertisement: with BGP, no single node owns the address")
	case !r.snapshot.HasEgress(svc):
		return reason.New(reason.EgressRefused,
			"the Pods cannot use the address for egress: %s", r.snapshot.EgressRefusal(svc))
	}
	owner := rulesOwner(svc, group, speakers)
	if why := rulesFailure(owner, speakers[owner]); why.Code != "" {
		return why
	}
	if why := podsOffOwner(svc, owner); why.Code != "" {
		return why
	}
	if why := egressFailure(svc, owner, speakers[owner]); why.Code != "" {
		return why
	}
	if speaker := speakers[owner]; speaker != nil && speaker.DataPlane == model.DataPlaneUnknown {
		return reason.New(reason.DataPlaneUnknown,
			"node %q cannot tell whether its Service traffic passes through netfilter, so its rules may have no effect",
			owner)
	}
	return reason.New(reason.EgressApplied, "the Pods use the egress IP %s", list(svc.Assigned))
}

// rulesOwner returns the node that has the rules of a Service, or should have them.
func rulesOwner(svc *model.Service, group *Group, speakers map[model.NodeName]*Speaker) model.NodeName {
	if _, isCandidate := group.Candidate(svc.Owner); isCandidate || len(group.Candidates) == 0 {
		return svc.Owner
	}
	// A Service whose Pods are not ready is not announced, so its status names no current owner.
	for _, c := range group.Candidates {
		if _, translates := speakers[c.Node].egress(svc.Key); translates {
			return c.Node
		}
	}
	return group.Candidates[0].Node
}

// egress looks a Service up in Egress. The Speaker may be nil.
func (s *Speaker) egress(key model.ServiceKey) (problem string, translates bool) {
	if s == nil {
		return "", false
	}
	problem, translates = s.Egress[key]
	return problem, translates
}

// egressFailure says why the Pods on the owner do not use the egress IP. It returns the zero Reason if the owner's
// speaker reports that they do.
func egressFailure(svc *model.Service, owner model.NodeName, speaker *Speaker) reason.Reason {
	problem, translates := speaker.egress(svc.Key)
	switch {
	case problem != "":
		return reason.New(reason.EgressFailed, "node %q: %s", owner, problem)
	case translates:
		return reason.Reason{}
	case len(svc.Egress.Pods) == 0:
		return reason.New(reason.EgressPending, "the Service has no running Pod")
	}
	return reason.New(reason.EgressPending,
		"node %q does not report that its Pods use the egress IP %s", owner, list(svc.Assigned))
}

// rulesFailure says why the owner's speaker cannot set the rules of a Service. It returns the zero Reason if it can, or
// is nil.
func rulesFailure(owner model.NodeName, speaker *Speaker) reason.Reason {
	switch {
	case speaker == nil:
		return reason.Reason{}
	case speaker.DataPlane.BypassesNetfilter():
		return reason.New(reason.NetfilterBypassed, "node %q: %s", owner, speaker.DataPlane.Prevents(model.EgressIP))
	case !speaker.NetAdmin:
		return reason.New(reason.NeedsNetAdmin,
			"the speaker on node %q lacks NET_ADMIN: set speaker.netAdmin: true in the chart values", owner)
	case speaker.Unsupported[model.EgressIP] != "":
		return reason.New(reason.EgressFailed, "node %q: %s", owner, speaker.Unsupported[model.EgressIP])
	case speaker.RulesProblem != "":
		return reason.New(reason.EgressFailed, "node %q: %s", owner, speaker.RulesProblem)
	}
	return reason.Reason{}
}

// podsOffOwner names the Pods for which egress does not work, because they run on another node than the owner. It
// returns the zero Reason if there are none.
func podsOffOwner(svc *model.Service, owner model.NodeName) reason.Reason {
	var pods []string
	for _, p := range svc.Egress.Pods {
		if p.Node == owner {
			continue
		}
		name := strings.TrimSpace("Pod " + p.Pod) // only the controller knows the names of Pods
		pods = append(pods, fmt.Sprintf("%s on node %q", name, p.Node))
	}
	if len(pods) == 0 {
		return reason.Reason{}
	}
	return reason.New(reason.PodNotOnOwner,
		"only Pods on the node that owns %s can use it for egress, and the others cannot reach outside the cluster. "+
			"Affected Pods: %d, including the %s",
		list(svc.Assigned), len(pods), strings.Join(firstListed(pods), ", "))
}
