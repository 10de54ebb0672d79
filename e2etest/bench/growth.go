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
	// announcementInterval separates events that change an announcement. It outlasts the conflict probe, and the
	// delayed status updates and saves that follow, which two events would otherwise share.
	announcementInterval = 8 * time.Second
	// eventTail extends the measurement after the last event, to include delayed announcements and status updates.
	eventTail = 5 * time.Second
)

// An event is a change to the cluster whose cost is measured.
type event struct {
	// name is part of the file names of profiles.
	name    string
	metrics report.CPUMetrics
	count   int
	// interval is long enough to keep a load balancer from handling several events in one batch.
	interval time.Duration
	cause    func(context.Context) error
	// awaitEffect, if set, keeps a load balancer that ignores the event from looking cheap.
	awaitEffect func(context.Context) error
}

func (f *fleet) events() []event {
	size := f.opts.Size
	return []event{
		{
			name: "pod-replaced", metrics: report.PodReplaced(),
			count: size.PodReplacements, interval: 500 * time.Millisecond,
			cause: f.replacePods,
		},
		{
			name: "pod-moved", metrics: report.PodMoved(),
			count: size.AnnouncementChanges, interval: announcementInterval,
			cause: f.movePod, awaitEffect: f.awaitLocalService,
		},
		{
			name: "service-added", metrics: report.ServiceAdded(),
			count: size.AnnouncementChanges, interval: announcementInterval,
			cause: f.addService, awaitEffect: f.awaitNewest,
		},
	}
}

func (f *fleet) replacePods(ctx context.Context) error { return f.runPodsOn(ctx, f.localNodes) }

// movePod replaces the Pod of localService with one on the next node.
func (f *fleet) movePod(ctx context.Context) error {
	current := slices.Index(f.nodes, f.localNodes[0])
	next := f.nodes[(current+1)%len(f.nodes)]
	return f.runPodsOn(ctx, []hollowNode{next})
}

func (f *fleet) addService(ctx context.Context) error { return f.addServices(ctx, 1) }

// awaitNewest waits until the newest Service is announced.
func (f *fleet) awaitNewest(ctx context.Context) error {
	return f.awaitAnnounced(ctx, f.nodes, f.vips[len(f.vips)-1])
}

// measureEvents records the idle CPU usage, and the CPU time that each kind of event adds to it.
func (f *fleet) measureEvents(ctx context.Context, s report.Scale) error {
	idle, err := f.measureIdle(ctx, s)
	if err != nil {
		return err
	}
	for _, e := range f.events() {
		name := fmt.Sprintf("growth-%s-%d-%s", s.Mode, s.Services, e.name)
		awaitProfiles := f.startProfiles(ctx, name, f.nodes, time.Duration(e.count)*e.interval)
		busy, err := f.measureCPU(func() error { return e.repeat(ctx) })
		awaitProfiles()
		if err != nil {
			return err
		}
		speaker, controller := busy.millisecondsPerEvent(idle, e.count)
		f.recordCPU(s, e.metrics, speaker, controller)
	}
	return nil
}

// repeat causes the event e.count times, and then waits for eventTail.
func (e event) repeat(ctx context.Context) error {
	for range e.count {
		if err := e.cause(ctx); err != nil {
			return err
		}
		// Sleeping first usually leaves a single check, whose ARP requests add next to nothing to the cost.
		if err := wait.Sleep(ctx, e.interval); err != nil {
			return err
		}
		if e.awaitEffect == nil {
			continue
		}
		if err := e.awaitEffect(ctx); err != nil {
			return err
		}
	}
	return wait.Sleep(ctx, eventTail)
}

// measureSizing records the idle and busy CPU usage, from which docs/benchmarks.md#large-clusters derives the CPU
// requests.
func (f *fleet) measureSizing(ctx context.Context, s report.Scale) error {
	if _, err := f.measureIdle(ctx, s); err != nil {
		return err
	}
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

// keepBusy mixes all three kinds of events for the usage window.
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

// measureIdle records the mean usage of several rounds, and returns the median as a baseline. Go collects garbage every
// two minutes even in an idle process, and a baseline that included a collection would make events look free.
func (f *fleet) measureIdle(ctx context.Context, s report.Scale) (cpuUsage, error) {
	var speaker, controller []float64
	for range f.opts.Size.UsageWindow / usageRound {
		idle, err := f.measureCPU(func() error { return wait.Sleep(ctx, usageRound) })
		if err != nil {
			return cpuUsage{}, err
		}
		speaker = append(speaker, idle.speaker)
		controller = append(controller, idle.controller)
	}
	f.recordCPU(s, report.IdleCPU(), mean(speaker), mean(controller))
	return cpuUsage{speaker: report.Median(speaker), controller: report.Median(controller), window: usageRound}, nil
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
// the excess negative, which counts as zero.
func (u cpuUsage) millisecondsPerEvent(idle cpuUsage, events int) (speaker, controller float64) {
	secondsPerEvent := u.window.Seconds() / float64(events)
	speaker = max(0, u.speaker-idle.speaker) * secondsPerEvent
	controller = max(0, u.controller-idle.controller) * secondsPerEvent
	return speaker, controller
}
