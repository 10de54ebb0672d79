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

// bgpRehashing counts the connections that break when a third node starts to advertise a VIP, and when the speakers
// restart. The BGPPeer has only the required fields.
func bgpRehashing(ctx context.Context, c *cluster) error {
	vips, err := c.deployBGP(ctx, []string{"node1", "node2"}, bgpPeer(routerIP))
	if err != nil {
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
	return c.bgpRollout(ctx, report.BGPRollout, vips)
}

// bgpGracefulRestart counts the connections that break when the speakers restart, if the BGPPeer asks for graceful
// restart. Herald does so by default, but MetalLB does not.
func bgpGracefulRestart(ctx context.Context, c *cluster) error {
	if c.setup == report.MetalLB {
		c.logf("skipped: MetalLB's native mode lacks graceful restart")
		return nil
	}
	vips, err := c.deployBGP(ctx, bgpNodes(), bgpPeer(routerIP, "enableGracefulRestart: true"))
	if err != nil {
		return err
	}
	return c.bgpRollout(ctx, report.BGPGracefulRollout, vips)
}

func (c *cluster) bgpRollout(ctx context.Context, metric report.Metric, vips []netip.Addr) error {
	return c.countBroken(ctx, metric, vips, bgpConnections, func() error {
		if err := c.restartSpeakers(ctx); err != nil {
			return err
		}
		return c.awaitNextHops(ctx, vips[0], 3)
	})
}

// awaitNextHops waits until the router's kernel has this many next hops for a VIP.
func (c *cluster) awaitNextHops(ctx context.Context, vip netip.Addr, want int) error {
	return await(ctx, c.hasNextHops(vip, want))
}

func (c *cluster) hasNextHops(vip netip.Addr, want int) func(context.Context) error {
	return func(ctx context.Context) error {
		hops, err := c.nextHops(ctx, vip)
		if err != nil {
			return err
		}
		if got := len(hops); got != want {
			return fmt.Errorf("the route to %s has %d next hops, want %d", vip, got, want)
		}
		return nil
	}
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

// restartSpeakers restarts all DaemonSets, including that of FRR-K8s, as an upgrade does.
func (c *cluster) restartSpeakers(ctx context.Context) error {
	return c.Restart(ctx, namespace, "daemonset", 2*readyTimeout)
}
