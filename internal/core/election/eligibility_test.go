// SPDX-License-Identifier: Apache-2.0

package election_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Two interfaces of a node are on the subnet of a VIP. The nodes of package sim have no such interfaces.
func TestTwoInterfacesOnOneSubnet(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		answered  []int // somebody has answered on the interfaces with these indices
		addresses bool  // the older interface keeps its address
		named     []string
		want      []string
	}{
		"both work":                       {[]int{1, 2}, true, nil, []string{"old"}},
		"only the newer one works":        {[]int{2}, true, nil, []string{"new"}},
		"none is known to work":           {nil, true, nil, []string{"new", "old"}},
		"the older one loses its address": {[]int{1, 2}, false, nil, []string{"new"}},
		"an advertisement names both":     {[]int{1, 2}, true, []string{"new", "old"}, []string{"new", "old"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ip := netip.MustParseAddr("192.0.2.128")
			own := []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24")}
			m := election.New(election.Config{Self: "a", Addr: own[0].Addr(), Liveness: liveness.Config{Clock: 1}})
			m.Tick(time.Unix(1_800_000_000, 0))
			nics := []election.LocalNIC{
				{NICRecord: replication.NICRecord{Name: "new", MAC: l2.MAC{2, 2}, Up: true, Addrs: own}, Index: 2},
				{NICRecord: replication.NICRecord{Name: "old", MAC: l2.MAC{2, 1}, Up: true, Addrs: own}, Index: 1},
			}
			m.SetInterfaces(nics)
			if !tc.addresses {
				nics[1].Addrs = nil
				m.SetInterfaces(nics)
			}
			for _, index := range tc.answered {
				m.ReceivePacket(
					l2.Packet{
						Kind:      l2.ARPReply,
						Interface: index,
						Dst:       l2.MAC{2, byte(index)},
						SenderIP:  netip.MustParseAddr("192.0.2.1"),
						SenderMAC: l2.MAC{2, 9},
					},
				)
			}
			m.SetPlan(election.Plan{Nodes: []model.NodeName{"a"}, Groups: election.GroupsOf(announce.Group{
				Key: ip, Addresses: []netip.Addr{ip}, IDs: []uint64{1}, Owner: "a",
				Candidates: []announce.Candidate{{Node: "a", Interfaces: tc.named}},
			})})
			var got []string
			for a := range m.Ready().Responder.AllVIPs {
				got = append(got, a.Interface.Name)
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("answers on %v, want %v", got, tc.want)
			}
		})
	}
}

// A NIC disappears, while the node's record still has it.
func TestInterfaceDisappears(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.128")
	own := []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24")}
	cfg := election.Config{Self: "a", Addr: own[0].Addr(), Liveness: liveness.Config{Clock: 1}}
	m := election.New(cfg)
	now := time.Unix(1_800_000_000, 0)
	m.Tick(now)
	nic := replication.NICRecord{Name: "vlan7", MAC: l2.MAC{2, 1}, Up: true, Addrs: own}
	m.SetInterfaces([]election.LocalNIC{{NICRecord: nic, Index: 1}})
	m.SetPlan(election.Plan{Nodes: []model.NodeName{"a"}, Groups: election.GroupsOf(announce.Group{
		Key: vip, Addresses: []netip.Addr{vip}, IDs: []uint64{1}, Owner: "a",
		Candidates: []announce.Candidate{{Node: "a"}},
	})})
	m.Ready()
	if state := m.State(vip); state != election.Owner {
		t.Fatalf("the node is %v", state)
	}
	m.Tick(now.Add(time.Second))
	m.SetInterfaces([]election.LocalNIC{})
	if answers := slices.Collect(m.Ready().Responder.AllVIPs); len(answers) > 0 {
		t.Errorf("the node still answers: %v", answers)
	}
}
