// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/metallb"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	readyTimeout = 2 * time.Minute
	clientHost   = "client1"
)

// cluster is a running lab with one setup installed.
type cluster struct {
	*lab.Lab
	*harness.Cluster

	opts          Options
	setup         report.Setup
	speakerBinary string
	logf          func(format string, args ...any)
	// batches counts the calls of createServices, and services holds the Services of the last one.
	batches  int
	services []burst.Created
	// fleet is nil until a benchmark needs it.
	fleet *fleet
	// lifetime is the context for processes that outlive a benchmark. stop cancels it.
	lifetime    context.Context
	endLifetime context.CancelFunc
	// results are those of the running benchmark.
	results map[report.Metric]report.Result
}

func startCluster(
	ctx context.Context, opts Options, g group, setup report.Setup, logf func(string, ...any),
) (c *cluster, err error) {
	c = &cluster{opts: opts, setup: setup, logf: logf, results: map[report.Metric]report.Result{}}
	if g.withoutLab {
		return c, nil
	}
	labOpts := g.lab
	c.speakerBinary = filepath.Join(opts.Root, "bin", "speaker")
	labOpts.Name = fmt.Sprintf("bench-%d", os.Getpid())
	labOpts.Root = opts.Root
	switch setup {
	case report.Fast:
		labOpts.ChartValues = lab.FastFailover()
	case report.MetalLB, report.FRRK8s:
		release, err := metallb.Build(ctx, opts.Root)
		if err != nil {
			return nil, err
		}
		release.Configure(&labOpts)
		if setup == report.FRRK8s {
			if err := release.UseFRRK8s(ctx, &labOpts); err != nil {
				return nil, err
			}
		}
		c.speakerBinary = labOpts.Images["metallb/speaker"]
	}
	if c.profiling() {
		labOpts.ChartValues = append(labOpts.ChartValues, "controller.extraArgs={"+pprofFlag+"}")
	}
	if c.Lab, err = lab.Up(ctx, labOpts); err != nil {
		return nil, err
	}
	if err := c.connect(ctx); err != nil {
		return nil, errors.Join(err, c.Down(ctx))
	}
	c.lifetime, c.endLifetime = context.WithCancel(ctx)
	c.logf("lab %s is ready", labOpts.Name)
	return c, nil
}

func (c *cluster) stop(ctx context.Context) error {
	if c.Lab == nil {
		return nil
	}
	c.endLifetime()
	return c.Down(ctx)
}

func (c *cluster) connect(ctx context.Context) (err error) {
	if c.Cluster, err = harness.Connect(ctx, c.Lab); err != nil {
		return err
	}
	// This route is safe, because no benchmark injects faults into the last node.
	return metallb.RouteWebhook(ctx, c.Lab)
}

// keepLogs copies the lab's logs, which are deleted with it.
func (c *cluster) keepLogs() {
	dir, err := os.MkdirTemp("", "herald-bench-")
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(c.LogDir()))
	}
	if err != nil {
		c.logf("WARNING: copy the logs: %v", err)
		return
	}
	c.logf("the logs are in %s", dir)
}

// record adds samples to the result for a metric.
func (c *cluster) record(metric report.Metric, samples ...float64) {
	r := c.results[metric]
	for _, sample := range samples {
		r.Samples = append(r.Samples, math.Round(sample*1000)/1000)
	}
	c.results[metric] = r
	c.logf("%s: %.2f", metric, samples)
}

// recordTimeout records that a duration exceeded its limit.
func (c *cluster) recordTimeout(metric report.Metric, limit time.Duration) {
	c.results[metric] = report.Result{Samples: []float64{limit.Seconds()}, TimedOut: true}
	c.logf("%s: over %.0f", metric, limit.Seconds())
}

// takeResults returns and clears the recorded results.
func (c *cluster) takeResults(run report.Run) report.Results {
	var results report.Results
	for metric, r := range c.results {
		r.Metric = metric
		r.Setup = c.setup
		r.Run = run
		results = append(results, r)
	}
	clear(c.results)
	return results
}

// await polls until try succeeds, for at most readyTimeout.
func await(ctx context.Context, try func(context.Context) error) error {
	return wait.Within(ctx, readyTimeout, 200*time.Millisecond, try)
}

func (c *cluster) kubectl(ctx context.Context, args ...string) error {
	_, _, err := c.Kubectl(ctx, nil, args...)
	return err
}

// configure applies manifests. It retries, because MetalLB's webhook can start after its Pod is ready.
func (c *cluster) configure(ctx context.Context, manifests ...string) error {
	return await(ctx, func(ctx context.Context) error { return c.Apply(ctx, joinManifests(manifests)) })
}

// deploy applies the load balancer's configuration, and replaces all LoadBalancer Services with n new ones. They share
// two Pods, on node1 and node2.
func (c *cluster) deploy(ctx context.Context, n int, config ...string) ([]netip.Addr, error) {
	if err := c.kubectl(ctx, "delete", "services", "--field-selector=spec.type=LoadBalancer"); err != nil {
		return nil, err
	}
	if err := c.configure(ctx, append(config, server("node1"), server("node2"))...); err != nil {
		return nil, err
	}
	if err := c.kubectl(ctx, "wait", "pods", "--all", "--for=condition=Ready", "--timeout=2m"); err != nil {
		return nil, err
	}
	return c.createServices(ctx, burst.Plan{N: n, Selector: "server"})
}

// createServices creates Services with unused names, and returns their VIPs.
func (c *cluster) createServices(ctx context.Context, plan burst.Plan) (vips []netip.Addr, err error) {
	c.batches++
	plan.Namespace = metav1.NamespaceDefault
	plan.Prefix = fmt.Sprint("batch", c.batches)
	if c.services, err = plan.Run(ctx, c.Kube); err != nil {
		return nil, err
	}
	for _, s := range c.services {
		vips = append(vips, s.Addr)
	}
	return vips, nil
}

// awaitNoWrites waits until the load balancer has not written to the API for d.
func (c *cluster) awaitNoWrites(ctx context.Context, d, timeout time.Duration) error {
	var previous map[string]float64
	return wait.Within(ctx, timeout, d, func(ctx context.Context) error {
		current, err := probe.Writes(ctx, c.Kube)
		if err != nil {
			return err
		}
		n, writes := probe.WritesBetween(previous, current)
		previous = current
		if n > 0 {
			return fmt.Errorf("the load balancer is still writing: %s", strings.Join(writes, ", "))
		}
		return nil
	})
}
