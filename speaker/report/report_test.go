// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/speaker/report"
)

var ip = netip.MustParseAddr("192.0.2.1")

// clusterOf is a cluster with one Service, which has an endpoint on each of the nodes.
func clusterOf(endpoints ...model.NodeName) *model.Snapshot {
	s := &model.Snapshot{
		Nodes:            []model.Node{{Name: "a"}},
		Pools:            []model.Pool{{Name: "p", Ranges: []model.Range{{From: ip, To: ip}}}},
		L2Advertisements: []model.L2Advertisement{{Name: "l2", Scope: model.Scope{AllPools: true}}},
		Services: []model.Service{
			{Key: model.ServiceKey{Namespace: "default", Name: "my-lb"}, Assigned: []netip.Addr{ip}},
		},
	}
	for _, n := range endpoints {
		s.Services[0].Endpoints = append(s.Services[0].Endpoints, model.NodeEndpoints{Node: n, Count: 1})
	}
	return s
}

// inputOf returns the input of the node "a", which has no reports yet.
func inputOf(s *model.Snapshot, n *report.Node) report.Input {
	plan := (&announce.Units{Self: "a"}).Update(s.Split())
	return report.Input{Self: status.Speaker{Node: "a"}, Plan: plan, Node: n}
}

// writesOf returns the writes of a new Reporter.
func writesOf(in report.Input, reach report.Reach) []status.Write {
	var r report.Reporter
	r.Update(in)
	return r.Writes(reach, time.Unix(0, 0))
}

func vips(all ...l2.VIPStatus) (t table.Map[netip.Addr, *l2.VIPStatus]) {
	for _, vip := range all {
		t = t.With(vip.IP, &vip)
	}
	return t
}

// TestL2Status: the status that a node reports for a Service, for each state of its VIP.
func TestL2Status(t *testing.T) {
	t.Parallel()
	var (
		otherHost = l2.MAC{2, 0, 0, 0, 0, 9}
		peer      = l2.MAC{2, 0, 0, 0, 0, 2}
	)
	announced := vips(l2.VIPStatus{IP: ip, Interfaces: []string{"eth0"}})
	contested := vips(l2.VIPStatus{IP: ip, Contested: true})
	conflict := func(mac l2.MAC) []l2.Conflict {
		return []l2.Conflict{
			{Address: netip.MustParseAddr("192.0.2.0")},
			{Address: ip, Interface: "eth0", MAC: mac},
			{Address: netip.MustParseAddr("192.0.2.2")},
		}
	}
	tests := []struct {
		name       string
		state      l2.Status
		interfaces []netlink.Device
		want       string // interfaces and reason; empty: no report
		text       []string
	}{
		{"announced", l2.Status{VIPs: announced}, nil, "eth0", nil},
		{"not started yet", l2.Status{}, nil, "", nil},
		{"being probed", l2.Status{VIPs: vips(l2.VIPStatus{IP: ip})}, nil, "", nil},
		{"lost to a peer for a moment", l2.Status{VIPs: contested}, nil, "", nil},
		{"somebody else's", l2.Status{VIPs: contested, Conflicts: conflict(otherHost)}, nil, " AddressConflict",
			[]string{`node "a" does not announce 192.0.2.1`, "02:00:00:00:00:09 (seen on eth0)", "find the host"}},
		{
			"somebody else answers too",
			l2.Status{VIPs: announced, Conflicts: conflict(otherHost)},
			nil,
			"eth0 AddressConflict",
			[]string{`node "a" announces 192.0.2.1, but`, "02:00:00:00:00:09"},
		},
		{"a node of the cluster", l2.Status{VIPs: contested, Conflicts: conflict(peer)}, nil, " AddressConflict",
			[]string{`node "b" of this cluster, 02:00:00:00:00:02 (seen on eth0)`, "another load balancer runs there"}},
		{"on an interface of this node", l2.Status{VIPs: announced, Conflicts: conflict(otherHost)},
			[]netlink.Device{
				{Name: "kube-ipvs0", Addrs: []netip.Prefix{netip.PrefixFrom(ip, 32)}},
			}, "eth0 AddressConflict",
			[]string{"configured on interface kube-ipvs0", "strictARP: true"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := &report.Node{
				Status:     election.Status{Synced: true},
				L2:         tt.state,
				Interfaces: tt.interfaces,
				NodesByMAC: map[l2.MAC]model.NodeName{peer: "b"},
			}
			in := inputOf(clusterOf("a"), n)
			writes, series := writesOf(in, nil), in.Series()
			withheld := tt.want == " AddressConflict"
			got, text := summariseL2Status(t, writes, withheld, tt.name == "a node of the cluster")
			if got != tt.want {
				t.Errorf("reported %q, want %q", got, tt.want)
			}
			if want := strings.HasPrefix(tt.want, "eth0"); want != (len(series) == 1) {
				t.Errorf("metric: %v", series)
			}
			for _, part := range tt.text {
				if !strings.Contains(text, part) {
					t.Errorf("%q does not say %q", text, part)
				}
			}
		})
	}
}

// TestSharedIPWithoutEndpoints: a Service without endpoints is not announced, though its address is answered for
// because of another one.
func TestSharedIPWithoutEndpoints(t *testing.T) {
	t.Parallel()
	n := &report.Node{
		Status: election.Status{Synced: true},
		L2:     l2.Status{VIPs: vips(l2.VIPStatus{IP: ip, Interfaces: []string{"eth0"}})},
	}
	writes := writesOf(inputOf(clusterOf(), n), nil)
	if len(writes) != 1 { // its ConfigurationState
		t.Errorf("writes: %+v", writes)
	}
}

// TestUnreachable: nodes whose speakers have not begun yet are not reported, and none is before this speaker has
// synced.
func TestUnreachable(t *testing.T) {
	t.Parallel()
	pod := func(node string, phase corev1.PodPhase) *corev1.Pod {
		return &corev1.Pod{Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Phase: phase}}
	}
	objs := snapshot.Objects{HeraldPods: []*corev1.Pod{pod("b", corev1.PodPending), pod("c", corev1.PodRunning)}}
	for synced, want := range map[bool][]string{true: {"c"}, false: nil} {
		n := &report.Node{
			Status: election.Status{Synced: synced, Unreachable: []model.NodeName{"b", "c", "d"}},
			State:  v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}},
		}
		in := inputOf(clusterOf("a"), n)
		in.Objects = objs
		writes := writesOf(in, nil)
		var p struct {
			Status v1beta1.ConfigurationStateStatus
		}
		if err := json.Unmarshal(writes[0].Patch, &p); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, p.Status.Unreachable); diff != "" {
			t.Errorf("synced %t: unreachable (-want +got):\n%s", synced, diff)
		}
		if diff := cmp.Diff([]string{"eth0"}, p.Status.Interfaces); diff != "" {
			t.Errorf("interfaces (-want +got):\n%s", diff)
		}
	}
}

// summariseL2Status returns the interfaces and the reason of the ServiceL2Status among writes, and its message. It
// fails the test unless the status lists a conflict exactly if wantConflict is set, and names node b exactly if
// wantNode is.
func summariseL2Status(t *testing.T, writes []status.Write, wantConflict, wantNode bool) (summary, message string) {
	t.Helper()
	for _, w := range writes {
		s, ok := w.Object.(*v1beta1.ServiceL2Status)
		if !ok {
			continue
		}
		for _, i := range s.Status.Interfaces {
			summary += i.Name
		}
		summary = strings.TrimRight(summary+" "+s.Status.Reason, " ")
		message = s.Status.Message
		if named := strings.Join(s.Status.ConflictingNodes, ","); (named == "b") != wantNode {
			t.Errorf("conflicting nodes: %q", named)
		}
		if wantConflict != (len(s.Status.Conflicts) == 1) {
			t.Errorf("conflicts: %v", s.Status.Conflicts)
		}
	}
	return summary, message
}

// TestReportsDrained: a node reports that it is drained only when it has seen the annotation, and announces nothing.
func TestReportsDrained(t *testing.T) {
	t.Parallel()
	synced := election.Status{Synced: true}
	oneSent := status.Sessions{States: []bgp.SessionState{{Peer: "tor", State: bgp.Established, Prefixes: 1}}}
	oneService := bgp.Desired{Services: bgp.Services{}.With(model.ServiceKey{}, &bgp.ServicePeers{})}
	oneDesired := bgp.Desired{Sessions: []bgp.Session{{Peer: "tor", Routes: bgp.Routes{}.With(netip.Prefix{}, &bgp.Route{})}}}
	for name, tc := range map[string]struct {
		node      report.Node
		inService bool
		want      bool
	}{
		"announces nothing":   {node: report.Node{Status: synced}, want: true},
		"no annotation":       {node: report.Node{Status: synced}, inService: true},
		"not synced":          {},
		"owns a VIP":          {node: report.Node{Status: synced, L2: l2.Status{VIPs: vips(l2.VIPStatus{IP: ip})}}},
		"old routes":          {node: report.Node{Status: synced, Routes: oneService}},
		"withdrawal not sent": {node: report.Node{Status: synced, Sessions: oneSent}},
		"control-plane VIP":   {node: report.Node{Status: synced, Sessions: oneSent, Routes: oneDesired}, want: true},
	} {
		p := clusterOf("a")
		p.Nodes[0].Drained = !tc.inService
		writes := writesOf(inputOf(p, &tc.node), nil)
		if patch := string(writes[0].Patch); strings.Contains(patch, `"drained":true`) != tc.want {
			t.Errorf("%s: the report is %s", name, patch)
		}
	}
}
