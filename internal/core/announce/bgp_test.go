// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// TestExplainBGP covers each reason why a node does not advertise a Service over BGP.
func TestExplainBGP(t *testing.T) {
	t.Parallel()
	s := model.Snapshot{
		Nodes: []model.Node{{Name: "n1"}, {Name: "n2"}},
		Pools: []model.Pool{parsePool("p", []string{"192.0.2.0-192.0.2.9"})},
		Services: []model.Service{{
			Key: model.ServiceKey{
				Namespace: "shop",
				Name:      "web",
			}, Assigned: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, Local: true,
		}},
	}
	web := &s.Services[0]
	for _, step := range []struct {
		then func()
		want reason.Code
	}{
		{func() {}, reason.NodeNotSelected},
		{func() {
			s.BGPAdvertisements = []model.BGPAdvertisement{{Name: "ad", Scope: model.Scope{AllPools: true}}}
		}, reason.NodeNoPeer},
		{func() { s.Peers = []model.Peer{{Name: "tor"}} }, reason.NoEndpoints},
		{func() { web.Endpoints = []model.NodeEndpoints{{Node: "n2", Count: 1}} }, reason.NodeNoEndpoint},
		{func() { web.Endpoints = []model.NodeEndpoints{{Node: "n1", Count: 1}} }, ""},
		{func() {
			web.Endpoints = nil
			web.Local = false
		}, reason.NoEndpoints},
		{func() { web.Everywhere = true }, ""},
		{func() { s.Nodes[0].Drained = true }, reason.NodeDrained},
		{func() { s.Nodes[0].Excluded = true }, reason.NodeExcluded},
		{func() { s.Nodes[0].NetworkUnavailable = true }, reason.NodeNetworkUnavailable},
	} {
		step.then()
		r := announce.Plan(&s, "n1")
		if diff := cmp.Diff(step.want, r.Explain(announce.ProtocolBGP, web.Key.Whole(), "n1").Code); diff != "" {
			t.Errorf("%s (-want +got):\n%s", r.Explain(announce.ProtocolBGP, web.Key.Whole(), "n1"), diff)
		}
	}
}

// TestEditedServiceOnSharedIP checks that editing a Service on a shared IP neither blocks nor changes the BGP
// advertisement for the others. The edited Service is still advertised if they have no endpoints.
func TestEditedServiceOnSharedIP(t *testing.T) {
	t.Parallel()
	service := func(name, digest string, labels map[string]string) model.Service {
		return model.Service{
			Key: model.ServiceKey{
				Namespace: "shop",
				Name:      name,
			},
			Assigned:          []netip.Addr{netip.MustParseAddr("192.0.2.1")},
			SharingKey:        "k",
			SharingProperties: model.SharingProperties{Digest: digest},
			Labels:            labels,
			Endpoints:         []model.NodeEndpoints{{Node: "n1", Count: 1}},
		}
	}
	selects := func(name, value string) model.BGPAdvertisement {
		only := model.Selector{Requirements: []model.Requirement{{Key: "app", Op: model.In, Values: []string{value}}}}
		return model.BGPAdvertisement{
			Name:  name,
			Scope: model.Scope{AllPools: true, ServiceSelectors: []model.Selector{only}},
		}
	}
	for name, tt := range map[string]struct {
		label string // of the Service that has changed
		idle  bool   // the other one has no endpoints
		want  []string
	}{
		"it lost its label":             {"none", false, []string{"web for-web", "changed for-web"}},
		"another advertisement is its":  {"other", false, []string{"web for-web", "changed for-web"}},
		"the other one has no endpoint": {"web", true, []string{"changed for-web"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := model.Snapshot{
				Nodes: []model.Node{{Name: "n1"}},
				Pools: []model.Pool{parsePool("p", []string{"192.0.2.0-192.0.2.9"})},
				Services: []model.Service{
					service("web", "", map[string]string{"app": "web"}),
					service("changed", "other digest", map[string]string{"app": tt.label}),
				},
				BGPAdvertisements: []model.BGPAdvertisement{selects("for-other", "other"), selects("for-web", "web")},
			}
			if tt.idle {
				s.Services[0].Endpoints = nil
			}
			r := announce.Plan(&s, "n1")
			var got []string
			for _, a := range r.BGP {
				got = append(got, a.Service.Name+" "+s.BGPAdvertisements[a.Advertisement].Name)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("announced (-want +got):\n%s", diff)
			}
		})
	}
}

// Only a node that can advertise a VIP counts as a successor.
func TestSuccessors(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.1")
	s := model.Snapshot{
		Nodes: []model.Node{{Name: "drained", Drained: true}, {Name: "idle"}, {Name: "new"}, {Name: "old"}},
		Pools: []model.Pool{parsePool("p", []string{"192.0.2.0-192.0.2.9"})},
		Peers: []model.Peer{{Name: "tor"}},
		Services: []model.Service{{
			Assigned: []netip.Addr{vip}, Local: true, HealthPort: 30000,
			Endpoints: []model.NodeEndpoints{
				{Node: "drained", Count: 1}, {Node: "new", Count: 1}, {Node: "old", Terminating: 2},
			},
		}},
		BGPAdvertisements: []model.BGPAdvertisement{{Scope: model.Scope{AllPools: true}}},
	}
	old := announce.Plan(&s, "old")
	if got := old.Successors(vip); len(got) != 1 || got[0].Name != "new" {
		t.Errorf("successors: %v, want only the new node", got)
	}
	for _, node := range s.Nodes {
		r := announce.Plan(&s, node.Name)
		if got := len(r.TerminatingBGP) > 0; got != (node.Name == "old") {
			t.Errorf("%s: terminating routes: %v", node.Name, r.TerminatingBGP)
		}
		if got := r.ServedElsewhere(vip); got != (node.Name != "new") {
			t.Errorf("%s: served elsewhere: %t", node.Name, got)
		}
	}
	s.L2Advertisements = []model.L2Advertisement{{Scope: model.Scope{AllPools: true}}}
	if r := announce.Plan(&s, "new"); !r.ServedElsewhere(vip) {
		t.Error("in L2 mode, a node with terminating endpoints does not count as serving")
	}
}
