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

// maxListed bounds how many nodes, Services or pools one sentence names.
const maxListed = 5

// Verdict says why no node can announce a Service with a protocol, according to the API
// server. The zero Reason means that some node can.
func (r *Result) Verdict(protocol string, key model.ServiceKey) reason.Reason {
	return r.verdict(protocol, key, protocol == ProtocolL2)
}

// verdict asks only a few nodes if it is known that the others would say no, too.
func (r *Result) verdict(protocol string, key model.ServiceKey, known bool) reason.Reason {
	i, ok := r.byKey[key]
	if !ok {
		return reason.Reason{}
	}
	svc := &r.snapshot.Services[i]
	group, l2 := r.Group(key)
	switch {
	case len(svc.Assigned) == 0:
		return reason.New(reason.NoAddress, "no address has been assigned yet")
	case protocol == ProtocolL2 && !l2:
		return r.notCovered("L2Advertisement or BGPAdvertisement", svc)
	case protocol == ProtocolBGP && !r.CoveredByBGP(key):
		return r.notCovered("BGPAdvertisement", svc)
	case !serves(svc):
		return reason.New(reason.NoEndpoints, "no endpoint of this Service is serving")
	case protocol == ProtocolL2 && len(group.Candidates) > 0:
		return reason.Reason{}
	case len(r.snapshot.Nodes) == 0:
		return reason.New(reason.NoCandidate, "there are no nodes")
	}
	var texts []string
	for n := range r.snapshot.Nodes {
		if n == maxListed && known {
			break
		}
		why := r.Explain(protocol, key, r.snapshot.Nodes[n].Name)
		if why.Code == "" {
			return reason.Reason{}
		}
		if n < maxListed {
			texts = append(texts, why.Text)
		}
	}
	return reason.New(reason.NoCandidate, "no node may announce %s: %s", list(svc.Assigned), perNode(texts, len(r.snapshot.Nodes)))
}

// notCovered explains a Service none of whose addresses is covered.
func (r *Result) notCovered(by string, svc *model.Service) reason.Reason {
	var texts []string
	for _, ip := range svc.Assigned {
		if pools := r.selection.poolsOf(ip, svc); len(pools) > 0 {
			texts = append(texts, fmt.Sprintf("no %s covers both this Service and pool %s, which %s is from", by, list(pools), ip))
		} else {
			texts = append(texts, fmt.Sprintf("no %s covers %s, which is in no known pool", by, ip))
		}
	}
	return reason.New(reason.NoAdvertisement, "%s", strings.Join(texts, "; "))
}

// Explain says why a node cannot announce a Service with a protocol. The zero Reason means
// that it can, as far as the API server knows.
func (r *Result) Explain(protocol string, key model.ServiceKey, name model.NodeName) reason.Reason {
	i, ok := r.byKey[key]
	if !ok {
		return reason.Reason{}
	}
	svc := &r.snapshot.Services[i]
	node, why := r.usable(name)
	if node == nil {
		return why
	}
	by, selected, served := "an L2Advertisement", false, false
	if protocol == ProtocolBGP {
		ads := r.bgpAdsOf(svc, node)
		if len(ads) > 0 && !r.hasPeer(ads, node) {
			return reason.New(reason.NodeNoPeer, "node %q is selected by no valid BGPPeer that the Service is announced to", name)
		}
		by, selected = "a BGPAdvertisement", len(ads) > 0
		served = servesOn(svc, name) && slices.ContainsFunc(svc.Assigned, func(ip netip.Addr) bool { return r.sharersServe(ip, name) })
	} else if g := r.services[i].group; g >= 0 {
		_, selected = find(r.services[i].selected, name)
		_, served = r.Groups[g].Candidate(name)
	}
	switch {
	case !selected:
		return reason.New(reason.NodeNotSelected, "node %q is not selected by %s of the Service", name, by)
	case served:
		return reason.Reason{}
	case !serves(svc):
		return reason.New(reason.NoEndpoints, "no endpoint of this Service is serving")
	}
	return reason.New(reason.NodeNoEndpoint, "node %q has no serving endpoint, which externalTrafficPolicy Local asks for", name)
}

// perNode joins sentences about nodes, maxListed at most, and says how many nodes
// there are besides.
func perNode(texts []string, nodes int) string {
	texts = slices.Clip(texts[:min(len(texts), maxListed)])
	if more := nodes - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more nodes", more))
	}
	return strings.Join(texts, "; ")
}

// list writes up to maxListed items with commas.
func list[T any](items []T) string {
	var b strings.Builder
	for i, item := range items {
		if i == maxListed {
			fmt.Fprintf(&b, " and %d more", len(items)-maxListed)
			break
		}
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprint(&b, item)
	}
	return b.String()
}
