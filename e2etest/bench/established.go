// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	heldServices = 12
	heldEvery    = 200 * time.Millisecond
	// heldAfter is how long the connections are used after an event: an address may move late.
	heldAfter = 8 * time.Second
)

// gracefulManifests: all nodes announce everything, and the router keeps their routes while a speaker restarts.
const gracefulManifests = `
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: tor, namespace: $namespace}
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, enableGracefulRestart: true}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: load, namespace: $namespace}
`

// event is something that happens while all nodes can forward, or to a node that owns nothing.
type event struct {
	title string
	do    func(context.Context) error
}

// establishedL2 counts the connections that break. The Pods are on node1, and node3 may own addresses but has none.
func establishedL2(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.serveTwelve(ctx, pool("192.168.2.128/28"), byL2(onlyAt("node1, node2"))); err != nil {
		return nil, err
	}
	if err := c.apply(ctx, byL2("")); err != nil {
		return nil, err
	}
	act := func(do, undo lab.Action, target string, d time.Duration) func(context.Context) error {
		return func(ctx context.Context) error {
			return errors.Join(c.Act(ctx, do, target), wait.Sleep(ctx, d), c.Act(ctx, undo, target))
		}
	}
	const hiccups, upgrade = "l2_broken_connections_hiccups", "l2_broken_connections_upgrade"
	return c.measureAll(ctx, []measurement{
		{c.wantsAny(hiccups), c.broken(
			hiccups,
			event{
				"the port of a node that owns nothing is blocked for 1.2 s",
				act(lab.Block, lab.Unblock, "node3", 1200*time.Millisecond),
			},
			event{"its cable is out for 3 s", act(lab.Cut, lab.Plug, "node3", 3*time.Second)},
			event{
				"the switch forwards nothing for 1.2 s",
				act(lab.Block, lab.Unblock, lab.Switch, 1200*time.Millisecond),
			},
			event{"a speaker stands still for 0.7 s", func(ctx context.Context) error {
				p, err := c.signal("node2", "speaker", unix.SIGSTOP)
				if err != nil {
					return err
				}
				return errors.Join(wait.Sleep(ctx, 700*time.Millisecond), p.signal(unix.SIGCONT))
			}},
			event{"all its node's processes do for 2.5 s", act(lab.Freeze, lab.Thaw, "node2", 2500*time.Millisecond)},
		)},
		{c.wantsAny(upgrade), c.broken(upgrade, event{"rollout", c.rollOut})},
	})
}

// establishedBGP counts the connections through a router that break in a rollout.
func establishedBGP(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.viaRouter(ctx); err != nil {
		return nil, err
	}
	if err := c.serveTwelve(ctx, pool(bgpRoutes), gracefulManifests); err != nil {
		return nil, err
	}
	return c.broken("bgp_broken_connections_upgrade", event{"rollout", c.rollOut})(ctx)
}

func (c *cluster) serveTwelve(ctx context.Context, manifests ...string) error {
	if err := c.serve(ctx, append(manifests, servers("node1", 2))...); err != nil {
		return err
	}
	_, _, err := c.burst(ctx, heldServices, "server")
	c.rest(ctx, heldAfter)
	return err
}

// broken returns a measurement of how many connections break in these events. For each event there is a new one to each
// Service.
func (c *cluster) broken(name string, events ...event) func(context.Context) ([]Result, error) {
	return func(ctx context.Context) ([]Result, error) {
		sum := 0
		for _, e := range events {
			n, err := c.brokenBy(ctx, e)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", e.title, err)
			}
			c.say("%s: %d of %d connections broke", e.title, n, heldServices)
			sum += n
		}
		return []Result{{name, float64(sum), "connections"}}, nil
	}
}

func (c *cluster) brokenBy(ctx context.Context, e event) (n int, err error) {
	c.rest(ctx, afterward)
	var all []*probe.Connections
	for _, ip := range c.addresses() {
		h, err := probe.Connect(ctx, netip.AddrPortFrom(ip, 80), 1, heldEvery,
			func(fn func() error) error { return c.Do("client1", fn) })
		if err != nil {
			return 0, err
		}
		defer h.Close()
		all = append(all, h)
	}
	if err := errors.Join(e.do(ctx), wait.Sleep(ctx, heldAfter)); err != nil {
		return 0, err
	}
	for _, h := range all {
		n += 1 - h.Check().Alive
	}
	return n, nil
}
