// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
)

const (
	// lanName is the name of the first bridge, and that of the namespace of the switch.
	lanName = "lan"
	// The second subnet has a bridge of its own. The port for a host's NIC is called MACHINE-pub0.
	secondBridge = "pub"
	secondNIC    = "pub0"
	// cniInterface is on no list of interfaces that Herald ignores.
	cniInterface = "mesh_host"
)

// buildLAN creates the switch. It lives in the supervisor's own namespace, which gets a name so that commands can be
// run there.
func buildLAN() error {
	if err := os.MkdirAll(netdev.Dir, 0o755); err != nil {
		return err
	}
	file := netdev.Path(lanName)
	if err := os.WriteFile(file, nil, 0o444); err != nil {
		return err
	}
	if err := unix.Mount("/proc/self/ns/net", file, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("name the LAN's namespace: %w", err)
	}
	if err := netdev.Up(netdev.Here, "lo"); err != nil {
		return err
	}
	// The switch has no addresses, so it originates no traffic. Disable br_netfilter, in case the host has loaded it.
	err := netdev.Sysctl(netdev.Here, "-ipv6.conf.all.disable_ipv6=1", "-ipv6.conf.default.disable_ipv6=1",
		"-bridge.bridge-nf-call-iptables=0", "-bridge.bridge-nf-call-ip6tables=0", "-bridge.bridge-nf-call-arptables=0")
	if err != nil {
		return err
	}
	return errors.Join(netdev.Bridge(netdev.Here, lanName), netdev.Bridge(netdev.Here, secondBridge))
}

// buildHost creates a host on the LAN with eth0, and its NIC in the second subnet.
func buildHost(h host) error {
	if err := netdev.Create(h.name); err != nil {
		return err
	}
	ns := netdev.Path(h.name)
	err := connect(netdev.Cable{Near: netdev.Here, NearName: h.name, Far: ns, FarName: "eth0", FarMAC: h.mac}, lanName,
		h.ips)
	if err != nil || len(h.second) == 0 {
		return err
	}
	mac := slices.Concat([]byte{0x02, 'P', 'U', 'B'}, h.mac[4:])
	nic := netdev.Cable{Near: netdev.Here, NearName: h.name + "-" + secondNIC, Far: ns, FarName: secondNIC, FarMAC: mac}
	return connect(nic, secondBridge, h.second)
}

// connect creates a veth pair, and sets it up. Its far end gets the addresses. Its near end becomes a port of the
// bridge, if one is named.
func connect(c netdev.Cable, bridge string, ips []netip.Prefix) error {
	if err := c.Connect(); err != nil {
		return err
	}
	errs := []error{netdev.Attach(c.Near, c.NearName, bridge)}
	for _, ip := range ips {
		errs = append(errs, netdev.Address(c.Far, c.FarName, ip))
	}
	return errors.Join(append(errs, netdev.Up(c.Near, c.NearName), netdev.Up(c.Far, c.FarName))...)
}

// buildGateway creates the default gateway of the nodes. It is a router without another subnet.
func buildGateway(h host) error {
	if err := buildHost(h); err != nil {
		return err
	}
	return netdev.Sysctl(netdev.Path(h.name), "ipv4.ip_forward=1", "-ipv6.conf.all.forwarding=1")
}

// addCNIInterface creates an interface as Cilium does: one end of a veth pair, with one address of the node's Pod
// range.
func addCNIInterface(h host) error {
	var ips []netip.Prefix
	for _, pods := range h.pods {
		ips = append(ips, netip.PrefixFrom(nth(pods, 1), pods.Addr().BitLen()))
	}
	ns := netdev.Path(h.name)
	return connect(netdev.Cable{Near: ns, NearName: "mesh_net", Far: ns, FarName: cniInterface}, "", ips)
}

// buildNode makes a node's host: it forwards, and has routes to the Pods of all others.
func buildNode(h host, p plan) error {
	if err := buildHost(h); err != nil {
		return err
	}
	ns := netdev.Path(h.name)
	// Use loose reverse path filtering, like most distributions, and the kernel's default ARP settings.
	err := netdev.Sysctl(ns, "ipv4.ip_forward=1", "ipv4.conf.all.rp_filter=2", "ipv4.conf.default.rp_filter=2",
		"-ipv6.conf.all.forwarding=1", "-ipv6.conf.default.forwarding=1",
		"-ipv4.ip_local_port_range=32768 60999")
	if err != nil {
		return err
	}
	// A node cannot solicit a new Pod's IPv6 address until its own end of the veth pair has passed duplicate address
	// detection. That takes up to 2 s, and the Pod is ready sooner. Like Calico, the lab skips it. The NICs keep it.
	if err := netdev.Sysctl(ns, "-ipv6.conf.default.accept_dad=0"); err != nil {
		return err
	}
	if h.cni {
		if err := addCNIInterface(h); err != nil {
			return err
		}
	}
	for _, other := range p.nodes {
		if other.name == h.name {
			continue
		}
		for f, pods := range other.pods {
			if err := netdev.AddRoute(ns, pods, other.ips[f].Addr()); err != nil {
				return err
			}
		}
	}
	return defaultRoutes(ns, addrs(p.gateway.ips))
}

func defaultRoutes(ns string, gateways []netip.Addr) error {
	for _, gw := range gateways {
		everything := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
		if gw.Is6() {
			everything = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
		if err := netdev.AddRoute(ns, everything, gw); err != nil {
			return err
		}
	}
	return nil
}

// buildControlPlane creates the control plane's host. It has routes to Pods and Services of the nodes, as it would on a
// node: the API server calls webhooks and aggregated APIs.
func buildControlPlane(p plan) error {
	if err := buildHost(p.cp); err != nil {
		return err
	}
	// FRR sends router advertisements. Nodes ignore them anyway, because they forward.
	// They also ignore redirects. A node sends one for a Pod that is gone, and the next Pod with that address would be
	// cut off for minutes.
	err := netdev.Sysctl(netdev.Path(p.cp.name), "-ipv6.conf.eth0.accept_ra=0",
		"ipv4.conf.all.accept_redirects=0", "ipv4.conf.eth0.accept_redirects=0", "-ipv6.conf.eth0.accept_redirects=0")
	if err != nil {
		return err
	}
	for _, n := range p.nodes {
		for f, pods := range n.pods {
			if err := netdev.AddRoute(netdev.Path(p.cp.name), pods, n.ips[f].Addr()); err != nil {
				return err
			}
		}
	}
	return nil
}
