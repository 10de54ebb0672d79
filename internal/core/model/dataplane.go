// SPDX-License-Identifier: Apache-2.0

package model

import "fmt"

// DataPlane is what forwards the Service traffic of a node. It is empty if the node's speaker has not checked.
type DataPlane string

// The data planes, as a ConfigurationState names them.
const (
	// DataPlaneUnknown means that the check was inconclusive.
	DataPlaneUnknown   DataPlane = "Unknown"
	DataPlaneKubeProxy DataPlane = "kube-proxy"
	// DataPlaneNetfilter is an unidentified proxy that uses netfilter or IPVS, such as kube-router.
	DataPlaneNetfilter DataPlane = "Netfilter"
	DataPlaneCilium    DataPlane = "Cilium"
	// DataPlaneEBPF is any other eBPF data plane, such as Calico's.
	DataPlaneEBPF DataPlane = "eBPF"
)

// BypassesNetfilter reports whether Service traffic is known to bypass nftables and conntrack.
func (d DataPlane) BypassesNetfilter() bool { return d == DataPlaneCilium || d == DataPlaneEBPF }

// Component names the program that maintains the data plane, for use in a sentence.
func (d DataPlane) Component() string {
	switch d {
	case DataPlaneCilium:
		return "the Cilium agent"
	case DataPlaneEBPF:
		return "the CNI's agent"
	case DataPlaneNetfilter, DataPlaneUnknown:
		return "the service proxy"
	case DataPlaneKubeProxy:
	}
	return "kube-proxy"
}

// Prevents explains why a feature cannot work with the data plane, and names the alternative. It returns "" if the
// data plane is not known to prevent the feature.
func (d DataPlane) Prevents(feature Feature) string {
	if !d.BypassesNetfilter() {
		return ""
	}
	const format = "%s is disabled because the %s data plane bypasses netfilter; %s"
	switch feature {
	case ConnectionHandoff:
		return fmt.Sprintf(format, "connection handoff", d, "use the CNI's DSR mode with Maglev hashing instead")
	case EgressIP:
		return fmt.Sprintf(format, "the egress IP", d, "use the CNI's egress gateway instead")
	case PolicyRouting: // routing rules that match the source IP need no netfilter
	}
	return ""
}
