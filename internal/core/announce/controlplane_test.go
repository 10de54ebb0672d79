// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// atControlPlane makes the only IP the control-plane VIP, with advertisements of both kinds for all pools.
func atControlPlane(s *model.Snapshot) {
	l2 := s.L2Advertisements
	byBGP(s)
	s.L2Advertisements = l2
	s.Pools[0].ControlPlane = &model.ControlPlanePool{}
}

func TestControlPlaneVIPHasNoElection(t *testing.T) {
	t.Parallel()
	for _, frozen := range []bool{false, true} {
		var snapshot *model.Snapshot
		outcomes(func(s *model.Snapshot) {
			atControlPlane(s)
			s.Pools[0].Frozen = frozen
			snapshot = s
		})
		if plan := announce.Plan(snapshot, "a"); len(plan.Groups)+len(plan.BGP) > 0 {
			t.Errorf("frozen=%v: the speakers announce %v and %v", frozen, plan.Groups, plan.BGP)
		}
	}
}

func TestControlPlaneOutcome(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.1")
	port := func(number uint16) func(*model.Snapshot) {
		return func(s *model.Snapshot) { s.Services[0].Ports = []model.Port{{Protocol: "TCP", Number: number}} }
	}
	otherFamily := func(s *model.Snapshot) {
		ip := netip.MustParseAddr("2001:db8::1")
		s.Pools = append(s.Pools, model.Pool{Name: "q", Ranges: []model.Range{{From: ip, To: ip}}})
		s.Services[0].Assigned = append(s.Services[0].Assigned, ip)
	}
	noPods := func(s *model.Snapshot) { s.Services[0].Endpoints = nil }
	for _, tt := range []struct {
		name      string
		change    func(*model.Snapshot)
		serving   []model.NodeName
		code, has string
	}{
		{"one node", port(80), []model.NodeName{"b"}, "Announcing", `from node "b"`},
		{"with BGP", port(80), []model.NodeName{"a", "b"}, "Announcing", "the nodes a, b"},
		{"no node", port(80), nil, "ControlPlaneNotServing", "no node serves 192.0.2.1"},
		{"no Pods", noPods, []model.NodeName{"b"}, "NoEndpoints", ""},
		{"the API port", port(8443), []model.NodeName{"b"}, "ControlPlaneNotServing", "reservedPorts"},
		{"a NodePort", port(32400), []model.NodeName{"b"}, "ControlPlaneNotServing", "--node-ports"},
		{"and another IP", otherFamily, []model.NodeName{"b"}, "Announcing", `from node "a"`},
		{"only the other IP", otherFamily, nil, "ControlPlaneNotServing", "but not 192.0.2.1"},
	} {
		plan, key := outcomes(func(s *model.Snapshot) {
			atControlPlane(s)
			tt.change(s)
		})
		reports := announce.Reports{Speakers: speakers("a:", "b:")}
		if len(plan.Groups) > 0 {
			reports.Services = map[model.ServiceKey][]announce.Report{key: {{Node: "a"}}}
		}
		for node, s := range reports.Speakers {
			s.ControlPlane = announce.ControlPlane{
				VIPs:      []netip.Addr{vip},
				Serving:   slices.Contains(tt.serving, node),
				APIPort:   8443,
				NodePorts: model.PortRange{First: 30000, Last: 32767},
			}
		}
		out := plan.Outcomes(&reports).Outcome(key, none)
		if string(out.Reason.Code) != tt.code || !strings.Contains(out.Reason.Text, tt.has) {
			t.Errorf("%s: got %v, want %s with %q", tt.name, out.Reason, tt.code, tt.has)
		}
	}
}

// The speakers see a change of the pool before the controller takes the VIP away, if it ever does.
func TestControlPlaneVIPOutlivesItsPool(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*model.Snapshot){
		"deleted":           func(s *model.Snapshot) { s.Pools = nil },
		"without the field": func(s *model.Snapshot) { s.Pools[0].ControlPlane = nil },
	} {
		var snapshot *model.Snapshot
		outcomes(func(s *model.Snapshot) {
			atControlPlane(s)
			s.Services[0].AssignedPools = []string{s.Pools[0].Name}
			s.Services[0].ControlPlaneVIPs = s.Services[0].Assigned
			change(s)
			snapshot = s
		})
		if plan := announce.Plan(snapshot, "a"); len(plan.Groups)+len(plan.BGP) > 0 {
			t.Errorf("%s: the speakers announce %v and %v", name, plan.Groups, plan.BGP)
		}
	}
}
