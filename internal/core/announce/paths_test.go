// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// manyAdvertisements returns a cluster in which each BGPAdvertisement selects other Services, and all nodes.
func manyAdvertisements(services, nodes, ads int) *model.Snapshot {
	s := benchCluster(services, nodes)
	byBGP(s)
	s.BGPAdvertisements = nil
	for i := range ads {
		s.BGPAdvertisements = append(s.BGPAdvertisements, model.BGPAdvertisement{Scope: model.Scope{
			AllPools:         true,
			NodeSelectors:    []model.Selector{parseSelector("zone:a")},
			ServiceSelectors: []model.Selector{parseSelector(fmt.Sprint("group:", i))},
		}})
	}
	for i := range s.Services {
		s.Services[i].Labels = map[string]string{"group": fmt.Sprint(i % ads)}
	}
	return s
}

// Advertisements that differ only in their Services do not multiply the work for each node.
func TestPathsOfManyAdvertisements(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts those of all goroutines
	allocations := func(ads int) float64 {
		r := announce.Plan(manyAdvertisements(1000, 100, ads), "")
		return testing.AllocsPerRun(1, func() { r.Paths(&announce.Reports{}) })
	}
	if one, many := allocations(1), allocations(200); many > 2*one {
		t.Errorf("%v allocations with one advertisement, and %v with 200", one, many)
	}
}

// Advertisements with other nodes or peers give other paths.
func TestPathsOfDifferentAdvertisements(t *testing.T) {
	t.Parallel()
	s := manyAdvertisements(4, 4, 4)
	for i := range s.Services {
		s.Services[i].Local = false
	}
	s.Nodes = s.Nodes[:2]
	s.Nodes[1].Labels = map[string]string{"zone": "b"}
	s.Peers = append(s.Peers, model.Peer{Name: "wan", Address: netip.MustParseAddr("192.0.2.253")})
	s.BGPAdvertisements[1].NodeSelectors = []model.Selector{parseSelector("zone:b")}
	s.BGPAdvertisements[2].Peers = []string{"wan"}

	r := announce.Plan(s, "")
	paths := r.Paths(&announce.Reports{})
	var got []string
	for i := range s.Services {
		for _, p := range paths[s.Services[i].Key.Whole()] {
			got = append(got, fmt.Sprint(i, " ", p.Node, p.Peers))
		}
	}
	want := []string{"0 node-000[tor wan]", "1 node-001[tor wan]", "2 node-000[wan]", "3 node-000[tor wan]"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("paths (-want +got):\n%s", diff)
	}
}

func BenchmarkPathsOfManyAdvertisements(b *testing.B) {
	for _, ads := range []int{1, 50, 500} {
		b.Run(fmt.Sprintf("advertisements=%d", ads), func(b *testing.B) {
			r := announce.Plan(manyAdvertisements(2000, 100, ads), "")
			for b.Loop() {
				r.Paths(&announce.Reports{})
			}
		})
	}
}
