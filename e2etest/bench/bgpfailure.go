// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// holdTimeout exceeds the longest default hold time, which is FRR's 3 minutes.
const holdTimeout = 4 * time.Minute

// bgpNodeFailure measures what happens without BFD when a node dies with one of the Service's two Pods. The BGPPeer has
// only the required fields.
func bgpNodeFailure(ctx context.Context, c *cluster) error {
	const interval = 10 * time.Millisecond
	vips, err := c.deployBGP(ctx, bgpNodes(), bgpPeer(routerIP))
	if err != nil {
		return err
	}
	client := probe.Start(ctx, probe.NewTCP(netip.AddrPortFrom(vips[0], 80), interval, c.From(clientHost)))
	defer func() { _ = client.Stop() }()
	samples := c.opts.Size.FailureSamples
	if c.setup == report.MetalLB || c.setup == report.FRRK8s {
		samples = 1 // it takes minutes
	}
	for i := range samples {
		if i > 0 {
			if err := c.restoreNode(ctx, vips[0]); err != nil {
				return err
			}
		}
		if err := c.timeDeadNode(ctx, vips[0], client); err != nil {
			return err
		}
	}
	return nil
}

// timeDeadNode cuts the cable of node1, and records when its route is removed, and when the client's errors end.
func (c *cluster) timeDeadNode(ctx context.Context, vip netip.Addr, client *probe.Session) error {
	const consecutive = 100
	if _, err := client.WaitStable(ctx, time.Now(), consecutive); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	// Otherwise, each fault would hit the same phase of the keepalives.
	time.Sleep(rand.N(3 * time.Second))
	started := time.Now()
	if err := c.Act(ctx, lab.Cut, "node1"); err != nil {
		return err
	}
	injected := time.Now()
	if err := wait.Within(ctx, holdTimeout, 100*time.Millisecond, c.hasNextHops(vip, len(bgpNodes())-1)); err != nil {
		return err
	}
	c.record(report.BGPNodeFailure, time.Since(started).Seconds())
	recovered, err := client.WaitStable(ctx, injected, consecutive)
	if err != nil {
		return fmt.Errorf("after the fault: %w", err)
	}
	c.record(report.BGPPodFailure, recovered.Sub(started).Seconds())
	return nil
}

// restoreNode plugs node1 in again, and waits until it has its route and its Pod gets connections.
func (c *cluster) restoreNode(ctx context.Context, vip netip.Addr) error {
	if err := c.Act(ctx, lab.Plug, "node1"); err != nil {
		return err
	}
	if err := c.awaitNextHops(ctx, vip, len(bgpNodes())); err != nil {
		return err
	}
	if err := c.kubectl(ctx, "wait", "--for=condition=Ready", "pods", "--all", "--timeout=2m"); err != nil {
		return err
	}
	return wait.Sleep(ctx, settleTime)
}
