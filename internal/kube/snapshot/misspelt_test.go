// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func TestMisspeltAnnotations(t *testing.T) {
	t.Parallel()
	for name, meant := range map[string]string{
		"metallb.io/loadbalancerIPs":                 "metallb.io/loadBalancerIPs",
		"metallb.universe.tf/loadBalancerIP":         "metallb.io/loadBalancerIPs",
		"metallb.io/load-balancer-ip":                "metallb.io/loadBalancerIPs",
		"metallb.universe.tf/address_pool":           "metallb.io/address-pool",
		"metallb.io/adress-pools":                    "metallb.io/address-pool",
		"metallb.io/allow-shared-ips":                "metallb.io/allow-shared-ip",
		"metallb.io/allow-share-ip":                  "metallb.io/allow-shared-ip",
		"heraldlb.io/announce-without-endpoint":      "heraldlb.io/announce-without-endpoints",
		"MetalLB.io/loadBalancerIPs":                 "metallb.io/loadBalancerIPs",
		"metalb.io/loadBalancerIPs":                  "metallb.io/loadBalancerIPs",
		"metallb.universe.io/address-pool":           "metallb.io/address-pool",
		"metallb.org/allow-shared-ip":                "metallb.io/allow-shared-ip",
		"heraldlb.io/address-pool":                   "metallb.io/address-pool",
		"metallb.io/egress":                          "heraldlb.io/egress",
		"herald.io/health-check":                     "heraldlb.io/health-checks",
		"metal.equinix.com/loadbalancerID":           "",
		"kube-vip.io/loadbalancerIPs":                "",
		"heraldlb.io/egress":                         "",
		"heraldlb.io/assigned-at":                    "",
		"metallb.io/loadBalancerIPs":                 "",
		"metallb.universe.tf/loadBalancerIPs":        "",
		"metallb.io/address-pool":                    "",
		"metallb.io/allow-shared-ip":                 "",
		"metallb.universe.tf/ip-allocated-from-pool": "",
		"metallb.io/loadBalancerClass":               "",
		"metallb.io/":                                "",
		"example.com/loadbalancerIPs":                "",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var want []snapshot.Misspelt
			if meant != "" {
				want = []snapshot.Misspelt{{Name: name, Meant: meant}}
			}
			if diff := cmp.Diff(want, snapshot.MisspeltAnnotations(map[string]string{name: "x"})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestMisspeltOnNode(t *testing.T) {
	t.Parallel()
	const exclude = "node.kubernetes.io/exclude-from-external-load-balancers"
	for _, tc := range []struct {
		label             bool
		name, value, want string
	}{
		{false, "heraldlb.io/drain", "True", `The annotation heraldlb.io/drain: "True" has no effect: use "true" or "false"`},
		{false, "metallb.io/drain", "true", "The annotation metallb.io/drain has no effect: use heraldlb.io/drain"},
		{false, "heraldlb.io/drained", "true", "The annotation heraldlb.io/drained has no effect: use heraldlb.io/drain"},
		{true, "heraldlb.io/drain", "true", "The label heraldlb.io/drain has no effect: use the heraldlb.io/drain annotation"},
		{true, exclude + "s", "", "The label " + exclude + "s has no effect: use " + exclude},
		{false, "heraldlb.io/drain", "true", ""},
		{false, "heraldlb.io/drain", "false", ""},
		{false, "heraldlb.io/domain", "rack1", ""},
		{false, "example.com/drain", "true", ""},
		{true, exclude, "", ""},
	} {
		node := &corev1.Node{}
		if tc.label {
			node.Labels = map[string]string{tc.name: tc.value}
		} else {
			node.Annotations = map[string]string{tc.name: tc.value}
		}
		got := ""
		for _, m := range snapshot.MisspeltOnNode(node) {
			got += m.String()
		}
		if got != tc.want {
			t.Errorf("%s=%s: got %q, want %q", tc.name, tc.value, got, tc.want)
		}
	}
}

func TestMisspeltAnnotationsAreSorted(t *testing.T) {
	t.Parallel()
	want := []snapshot.Misspelt{
		{Name: "metallb.io/address-pol", Meant: "metallb.io/address-pool"},
		{Name: "metallb.io/loadBalancerIP", Meant: "metallb.io/loadBalancerIPs"},
	}
	for range 20 { // the order of a map is another one each time
		got := snapshot.MisspeltAnnotations(map[string]string{
			"metallb.io/loadBalancerIP": "192.0.2.1", "metallb.io/address-pol": "web",
		})
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("(-want +got):\n%s", diff)
		}
	}
}

// A user could write thousands to keep the controller busy.
func TestMisspeltAnnotationsAreCapped(t *testing.T) {
	t.Parallel()
	all := map[string]string{}
	for i := range 101 {
		all[fmt.Sprintf("metallb.io/address-pool%d", i)] = "x"
	}
	if got := snapshot.MisspeltAnnotations(all); got != nil {
		t.Errorf("%d found, want none", len(got))
	}
}

// Each Service has these annotations, and each reconcile looks at them.
func TestOwnAnnotationsAreCheap(t *testing.T) { //nolint:paralleltest // it counts the allocations of the process
	own := map[string]string{api.AnnotationAssignedAt: "x", api.AnnotationAllocatedFromPool: "x"}
	if n := testing.AllocsPerRun(100, func() { snapshot.MisspeltAnnotations(own) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
