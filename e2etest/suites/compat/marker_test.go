// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// markerName is the name of the marker's Service, pool and advertisements.
const markerName = "marker"

// marker is a sequence number that shows whether a load balancer has caught up with the API server. After each edit,
// the test publishes the next one as the IP and the BGP community of a dedicated Service. Without it, two labs would
// also agree if neither had processed the edit, or if the test could not see their routes or ARP replies.
type marker int

func (m marker) ip() netip.Addr { return poolIP(markerName, int(m)%16) }

// edits returns the edits that publish the marker.
func (m marker) edits() []edit {
	spec := fields{
		"ipAddressPools": []string{markerName},
		"localPref":      hostRouteLocalPref,
		"communities":    []string{fmt.Sprintf("9:%d", m)},
	}
	return []edit{
		{object: object{kind: bgpKind, name: markerName, spec: spec}},
		{object: newService(markerName, m.ip().String(), "replicated")},
	}
}

// check returns an error unless the marker is assigned, announced, and advertised on exactly the BGP sessions that the
// objects call for.
func (m marker) check(s state, objects map[string]object) error {
	if got := s.IPs[markerName]; !slices.Equal(got, []string{m.ip().String()}) {
		return fmt.Errorf("the marker Service has the IPs %v, want %s", got, m.ip())
	}
	if got := s.ARPReplies[m.ip()]; got != 1 {
		return fmt.Errorf("%d nodes answer for the marker IP %s, want 1", got, m.ip())
	}
	community := fmt.Sprintf("(9,%d)", m)
	for _, router := range routers {
		peer, peerExists := objects[router]
		for _, node := range nodes {
			r := route{Router: router, Node: node, Prefix: netip.PrefixFrom(m.ip(), 32)}
			got := strings.Contains(s.Routes[r], community)
			want := peerExists && advertisesTo(objects[node], peer)
			if got != want {
				return fmt.Errorf("marker route %v with community %s: advertised is %t, want %t", r, community, got, want)
			}
		}
	}
	return nil
}

// advertisesTo reports whether a node should advertise routes to a peer.
func advertisesTo(node, peer object) bool {
	if node.labels.Has(corev1.LabelNodeExcludeBalancers) {
		return false
	}
	selectors, restricted := peer.spec["nodeSelectors"].([]metav1.LabelSelector)
	if !restricted {
		return true
	}
	return slices.ContainsFunc(selectors, func(s metav1.LabelSelector) bool {
		selector, err := metav1.LabelSelectorAsSelector(&s)
		return err == nil && selector.Matches(node.labels)
	})
}
