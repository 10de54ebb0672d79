// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
)

// occupied returns the IPs in pools that the cluster itself uses, sorted. There are none, unless a
// pool is misconfigured, or the cluster has one node and no other IP.
func occupied(o Objects, pools []model.Pool) []model.Occupied {
	var ranges netipx.IPSetBuilder
	for i := range pools {
		for _, r := range pools[i].Ranges {
			ranges.AddRange(netipx.IPRangeFrom(r.From, r.To))
		}
	}
	pooled, err := ranges.IPSet()
	if err != nil || len(pooled.Ranges()) == 0 {
		return nil
	}
	x := occupants{pooled: pooled, byIP: map[netip.Addr]*model.Occupied{}}
	x.addNodes(o.Nodes)
	x.addAPIServers(o.APIServers)
	x.addClusterIPs(o.Services)
	x.addControlPlaneVIPs(o.ConfigurationStates)

	out := x.podRanges(o.Nodes)
	for _, one := range x.byIP { // sorted below
		out = append(out, *one)
	}
	slices.SortFunc(out, func(a, b model.Occupied) int { return a.From.Compare(b.From) })
	return out
}

// occupants collects who uses single IPs of pools.
type occupants struct {
	pooled *netipx.IPSet // the ranges of all pools
	byIP   map[netip.Addr]*model.Occupied
}

// inPool parses an IP, and reports whether it is in a pool.
func (x *occupants) inPool(text string) (netip.Addr, bool) {
	ip, err := netip.ParseAddr(text)
	ip = ip.Unmap()
	return ip, err == nil && x.pooled.Contains(ip)
}

// add records who uses an IP, and returns its entry, or nil if the IP is in no pool. An earlier occupant of another
// kind stays. Among occupants of one kind the first by name stays, so that the order of objects does not matter.
func (x *occupants) add(text string, occupant model.Occupied) *model.Occupied {
	ip, ok := x.inPool(text)
	if !ok {
		return nil
	}
	if earlier := x.byIP[ip]; earlier != nil {
		sameKind := earlier.Kind == occupant.Kind && earlier.Node == occupant.Node
		sortsFirst := occupant.By != "" && occupant.By < earlier.By
		if !sameKind || !sortsFirst {
			return earlier
		}
	}
	occupant.Range = model.Range{From: ip, To: ip}
	x.byIP[ip] = &occupant
	return &occupant
}

// Ports that nodes need, and that no object names.
const (
	etcdClientPort = 2379
	etcdPeerPort   = 2380
	gossipPort     = 7946
)

func tcpPort(number uint16) model.Port { return model.Port{Protocol: "TCP", Number: number} }

func (x *occupants) addNodes(nodes []*corev1.Node) {
	for _, n := range nodes {
		for _, a := range n.Status.Addresses {
			if a.Type != corev1.NodeInternalIP && a.Type != corev1.NodeExternalIP {
				continue
			}
			ports := []model.Port{tcpPort(kubeletPort(n)), tcpPort(gossipPort), {Protocol: "UDP", Number: gossipPort}}
			x.add(a.Address, model.Occupied{By: fmt.Sprintf("node %q", n.Name), Node: true, Ports: ports})
		}
	}
}

// addAPIServers records the IPs of API servers. They may be IPs of nodes too, so addNodes must be called first.
func (x *occupants) addAPIServers(servers []*discoveryv1.EndpointSlice) {
	for _, s := range servers {
		ports := []model.Port{tcpPort(etcdClientPort), tcpPort(etcdPeerPort)}
		for _, p := range s.Ports {
			if p.Port != nil {
				ports = append(ports, tcpPort(uint16(*p.Port)))
			}
		}
		for _, e := range s.Endpoints {
			for _, ip := range e.Addresses {
				x.addAPIServer(ip, ports)
			}
		}
	}
}

func (x *occupants) addAPIServer(ip string, ports []model.Port) {
	entry := x.add(ip, model.Occupied{})
	if entry == nil || entry.Kind == model.APIAddress {
		return
	}
	entry.Kind = model.APIAddress
	entry.Ports = append(entry.Ports, ports...)
	if entry.Node {
		entry.By = "the API server on " + entry.By
	} else {
		entry.By = "the API server"
	}
}

func (x *occupants) addClusterIPs(services []*corev1.Service) {
	for _, s := range services {
		for _, ip := range s.Spec.ClusterIPs {
			if _, ok := x.inPool(ip); ok { // rare, so do not format a text for every Service
				x.add(ip, model.Occupied{By: fmt.Sprintf("Service %s/%s as its ClusterIP", s.Namespace, s.Name)})
			}
		}
	}
}

func (x *occupants) addControlPlaneVIPs(states []*v1beta1.ConfigurationState) {
	for _, s := range states {
		if s.Status.ControlPlane == nil {
			continue
		}
		for _, ip := range s.Status.ControlPlane.Addresses {
			x.add(ip, model.Occupied{By: "the control plane", Kind: model.ControlPlaneAddress})
		}
	}
}

// podRanges returns the parts of the Pod CIDRs that are in pools, without the single IPs that were recorded.
func (x *occupants) podRanges(nodes []*corev1.Node) []model.Occupied {
	var b netipx.IPSetBuilder
	for _, n := range nodes {
		for _, cidr := range podCIDRs(n) {
			b.AddPrefix(cidr)
		}
	}
	b.Intersect(x.pooled)
	for ip := range x.byIP {
		b.Remove(ip)
	}
	set, err := b.IPSet()
	if err != nil {
		return nil
	}
	var out []model.Occupied
	for _, r := range set.Ranges() {
		out = append(out, model.Occupied{Range: model.Range{From: r.From(), To: r.To()}, By: "the Pod CIDR of a node"})
	}
	return out
}
