// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	l2Services      = 12
	bgpConnections  = 100
	requestInterval = 200 * time.Millisecond
	routerHost      = "tor"
)

// l2Rollout counts the connections that break when the speakers restart. Each goes to a different Service.
func l2Rollout(ctx context.Context, c *cluster) error {
	vips, err := c.deploy(ctx, l2Services, pool(l2Range), l2Advertisement(""))
	if err != nil {
		return err
	}
	if _, err := c.stableOwners(ctx, settleTime, vips...); err != nil {
		return err
	}
	// Earlier benchmarks may have used the same VIPs on other nodes.
	if _, err := c.Exec(ctx, clientHost, "ip", "neighbour", "flush", "to", l2Range); err != nil {
		return err
	}
	return c.countBroken(ctx, report.L2Rollout, vips, 1, func() error { return c.restartSpeakers(ctx) })
}

// bgpLab has its client behind a router that hashes connections by their ports.
func bgpLab() lab.Options {
	return lab.Options{
		Nodes:   3,
		Routers: []lab.Router{router("192.168.2.200", "192.168.2.0/25")},
		Behind:  map[string]string{clientHost: routerHost},
	}
}

// bgpRehashing counts the connections that break when a third node starts to advertise a VIP, and when the speakers
// restart.
func bgpRehashing(ctx context.Context, c *cluster) error {
	twoNodes := bgpAdvertisement("nodeSelectors: [" + selectNodes("node1, node2") + "]")
	vips, err := c.deploy(ctx, 1, pool("198.18.0.0/24"), bgpPeer("192.168.2.200"), twoNodes)
	if err != nil {
		return err
	}
	if err := c.awaitNextHops(ctx, vips[0], 2); err != nil {
		return err
	}
	// A route can precede kube-proxy's rules, and the rules for connection handoff.
	if err := wait.Sleep(ctx, settleTime); err != nil {
		return err
	}
	err = c.countBroken(ctx, report.BGPNodeAdded, vips, bgpConnections, func() error {
		if err := c.configure(ctx, bgpAdvertisement("")); err != nil {
			return err
		}
		return c.awaitNextHops(ctx, vips[0], 3)
	})
	if err != nil {
		return err
	}
	return c.countBroken(ctx, report.BGPRollout, vips, bgpConnections, func() error {
		if err := c.restartSpeakers(ctx); err != nil {
			return err
		}
		return c.awaitNextHops(ctx, vips[0], 3)
	})
}

// awaitNextHops waits until the router's kernel has this many next hops for a VIP.
func (c *cluster) awaitNextHops(ctx context.Context, vip netip.Addr, want int) error {
	return await(ctx, func(ctx context.Context) error {
		hops, err := c.nextHops(ctx, vip)
		if err != nil {
			return err
		}
		if got := len(hops); got != want {
			return fmt.Errorf("the route to %s has %d next hops, want %d", vip, got, want)
		}
		return nil
	})
}

var nextHop = regexp.MustCompile(`via (\S+)`)

// nextHops returns the sorted next hops that the router's kernel has for a VIP.
func (c *cluster) nextHops(ctx context.Context, vip netip.Addr) ([]netip.Addr, error) {
	route, err := c.Exec(ctx, routerHost, "ip", "route", "show", vip.String())
	if err != nil {
		return nil, err
	}
	var hops []netip.Addr
	for _, match := range nextHop.FindAllStringSubmatch(string(route), -1) {
		hop, err := netip.ParseAddr(match[1])
		if err != nil {
			return nil, fmt.Errorf("parse the route to %s: %w", vip, err)
		}
		hops = append(hops, hop)
	}
	slices.SortFunc(hops, netip.Addr.Compare)
	return hops, nil
}

// countBroken keeps perVIP connections to each VIP busy during an event, and records how many break.
func (c *cluster) countBroken(
	ctx context.Context, metric report.Metric, vips []netip.Addr, perVIP int, event func() error,
) error {
	var all []*probe.Connections
	for _, vip := range vips {
		conns, err := probe.Connect(ctx, netip.AddrPortFrom(vip, 80), perVIP, requestInterval, c.From(clientHost))
		if err != nil {
			return err
		}
		defer conns.Close()
		all = append(all, conns)
	}
	if err := event(); err != nil {
		return err
	}
	if err := wait.Sleep(ctx, settleTime); err != nil { // A VIP may move late.
		return err
	}
	broken := 0
	for _, conns := range all {
		broken += perVIP - conns.Check().Alive
	}
	c.record(metric, float64(broken))
	return nil
}

func (c *cluster) restartSpeakers(ctx context.Context) error {
	return c.Restart(ctx, namespace, "daemonset", 2*readyTimeout)
}
