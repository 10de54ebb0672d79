// SPDX-License-Identifier: Apache-2.0

//go:build linux

package rack

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
)

const (
	// switchName is the name of the switch's namespace, and of the bridge in it.
	switchName = "lan"
	lanVLAN    = 10
	secondVLAN = 20

	// apiLink leads from a node to the control plane. Herald ignores an interface with this name.
	apiLink = "cni-api"
	// ControlPlaneIP is the IP of the control plane on that link, with the prefix length.
	ControlPlaneIP = "10.255.0.1/24"
	// uplink is the NIC of the guest.
	uplink = "eth0"
)

// port returns the name of the switch's port for a NIC of a host.
func port(host, nic string) string { return host + "-" + nic }

// setup batches the ip and bridge commands for one namespace, because starting a process in a guest is slow.
type setup struct {
	namespace   string
	links, vlan strings.Builder
}

func (s *setup) ip(format string, args ...any)     { fmt.Fprintf(&s.links, format+"\n", args...) }
func (s *setup) bridge(format string, args ...any) { fmt.Fprintf(&s.vlan, format+"\n", args...) }

// address gives an interface the IPs of a subnet that end with the byte last, and sets it up.
func (s *setup) address(link string, in subnet, last int) {
	for family, ip := range in.ips(last) {
		s.ip("address add %s/%d dev %s", ip, in.prefixes()[family].Bits(), link)
	}
	s.ip("link set %s up", link)
}

func (s *setup) defaultRoutes(in subnet) {
	for _, ip := range in.ips(gatewayHost) {
		s.ip("route add default via %s", ip)
	}
}

func (s *setup) run(ctx context.Context) error {
	if err := s.batch(ctx, "ip", s.links.String()); err != nil {
		return err
	}
	return s.batch(ctx, "bridge", s.vlan.String())
}

func (s *setup) batch(ctx context.Context, program, commands string) error {
	if commands == "" {
		return nil
	}
	cmd := exec.CommandContext(ctx, program, "-batch", "-")
	cmd.Stdin = strings.NewReader(commands)
	path := netdev.Here
	if s.namespace != "" {
		path = netdev.Path(s.namespace)
	}
	return netdev.Do(path, func() error {
		if _, err := Output(cmd); err != nil {
			return fmt.Errorf("set up %s: %w; the commands:\n%s", s.namespace, err, commands)
		}
		return nil
	})
}

func runAll(ctx context.Context, setups []*setup) error {
	for _, s := range setups {
		if err := s.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// addNamespace creates a network namespace, in which IPv6 addresses are usable immediately.
func (r *Rack) addNamespace(name string, sysctls ...string) error {
	if err := netdev.Create(name); err != nil {
		return err
	}
	r.namespaces = append(r.namespaces, name)
	return netdev.Sysctl(netdev.Path(name), append(sysctls, "ipv6.conf.default.accept_dad=0")...)
}

// nics returns the names of the NICs of a node.
func (r *Rack) nics() []string {
	if r.opts.Bond == "" {
		return []string{"eth0"}
	}
	return []string{"eth0", "eth1"}
}

func (r *Rack) buildNetwork(ctx context.Context) error {
	const forward4, forward6 = "ipv4.ip_forward=1", "ipv6.conf.all.forwarding=1"
	sw := &setup{namespace: switchName}
	sw.ip("link add %s address %s up type bridge vlan_filtering 1 vlan_default_pvid %d mcast_snooping 0",
		switchName, host{last: switchHost}.mac(0), lanVLAN)
	setups := []*setup{sw, r.plugHost(sw, gateway())}
	errs := []error{
		r.addNamespace(switchName, "ipv6.conf.default.disable_ipv6=1"),
		r.addNamespace(gateway().name, forward4, forward6),
	}
	for _, client := range r.clients {
		errs = append(errs, r.addNamespace(client.name))
		s := r.plugHost(sw, client)
		s.defaultRoutes(lanSubnet())
		setups = append(setups, s)
	}
	for _, node := range r.nodes {
		errs = append(errs, r.addNamespace(node.name, forward4, forward6, "ipv4.conf.all.rp_filter=2"))
		r.plugNode(sw, node)
		setups = append(setups, r.configureNode(node))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return runAll(ctx, setups)
}

// cable adds a port to the switch, and the NIC at the other end.
func cable(sw *setup, h host, nic string, index int) string {
	name := port(h.name, nic)
	sw.ip("link add %s type veth peer name %s address %s netns %s", name, nic, h.mac(index), h.name)
	return name
}

// plugHost connects a client or the gateway, with an untagged port for each subnet. It returns the host's own setup.
func (r *Rack) plugHost(sw *setup, h host) *setup {
	s := &setup{namespace: h.name}
	sw.ip("link set %s master %s up", cable(sw, h, "eth0", 0), switchName)
	s.address("eth0", lanSubnet(), h.last)
	if r.opts.SecondSubnet {
		second := cable(sw, h, "pub0", 1)
		sw.ip("link set %s master %s up", second, switchName)
		sw.bridge("vlan delete dev %s vid %d", second, lanVLAN)
		sw.bridge("vlan add dev %s vid %d pvid untagged", second, secondVLAN)
		s.address("pub0", secondSubnet(), h.last)
	}
	return s
}

// needsAggregation reports whether the switch must treat the ports of a bond as one.
func needsAggregation(bond string) bool {
	return slices.ContainsFunc(strings.Fields(bond), func(word string) bool {
		return slices.Contains([]string{"802.3ad", "balance-xor", "balance-rr"}, word)
	})
}

// plugNode creates the cables of a node, and their ports.
func (r *Rack) plugNode(sw *setup, node host) {
	var ports []string
	for i, nic := range r.nics() {
		ports = append(ports, cable(sw, node, nic, i))
	}
	if needsAggregation(r.opts.Bond) {
		aggregate := port(node.name, "bond0")
		sw.ip("link add %s type bond %s", aggregate, r.opts.Bond)
		for _, member := range ports {
			sw.ip("link set %s master %s", member, aggregate)
		}
		ports = []string{aggregate}
	}
	for _, name := range ports {
		sw.ip("link set %s master %s up", name, switchName)
		sw.bridge("vlan add dev %s vid %d", name, secondVLAN)
		if r.opts.VLAN {
			sw.bridge("vlan add dev %s vid %d", name, lanVLAN) // it was untagged
		}
	}
}

// configureNode stacks the interfaces of a node: NICs, bond, bridge, VLANs.
func (r *Rack) configureNode(node host) *setup {
	s := &setup{namespace: node.name}
	trunk := "eth0"
	if r.opts.Bond != "" {
		trunk = "bond0"
		s.ip("link add bond0 type bond %s", r.opts.Bond)
		for _, nic := range r.nics() {
			s.ip("link set %s master bond0", nic)
		}
	}
	if r.opts.Bridge {
		s.ip("link add br0 type bridge vlan_filtering 1")
		s.ip("link set %s master br0 up", trunk)
		for _, vlan := range []int{lanVLAN, secondVLAN} {
			s.bridge("vlan add dev %s vid %d", trunk, vlan)
			s.bridge("vlan add dev br0 vid %d self", vlan)
		}
		trunk = "br0"
	}
	s.ip("link set %s up", trunk)
	lan := trunk
	if r.opts.VLAN {
		lan = fmt.Sprintf("%s.%d", trunk, lanVLAN)
		s.ip("link add link %s name %s type vlan id %d", trunk, lan, lanVLAN)
	}
	s.address(lan, lanSubnet(), node.last)
	s.defaultRoutes(lanSubnet())
	if r.opts.SecondSubnet {
		s.ip("link add link %s name pub0 type vlan id %d", trunk, secondVLAN)
		s.address("pub0", secondSubnet(), node.last)
	}
	return s
}

// buildPodNetwork gives each node a Pod, routes to the other Pods, and its link to the control plane.
func (r *Rack) buildPodNetwork(ctx context.Context) error {
	guest := &setup{}
	guest.ip("address replace 10.255.0.2/24 dev %s", uplink)
	guest.ip("link set %s up", uplink)
	setups := []*setup{guest}
	for _, node := range r.nodes {
		pod := &setup{namespace: PodName(node.name)}
		if err := r.addNamespace(pod.namespace); err != nil {
			return err
		}
		pod.address("eth0", node.pods(), gatewayHost+1)
		pod.defaultRoutes(node.pods())

		guest.ip("link add link %s name %s netns %s type macvlan", uplink, apiLink, node.name)
		s := &setup{namespace: node.name}
		s.ip("address add 10.255.0.%d/24 dev %s", node.last, apiLink)
		s.ip("link set %s up", apiLink)
		s.ip("link add vethpod type veth peer name eth0 netns %s", pod.namespace)
		s.address("vethpod", node.pods(), gatewayHost)
		for _, other := range r.nodes {
			if other == node {
				continue
			}
			for family, via := range lanSubnet().ips(other.last) {
				s.ip("route add %s via %s", other.pods().prefixes()[family], via)
			}
		}
		setups = append(setups, s, pod)
	}
	return runAll(ctx, setups)
}
