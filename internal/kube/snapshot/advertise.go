// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// scope reads what L2 and BGP advertisements have in common.
//
// If a pool does not exist, the status of the advertisement says so, but the
// advertisement stays in use. Otherwise, deleting one pool would take the addresses
// of other pools off the network, and those that Services still have from it.
func (s *subject) scope(poolNames []string, poolSelectors, nodes, services []v1beta1.LabelSelector, pools []*v1beta1.IPAddressPool) model.Scope {
	return model.Scope{
		AllPools:         len(poolNames) == 0 && len(poolSelectors) == 0,
		Pools:            s.selectPools(poolSelectors, pools, poolNames),
		NodeSelectors:    s.selectors("spec.nodeSelectors", nodes),
		ServiceSelectors: s.selectors("spec.serviceSelectors", services),
	}
}

// selectPools returns the pools that are selected or named. It includes named pools
// that do not exist: a Service may still have an address of such a pool.
func (s *subject) selectPools(selectors []v1beta1.LabelSelector, pools []*v1beta1.IPAddressPool, named []string) []string {
	var out []string
	for _, sel := range s.selectors("spec.ipAddressPoolSelectors", selectors) {
		for _, p := range pools {
			if sel.Matches(p.Labels) {
				out = append(out, p.Name)
			}
		}
	}
	for i, n := range named {
		out = append(out, n)
		if slices.ContainsFunc(pools, func(p *v1beta1.IPAddressPool) bool { return p.Name == n }) {
			continue
		}
		s.note(reason.UnknownReference, fmt.Sprintf("spec.ipAddressPools[%d]", i), n, "%s", among(KindPool, names(pools)))
	}
	return sorted(out)
}

func (b *builder) l2Advertisements(objs []*v1beta1.L2Advertisement, pools []*v1beta1.IPAddressPool) []model.L2Advertisement {
	var out []model.L2Advertisement
	for _, obj := range objs {
		sub := b.subject(KindL2Advertisement, obj)
		spec := &obj.Spec
		a := model.L2Advertisement{
			Name:       obj.Name,
			Scope:      sub.scope(spec.IPAddressPools, spec.IPAddressPoolSelectors, spec.NodeSelectors, spec.ServiceSelectors, pools),
			Interfaces: sorted(spec.Interfaces),
			Gateways:   [...]netip.Addr{sub.gateway("spec.gateway", spec.Gateway, model.IPv4), sub.gateway("spec.gatewayV6", spec.GatewayV6, model.IPv6)},
		}
		if len(a.Interfaces) == 0 {
			a.Interfaces = nil
		}
		for i := range spec.PreferredNodeSelectors {
			p := &spec.PreferredNodeSelectors[i]
			field := fmt.Sprintf("spec.preferredNodeSelectors[%d].preference", i)
			a.Preferred = append(a.Preferred, model.Preference{Weight: int(p.Weight), Selector: sub.selector(field, &p.Preference)})
		}
		if !sub.bad {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b model.L2Advertisement) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (b *builder) bgpAdvertisements(objs []*v1beta1.BGPAdvertisement, pools []*v1beta1.IPAddressPool, aliases map[string]community, s *model.Snapshot) []model.BGPAdvertisement {
	peerNames := make([]string, len(s.Peers))
	for i, p := range s.Peers {
		peerNames[i] = p.Name
	}
	var out []model.BGPAdvertisement
	for _, obj := range objs {
		sub := b.subject(KindBGPAdvertisement, obj)
		a, ok := sub.bgpAdvertisement(obj, pools, aliases, peerNames)
		if !ok {
			continue
		}
		if other := contradicts(s, out, &a); other != nil {
			sub.fail(reason.ConflictingLocal, "spec.localPref", strconv.FormatUint(uint64(a.LocalPref), 10),
				"the older advertisement %q gives the same prefix, to the same peer from the same node, localPref %d: use the same value, or limit nodeSelectors or peers of one of the two",
				other.Name, other.LocalPref)
			continue
		}
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b model.BGPAdvertisement) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// defaultLocalPref is what a router assumes if the attribute is missing.
const defaultLocalPref = 100

func (s *subject) bgpAdvertisement(obj *v1beta1.BGPAdvertisement, pools []*v1beta1.IPAddressPool, aliases map[string]community, peers []string) (model.BGPAdvertisement, bool) {
	spec := &obj.Spec
	a := model.BGPAdvertisement{
		Name:                obj.Name,
		Scope:               s.scope(spec.IPAddressPools, spec.IPAddressPoolSelectors, spec.NodeSelectors, spec.ServiceSelectors, pools),
		AggregationLength:   int(either(spec.AggregationLength, 32)),
		AggregationLengthV6: int(either(spec.AggregationLengthV6, 128)),
		LocalPref:           either(spec.LocalPref, defaultLocalPref),
		Prepend:             uint8(spec.ASPathPrepend),
		MED:                 spec.MED,
		WeightByEndpoints:   spec.Weighted == v1beta1.BGPWeightedEndpoints,
	}
	s.resolveCommunities(&a, spec.Communities, aliases)
	for i, p := range spec.Peers {
		if slices.Contains(peers, p) {
			a.Peers = append(a.Peers, p)
			continue
		}
		s.note(reason.UnknownReference, fmt.Sprintf("spec.peers[%d]", i), p, "%s", among("valid "+KindPeer, peers))
	}
	a.Peers = sorted(a.Peers)
	// No peer at all means every peer; only unknown ones means none.
	return a, !s.bad && (len(a.Peers) > 0 || len(spec.Peers) == 0)
}
