// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"errors"
	"net/netip"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
)

// buildExternalHosts makes clients and routers, and adds their routes to each other.
func buildExternalHosts(p plan) error {
	for _, h := range p.topologicalOrder() {
		build := buildHost
		if h.behind != "" {
			build = func(h host) error { return buildBehind(h, p) }
		}
		if err := build(h); err != nil {
			return err
		}
		// By default, a socket's hash changes with each retransmission timeout. So does its IPv6 flow label, and
		// wherever ECMP uses either one, a connection would try one path after the other.
		if err := netdev.Sysctl(netdev.Path(h.name), "-core.txrehash=0"); err != nil {
			return err
		}
	}
	for _, r := range p.routers {
		if err := routesBehind(r, p); err != nil {
			return err
		}
	}
	return nil
}

// buildBehind creates a host whose only cable leads to a router.
func buildBehind(h host, p plan) error {
	if err := netdev.Create(h.name); err != nil {
		return err
	}
	ns := netdev.Path(h.name)
	router := netdev.Path(h.behind)
	cable := netdev.Cable{Near: router, NearName: h.name, Far: ns, FarName: "eth0", FarMAC: h.mac}
	if err := connect(cable, "", h.ips); err != nil {
		return err
	}
	var gateways []netip.Addr
	for _, ip := range h.ips {
		gateway := netip.PrefixFrom(nth(ip, gatewayHost), ip.Bits())
		gateways = append(gateways, gateway.Addr())
		if err := netdev.Address(router, h.name, gateway); err != nil {
			return err
		}
	}
	for f, lan := range p.lan {
		// The default route is not enough, because routing daemons do not resolve next hops through it.
		if err := netdev.AddRoute(ns, lan, gateways[f]); err != nil {
			return err
		}
	}
	return defaultRoutes(ns, gateways)
}

// routesBehind gives a node or router the routes to the hosts that are behind other routers than itself.
func routesBehind(at host, p plan) error {
	for _, h := range p.topologicalOrder() {
		path := p.path(h)
		next, ok := nextHop(at, path)
		if !ok {
			continue
		}
		for f, ip := range h.ips {
			if err := netdev.AddRoute(netdev.Path(at.name), ip.Masked(), next.ips[f].Addr()); err != nil {
				return err
			}
		}
	}
	return nil
}

// nextHop returns the router through which at reaches the host at the end of a path. No route is needed if that host is
// on the LAN or directly behind at, or if at is itself behind a router and so has a default route.
func nextHop(at host, path []host) (host, bool) {
	for i, r := range path {
		if r.name == at.name {
			if i+1 < len(path) {
				return path[i+1], true
			}
			return host{}, false
		}
	}
	if len(path) == 0 || at.behind != "" {
		return host{}, false
	}
	return path[0], true
}

// joinRouters gives a node the routes to the hosts behind routers, and creates its links to routers.
func joinRouters(node host, p plan) error {
	errs := []error{routesBehind(node, p)}
	for _, router := range node.links {
		cable := netdev.Cable{
			Near: netdev.Path(router), NearName: node.name,
			Far: netdev.Path(node.name), FarName: router,
		}
		// After a reboot of the node, the router may still have its end of the old cable.
		errs = append(errs, netdev.Remove(cable.Near, cable.NearName), connect(cable, "", nil))
	}
	return errors.Join(errs...)
}

// removeExternalHosts undoes buildExternalHosts. The kernel would remove the cables of a namespace, too, but only after
// a while.
func removeExternalHosts(p plan) error {
	var errs []error
	for _, n := range p.nodes {
		for _, router := range n.links {
			errs = append(errs, netdev.Remove(netdev.Path(router), n.name))
		}
	}
	for _, h := range p.topologicalOrder() {
		errs = append(errs, unplug(h), netdev.Delete(h.name))
	}
	return errors.Join(errs...)
}

// unplug removes the ports that a host has at the switch.
func unplug(h host) error {
	return errors.Join(netdev.Remove(netdev.Here, h.name), netdev.Remove(netdev.Here, h.name+"-"+secondNIC))
}
