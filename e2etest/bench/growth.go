// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// churnInterval is the time between two Pod replacements in a busy cluster.
	churnInterval = time.Second / 3
	// usageRound divides the usage window. In each round, a busy cluster also moves one Pod and gains one Service.
	usageRound = 10 * time.Second
	// sampleWindow is how long it takes to measure one sample. It outlasts the conflict probe, and the delayed status
	// updates and saves that follow, which two events would otherwise share.
	sampleWindow = 8 * time.Second
	// busyName selects the measurement of a busy cluster, like the name of an event.
	busyName = "busy"
)

// measureGrowth records the idle CPU usage, and whatever else is published for the scale.
func (f *fleet) measureGrowth(ctx context.Context, s report.Scale) error {
	idle, err := f.measureIdle(ctx, s)
	if err != nil {
		return err
	}
	if slices.Contains(report.GrowthScales(), s) {
		for _, e := range f.events() {
			if err := f.measureEvent(ctx, s, e, idle); err != nil {
				return err
			}
		}
	}
	if slices.Contains(report.SizingScales(), s) && f.opts.Events.MatchString(busyName) {
		return f.measureBusy(ctx, s)
	}
	return nil
}

// measureIdle records the mean usage of several windows, and returns the median as a baseline. Go collects garbage
// every two minutes even in an idle process, and a baseline that included a collection would make events look free.
func (f *fleet) measureIdle(ctx context.Context, s report.Scale) (cpuUsage, error) {
	rest := func() error { return wait.Sleep(ctx, sampleWindow) }
	windows, err := f.measureWindows(ctx, s, "idle", f.opts.Size.BaselineSamples, rest)
	if err != nil {
		return cpuUsage{}, err
	}
	var speaker, controller []float64
	for _, w := range windows {
		speaker = append(speaker, w.speaker)
		controller = append(controller, w.controller)
	}
	f.logf("idle millicores in each window: speaker %.2f, controller %.2f", speaker, controller)
	f.recordCPU(s, report.IdleCPU(), mean(speaker), mean(controller))
	return cpuUsage{speaker: report.Median(speaker), controller: report.Median(controller)}, nil
}

// measureEvent records the CPU time that an event adds to the idle usage, with a sample for each window. The tables
// show the median, which ignores a window with a garbage collection.
func (f *fleet) measureEvent(ctx context.Context, s report.Scale, e event, idle cpuUsage) error {
	windows, err := f.measureWindows(ctx, s, e.name, e.samples, func() error { return e.fillWindow(ctx) })
	if err != nil {
		return err
	}
	speaker := make([]float64, len(windows))
	controller := make([]float64, len(windows))
	for i, w := range windows {
		speaker[i], controller[i] = w.millisecondsPerEvent(idle, e.perWindow)
	}
	f.record(e.metrics.Speaker.At(s), speaker...)
	f.record(e.metrics.Controller.At(s), controller...)
	f.logf("median of %s: speaker %.1f ms, controller %.1f ms",
		e.name, report.Median(speaker), report.Median(controller))
	return nil
}

// measureWindows runs an activity that lasts a sampleWindow n times, and returns the usage during each run.
func (f *fleet) measureWindows(
	ctx context.Context, s report.Scale, name string, n int, activity func() error,
) (windows []cpuUsage, err error) {
	profile := fmt.Sprintf("growth-%s-%d-%s", s.Mode, s.Services, name)
	awaitProfiles := f.startProfiles(ctx, profile, f.nodes, time.Duration(n)*sampleWindow)
	defer awaitProfiles()
	windows = make([]cpuUsage, n)
	for i := range windows {
		if windows[i], err = f.measureCPU(activity); err != nil {
			return nil, err
		}
	}
	return windows, nil
}

// fillWindow causes the event at even intervals for a sampleWindow.
func (e event) fillWindow(ctx context.Context) error {
	for range e.perWindow {
		if err := e.cause(ctx); err != nil {
			return err
		}
		if err := wait.Sleep(ctx, sampleWindow/time.Duration(e.perWindow)); err != nil {
			return err
		}
	}
	if e.awaitEffect == nil {
		return nil
	}
	// Sleeping first usually leaves a single check, whose ARP requests add next to nothing to the cost.
	return e.awaitEffect(ctx)
}

// measureBusy records the CPU usage from which docs/benchmarks.md#large-clusters derives the CPU requests.
func (f *fleet) measureBusy(ctx context.Context, s report.Scale) error {
	busy, err := f.measureCPU(func() error { return f.keepBusy(ctx) })
	if err != nil {
		return err
	}
	// A load balancer that has fallen behind must at least catch up.
	if err := errors.Join(f.awaitLocalService(ctx), f.awaitNewest(ctx)); err != nil {
		return err
	}
	f.recordCPU(s, report.BusyCPU(), busy.speaker, busy.controller)
	return nil
}

// keepBusy replaces and moves Pods, and adds Services, for the usage window.
func (f *fleet) keepBusy(ctx context.Context) error {
	for range f.opts.Size.UsageWindow / usageRound {
		for _, cause := range []func(context.Context) error{f.movePod, f.addService} {
			if err := cause(ctx); err != nil {
				return err
			}
			if err := f.churn(ctx, usageRound/2); err != nil {
				return err
			}
		}
	}
	return nil
}

// churn replaces the Pods of localService every churnInterval, for d.
func (f *fleet) churn(ctx context.Context, d time.Duration) error {
	next := time.Now()
	for range d / churnInterval {
		next = next.Add(churnInterval)
		if err := wait.Sleep(ctx, time.Until(next)); err != nil {
			return err
		}
		if err := f.replacePods(ctx); err != nil {
			return err
		}
	}
	return nil
}

func mean(values []float64) float64 { return sum(values) / float64(len(values)) }

func (f *fleet) recordCPU(s report.Scale, metrics report.CPUMetrics, speaker, controller float64) {
	f.record(metrics.Speaker.At(s), speaker)
	f.record(metrics.Controller.At(s), controller)
}

// cpuUsage is the average usage during a window, in millicores.
type cpuUsage struct {
	// speaker is the mean of all speakers. controller is that of the busiest replica, which is the leader.
	speaker, controller float64
	window              time.Duration
}

// measureCPU returns the usage while activity runs.
func (f *fleet) measureCPU(activity func() error) (cpuUsage, error) {
	speakers := f.startCPUMeter("speaker")
	controllers := f.startCPUMeter("controller")
	if err := activity(); err != nil {
		return cpuUsage{}, err
	}
	speakerCPU, speakerErr := speakers.millicores()
	controllerCPU, controllerErr := controllers.millicores()
	if err := errors.Join(speakerErr, controllerErr); err != nil {
		return cpuUsage{}, err
	}
	return cpuUsage{
		speaker:    mean(speakerCPU),
		controller: slices.Max(controllerCPU),
		window:     time.Since(speakers.started),
	}, nil
}

// millisecondsPerEvent divides the CPU time in excess of the idle usage among the events of the window. Noise can make
// the excess negative.
func (u cpuUsage) millisecondsPerEvent(idle cpuUsage, events int) (speaker, controller float64) {
	secondsPerEvent := u.window.Seconds() / float64(events)
	speaker = (u.speaker - idle.speaker) * secondsPerEvent
	controller = (u.controller - idle.controller) * secondsPerEvent
	return speaker, controller
}
