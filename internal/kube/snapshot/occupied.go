// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// occupied returns the pool IPs that are in use although Herald did not assign them, such as node IPs and ClusterIPs.
// It also returns the pool IPs that Services merely list in spec.externalIPs. A podCIDR counts as neither, because the
// CNI may ignore it; see checkPodCIDRs.
func occupied(o Objects, s *model.Snapshot, opt Options) ([]model.Occupied, []model.Listing) {
	pooled := pooledIPs(s.Pools)
	if len(pooled.Ranges()) == 0 {
		return nil, nil
	}
	x := occupants{pooled: pooled, byIP: map[netip.Addr]*model.Occupied{}}
	x.addNodes(o.Nodes, s.Services)
	x.addAPIServers(o.APIServers)
	x.addClusterIPs(o.Services)
	x.addControlPlaneVIPs(o.ConfigurationStates)
	x.addOtherLoadBalancers(o.Services, opt)

	var out []model.Occupied
	for _, one := range x.byIP { // sorted below
		out = append(out, *one)
	}
	slices.SortFunc(out, func(a, b model.Occupied) int { return a.IP.Compare(b.IP) })
	return out, x.listings(o.Services)
}

// pooledIPs returns the IPs in the ranges of all pools.
func pooledIPs(pools []model.Pool) *netipx.IPSet {
	var ranges netipx.IPSetBuilder
	for i := range pools {
		for _, r := range pools[i].Ranges {
			ranges.AddRange(netipx.IPRangeFrom(r.From, r.To))
		}
	}
	pooled, err := ranges.IPSet()
	if err != nil {
		return &netipx.IPSet{}
	}
	return pooled
}

// occupants collects who uses IPs of pools.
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

// add records the occupant of an IP and returns the IP's entry, or nil if no pool contains the IP. An existing occupant
// of a different kind is kept. Among occupants of the same kind, the first by name wins, so that the result does not
// depend on the order of the objects.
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
	occupant.IP = ip
	x.byIP[ip] = &occupant
	return &occupant
}

// Well-known ports that nodes need, but that do not appear in Node or EndpointSlice objects. A Service whose
// LoadBalancer IP is a node's own address cannot use them, or any other port in Occupied.Ports.
const (
	etcdClientPort = 2379
	etcdPeerPort   = 2380
	gossipPort     = 7946
)

func tcpPort(number uint16) model.Port { return model.Port{Protocol: "TCP", Number: number} }

// addNodes records the IPs that the Nodes list, except for those that a Service had first.
func (x *occupants) addNodes(nodes []*corev1.Node, services []model.Service) {
	for _, n := range nodes {
		for _, a := range n.Status.Addresses {
			if a.Type != corev1.NodeInternalIP && a.Type != corev1.NodeExternalIP {
				continue
			}
			ports := []model.Port{tcpPort(kubeletPort(n)), tcpPort(gossipPort), {Protocol: "UDP", Number: gossipPort}}
			x.add(a.Address, model.Occupied{By: fmt.Sprintf("node %q", n.Name), Node: true, Ports: ports})
		}
	}
	for i := range services {
		for _, record := range services[i].Records {
			if record.PredatesNodes {
				delete(x.byIP, record.IP)
			}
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

// addOtherLoadBalancers records the IPs in the status of Services that Herald does not serve.
func (x *occupants) addOtherLoadBalancers(services []*corev1.Service, opt Options) {
	for _, s := range services {
		if opt.Serves(s) {
			continue
		}
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			if _, ok := x.inPool(ingress.IP); ok {
				by := fmt.Sprintf("Service %s/%s, from another load balancer", s.Namespace, s.Name)
				x.add(ingress.IP, model.Occupied{By: by, Kind: model.ServiceAddress})
			}
		}
	}
}

// listings returns the unoccupied pool IPs that a Service lists in spec.externalIPs but has not been assigned. It must
// be called after all occupants have been added.
func (x *occupants) listings(services []*corev1.Service) (out []model.Listing) {
	for _, s := range services {
		if len(s.Spec.ExternalIPs) == 0 {
			continue
		}
		assigned := sets.New(Assigned(s)...)
		key := model.ServiceKey{Namespace: s.Namespace, Name: s.Name}
		for _, text := range s.Spec.ExternalIPs {
			if ip, ok := x.inPool(text); ok && x.byIP[ip] == nil && !assigned.Has(ip) {
				out = append(out, model.Listing{IP: ip, By: key})
			}
		}
	}
	slices.SortFunc(out, func(a, b model.Listing) int { return cmp.Or(a.IP.Compare(b.IP), a.By.Compare(b.By)) })
	return slices.Compact(out)
}

// noteListings warns about the first listed IP of each pool. It skips the Services that Herald serves: their listings
// are requests, and their own conditions report the outcome.
func (b *builder) noteListings(s *model.Snapshot) {
	if len(s.Listings) == 0 {
		return
	}
	served := make(sets.Set[model.ServiceKey], len(s.Services))
	for i := range s.Services {
		served.Insert(s.Services[i].Key)
	}
	listings := slices.DeleteFunc(slices.Clone(s.Listings), func(l model.Listing) bool { return served.Has(l.By) })
	for i := range s.Pools {
		p := &s.Pools[i]
		if n := slices.IndexFunc(listings, func(l model.Listing) bool { return p.Contains(l.IP) }); n >= 0 {
			b.validatorFor(KindPool, p.Name).report(reason.AddressListed, "spec.addresses", "",
				"Service %s lists %s in spec.externalIPs, which does not reserve it: "+
					"remove the entry, or request the IP from Herald", listings[n].By, listings[n].IP)
		}
	}
}

// externalIPs parses spec.externalIPs.
func externalIPs(s *corev1.Service) (ips []netip.Addr) {
	for _, text := range s.Spec.ExternalIPs {
		if ip, err := netip.ParseAddr(text); err == nil {
			ips = append(ips, ip.Unmap())
		}
	}
	return ips
}
