// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/lab"
	"github.com/heraldlb/herald/e2etest/probe"
)

const (
	// inARow is how many connections must be accepted one after the other.
	inARow = 200
	// deathLimit is how long clients may notice the death of a node before it counts as for ever: Kubernetes alone takes 50 s.
	deathLimit = 2 * time.Minute
)

// deaths measures for how long clients notice that a node has died, with one of two Pods on it.
// The node is node1, which also answers for the address.
func deaths(ctx context.Context, c *cluster) ([]Result, error) {
	const preferred = "preferredNodeSelectors: [{weight: 1, preference: {matchLabels: {kubernetes.io/hostname: node1}}}]"
	if err := c.serve(ctx, pool("192.168.2.128/28"), byL2(preferred), servers("node1", 1), servers("node2", 1)); err != nil {
		return nil, err
	}
	address, err := c.web(ctx)
	if err != nil {
		return nil, err
	}
	seen := func(ctx context.Context) ([]Result, error) { return c.deathsSeen(ctx, address) }
	return c.measureAll(ctx, []measurement{
		{c.wantsAny("node_death_client_s_p50", "node_death_client_s_max"), seen},
		{c.wantsAny("node_death_false"), c.deathsImagined},
	})
}

func (c *cluster) deathsSeen(ctx context.Context, address netip.Addr) ([]Result, error) {
	var all []float64
	for i := range max(1, c.Cuts/2) {
		took, line, err := c.die(ctx, address)
		if err != nil {
			return nil, fmt.Errorf("death %d: %w", i+1, err)
		}
		all = append(all, took.Seconds())
		c.say("death %d: no connection fails any more after %.2f s; each 0.1 s: %s", i+1, took.Seconds(), line)
	}
	return []Result{
		{"node_death_client_s_p50", probe.Percentile(all, 50), "s"},
		{"node_death_client_s_max", slices.Max(all), "s"},
	}, nil
}

// die cuts the cable of node1, and returns how long connections failed, also as a line to look at. Then it
// brings the node back.
func (c *cluster) die(ctx context.Context, address netip.Addr) (took time.Duration, line string, err error) {
	if err := await(ctx, c.whole); err != nil {
		return 0, "", err
	}
	s, err := c.connect(ctx, address)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = s.Stop() }()
	limited, cancel := context.WithTimeout(ctx, deathLimit)
	defer cancel()
	if _, err := s.WaitSteady(limited, time.Now(), inARow); err != nil {
		return 0, "", fmt.Errorf("before the cut: %w", err)
	}
	begun := time.Now()
	if err := c.Act(ctx, lab.Cut, "node1"); err != nil {
		return 0, "", err
	}
	since, err := s.WaitSteady(limited, begun, inARow)
	return since.Sub(begun), s.Line(begun, 100*time.Millisecond), errors.Join(err, c.Act(ctx, lab.Plug, "node1"))
}

// whole returns an error until both Pods are ready and node1 answers for the address.
func (c *cluster) whole(ctx context.Context) error { return c.ownedBy(ctx, "node1") }

func (c *cluster) ownedBy(ctx context.Context, node string) error {
	if err := c.serversReady(ctx); err != nil {
		return err
	}
	out, _, err := c.Kubectl(ctx, nil, "get", "servicel2statuses", "-A", "-o", "jsonpath={.items[*].status.node}")
	if err != nil || string(out) != node {
		return errors.Join(err, fmt.Errorf("%q announce the address", out))
	}
	return nil
}

// deathsImagined keeps all cores busy, and counts how often a Pod is marked not ready although no node has died.
func (c *cluster) deathsImagined(ctx context.Context) ([]Result, error) {
	if err := await(ctx, c.whole); err != nil {
		return nil, err
	}
	count := func() (int, error) {
		events, err := c.kube.CoreV1().Events("default").List(ctx, metav1.ListOptions{FieldSelector: "reason=NodeDead"})
		if err != nil {
			return 0, err
		}
		n := 0
		for _, e := range events.Items {
			n += int(max(1, e.Count))
		}
		return n, nil
	}
	before, err := count()
	if err != nil {
		return nil, err
	}
	if err := busyFor(ctx, c.Options); err != nil {
		return nil, err
	}
	after, err := count()
	return []Result{{"node_death_false", float64(after - before), "nodes"}}, err
}
