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
	idle := &series{event: event{name: "idle", samples: f.opts.Size.BaselineSamples}}
	var small, large []*series
	if slices.Contains(report.GrowthScales(), s) {
		for _, e := range f.events() {
			if e.plansAll {
				large = append(large, &series{event: e})
			} else {
				small = append(small, &series{event: e})
			}
		}
	}
	// The large events come last, because the runtime takes a while to clean up after them.
	if err := f.measureInTurns(ctx, s, append([]*series{idle}, small...)); err != nil {
		return err
	}
	if err := f.measureInTurns(ctx, s, large); err != nil {
		return err
	}
	baseline := f.recordIdle(s, idle)
	for _, measured := range slices.Concat(small, large) {
		f.recordEvent(s, measured, baseline)
	}
	if slices.Contains(report.SizingScales(), s) && f.opts.Events.MatchString(busyName) {
		return f.measureBusy(ctx, s)
	}
	return nil
}

// A series is the usage in the windows of one event.
type series struct {
	event
	windows []cpuUsage
}

// measureInTurns gives each series a window in turn, until all have their samples. A drift of the host's speed or of
// the idle usage thus affects them alike.
func (f *fleet) measureInTurns(ctx context.Context, s report.Scale, all []*series) error {
	for round, pending := 0, all; len(pending) > 0; round++ {
		for _, e := range pending {
			profile := fmt.Sprintf("growth-%s-%d-%s-%d", s.Mode, s.Services, e.name, round)
			awaitProfiles := f.startProfiles(ctx, profile, f.nodes, sampleWindow)
			usage, err := f.measureCPU(func() error { return e.fillWindow(ctx) })
			awaitProfiles()
			if err != nil {
				return err
			}
			e.windows = append(e.windows, usage)
		}
		pending = slices.DeleteFunc(slices.Clone(pending), func(e *series) bool { return len(e.windows) == e.samples })
	}
	return nil
}

// recordIdle records the mean usage of the idle windows, and returns that of an undisturbed one as a baseline.
func (f *fleet) recordIdle(s report.Scale, idle *series) (baseline cpuUsage) {
	var speaker, controller []float64
	for _, w := range idle.windows {
		speaker = append(speaker, w.speaker)
		controller = append(controller, w.controller)
	}
	f.logf("idle millicores in each window: speaker %.2f, controller %.2f", speaker, controller)
	f.recordCPU(s, report.IdleCPU(), mean(speaker), mean(controller))
	return cpuUsage{speaker: lowerQuartile(speaker), controller: lowerQuartile(controller)}
}

// recordEvent records the CPU time that an event adds to the baseline.
func (f *fleet) recordEvent(s report.Scale, e *series, baseline cpuUsage) {
	speaker := make([]float64, len(e.windows))
	controller := make([]float64, len(e.windows))
	for i, w := range e.windows {
		speaker[i], controller[i] = w.millisecondsPerEvent(baseline, e.perWindow)
	}
	f.logf("%s, ms in each window: speaker %.1f, controller %.1f", e.name, speaker, controller)
	summary := lowerQuartile
	if e.plansAll {
		summary = mean // the event itself causes garbage collections, so they must count
	}
	f.recordCPU(s, e.metrics, summary(speaker), summary(controller))
}

// lowerQuartile returns the second lowest of five values, or the lowest of three. It finds a window without periodic
// work, such as the garbage collection that Go starts every two minutes. That costs ten times as much as an event, and
// with three speakers, it can fall into most windows of a series.
func lowerQuartile(values []float64) float64 {
	return slices.Sorted(slices.Values(values))[(len(values)-1)/4]
}

// fillWindow causes the event at even intervals for a sampleWindow.
func (e event) fillWindow(ctx context.Context) error {
	if e.perWindow == 0 {
		return wait.Sleep(ctx, sampleWindow)
	}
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

// measureBusy records the CPU usage from which docs/benchmarks.md#cpu-requests derives the CPU requests.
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
