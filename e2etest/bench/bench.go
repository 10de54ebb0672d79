// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package bench runs the benchmarks behind docs/benchmarks.md against Herald and MetalLB. See README.md for usage.
package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/lab"
	"github.com/heraldlb/herald/e2etest/suites/everyday"
)

// Options select what to measure.
type Options struct {
	// Benchmarks are the names of the benchmarks to run. The default is all published ones.
	Benchmarks []string
	// Setups are the setups to measure. The default is all.
	Setups []report.Setup
	// Size is FullSize for the published figures.
	Size Size
	// Events selects the events of the everyday benchmark.
	Events *regexp.Regexp
	// ProfileDir, if set, receives CPU profiles of Herald's speakers from the idle and cold-start benchmarks.
	ProfileDir string
	// Root is the top of the source tree.
	Root string
	// Log receives progress messages and samples.
	Log io.Writer
	// Publish, if set, is called with the results of each published benchmark as soon as it ends.
	Publish func(report.Results) error
}

// Size holds the parameters that determine how long a run takes.
type Size struct {
	FailureSamples, HangSamples     int
	IdleSpeakers, ColdStartSpeakers int
	IdleWindow                      time.Duration
	LargeClusterNodes               int
}

// FullSize returns the size that docs/benchmarks.md describes.
func FullSize() Size {
	return Size{
		FailureSamples: 3, HangSamples: 2,
		IdleSpeakers: 10, ColdStartSpeakers: 60,
		IdleWindow: time.Minute, LargeClusterNodes: 1000,
	}
}

// SmokeSize returns a size that is just enough to check that the benchmarks work.
func SmokeSize() Size {
	return Size{
		FailureSamples: 1, HangSamples: 1,
		IdleSpeakers: 3, ColdStartSpeakers: 4,
		IdleWindow: 5 * time.Second, LargeClusterNodes: 3,
	}
}

// A benchmark takes samples in a cluster, and passes them to cluster.record.
type benchmark struct {
	name string
	run  func(context.Context, *cluster) error
}

// A group is a sequence of benchmarks that share one lab for each setup.
type group struct {
	benchmarks []benchmark
	lab        lab.Options
	setups     []report.Setup
	// An optional group runs only on request, and its results are not published.
	optional bool
}

func groups() []group {
	all := report.Setups()
	l2 := []benchmark{
		{"node-failure", nodeFailure},
		{"node-hang", nodeHang},
		{"l2-rollout", l2Rollout},
		// This one is last because MetalLB's speakers can take a minute to rejoin after the long outage.
		{"pod-failure", podFailure},
	}
	return []group{
		{benchmarks: l2, lab: lab.Options{Nodes: 3}, setups: all},
		{benchmarks: []benchmark{{"bgp-rehashing", bgpRehashing}}, lab: bgpLab(), setups: all},
		{benchmarks: []benchmark{{"idle", idle}}, lab: hollowLab(), setups: all},
		{benchmarks: []benchmark{{"cold-start", coldStart}}, lab: hollowLab(), setups: all},
		{
			benchmarks: []benchmark{{"large-cluster", largeCluster}}, lab: largeClusterLab(),
			setups: []report.Setup{report.Default}, optional: true,
		},
		{
			benchmarks: []benchmark{{"everyday", everydayEvents}}, lab: *everyday.LabOptions(),
			setups: []report.Setup{report.Default, report.MetalLB}, optional: true,
		},
	}
}

// timeout returns the time limit for each benchmark of the group.
func (g group) timeout() time.Duration {
	if g.optional {
		return time.Hour
	}
	return 6 * time.Minute
}

// Names returns the names of all benchmarks.
func Names() []string {
	var names []string
	for _, g := range groups() {
		for _, b := range g.benchmarks {
			names = append(names, b.name)
		}
	}
	return names
}

func (o Options) validate() error {
	for _, name := range o.Benchmarks {
		if !slices.Contains(Names(), name) {
			return fmt.Errorf("unknown benchmark %q: choose from %s", name, strings.Join(Names(), ", "))
		}
	}
	for _, setup := range o.Setups {
		if !slices.Contains(report.Setups(), setup) {
			return fmt.Errorf("unknown setup %q: choose from %s", setup, report.Setups())
		}
	}
	if len(o.selectedGroups()) == 0 {
		return fmt.Errorf("benchmarks %s do not support setups %s", o.Benchmarks, o.Setups)
	}
	return nil
}

// selectedGroups returns the groups, reduced to the selected benchmarks and setups.
func (o Options) selectedGroups() []group {
	var selected []group
	for _, g := range groups() {
		g.benchmarks = slices.DeleteFunc(g.benchmarks, func(b benchmark) bool {
			if len(o.Benchmarks) == 0 {
				return g.optional
			}
			return !slices.Contains(o.Benchmarks, b.name)
		})
		g.setups = slices.DeleteFunc(slices.Clone(g.setups), func(s report.Setup) bool {
			return len(o.Setups) > 0 && !slices.Contains(o.Setups, s)
		})
		if len(g.benchmarks) > 0 && len(g.setups) > 0 {
			selected = append(selected, g)
		}
	}
	return selected
}

// Run runs the selected benchmarks. It continues after a failure, and returns all errors at the end.
func Run(ctx context.Context, o Options) error {
	if err := o.validate(); err != nil {
		return err
	}
	run, err := describeRun(ctx, o.Root)
	if err != nil {
		return err
	}
	r := &runner{opts: o, run: run, started: time.Now()}
	for _, g := range o.selectedGroups() {
		for _, setup := range g.setups {
			r.runGroup(ctx, g, setup)
		}
	}
	r.logf("finished with %d failures", len(r.failures))
	return errors.Join(append(r.failures, ctx.Err())...)
}

// runner holds the state of a Run.
type runner struct {
	opts     Options
	run      report.Run
	started  time.Time
	failures []error
	// cluster is nil while no lab is running.
	cluster *cluster
}

func (r *runner) logf(format string, args ...any) {
	elapsed := time.Since(r.started).Round(time.Second)
	fmt.Fprintf(r.opts.Log, "%7s  %s\n", elapsed, fmt.Sprintf(format, args...))
}

func (r *runner) runGroup(ctx context.Context, g group, setup report.Setup) {
	defer r.stopCluster(ctx)
	for _, b := range g.benchmarks {
		if ctx.Err() != nil {
			return
		}
		r.logf("=== %s --setup %s", b.name, setup)
		if err := r.runBenchmark(ctx, g, b, setup); err != nil {
			r.logf("FAILED: %v", err)
			r.failures = append(r.failures, fmt.Errorf("%s --setup %s: %w", b.name, setup, err))
			r.stopCluster(ctx) // It may be broken, so the next benchmark gets a new one.
		}
	}
}

// runBenchmark publishes the samples that the benchmark has recorded, even if it then fails.
func (r *runner) runBenchmark(ctx context.Context, g group, b benchmark, setup report.Setup) (err error) {
	if r.cluster == nil {
		if busy := busyCores(ctx); busy > maxBusyCores {
			r.logf("WARNING: other processes are using %.1f cores, so the results are unreliable", busy)
		}
		if r.cluster, err = startCluster(ctx, r.opts, g.lab, setup, r.logf); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, g.timeout())
	defer cancel()
	if err = b.run(ctx, r.cluster); err != nil {
		r.cluster.keepLogs()
	}
	results := r.cluster.takeResults(r.run)
	if g.optional || r.opts.Publish == nil {
		return err
	}
	return errors.Join(err, r.opts.Publish(results))
}

func (r *runner) stopCluster(ctx context.Context) {
	if r.cluster == nil {
		return
	}
	if err := r.cluster.Down(context.WithoutCancel(ctx)); err != nil {
		r.logf("WARNING: %v", err)
	}
	r.cluster = nil
}
