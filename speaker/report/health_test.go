// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"encoding/json"
	"net/netip"
	"slices"
	"testing"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/testing/announcedtest"
	"github.com/heraldlb/herald/speaker/report"
)

// stateOf returns the ConfigurationState that a node writes first, and whether that write is urgent.
func stateOf(t *testing.T, p *model.Snapshot, n *report.Node) (state v1beta1.ConfigurationStateStatus, urgent bool) {
	t.Helper()
	writes := writesOf(inputOf(p, n), nil)
	var obj v1beta1.ConfigurationState
	if err := json.Unmarshal(writes[0].Patch, &obj); err != nil {
		t.Fatal(err)
	}
	return obj.Status, writes[0].Urgent
}

func TestHungNodeIsUrgent(t *testing.T) {
	t.Parallel()
	n := &report.Node{}
	n.Synced = true
	n.Hung = []model.NodeName{"b"}
	if state, urgent := stateOf(t, clusterOf("a"), n); !slices.Equal(state.Hung, []string{"b"}) || !urgent {
		t.Errorf("hung: %v, urgent: %t", state.Hung, urgent)
	}
}

// The list of unanswered ports is bounded.
func TestUnansweredPorts(t *testing.T) {
	t.Parallel()
	n := &report.Node{HealthChecks: true, Sysctls: netlink.Sysctls{ConntrackFull: true}}
	if state, _ := stateOf(t, clusterOf("a"), n); state.Health != nil {
		t.Errorf("without a failure, it reports %+v", state.Health)
	}
	const count = v1beta1.MaxUnansweredPorts + 1
	for port := range uint16(count) {
		n.Unanswered = append(n.Unanswered, health.Port{Target: netip.AddrPortFrom(ip, port+1)})
	}
	state, _ := stateOf(t, clusterOf("a"), n)
	h := state.Health
	if len(h.Unanswered) != v1beta1.MaxUnansweredPorts || h.UnansweredCount != count || !h.ConntrackFull {
		t.Errorf("%d of %d ports, conntrack full: %t", len(h.Unanswered), h.UnansweredCount, h.ConntrackFull)
	}
	n.HealthChecks = false
	if state, _ := stateOf(t, clusterOf("a"), n); state.Health != nil {
		t.Error("it reports its health although the checks are off")
	}
}

// Forwarding that is off is reported only where it would drop the traffic of a VIP.
func TestForwardingOff(t *testing.T) {
	t.Parallel()
	onlyBGP := func(s *model.Snapshot, n *report.Node) {
		s.L2Advertisements = nil
		key := s.Services[0].Key
		routed := &bgp.ServicePeers{Service: key, Addresses: []netip.Addr{netip.MustParseAddr("2001:db8::1")}}
		n.Routes.Services = bgp.Services{}.With(key, routed)
	}
	for _, tt := range []struct {
		name   string
		change func(*model.Snapshot, *report.Node)
		want   []string
	}{
		{"the NIC in the VIP's subnet", func(*model.Snapshot, *report.Node) {}, []string{"lan4"}},
		{"no NIC is in it", func(_ *model.Snapshot, n *report.Node) { n.Interfaces[0].Addrs = nil }, []string{"wan4"}},
		{"a named NIC", func(s *model.Snapshot, _ *report.Node) {
			s.L2Advertisements[0].Interfaces = []string{"san"}
		}, []string{"san4"}},
		{"BGP", onlyBGP, []string{"wan6"}},
		{"no kube-proxy", func(_ *model.Snapshot, n *report.Node) { n.HasKubeProxy = false }, nil},
		{"no candidate", func(s *model.Snapshot, _ *report.Node) { s.Nodes[0].Name = "b" }, nil},
		{"no checks", func(s *model.Snapshot, _ *report.Node) { s.Services[0].NoHealthChecks = true }, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := nodeWithoutForwarding()
			p := clusterOf("a")
			tt.change(p, n)
			var got []string
			if state, _ := stateOf(t, p, n); state.Health != nil {
				got = state.Health.ForwardingOff
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

// nodeWithoutForwarding has three NICs. The sysctls to set are called as the NIC, followed by 4 or 6.
func nodeWithoutForwarding() *report.Node {
	n := &report.Node{HealthChecks: true, HasKubeProxy: true}
	n.Interfaces = []netlink.Device{
		{Name: "lan", Addrs: []netip.Prefix{netip.MustParsePrefix("192.0.2.101/24")}},
		{Name: "san"},
		{Name: "wan", Gateway: netip.MustParseAddr("198.51.100.1")},
	}
	n.Sysctls.Interfaces = map[string]netlink.InterfaceSysctls{}
	for _, nic := range n.Interfaces {
		n.State.Interfaces = append(n.State.Interfaces, nic.Name)
		off := [2]string{nic.Name + "4", nic.Name + "6"}
		n.Sysctls.Interfaces[nic.Name] = netlink.InterfaceSysctls{ForwardingOff: off}
	}
	return n
}

func TestUnmonitoredInUse(t *testing.T) {
	t.Parallel()
	n := &report.Node{}
	n.UnmonitoredInterfaces = []string{"pub0", "mesh0", "pub1"}
	s := clusterOf("a")
	s.Services = nil
	for i, interfaces := range [][]string{{"pub0"}, {"eth0", "mesh0"}, {"pub0"}, nil} {
		svc := announcedtest.Service(i)
		s.Services = append(s.Services, *svc)
		n.L2.VIPs = n.L2.VIPs.With(svc.Assigned[0], &l2.VIPStatus{IP: svc.Assigned[0], Interfaces: interfaces})
	}
	if state, _ := stateOf(t, s, n); !slices.Equal(state.UnmonitoredInterfaces, []string{"pub0"}) {
		t.Errorf("got %v, want pub0", state.UnmonitoredInterfaces)
	}
}
