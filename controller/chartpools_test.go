// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestChartPools: the controller writes only for a missing pool or a changed value. It keeps the user's edits, and
// neither changes nor announces somebody else's pool.
func TestChartPools(t *testing.T) {
	t.Parallel()
	const wanted = "192.0.2.0/28"
	const other = "10.0.0.0/28"
	// pools returns a pool that the controller has written for one value, and that has these addresses now.
	pools := func(value, addresses string) []*v1beta1.IPAddressPool {
		written := chartPool{addresses: []string{value}}.pool()
		return []*v1beta1.IPAddressPool{{
			ObjectMeta: metav1.ObjectMeta{Name: "default", Labels: written.GetLabels()},
			Spec:       v1beta1.IPAddressPoolSpec{Addresses: []string{addresses}},
		}}
	}
	foreign := pools(other, other)
	foreign[0].Labels[labelManagedBy] = "Helm"
	handedOver := pools(other, other)
	delete(handedOver[0].Labels, api.LabelChartValueHash)
	advertised := []*v1beta1.L2Advertisement{{ObjectMeta: metav1.ObjectMeta{Name: "default"}}}
	for name, tc := range map[string]struct {
		objects snapshot.Objects
		writes  []string
		fails   bool
	}{
		"missing":        {writes: []string{"L2Advertisement", "IPAddressPool"}},
		"no pool":        {objects: snapshot.Objects{L2Advertisements: advertised}, writes: []string{"IPAddressPool"}},
		"as wanted":      {objects: snapshot.Objects{Pools: pools(wanted, wanted), L2Advertisements: advertised}},
		"edited":         {objects: snapshot.Objects{Pools: pools(wanted, other), L2Advertisements: advertised}},
		"not advertised": {objects: snapshot.Objects{Pools: pools(wanted, wanted)}},
		"changed value":  {objects: snapshot.Objects{Pools: pools(other, other)}, writes: []string{"IPAddressPool"}},
		"handed over":    {objects: snapshot.Objects{Pools: handedOver}, writes: []string{"IPAddressPool"}},
		"foreign":        {objects: snapshot.Objects{Pools: foreign}, fails: true},
	} {
		r := &chartObjectReconciler{
			shortcuts: []chartPool{{name: "default", addresses: []string{wanted}}},
			client:    &fakeCache{objs: &tc.objects},
		}
		writes, err := r.plan(t.Context())
		if (err != nil) != tc.fails {
			t.Errorf("%s: error %v", name, err)
		}
		var kinds []string
		for _, w := range writes {
			kinds = append(kinds, w.object.GetKind())
		}
		if diff := cmp.Diff(tc.writes, kinds); diff != "" {
			t.Errorf("%s: writes (-want +got):\n%s", name, diff)
		}
	}
}

// TestInvalidDefaultPool: a controller with a range that no pool can have does not start, so its rollout fails.
func TestInvalidDefaultPool(t *testing.T) {
	t.Parallel()
	for _, ranges := range [][]string{
		{"192.0.2.9-192.0.2.1"},
		{"192.0.2.0/28", "fd00::/120", "192.0.2.15-192.0.2.20"},
		{"fd00::/120", "fd00::/120"},
	} {
		o := Options{Options: snapshot.Options{Namespace: ns}, DefaultPool: ranges}
		if err := o.validate(); err == nil || !strings.Contains(err.Error(), "--default-pool") {
			t.Errorf("%v: error %v, want one that names the flag", ranges, err)
		}
	}
	adjacent := []string{"192.0.2.0/28", "192.0.2.16/28", "fd00::/120"}
	o := Options{Options: snapshot.Options{Namespace: ns}, DefaultPool: adjacent}
	if err := o.validate(); err != nil {
		t.Errorf("%v: error %v", adjacent, err)
	}
}
