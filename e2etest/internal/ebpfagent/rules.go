// SPDX-License-Identifier: Apache-2.0

//go:build linux

package ebpfagent

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

const hairpinMAC = "02:00:00:00:eb:bf"

// hairpinScript creates the veth pair through which replies enter the node again, to be routed by their final source.
// Reverse path filtering requires an address on it.
const hairpinScript = `ip link show cilium_host && exit
ip link add cilium_host address ` + hairpinMAC + ` type veth peer name cilium_net
ip address add 169.254.42.1/32 dev cilium_host scope link
ip link set cilium_net up
ip link set cilium_host up
`

// emptyTables replaces the agent's tables. The mark requests masquerading.
const emptyTables = `add table netdev ebpf-agent; delete table netdev ebpf-agent
add table inet ebpf-agent; delete table inet ebpf-agent
table netdev ebpf-agent { chain requests {}; chain replies {}; }
table inet ebpf-agent {
	chain services {}
	chain hairpin { type filter hook prerouting priority -450; iifname cilium_host notrack; }
	chain in { type nat hook prerouting priority -100; jump services; }
	chain out { type nat hook output priority -100; jump services; }
	chain leave { type nat hook postrouting priority 100; meta mark & 0x4000 != 0 masquerade; }
}
`

// nicHooks attaches the netdev table to one NIC.
const nicHooks = `table netdev ebpf-agent {
	chain in-%[1]s { type filter hook ingress device %[1]s priority 0; jump requests; }
	chain out-%[1]s { type filter hook egress device %[1]s priority 0; jump replies; }
}
`

// frontend is one port of a Service in one IP family.
type frontend struct {
	service   *corev1.Service
	port      corev1.ServicePort
	clusterIP netip.Addr
	// backends are the ready endpoints, and local are those on this node.
	backends, local []netip.AddrPort
}

func frontends(node string, services []corev1.Service, endpoints []discoveryv1.EndpointSlice) (all []frontend) {
	for i := range services {
		svc := &services[i]
		for _, text := range svc.Spec.ClusterIPs {
			clusterIP, err := netip.ParseAddr(text)
			if err != nil {
				continue // headless
			}
			for _, port := range svc.Spec.Ports {
				f := frontend{service: svc, port: port, clusterIP: clusterIP}
				for j := range endpoints {
					f.addBackends(node, &endpoints[j])
				}
				all = append(all, f)
			}
		}
	}
	return all
}

func (f *frontend) addBackends(node string, slice *discoveryv1.EndpointSlice) {
	if slice.Namespace != f.service.Namespace || slice.Labels[discoveryv1.LabelServiceName] != f.service.Name {
		return
	}
	i := slices.IndexFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool { return *p.Name == f.port.Name })
	if i < 0 || slice.Ports[i].Port == nil {
		return
	}
	for _, e := range slice.Endpoints {
		ip, ofFamily := f.parse(e.Addresses[0])
		ready := e.Conditions.Ready == nil || *e.Conditions.Ready
		if !ofFamily || !ready {
			continue
		}
		backend := netip.AddrPortFrom(ip, uint16(*slice.Ports[i].Port))
		f.backends = append(f.backends, backend)
		if e.NodeName != nil && *e.NodeName == node {
			f.local = append(f.local, backend)
		}
	}
}

// parse returns an IP, and whether it is of the frontend's family.
func (f *frontend) parse(text string) (netip.Addr, bool) {
	ip, err := netip.ParseAddr(text)
	return ip, err == nil && ip.Is4() == f.clusterIP.Is4()
}

// ruleset returns the input for nft. On the NICs, a LoadBalancer IP is statelessly replaced with the ClusterIP of its
// Service, and back. Ordinary NAT does the rest.
func ruleset(all []frontend) string {
	var s script
	s.WriteString(emptyTables)
	for _, nic := range []string{"eth0", "pub0"} {
		if _, err := net.InterfaceByName(nic); err == nil {
			s.addf(nicHooks, nic)
		}
	}
	for i := range all {
		s.addFrontend(&all[i])
	}
	return s.String()
}

type script struct{ strings.Builder }

func (s *script) addf(format string, args ...any) { fmt.Fprintf(s, format+"\n", args...) }

func (s *script) addFrontend(f *frontend) {
	family := familyOf(f.clusterIP)
	protocol := strings.ToLower(string(f.port.Protocol))
	to := func(ip netip.Addr) string {
		return fmt.Sprintf("%s daddr %s %s dport %d", family, ip, protocol, f.port.Port)
	}
	const masquerade = " meta mark set meta mark | 0x4000"
	if f.service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
		s.addBalancing("iifname {eth0, pub0} "+to(f.clusterIP), f.local)
	}
	s.addBalancing(to(f.clusterIP)+masquerade, f.backends)
	for _, ingress := range f.service.Status.LoadBalancer.Ingress {
		vip, ofFamily := f.parse(ingress.IP)
		if !ofFamily {
			continue
		}
		s.addBalancing(to(vip)+masquerade, f.backends) // for clients on the node
		s.addf("insert rule netdev ebpf-agent requests %s %s daddr set %s accept", to(vip), family, f.clusterIP)
		s.addf("add rule netdev ebpf-agent replies %s saddr %s %s sport %d %s saddr set %s ether daddr set %s "+
			"fwd to cilium_net", family, f.clusterIP, protocol, f.port.Port, family, vip, hairpinMAC)
		if f.service.Spec.LoadBalancerClass == nil {
			s.addf("add rule netdev ebpf-agent requests %s daddr %s meta l4proto {tcp, udp} drop", family, vip)
		}
	}
}

// addBalancing spreads the matching connections over some backends, or drops them if there are none.
func (s *script) addBalancing(match string, backends []netip.AddrPort) {
	for i, backend := range backends {
		s.addf("add rule inet ebpf-agent services %s numgen random mod %d 0 dnat %s to %s",
			match, len(backends)-i, familyOf(backend.Addr()), backend)
	}
	s.addf("add rule inet ebpf-agent services %s drop", match)
}

func familyOf(ip netip.Addr) string {
	if ip.Is4() {
		return "ip"
	}
	return "ip6"
}
