// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Announcement is an address that Self announces with BGP because of one
// advertisement. An address that several advertisements or Services name has
// several.
type Announcement struct {
	Service model.ServiceKey
	Address netip.Addr
	// Advertisement is an index in the snapshot's BGPAdvertisements.
	Advertisement int
	// Endpoints of the Service that serve on Self; 0 unless its
	// externalTrafficPolicy is Local, because only then it depends on them
	// what the node can do.
	Endpoints int
	// HealthPort is where kube-proxy says whether it serves these Endpoints; 0:
	// nowhere.
	HealthPort uint16
}

// planBGP fills in r.BGP. Other than with ARP, any number of nodes may announce
// an address, so that no node depends on another.
func (r *Result) planBGP() {
	if len(r.snapshot.BGPAdvertisements) == 0 {
		return
	}
	node, _ := r.usable(r.Self)
	if node == nil {
		return
	}
	for i := range r.snapshot.Services {
		svc := &r.snapshot.Services[i]
		if !servesOn(svc, node.Name) {
			continue
		}
		count := 0
		if svc.Local {
			count = endpointsOn(svc, node.Name)
		}
		for _, ip := range svc.Assigned {
			if !r.sharersServe(ip, node.Name) {
				continue
			}
			for _, a := range r.bgpAdsFor(ip, node) {
				if r.BGP == nil {
					r.BGP = make([]Announcement, 0, len(r.snapshot.Services))
				}
				r.BGP = append(r.BGP, Announcement{Service: svc.Key, Address: ip, Advertisement: a, Endpoints: count, HealthPort: svc.HealthPort})
			}
		}
	}
}

// sharersServe reports whether the node can serve all Services that share an address.
// Routers send the traffic of all to the same nodes.
func (r *Result) sharersServe(ip netip.Addr, node model.NodeName) bool {
	svc, _ := r.decidesWhere(r.users[ip])
	return svc == nil || servesOn(svc, node)
}

// bgpAdsFor lists the advertisements that cover an address, and select the node; a nil
// node stands for any. The first of the Services that have the address decides for all.
func (r *Result) bgpAdsFor(ip netip.Addr, node *model.Node) []int {
	svc := &r.snapshot.Services[r.users[ip][0]]
	var out []int
	pools := r.selection.poolsOf(ip, svc)
	for a := range r.snapshot.BGPAdvertisements {
		ad := &r.snapshot.BGPAdvertisements[a]
		if covers(&ad.Scope, svc, pools) && (node == nil || ad.SelectsNode(node.Labels)) {
			out = append(out, a)
		}
	}
	return out
}

// usable finds a node that may announce addresses, or says why it may not.
func (r *Result) usable(name model.NodeName) (*model.Node, reason.Reason) {
	at, ok := slices.BinarySearchFunc(r.snapshot.Nodes, name, func(n model.Node, want model.NodeName) int { return cmp.Compare(n.Name, want) })
	switch {
	case !ok:
		return nil, reason.New(reason.NodeNotSelected, "node %q does not exist", name)
	case r.snapshot.Nodes[at].NetworkUnavailable:
		return nil, reason.New(reason.NodeNetworkUnavailable, "node %q: its condition NetworkUnavailable is True", name)
	case r.snapshot.Nodes[at].Excluded:
		return nil, reason.New(reason.NodeExcluded, "node %q has the label node.kubernetes.io/exclude-from-external-load-balancers", name)
	}
	return &r.snapshot.Nodes[at], reason.Reason{}
}

// servesOn reports whether traffic for the Service may be sent to the node.
func servesOn(svc *model.Service, node model.NodeName) bool {
	if svc.Local {
		return endpointsOn(svc, node) > 0
	}
	return serves(svc)
}

func endpointsOn(svc *model.Service, node model.NodeName) int {
	for _, e := range svc.Endpoints {
		if e.Node == node {
			return e.Count
		}
	}
	return 0
}

// CoveredByBGP reports whether a BGPAdvertisement covers an address of the
// Service, whichever nodes it selects.
func (r *Result) CoveredByBGP(key model.ServiceKey) bool {
	i, ok := r.byKey[key]
	if !ok || len(r.snapshot.BGPAdvertisements) == 0 {
		return false
	}
	svc := &r.snapshot.Services[i]
	return len(r.bgpAdsOf(svc, nil)) > 0
}

// bgpAdsOf returns the advertisements that cover any address of a Service, and select the
// node.
func (r *Result) bgpAdsOf(svc *model.Service, node *model.Node) []int {
	var ads []int
	for _, ip := range svc.Assigned {
		ads = append(ads, r.bgpAdsFor(ip, node)...)
	}
	return ads
}

// hasPeer reports whether the node has a session that one of the
// advertisements is for.
func (r *Result) hasPeer(ads []int, node *model.Node) bool {
	for p := range r.snapshot.Peers {
		if peer := &r.snapshot.Peers[p]; peer.Selects(node) && r.isFor(ads, peer) {
			return true
		}
	}
	return false
}

// isFor reports whether one of the advertisements is for a peer.
func (r *Result) isFor(ads []int, peer *model.Peer) bool {
	return slices.ContainsFunc(ads, func(a int) bool {
		to := r.snapshot.BGPAdvertisements[a].Peers
		return len(to) == 0 || slices.Contains(to, peer.Name)
	})
}
