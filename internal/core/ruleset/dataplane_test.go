// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

func TestDataPlanes(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.128")
	node := netip.MustParseAddr("192.0.2.11")
	for dataPlane, want := range map[model.DataPlane]struct {
		allFeatures bool
		sources     []netip.Addr
	}{
		model.DataPlaneKubeProxy: {true, nil},
		model.DataPlaneNetfilter: {true, nil},
		model.DataPlaneUnknown:   {true, []netip.Addr{vip}},
		model.DataPlaneCilium:    {false, []netip.Addr{vip}},
		model.DataPlaneEBPF:      {false, []netip.Addr{vip}},
	} {
		in := Inputs{DataPlane: dataPlane, Nodes: []netip.Addr{node}}
		if got := in.routedBySource([]netip.Addr{vip, node, vip}); !slices.Equal(got, want.sources) {
			t.Errorf("%s: got the sources %v, want %v", dataPlane, got, want.sources)
		}
		for _, feature := range model.Features() {
			supported := want.allFeatures || feature == model.PolicyRouting
			if in.supports(feature, vip) != supported {
				t.Errorf("%s: support for %s is not %t", dataPlane, feature, supported)
			}
		}
	}
}
