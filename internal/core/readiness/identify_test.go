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
	cni := Observation{Connected: true, CiliumInterface: true}
	cilium := Observation{Connected: true, CiliumInterface: true, Redirected: true}
	for _, tc := range []struct {
		name string
		node Node
		seen Observation
		want model.DataPlane
	}{
		{"kube-proxy", kubeProxy, plain, model.DataPlaneKubeProxy},
		{"Cilium as a plain CNI", kubeProxy, cni, model.DataPlaneKubeProxy},
		{"the same while kube-proxy is stopped", Node{}, cni, model.DataPlaneUnknown},
		{"kube-router", Node{}, Observation{Connected: true, Translated: true}, model.DataPlaneNetfilter},
		{"Cilium", Node{}, cilium, model.DataPlaneCilium},
		{"Cilium in front of kube-proxy", kubeProxy, cilium, model.DataPlaneCilium},
		{"Calico", Node{}, Observation{Connected: true, Redirected: true}, model.DataPlaneEBPF},
		{"no API server yet", kubeProxy, Observation{}, model.DataPlaneUnknown},
		{"API server outage", Node{DataPlane: model.DataPlaneEBPF}, Observation{}, model.DataPlaneEBPF},
		{"conntrack flushed", Node{DataPlane: model.DataPlaneNetfilter}, plain, model.DataPlaneNetfilter},
	} {
		if got := tc.node.Identify(tc.seen); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}
