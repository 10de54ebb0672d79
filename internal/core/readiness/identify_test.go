// SPDX-License-Identifier: Apache-2.0

package readiness

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

func TestIdentify(t *testing.T) {
	t.Parallel()
	kubeProxy := Node{ProxyMode: "ipvs"}
	plain := Observation{Connected: true}
	redirected := Observation{Connected: true, Redirected: true}
	cilium := Node{CiliumInterface: true}
	both := Node{CiliumInterface: true, ProxyMode: "ipvs"}
	for _, tc := range []struct {
		name string
		node Node
		seen Observation
		want model.DataPlane
	}{
		{"kube-proxy", kubeProxy, plain, model.DataPlaneKubeProxy},
		{"Cilium as a plain CNI", both, plain, model.DataPlaneKubeProxy},
		{"the same while kube-proxy is stopped", cilium, plain, model.DataPlaneUnknown},
		{"kube-router", Node{}, Observation{Connected: true, Translated: true}, model.DataPlaneNetfilter},
		{"Cilium", cilium, redirected, model.DataPlaneCilium},
		{"Cilium in front of kube-proxy", both, redirected, model.DataPlaneCilium},
		{"Calico", Node{}, redirected, model.DataPlaneEBPF},
		{"no API server yet", kubeProxy, Observation{}, model.DataPlaneUnknown},
		{"API server outage", Node{DataPlane: model.DataPlaneEBPF}, Observation{}, model.DataPlaneEBPF},
		{"conntrack flushed", Node{DataPlane: model.DataPlaneNetfilter}, plain, model.DataPlaneNetfilter},
	} {
		if got := tc.node.Identify(tc.seen); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}
