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
	"github.com/heraldlb/herald/e2etest/internal/cgroup"
	"github.com/heraldlb/herald/e2etest/lab"
	"github.com/heraldlb/herald/e2etest/suites/everyday"
)

// Options select what to measure.
type Options struct {
	// Benchmarks are the names of the benchmarks to run. The default is all that are not optional.
	Benchmarks []string
	// Setups are the setups to measure. The default is all.
	Setups []report.Setup
	// Services selects the steps of growth and overload by their number of Services. The default is all.
	Services []int
	// Mode selects these steps by their mode. The default is both.
	Mode report.Mode
	// Size is FullSize for the published figures.
	Size Size
	// Events selects the events of the everyday and growth benchmarks.
	Events *regexp.Regexp
	// ProfileDir, if set, receives CPU profiles of Herald from idle, cold-start and growth.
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

	// ServiceDivisor divides the number of Services in each step of growth and overload.
	ServiceDivisor int
	// UsageWindow is how long growth measures a busy cluster, and how long overload observes one after the
	// RecoveryTime. It is a multiple of usageRound.
	UsageWindow time.Duration
	// Growth takes BaselineSamples of an idle cluster, EventSamples of a moved Pod and of a new Service, and
	// FewEventSamples of each other event. A sample takes a sampleWindow.
	BaselineSamples, EventSamples, FewEventSamples int
	// ChurnTime is how long overload replaces Pods. RecoveryTime is how long the speakers get after each trigger.
	ChurnTime, RecoveryTime time.Duration
}

// FullSize returns the size that docs/benchmarks.md describes.
func FullSize() Size {
	return Size{
		FailureSamples: 3, HangSamples: 2,
		IdleSpeakers: 10, ColdStartSpeakers: 60,
		IdleWindow: time.Minute, LargeClusterNodes: 1000,
		ServiceDivisor: 1, UsageWindow: 30 * time.Second,
		BaselineSamples: 5, EventSamples: 5, FewEventSamples: 3,
		ChurnTime: 45 * time.Second, RecoveryTime: 30 * time.Second,
	}
}

// SmokeSize returns a size that is just enough to check that the benchmarks work.
func SmokeSize() Size {
	return Size{
		FailureSamples: 1, HangSamples: 1,
		IdleSpeakers: 3, ColdStartSpeakers: 4,
		IdleWindow: 5 * time.Second, LargeClusterNodes: 3,
		ServiceDivisor: 50, UsageWindow: usageRound,
		BaselineSamples: 1, EventSamples: 1, FewEventSamples: 1,
		ChurnTime: 3 * time.Second, RecoveryTime: 3 * time.Second,
	}
}

// A benchmark takes samples in a cluster, and passes them to cluster.record.
type benchmark struct {
	name string
	// scale is set for the steps of growth and overload. Each step is a benchmark of its own, with the same name.
	scale report.Scale
	run   func(context.Context, *cluster) error
}

// arguments returns the command-line arguments that select the benchmark for a setup.
func (b benchmark) arguments(setup report.Setup) string {
	arguments := fmt.Sprintf("%s --setup %s", b.name, setup)
	if b.scale.Services > 0 {
		arguments += fmt.Sprintf(" --services %d --mode %s", b.scale.Services, b.scale.Mode)
	}
	return arguments
}

// A group is a sequence of benchmarks that share one lab for each setup.
type group struct {
	benchmarks []benchmark
	lab        lab.Options
	// A group without a lab gets a cluster that can only record results.
	withoutLab bool
	setups     []report.Setup
	// An optional group runs only on request.
	optional bool
	// The results of an unpublished group are only printed.
	unpublished bool
}

func groups() []group {
	l2 := []benchmark{
		{name: "node-failure", run: nodeFailure},
		{name: "node-hang", run: nodeHang},
		{name: "l2-rollout", run: l2Rollout},
		// This one is last because MetalLB's speakers can take a minute to rejoin after the long outage.
		{name: "pod-failure", run: podFailure},
	}
	bgp := []benchmark{
		{name: "bgp-idle", run: bgpIdle},
		{name: "bgp-rehashing", run: bgpRehashing},
		{name: "bgp-graceful-restart", run: bgpGracefulRestart},
		// This one is last because it leaves BFD enabled on the router.
		{name: "bgp-bfd", run: bgpBFD},
	}
	return []group{
		{benchmarks: l2, lab: lab.Options{Nodes: 3}, setups: report.L2Setups()},
		{benchmarks: bgp, lab: bgpLab(), setups: report.Setups()},
		// This one has a lab of its own, because it leaves a node dead.
		{
			benchmarks: []benchmark{{name: "bgp-node-failure", run: bgpNodeFailure}}, lab: bgpLab(),
			setups: report.Setups(),
		},
		{benchmarks: []benchmark{{name: "idle", run: idle}}, lab: hollowLab(), setups: report.L2Setups()},
		{benchmarks: []benchmark{{name: "cold-start", run: coldStart}}, lab: hollowLab(), setups: report.L2Setups()},
		{
			benchmarks: []benchmark{{name: "heraldctl", run: heraldctlCommands}}, withoutLab: true,
			setups: []report.Setup{report.Default},
		},
		{benchmarks: fleetBenchmarks(), lab: fleetLab(), setups: report.ScaleSetups(), optional: true},
		{
			benchmarks: []benchmark{{name: "large-cluster", run: largeCluster}}, lab: largeClusterLab(),
			setups: []report.Setup{report.Default}, optional: true, unpublished: true,
		},
		{
			benchmarks: []benchmark{bulkMovesBenchmark()}, lab: fleetLab(),
			setups: []report.Setup{report.Default}, optional: true, unpublished: true,
		},
		{
			benchmarks: []benchmark{bgpOverloadBenchmark()}, lab: fleetLab(),
			setups: []report.Setup{report.Default}, optional: true, unpublished: true,
		},
		{
			benchmarks: []benchmark{{name: "everyday", run: everydayEvents}}, lab: *everyday.LabOptions(),
			setups: []report.Setup{report.Default, report.MetalLB}, optional: true, unpublished: true,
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
			if !slices.Contains(names, b.name) {
				names = append(names, b.name)
			}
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
	if o.Mode != "" && !o.selects(func(b benchmark) bool { return b.scale.Mode == o.Mode }) {
		return fmt.Errorf("none of the selected benchmarks has a step in mode %q: growth has L2 and BGP", o.Mode)
	}
	for _, n := range o.Services {
		if !o.selects(func(b benchmark) bool { return b.scale.Services == n }) {
			return fmt.Errorf("none of the selected benchmarks has a step with %d Services", n)
		}
	}
	if len(o.selectedGroups()) == 0 {
		return fmt.Errorf("benchmarks %s do not support setups %s", o.Benchmarks, o.Setups)
	}
	return nil
}

// selects reports whether any selected benchmark matches.
func (o Options) selects(matches func(benchmark) bool) bool {
	return slices.ContainsFunc(o.selectedGroups(), func(g group) bool {
		return slices.ContainsFunc(g.benchmarks, matches)
	})
}

func (o Options) selectsScale(s report.Scale) bool {
	return (len(o.Services) == 0 || slices.Contains(o.Services, s.Services)) && (o.Mode == "" || o.Mode == s.Mode)
}

// selectedGroups returns the groups, reduced to the selected benchmarks, steps and setups.
func (o Options) selectedGroups() []group {
	var selected []group
	for _, g := range groups() {
		g.benchmarks = slices.DeleteFunc(g.benchmarks, func(b benchmark) bool {
			if len(o.Benchmarks) == 0 {
				return g.optional
			}
			return !slices.Contains(o.Benchmarks, b.name)
		})
		g.benchmarks = slices.DeleteFunc(g.benchmarks, func(b benchmark) bool {
			isStep := b.scale.Services > 0
			return isStep && !o.selectsScale(b.scale)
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
	// Check this first, rather than after creating thousands of Services.
	if o.selects(func(b benchmark) bool { return b.scale.Millicores > 0 }) {
		if err := cgroup.CheckCPULimits(); err != nil {
			return err
		}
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
		r.logf("=== %s", b.arguments(setup))
		if err := r.runBenchmark(ctx, g, b, setup); err != nil {
			r.logf("FAILED: %v", err)
			r.failures = append(r.failures, fmt.Errorf("%s: %w", b.arguments(setup), err))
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
		if r.cluster, err = startCluster(ctx, r.opts, g, setup, r.logf); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, g.timeout())
	defer cancel()
	if err = b.run(ctx, r.cluster); err != nil && !g.withoutLab {
		r.cluster.keepLogs()
	}
	results := r.cluster.takeResults(r.run)
	if g.unpublished || r.opts.Publish == nil {
		return err
	}
	return errors.Join(err, r.opts.Publish(results))
}

func (r *runner) stopCluster(ctx context.Context) {
	if r.cluster == nil {
		return
	}
	if err := r.cluster.stop(context.WithoutCancel(ctx)); err != nil {
		r.logf("WARNING: %v", err)
	}
	r.cluster = nil
}
