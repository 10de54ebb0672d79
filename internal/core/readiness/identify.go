// SPDX-License-Identifier: Apache-2.0

package readiness

import (
	"cmp"

	"github.com/heraldlb/herald/internal/core/model"
)

// Observation describes how the node handled one test connection to a ClusterIP. It is zero if the connection failed.
type Observation struct {
	Connected bool
	// Redirected means that the socket itself was connected to another address, which only an eBPF program does.
	Redirected bool
	// Translated means that conntrack shows DNAT for the connection. Reading that requires NET_ADMIN.
	Translated bool
}

// Identify returns the node's data plane after an observation. Only positive evidence changes it. Cilium's interface
// alone is none, because Cilium may be only the CNI. ProxyMode is set only if kube-proxy itself has reported one.
func (n Node) Identify(o Observation) model.DataPlane {
	switch {
	case o.Redirected && n.CiliumInterface:
		return model.DataPlaneCilium
	case o.Redirected:
		return model.DataPlaneEBPF
	case o.Connected && n.ProxyMode != "":
		return model.DataPlaneKubeProxy
	case o.Translated:
		return model.DataPlaneNetfilter
	}
	return cmp.Or(n.DataPlane, model.DataPlaneUnknown)
}

// HasKubeProxy reports whether kube-proxy forwards the node's Service traffic, even if its process has exited.
func (n Node) HasKubeProxy() bool {
	return n.KubeProxy != KubeProxyAbsent && !n.DataPlane.BypassesNetfilter()
}
