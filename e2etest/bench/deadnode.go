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

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// inARow is how many connections must be accepted one after the other.
	inARow = 200
	// deathLimit is how long clients may notice the death of a node before it counts as for ever: Kubernetes alone
	// takes 50 s.
	deathLimit = 2 * time.Minute
	// shortRest is for how long nothing must be written before a node dies.
	shortRest = 3 * time.Second
	// prefersNode1 is the spec of an advertisement whose addresses come back to node1.
	prefersNode1 = "preferredNodeSelectors: [{weight: 1, preference: {matchLabels: {kubernetes.io/hostname: node1}}}]"
)

// deaths measures for how long clients notice that a node has died, with one of two Pods on it.
// The node is node1, which also answers for the address.
func deaths(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.serve(ctx, pool("192.168.2.128/28"), byL2(prefersNode1), servers("node1", 1),
		servers("node2", 1)); err != nil {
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
		c.marked("node_death_marked_s", nil),
		c.marked("node_death_marked_made_up_pods_s", c.makeUpPods),
		c.marked("node_death_marked_silent_api_s", c.silenceAPI),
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
	if _, err := s.WaitStable(limited, time.Now(), inARow); err != nil {
		return 0, "", fmt.Errorf("before the cut: %w", err)
	}
	begun := time.Now()
	if err := c.Act(ctx, lab.Cut, "node1"); err != nil {
		return 0, "", err
	}
	since, err := s.WaitStable(limited, begun, inARow)
	return since.Sub(begun), s.Line(begun, 100*time.Millisecond), errors.Join(err, c.Act(ctx, lab.Plug, "node1"))
}

// A hindrance makes it harder to mark the Pods of a dead node, until it is undone.
type hindrance func(context.Context) (undo func() error, err error)

// marked returns a measurement of the time from the death of node1 until its Pod is marked not ready. The hindrance may
// be nil.
func (c *cluster) marked(name string, hinder hindrance) measurement {
	return c.medianSeconds(name, func(ctx context.Context) (time.Duration, error) { return c.mark(ctx, hinder) })
}

func (c *cluster) mark(ctx context.Context, hinder hindrance) (took time.Duration, err error) {
	if err := errors.Join(await(ctx, c.whole), c.atRest(ctx, shortRest)); err != nil {
		return 0, err
	}
	undo := func() error { return nil }
	if hinder != nil {
		if undo, err = hinder(ctx); err != nil {
			return 0, err
		}
	}
	begun := time.Now()
	err = errors.Join(
		c.Act(ctx, lab.Cut, "node1"),
		wait.Within(ctx, deathLimit, 50*time.Millisecond, func(ctx context.Context) error {
			pods, err := c.kube.CoreV1().
				Pods("default").
				List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=node1"})
			if err == nil && !slices.ContainsFunc(pods.Items, notReady) {
				return errors.New("the Pod of the dead node is ready")
			}
			return err
		}),
	)
	took = time.Since(begun)
	return took, errors.Join(err, undo(), c.Act(ctx, lab.Plug, "node1"))
}

// crowd is a Service in a namespace that sorts before "default".
const crowd = `
apiVersion: v1
kind: Namespace
metadata: {name: crowd}
---
apiVersion: v1
kind: Service
metadata: {name: crowd, namespace: crowd}
spec: {type: LoadBalancer, ports: [{port: 80}]}
`

// makeUpPods lets another namespace say that it has 10,000 Pods on node1. They have no ports, so kube-proxy has nothing
// to do.
func (c *cluster) makeUpPods(ctx context.Context) (undo func() error, err error) {
	err = errors.Join(c.apply(ctx, crowd), burst.Each(ctx, 11, func(ctx context.Context, i int) error {
		node := "node1"
		count := 1000
		if i == 0 { // the last Pods of a Service are never marked
			node = "node2"
			count = 1
		}
		slice := &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{
				Name:   fmt.Sprint("crowd", i),
				Labels: map[string]string{discoveryv1.LabelServiceName: "crowd"},
			},
			AddressType: discoveryv1.AddressTypeIPv4,
		}
		for j := range count {
			ip := fmt.Sprintf("10.%d.%d.%d", 100+i, j/250, 1+j%250)
			pod := &corev1.ObjectReference{Kind: "Pod", Namespace: "crowd", Name: ip, UID: types.UID(ip)}
			slice.Endpoints = append(slice.Endpoints,
				discoveryv1.Endpoint{Addresses: []string{ip}, NodeName: &node, TargetRef: pod})
		}
		_, err := c.kube.DiscoveryV1().EndpointSlices("crowd").Create(ctx, slice, metav1.CreateOptions{})
		return err
	}), c.atRest(ctx, shortRest))
	return func() error { return c.kubectl(ctx, "delete services,endpointslices --all -n crowd") }, err
}

// silenceAPI drops the packets of all connections that nodes and Pods have with the API server. New ones work, as if
// one of several had died.
func (c *cluster) silenceAPI(ctx context.Context) (undo func() error, err error) {
	const rules = `add table inet old
		add chain inet old in { type filter hook input priority 0; }
		add chain inet old out { type filter hook output priority 0; }
		add rule inet old in tcp dport 6443 tcp flags syn ct mark set %[1]d
		add rule inet old in iifname != lo tcp dport 6443 ct mark != %[1]d drop
		add rule inet old out oifname != lo tcp sport 6443 ct mark != %[1]d drop`
	nft := func(commands string) error { _, err := c.Exec(ctx, "cp", "nft", commands); return err }
	return func() error { return nft("delete table inet old") }, nft(fmt.Sprintf(rules, time.Now().Unix()))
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
