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
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// settleTime is how long a VIP must have had the same owner before a fault.
	settleTime = 5 * time.Second
	// healthCheckSettleTime replaces settleTime before a node hangs. Herald only relies on a health check that has
	// passed, which takes 10 s (docs/development/protocol.md, section 4.5).
	healthCheckSettleTime = 12 * time.Second
	// minOutage is shorter than any failover. A shorter outage means that the fault missed the client's path.
	minOutage = 100 * time.Millisecond
)

// A fault takes a node out of service.
type fault struct {
	inject, repair lab.Action
	settle         time.Duration
}

func cableCut() fault { return fault{inject: lab.Cut, repair: lab.Plug, settle: settleTime} }

// A recovery waits until a Service works, and returns the start time of the first successful request.
type recovery func(context.Context) (time.Time, error)

// nodeFailure measures the outage when a VIP's owner loses its link.
func nodeFailure(ctx context.Context, c *cluster) error {
	return c.measureFailover(ctx, report.NodeFailure, cableCut(), c.opts.Size.FailureSamples)
}

// nodeHang measures the outage when all processes on a VIP's owner stop, while its kernel keeps running.
func nodeHang(ctx context.Context, c *cluster) error {
	hang := fault{inject: lab.Freeze, repair: lab.Thaw, settle: healthCheckSettleTime}
	return c.measureFailover(ctx, report.NodeHang, hang, c.opts.Size.HangSamples)
}

// measureFailover uses the Local traffic policy, so that the Pod on the failed node does not prolong the outage.
func (c *cluster) measureFailover(ctx context.Context, metric report.Metric, f fault, samples int) error {
	vip, err := c.deployFailoverService(ctx, "Local")
	if err != nil {
		return err
	}
	// The kernel of a hung node still accepts connections, so the client needs a response.
	client := probe.NewHTTP(netip.AddrPortFrom(vip, 80), c.From(clientHost))
	responds := func(ctx context.Context) (time.Time, error) { return client.Responds(ctx, 1) }
	for range samples {
		outage, err := c.outage(ctx, vip, f, responds)
		if err != nil {
			return err
		}
		c.record(metric, outage.Seconds())
	}
	return nil
}

// podFailure measures how long some connections fail when a VIP's owner dies with one of the Service's two Pods.
func podFailure(ctx context.Context, c *cluster) error {
	const interval, consecutive = 5 * time.Millisecond, 200
	vip, err := c.deployFailoverService(ctx, "Cluster")
	if err != nil {
		return err
	}
	// This client does not reuse source ports, whose conntrack entries could still point to the dead Pod.
	client := probe.Start(ctx, probe.NewTCP(netip.AddrPortFrom(vip, 80), interval, c.From(clientHost)))
	defer func() { _ = client.Stop() }()
	stable := func(ctx context.Context) (time.Time, error) { return client.WaitStable(ctx, time.Now(), consecutive) }
	for range c.opts.Size.FailureSamples {
		// A Pod that is still marked from the previous sample would get no connections.
		if err := c.kubectl(ctx, "wait", "--for=condition=Ready", "pods", "--all", "--timeout=2m"); err != nil {
			return err
		}
		outage, err := c.outage(ctx, vip, cableCut(), stable)
		if err != nil {
			return err
		}
		c.record(report.PodFailure, outage.Seconds())
	}
	return nil
}

// deployFailoverService creates a Service that has a Pod on each of the two nodes that may announce it.
func (c *cluster) deployFailoverService(ctx context.Context, trafficPolicy string) (netip.Addr, error) {
	spec := "nodeSelectors: [" + selectNodes("node1, node2") + "]"
	if c.setup != report.MetalLB {
		// Fail back, as MetalLB does, so that every fault hits the same node. If two of three nodes fail within a
		// minute, Herald's controller leaves their Pods alone.
		spec += ", preferredNodeSelectors: [{weight: 1, preference: " + selectNodes("node1") + "}]"
	}
	vips, err := c.deploy(ctx, 1, pool(l2Range), l2Advertisement(spec))
	if err != nil {
		return netip.Addr{}, err
	}
	patch := fmt.Sprintf(`{"spec": {"externalTrafficPolicy": %q}}`, trafficPolicy)
	return vips[0], c.kubectl(ctx, "patch", "service", c.services[0].Name, "-p", patch)
}

// outage injects a fault into the VIP's owner, waits for the Service to recover, and repairs the node.
func (c *cluster) outage(ctx context.Context, vip netip.Addr, f fault, recovered recovery) (time.Duration, error) {
	var owner string
	err := await(ctx, func(ctx context.Context) (err error) {
		owner, err = c.settledOwner(ctx, vip, f.settle)
		return err
	})
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if _, err := recovered(ctx); err != nil {
		return 0, fmt.Errorf("before the fault: %w", err)
	}
	// Otherwise, each fault would hit the same phase of the heartbeats that detected the previous repair.
	time.Sleep(rand.N(time.Second))
	start := time.Now()
	if err := c.Act(ctx, f.inject, owner); err != nil {
		return 0, err
	}
	injected := time.Now()
	end, err := recovered(ctx)
	if err != nil {
		return 0, fmt.Errorf("after the fault on %s: %w", owner, err)
	}
	if end.Sub(injected) < minOutage {
		return 0, fmt.Errorf("the fault on %s did not affect the client", owner)
	}
	return end.Sub(start), c.Act(ctx, f.repair, owner)
}

// settledOwner waits until one node has owned the VIP for d, and points the client at it.
func (c *cluster) settledOwner(ctx context.Context, vip netip.Addr, d time.Duration) (string, error) {
	found, err := c.stableOwners(ctx, d, vip)
	if err != nil {
		return "", err
	}
	var owner string
	for _, node := range c.Topology.Nodes {
		if node.MAC == found[vip].String() {
			owner = node.Name
		}
	}
	if c.setup != report.MetalLB && owner != "node1" {
		return "", fmt.Errorf("%s has not failed back from %s to node1", vip, owner)
	}
	// While a repaired node rejoins, two nodes can answer, and the client may have cached the wrong one.
	_, err = c.Exec(ctx, clientHost, "ip", "neighbour", "flush", "to", vip.String())
	return owner, err
}
