// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// occupied lists the addresses of the pools that the cluster itself uses, or another
// machine. There are none, unless the pools are wrong, or the cluster has one node and no
// other address.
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
	x := occupants{pooled: pooled, single: map[netip.Addr]*model.Occupied{}}
	x.nodes(o.Nodes)
	x.servers(o)
	for _, s := range o.Services {
		for _, ip := range s.Spec.ClusterIPs {
			if _, ok := x.find(ip); ok { // of ten thousand, hardly ever
				x.add(ip, model.Occupied{By: fmt.Sprintf("Service %s/%s as its ClusterIP", s.Namespace, s.Name)})
			}
		}
	}
	for _, s := range o.ConfigurationStates {
		if c := s.Status.ControlPlane; c != nil {
			for _, ip := range c.Addresses {
				x.add(ip, model.Occupied{By: "the control plane", Kind: model.ControlPlaneAddress})
			}
		}
	}
	for _, p := range o.Pools {
		for _, c := range p.Status.Conflicts {
			x.add(c.Address, model.Occupied{By: "another machine on the network (" + c.MAC + ")", Kind: model.ForeignAddress})
		}
	}
	out := x.pods(o.Nodes)
	for _, one := range x.single { // sorted below
		out = append(out, *one)
	}
	slices.SortFunc(out, func(a, b model.Occupied) int { return a.From.Compare(b.From) })
	return out
}

// occupants collects who uses addresses of pools.
type occupants struct {
	pooled *netipx.IPSet
	single map[netip.Addr]*model.Occupied
}

// find parses an address and reports whether it is in a pool.
func (x *occupants) find(text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(text)
	a = a.Unmap()
	return a, err == nil && x.pooled.Contains(a)
}

// add notes who uses one address, if it is in a pool and is no node's. Of several, the first
// by name counts.
func (x *occupants) add(text string, by model.Occupied) *model.Occupied {
	a, ok := x.find(text)
	if !ok {
		return nil
	}
	by.Range = model.Range{From: a, To: a}
	if have := x.single[a]; have == nil || have.Kind == by.Kind && have.Node == by.Node && by.By != "" && by.By < have.By {
		x.single[a] = &by
	}
	return x.single[a]
}

// Ports on which nodes serve the cluster and that no object names: the members of etcd
// use 2379 and 2380, and the speakers use 7946.
const (
	etcdClients = 2379
	etcdPeers   = 2380
	gossip      = 7946
)

func (x *occupants) nodes(objs []*corev1.Node) {
	for _, n := range objs {
		kubelet := uint16(cmp.Or(n.Status.DaemonEndpoints.KubeletEndpoint.Port, 10250))
		for _, a := range n.Status.Addresses {
			if a.Type == corev1.NodeInternalIP || a.Type == corev1.NodeExternalIP {
				x.add(a.Address, model.Occupied{By: fmt.Sprintf("node %q", n.Name), Node: true, Ports: []model.Port{
					{Protocol: "TCP", Number: kubelet}, {Protocol: "TCP", Number: gossip}, {Protocol: "UDP", Number: gossip},
				}})
			}
		}
	}
}

// servers marks the addresses of API servers, which may be nodes.
func (x *occupants) servers(o Objects) {
	for _, s := range o.APIServers {
		ports := []model.Port{{Protocol: "TCP", Number: etcdClients}, {Protocol: "TCP", Number: etcdPeers}}
		for _, p := range s.Ports {
			if p.Port != nil {
				ports = append(ports, model.Port{Protocol: "TCP", Number: uint16(*p.Port)})
			}
		}
		for _, e := range s.Endpoints {
			for _, ip := range e.Addresses {
				one := x.add(ip, model.Occupied{})
				if one == nil || one.Kind == model.APIAddress {
					continue
				}
				one.Kind, one.Ports = model.APIAddress, append(one.Ports, ports...)
				if one.Node {
					one.By = "the API server on " + one.By
				} else {
					one.By = "the API server"
				}
			}
		}
	}
}

// pods returns what of the networks of the Pods is in pools.
func (x *occupants) pods(objs []*corev1.Node) []model.Occupied {
	var b netipx.IPSetBuilder
	for _, n := range objs {
		for _, text := range n.Spec.PodCIDRs {
			if p, err := netip.ParsePrefix(text); err == nil {
				b.AddPrefix(p)
			}
		}
	}
	b.Intersect(x.pooled)
	for a := range x.single {
		b.Remove(a)
	}
	set, err := b.IPSet()
	if err != nil {
		return nil
	}
	var out []model.Occupied
	for _, r := range set.Ranges() {
		out = append(out, model.Occupied{Range: model.Range{From: r.From(), To: r.To()}, By: "the network of the Pods"})
	}
	return out
}
