// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	routerIP = "192.168.2.200"
	// routerConfig has FRR's default settings for graceful restart.
	routerConfig = `router bgp 64600
 bgp router-id ` + routerIP + `
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 neighbor nodes passive
 neighbor 192.168.2.11 peer-group nodes
 neighbor 192.168.2.12 peer-group nodes
 neighbor 192.168.2.13 peer-group nodes
`
	// linkDownTime is how long a cable stays cut after the router has removed the node's route.
	linkDownTime = 3 * time.Second
)

func bgpNodes() []string { return []string{"node1", "node2", "node3"} }

// bgpLab has its client behind a router that hashes connections by their ports.
func bgpLab() lab.Options {
	return lab.Options{
		Nodes:   len(bgpNodes()),
		Routers: []lab.Router{{Name: routerHost, Daemon: "frr", Config: routerConfig}},
		Behind:  map[string]string{clientHost: routerHost},
	}
}

// deployBGP creates a Service, and waits until the nodes advertise it over new sessions. config must include a BGPPeer.
func (c *cluster) deployBGP(ctx context.Context, nodes []string, config ...string) ([]netip.Addr, error) {
	err := await(ctx, func(ctx context.Context) error { // MetalLB's webhook may still be starting.
		return c.kubectl(ctx, "delete", "bgppeers.metallb.io", "--all", "--namespace", namespace)
	})
	if err != nil {
		return nil, err
	}
	if err := c.awaitRouter(ctx, "show bgp neighbors", "BGP state = Established", 0); err != nil {
		return nil, err
	}
	advertisement := bgpAdvertisement("nodeSelectors: [" + selectNodes(strings.Join(nodes, ", ")) + "]")
	vips, err := c.deploy(ctx, 1, append(config, pool("198.18.0.0/24"), advertisement)...)
	if err != nil {
		return nil, err
	}
	if err := c.awaitRouter(ctx, "show bgp neighbors", "BGP state = Established", len(bgpNodes())); err != nil {
		return nil, err
	}
	if err := c.awaitNextHops(ctx, vips[0], len(nodes)); err != nil {
		return nil, err
	}
	// A route can precede kube-proxy's rules, and the rules for connection handoff.
	return vips, wait.Sleep(ctx, settleTime)
}

func (c *cluster) vtysh(ctx context.Context, commands ...string) (string, error) {
	out, err := c.Exec(ctx, routerHost, "vtysh", "-N", routerHost, "-c", strings.Join(commands, "\n"))
	return string(out), err
}

// awaitRouter waits until the output of a vtysh command contains a text this many times.
func (c *cluster) awaitRouter(ctx context.Context, command, text string, want int) error {
	return await(ctx, func(ctx context.Context) error {
		out, err := c.vtysh(ctx, command)
		if got := strings.Count(out, text); err == nil && got != want {
			return fmt.Errorf("%s prints %q %d times, want %d", command, text, got, want)
		}
		return err
	})
}

// bgpIdle measures what the load balancer's daemons use on each node while nothing happens.
func bgpIdle(ctx context.Context, c *cluster) error {
	if _, err := c.deployBGP(ctx, bgpNodes(), bgpPeer(routerIP)); err != nil {
		return err
	}
	if err := wait.Sleep(ctx, idleSettleTime); err != nil {
		return err
	}
	var meters []cpuMeter
	for _, node := range bgpNodes() {
		meters = append(meters, newCPUMeter("daemon on "+node, c.daemonsOn(node)))
	}
	if err := wait.Sleep(ctx, c.opts.Size.IdleWindow); err != nil {
		return err
	}
	for _, m := range meters {
		cpu, err := m.millicores()
		if err != nil {
			return err
		}
		var memory float64
		for p := range m.initial {
			size, err := p.residentMB()
			if err != nil {
				return err
			}
			memory += size
		}
		c.record(report.BGPNodeCPU, sum(cpu))
		c.record(report.BGPNodeMemory, memory)
		c.record(report.BGPNodeProcesses, float64(len(cpu)))
	}
	return nil
}

// daemonsOn returns the speaker and the FRR-K8s daemons on a node, without the shells that start them.
func (c *cluster) daemonsOn(node string) (daemons []process) {
	for name := range strings.FieldsSeq("speaker frr-k8s frr-metrics frr-status zebra bgpd bfdd staticd watchfrr") {
		for _, p := range c.processes(name) {
			if strings.Contains(p.read("cgroup"), "/"+node+"-") {
				daemons = append(daemons, p)
			}
		}
	}
	return daemons
}

// bgpBFD measures how soon the router removes the route of a node that loses its link, and how soon the route is back.
func bgpBFD(ctx context.Context, c *cluster) error {
	if c.setup == report.MetalLB {
		c.logf("skipped: MetalLB's native mode lacks BFD")
		return nil
	}
	_, err := c.vtysh(ctx, "configure terminal",
		"bfd", "profile fast", "transmit-interval 100", "receive-interval 100", "exit", "exit",
		"router bgp 64600", "neighbor nodes bfd profile fast")
	if err != nil {
		return err
	}
	profile := resource("v1beta1", "BFDProfile", "transmitInterval: 100, receiveInterval: 100, detectMultiplier: 3")
	vips, err := c.deployBGP(ctx, bgpNodes(), profile, bgpPeer(routerIP, "bfdProfile: bench"))
	if err != nil {
		return err
	}
	all := len(bgpNodes())
	for range c.opts.Size.FailureSamples {
		if err := c.awaitRouter(ctx, "show bfd peers", "Status: up", all); err != nil {
			return err
		}
		if err := wait.Sleep(ctx, settleTime); err != nil { // BFD starts with slow timers.
			return err
		}
		if err := c.timeNextHops(ctx, report.BFDFailure, lab.Cut, vips[0], all-1); err != nil {
			return err
		}
		if err := wait.Sleep(ctx, linkDownTime); err != nil {
			return err
		}
		if err := c.timeNextHops(ctx, report.BFDRecovery, lab.Plug, vips[0], all); err != nil {
			return err
		}
	}
	return nil
}

// timeNextHops records the time from an action on node1 until the router has this many next hops for a VIP.
func (c *cluster) timeNextHops(
	ctx context.Context, metric report.Metric, action lab.Action, vip netip.Addr, want int,
) error {
	started := time.Now()
	if err := c.Act(ctx, action, "node1"); err != nil {
		return err
	}
	if err := wait.Within(ctx, readyTimeout, 10*time.Millisecond, c.hasNextHops(vip, want)); err != nil {
		return err
	}
	c.record(metric, time.Since(started).Seconds())
	return nil
}
