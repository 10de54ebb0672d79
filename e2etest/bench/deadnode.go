// SPDX-License-Identifier: Apache-2.0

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

// deathManifests: one Pod is on node1, which answers for the address and dies, and one on node2.
const deathManifests = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: load, namespace: %[1]s}
spec:
  addresses: [192.168.2.128/28]
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: load, namespace: %[1]s}
spec:
  preferredNodeSelectors: [{weight: 1, preference: {matchLabels: {kubernetes.io/hostname: node1}}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: LoadBalancer
  selector: {app: server}
  ports: [{port: 80}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: server}
spec:
  selector: {matchLabels: {app: server}}
  template:
    metadata: {labels: {app: server}}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node1, node2]}]}]
      containers: [{name: server, image: example/server}]
`

// deaths measures for how long clients notice that a node has died, with one of two Pods on it.
func deaths(ctx context.Context, o Options) (rs []Result, err error) {
	c, err := up(ctx, o, lab.Options{Nodes: 3})
	if err != nil {
		return nil, err
	}
	defer c.down(ctx)
	defer func() { c.keepLogs(o, rs) }()
	if err := c.apply(ctx, fmt.Sprintf(deathManifests, o.Namespace)); err != nil {
		return nil, err
	}
	return measureAll(ctx, o, c, []measurement{
		{o.wantsAny("node_death_client_s_p50", "node_death_client_s_max"), deathsSeen},
		{o.wantsAny("node_death_false"), deathsImagined},
	})
}

func deathsSeen(ctx context.Context, o Options, c *cluster) ([]Result, error) {
	var all []float64
	for i := range max(1, o.Cuts/2) {
		took, line, err := c.die(ctx, "node1")
		if err != nil {
			return nil, fmt.Errorf("death %d: %w", i+1, err)
		}
		all = append(all, took.Seconds())
		o.say("death %d: no connection fails any more after %.2f s; each 0.1 s: %s", i+1, took.Seconds(), line)
	}
	return []Result{
		{"node_death_client_s_p50", probe.Percentile(all, 50), "s"},
		{"node_death_client_s_max", slices.Max(all), "s"},
	}, nil
}

// die cuts the cable of a node that answers for the address, and returns how long connections failed, also as a line to look at. Then it
// brings the node back.
func (c *cluster) die(ctx context.Context, node string) (took time.Duration, line string, err error) {
	if err := wait(ctx, readyLimit, func(ctx context.Context) error { return c.whole(ctx, node) }); err != nil {
		return 0, "", err
	}
	s := probe.Start(ctx, probe.NewTCP(netip.MustParseAddrPort("192.168.2.128:80"), clientEvery, func(fn func() error) error { return c.Do("client1", fn) }))
	defer func() { _ = s.Stop() }()
	limited, cancel := context.WithTimeout(ctx, deathLimit)
	defer cancel()
	if _, err := s.WaitSteady(limited, time.Now(), inARow); err != nil {
		return 0, "", fmt.Errorf("before the cut: %w", err)
	}
	begun := time.Now()
	if err := c.Act(ctx, lab.Cut, node); err != nil {
		return 0, "", err
	}
	since, err := s.WaitSteady(limited, begun, inARow)
	return since.Sub(begun), s.Line(begun, 100*time.Millisecond), errors.Join(err, c.Act(ctx, lab.Plug, node))
}

// whole returns an error until both Pods are ready and the node answers for the address.
func (c *cluster) whole(ctx context.Context, node string) error {
	if ready, err := c.readyServers(ctx); err != nil || ready != 2 {
		return errors.Join(err, fmt.Errorf("%d of 2 Pods are ready", ready))
	}
	out, _, err := c.Kubectl(ctx, nil, "get", "servicel2statuses", "-A", "-o", "jsonpath={.items[*].status.node}")
	if err != nil || string(out) != node {
		return errors.Join(err, fmt.Errorf("%q announce the address", out))
	}
	return nil
}

func (c *cluster) readyServers(ctx context.Context) (int, error) {
	set, err := c.kube.AppsV1().DaemonSets("default").Get(ctx, "server", metav1.GetOptions{})
	if err != nil {
		return 0, err
	}
	return int(set.Status.NumberReady), nil
}

// deathsImagined keeps all cores busy, and counts how often a Pod is marked not ready although no node has died.
func deathsImagined(ctx context.Context, o Options, c *cluster) ([]Result, error) {
	if err := wait(ctx, readyLimit, func(ctx context.Context) error { return c.whole(ctx, "node1") }); err != nil {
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
	if err := busyFor(ctx, o); err != nil {
		return nil, err
	}
	after, err := count()
	return []Result{{"node_death_false", float64(after - before), "nodes"}}, err
}
