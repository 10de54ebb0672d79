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

// ReturnPath returns the first advertisement that names a gateway for an address of a Service on a node; nil: none does.
func (r *Result) ReturnPath(key model.ServiceKey, ip netip.Addr, node *model.Node) *model.L2Advertisement {
	for i := range r.snapshot.L2Advertisements {
		ad := &r.snapshot.L2Advertisements[i]
		if !ad.Gateways[model.FamilyOf(ip)].IsValid() || !ad.SelectsNode(node.Labels) {
			continue
		}
		if svc := &r.snapshot.Services[r.byKey[key]]; covers(&ad.Scope, svc, r.selection.poolsOf(ip, svc)) {
			return ad
		}
	}
	return nil
}

// follow gives a group what its Services ask of the kernel. With egress, a Pod needs the address before it is ready: it may have to
// call out to become so.
func (r *Result) follow(g *Group, svc *model.Service, selected []Candidate) {
	if g.ResetConnections = g.ResetConnections || svc.Rules.ResetConnections; len(g.Candidates) > 0 || !r.snapshot.HasEgress(svc) {
		return
	}
	g.Local, g.Candidates = true, slices.DeleteFunc(slices.Clone(selected), func(c Candidate) bool {
		return !slices.ContainsFunc(svc.Rules.Pods, func(p model.Placement) bool { return p.Node == c.Node })
	})
}

// Rules says what becomes of that which a Service asks of the kernel. It is the zero Reason if the Service asks for nothing, or has no
// address.
func (r *Result) Rules(svc *model.Service, speakers map[model.NodeName]*Speaker) reason.Reason {
	if svc.Rules == nil || len(svc.Assigned) == 0 {
		return reason.Reason{}
	}
	g, covered := r.Group(svc.Key)
	switch {
	case svc.Rules.Invalid != "":
		return reason.New(reason.RulesRefused, "%s", svc.Rules.Invalid)
	case !covered:
		return reason.New(reason.RulesRefused, "egress and waking clients need an L2Advertisement: with BGP, no single node has the address")
	case svc.Rules.Egress && !r.snapshot.HasEgress(svc):
		return reason.New(reason.RulesRefused, "the Pods cannot call out with the address: %s", r.snapshot.EgressRefusal(svc))
	}
	owner := svc.Owner
	if _, may := g.Candidate(owner); !may && len(g.Candidates) > 0 { // no node announces a Service whose Pods are not ready
		owner = g.Candidates[0].Node
	}
	if s := speakers[owner]; s != nil && !s.NetAdmin {
		return reason.New(reason.NeedsNetAdmin, "the speaker of node %q may not set rules: set speaker.netAdmin: true in the values of the chart", owner)
	} else if s != nil && s.RulesProblem != "" {
		return reason.New(reason.RulesFailed, "node %q: %s", owner, s.RulesProblem)
	}
	return granted(svc, owner)
}

func granted(svc *model.Service, owner model.NodeName) reason.Reason {
	var elsewhere, does []string
	for _, p := range svc.Rules.Pods {
		if p.Node != owner { // only the controller knows its name
			elsewhere = append(elsewhere, fmt.Sprintf("%s on node %q", strings.TrimSpace("Pod "+p.Pod), p.Node))
		}
	}
	if len(elsewhere) > 0 {
		return reason.New(reason.PodNotOnOwner, "only the Pods on the node that has %s call out with it. On other nodes: %d, such as the %s",
			list(svc.Assigned), len(elsewhere), strings.Join(elsewhere[:min(len(elsewhere), maxListed)], ", "))
	}
	if svc.Rules.Egress {
		does = append(does, "the Pods call out with "+list(svc.Assigned))
	}
	if svc.Rules.ResetConnections {
		does = append(does, "clients are woken when the node dies")
	}
	return reason.New(reason.RulesApplied, "%s", strings.Join(does, "; "))
}
