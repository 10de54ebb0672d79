// SPDX-License-Identifier: Apache-2.0

package report

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Node is the state of a speaker at one moment.
type Node struct {
	// State holds the fields of the ConfigurationState that come from the drivers, such as interfaces and subnets.
	// Writes adds the others.
	State v1beta1.ConfigurationStateStatus
	// Status is the state of the L2 election, including its view of other nodes. Its Synced field means that this
	// speaker has finished joining the others.
	election.Status
	// L2 holds the VIPs for which the node answers ARP and NDP, and the address conflicts that it has detected.
	L2 l2.Status
	// NodesByMAC maps MAC addresses to the nodes of the cluster. It is only needed if L2 has conflicts.
	NodesByMAC map[l2.MAC]model.NodeName
	// Interfaces are all network interfaces of the node.
	Interfaces []netlink.Device

	// HealthChecks means that the health checks are on. Otherwise the node's health is not reported.
	HealthChecks bool
	// Unanswered are the ports at which most clients get no answer.
	Unanswered []health.Port
	// HasKubeProxy means that kube-proxy runs on the node, or has run there.
	HasKubeProxy bool
	// KubeProxyFault is the way in which kube-proxy has failed, or empty; see readiness.State.Fault.
	KubeProxyFault readiness.KubeProxyState
	// Sysctls are the settings of the kernel, and of the interfaces in State.
	Sysctls netlink.Sysctls

	// Routes is what the node should advertise with BGP.
	Routes bgp.Desired
	// Sessions is the state of its BGP and BFD sessions.
	Sessions status.Sessions
	// BGPStatusLimit is the largest product of nodes and BGP Services for which ServiceBGPStatus objects are written.
	BGPStatusLimit int32
}

// configured returns those of a Node's IPs that are on an interface. Interfaces without ARP do not count:
// in IPVS mode, kube-proxy adds every VIP to a dummy interface.
func (n *Node) configured(listed *model.Node) (found []string) {
	for _, iface := range n.Interfaces {
		for _, a := range iface.Addrs {
			if !iface.NoARP && listed.HasIP(a.Addr()) {
				found = append(found, a.Addr().String())
			}
		}
	}
	return found
}

// announcesNothing reports whether the node is known to have released all L2 VIPs and withdrawn all Service routes. The
// route of the control-plane VIP does not count.
func (n *Node) announcesNothing() bool {
	if !n.Synced || n.L2.VIPs.Len() > 0 || n.Routes.Services.Len() > 0 {
		return false
	}
	desired := map[string]int{}
	for i := range n.Routes.Sessions {
		desired[n.Routes.Sessions[i].Peer] = n.Routes.Sessions[i].Routes.Len()
	}
	withdrawing := func(s bgp.SessionState) bool { return s.State == bgp.Established && s.Prefixes > desired[s.Peer] }
	return !slices.ContainsFunc(n.Sessions.States, withdrawing)
}

// SecondarySubnets returns the subnets of the interfaces named in used that lack the default route: replies to remote
// clients leave through another interface. strictRPF are the IPv4 subnets among them whose interface drops such
// clients, according to isStrict. Both are sorted, and empty if the node has no default route.
func SecondarySubnets(
	all []netlink.Device, used []string, isStrict func(name string) bool,
) (secondary, strictRPF []string) {
	if !slices.ContainsFunc(all, func(iface netlink.Device) bool { return iface.Gateway.IsValid() }) {
		return nil, nil
	}
	for _, iface := range all {
		if iface.Gateway.IsValid() || !slices.Contains(used, iface.Name) {
			continue
		}
		for _, a := range iface.Addrs {
			if a.IsSingleIP() || !a.Addr().IsGlobalUnicast() {
				continue
			}
			subnet := a.Masked().String()
			secondary = append(secondary, subnet)
			if a.Addr().Is4() && isStrict(iface.Name) {
				strictRPF = append(strictRPF, subnet)
			}
		}
	}
	return sorted.Set(secondary), sorted.Set(strictRPF)
}

// withRunningSpeaker returns the nodes that have a running speaker Pod. During a rolling update one speaker is always
// down, and that is not worth a report.
func withRunningSpeaker(nodes []model.NodeName, pods []*corev1.Pod) []string {
	running := make(map[string]bool, len(pods))
	for _, p := range pods {
		if p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
			running[p.Spec.NodeName] = true
		}
	}
	var out []string
	for _, n := range nodes {
		if running[string(n)] {
			out = append(out, string(n))
		}
	}
	return out
}
