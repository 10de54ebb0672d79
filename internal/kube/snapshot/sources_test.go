// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestSources checks that the status gives the ranges. What the network decides never freezes another pool, not even a
// younger one.
func TestSources(t *testing.T) {
	t.Parallel()
	const follows = `ipv6Prefix: {suffixes: "::1-::9"}`
	for name, c := range map[string]struct {
		spec, status, ranges string
		problem              reason.Code
	}{
		"no prefix yet": {follows, `{}`, "[]", reason.NoPrefix},
		"two prefixes": {
			follows, `ipv6Prefix: {current: "2001:2::/64", old: "2001:1::/64"}`,
			"[2001:1::1-2001:1::9 2001:2::1-2001:2::9]", "",
		},
		"current is taken": {
			follows, `ipv6Prefix: {current: "2001:db8::/64"}`, "[2001:db8::1-2001:db8::9]", reason.PoolOverlap,
		},
		"old is taken": {
			follows, `ipv6Prefix: {current: "2001:2::/64", old: "2001:db8::/64"}`, "[2001:2::1-2001:2::9]", "",
		},
		"long suffixes": {`ipv6Prefix: {suffixes: "::1-::1:0:0:0:0"}`, `{}`, "[]", reason.BadAddress},
		"within IPv4": {
			`ipv6Prefix: {suffixes: "::1-::9", within: 10.0.0.0/8}`, `ipv6Prefix: {current: "2001:2::/64"}`,
			"[2001:2::1-2001:2::9]", reason.BadAddress,
		},
		"leases": {
			`dhcp: {}`, `dhcp: {leases: [{address: 192.0.2.99}, {}, {address: 192.0.2.50}]}`, "[192.0.2.50 192.0.2.99]",
			"",
		},
		"DHCP in IPv6": {`dhcp: {subnet: "fd00::/64"}`, `{}`, "[]", reason.BadAddress},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			obj := pool(t, "a", 9, c.spec)
			obj.Status = spec[v1beta1.IPAddressPoolStatus](t, c.status)
			plain := pool(t, "b", 1, `addresses: [192.0.2.0/28, "2001:db8::/120"]`)
			s, problems := snapshot.Build(snapshot.Objects{
				Pools: []*v1beta1.IPAddressPool{obj, plain},
			}, snapshot.Options{Namespace: ns})
			var problem reason.Code
			for _, p := range problems {
				problem += p.Reason.Code
			}
			got := fmt.Sprint(s.Pools[0].Ranges)
			frozenMismatch := s.Pools[0].Frozen != (problem != "") || s.Pools[1].Frozen
			if got != c.ranges || problem != c.problem || frozenMismatch {
				t.Errorf("got %+v and %v, want %s and %q", s.Pools, problems, c.ranges, c.problem)
			}
		})
	}
}

// TestPoolOverlapsLeases checks that a range that comes later takes no leased IP, and says so.
func TestPoolOverlapsLeases(t *testing.T) {
	t.Parallel()
	leasing := pool(t, "a", 1, `dhcp: {}`)
	plain := pool(t, "b", 9, `addresses: [192.0.2.1-192.0.2.9, 192.0.2.20/32, 192.0.2.30/31]`)
	leasing.Status = spec[v1beta1.IPAddressPoolStatus](t,
		`dhcp: {leases: [{address: 192.0.2.20}, {address: 192.0.2.5}, {address: 192.0.2.1}, {address: 192.0.2.9}]}`)
	s, problems := snapshot.Build(snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{leasing, plain},
	}, snapshot.Options{Namespace: ns})
	const want = "[192.0.2.1 192.0.2.5 192.0.2.9 192.0.2.20] [192.0.2.2-192.0.2.4 192.0.2.6-192.0.2.8 " +
		"192.0.2.30-192.0.2.31]"
	if got := fmt.Sprint(s.Pools[0].Ranges, s.Pools[1].Ranges); got != want || s.Pools[0].Frozen || s.Pools[1].Frozen {
		t.Errorf("got %+v, want %s", s.Pools, want)
	}
	if len(problems) != 4 || problems[0].Name != "b" || problems[0].Reason.Code != reason.AddressLeased {
		t.Errorf("the problems are %v", problems)
	}
}

func TestOneLeaseInTwoPools(t *testing.T) {
	t.Parallel()
	a := pool(t, "a", 1, `dhcp: {}`)
	b := pool(t, "b", 9, `dhcp: {}`)
	a.Status = spec[v1beta1.IPAddressPoolStatus](t, `dhcp: {leases: [{address: 192.0.2.1}]}`)
	b.Status = a.Status
	s, _ := snapshot.Build(snapshot.Objects{Pools: []*v1beta1.IPAddressPool{a, b}}, snapshot.Options{Namespace: ns})
	if len(s.Pools[0].Ranges)+len(s.Pools[1].Ranges) != 1 {
		t.Errorf("got %+v", s.Pools)
	}
}

// TestNodeIPAdjacentToLease checks that a pool gives out the IP of a node only if it lists just that one, not if just
// that one is left of a range.
func TestNodeIPAdjacentToLease(t *testing.T) {
	t.Parallel()
	leasing := pool(t, "a", 1, `dhcp: {}`)
	plain := pool(t, "b", 9, `addresses: [192.0.2.1-192.0.2.9]`)
	leasing.Status = spec[v1beta1.IPAddressPoolStatus](t, `dhcp: {leases: [{address: 192.0.2.2}]}`)
	nodes := spec[[]*corev1.Node](t, `[{metadata: {name: n1}, status: {addresses: [{type: InternalIP, address: `+
		`192.0.2.1}]}}]`)
	s, _ := snapshot.Build(snapshot.Objects{
		Nodes: nodes, Pools: []*v1beta1.IPAddressPool{leasing, plain},
	}, snapshot.Options{Namespace: ns})
	if use := dynamic.Plan(s).Pools[1]; len(use.Occupied) != 1 || use.IPv4.Total != 7 {
		t.Errorf("the pool has %+v", use)
	}
}

// TestPrefixVoteWithTwoNodes: one node decides the prefix only if the other node has no speaker.
func TestPrefixVoteWithTwoNodes(t *testing.T) {
	t.Parallel()
	state := func(node, more string) *v1beta1.ConfigurationState {
		s := &v1beta1.ConfigurationState{
			Status: spec[v1beta1.ConfigurationStateStatus](t,
				`{subnets: ["2001:2::/64"], preferredPrefixes: ["2001:2::/64"]`+more+`}`),
		}
		s.Labels = map[string]string{api.LabelNodeName: node}
		return s
	}
	nodes := spec[[]*corev1.Node](t, `[{metadata: {name: n1}}, {metadata: {name: n2}, status: {conditions: [{type: `+
		`Ready, status: Unknown}]}}]`)
	s := &model.Snapshot{Pools: []model.Pool{{Prefix: &model.PrefixSource{Within: netip.MustParsePrefix("2000::/3")}}}}
	for name, states := range map[string][]*v1beta1.ConfigurationState{
		"no speaker": {state("n1", "")}, "lost": {state("n1", ""), state("n2", "")},
		"no report": {state("n1", ", unreachable: [n2]")},
	} {
		pools, _ := dynamic.Next(s, nil, snapshot.SpeakerObservations(snapshot.Objects{
			Nodes: nodes, ConfigurationStates: states,
		}), time.Time{})
		if got := pools[0].Prefix.Current; got.IsValid() != (name == "no speaker") {
			t.Errorf("%s: the pool has %v", name, got)
		}
	}
}
