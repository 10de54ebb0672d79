// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// The search for a backup examines the nodes once for each subnet, and not once for each Service.
func TestSoleNodeInManySubnets(t *testing.T) {
	t.Parallel()
	const subnets, servicesPerSubnet = 20, 100
	ipOf := func(subnet, host int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(subnet), byte(host)}) }
	s := &model.Snapshot{
		Pools:            []model.Pool{{Name: "p", Ranges: []model.Range{{From: ipOf(0, 0), To: ipOf(subnets, 0)}}}},
		L2Advertisements: []model.L2Advertisement{{Name: "l2", Scope: model.Scope{AllPools: true}}},
	}
	reports := &announce.Reports{Speakers: map[model.NodeName]*announce.Speaker{}}
	want := map[model.ServiceKey]model.NodeName{}
	for subnet := range subnets {
		var node model.NodeName
		hasBackup := subnet%2 == 1
		for i := range 1 + subnet%2 {
			node = model.NodeName(fmt.Sprintf("n%02d-%d", subnet, i))
			s.Nodes = append(s.Nodes, model.Node{Name: node})
			reports.Speakers[node] = &announce.Speaker{
				Node:       node,
				Interfaces: []string{"eth0"},
				Subnets:    []netip.Prefix{netip.PrefixFrom(ipOf(subnet, 0), 24)},
			}
		}
		for host := range servicesPerSubnet {
			key := model.ServiceKey{Namespace: "default", Name: fmt.Sprintf("s%d-%d", subnet, host)}
			s.Services = append(s.Services, model.Service{
				Key:       key,
				Assigned:  []netip.Addr{ipOf(subnet, 1+host)},
				Endpoints: []model.NodeEndpoints{{Node: node, Count: 1}},
			})
			if !hasBackup {
				want[key] = node
			}
		}
	}
	plan := announce.Plan(s, "")
	outcomes := plan.Outcomes(reports)
	examined := 0
	runs := func(model.NodeName) bool {
		examined++
		return true
	}
	for _, svc := range s.Services {
		if got := outcomes.SoleNode(svc.Key.Whole(), runs); got != want[svc.Key] {
			t.Fatalf("%s: got the sole node %q, want %q", svc.Key, got, want[svc.Key])
		}
	}
	if limit := subnets * len(s.Nodes); examined > limit {
		t.Errorf("examined %d nodes, want at most %d", examined, limit)
	}
}
