// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/heraldlb/herald/e2etest/internal/monitoring"
)

func monitoringCommands() map[string]command {
	return map[string]command{
		"prometheus": {
			usage: "VALUES-FILE",
			help: "Start Prometheus with the PodMonitors, alerts and dashboard that the chart renders for these " +
				"values. Alerts fire without their usual delay.",
			run: startPrometheus,
		},
		"signals": {
			usage: "",
			help: "Update the scrape targets, and print the firing alerts and the dashboard's red tiles, sorted: " +
				"alerts [A, B] red [C].",
			run: signals,
		},
		"panel": {
			usage: "TYPE TITLE",
			help: "Print what a dashboard panel shows: the rows of a table, or the legend of a timeseries. " +
				"For an empty panel, print its placeholder text.",
			run: panel,
		},
	}
}

var errNoPrometheus = errors.New("run the prometheus command first")

func startPrometheus(_ context.Context, s *session, args []string) (_ string, err error) {
	if len(args) != 1 {
		return "", fmt.Errorf("want a values file, got %q", args)
	}
	if s.prometheus != nil {
		return "", errors.New("a scenario can start only one Prometheus")
	}
	s.prometheus, err = monitoring.Start(s.ctx, s.lab, monitoring.Options{
		Root:   s.opts.Root,
		Values: s.script.MkAbs(args[0]),
		Dir:    s.dir,
	})
	return "", err
}

func signals(ctx context.Context, s *session, _ []string) (string, error) {
	if s.prometheus == nil {
		return "", errNoPrometheus
	}
	if err := s.prometheus.Discover(ctx, s.cluster.Kube); err != nil {
		return "", err
	}
	alerts, err := s.prometheus.FiringAlerts(ctx)
	if err != nil {
		return "", err
	}
	tiles, err := s.prometheus.RedTiles(ctx)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("alerts [%s] red [%s]\n", strings.Join(alerts, ", "), strings.Join(tiles, ", ")), nil
}

func panel(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 {
		return "", fmt.Errorf("want a panel type and a title, got %q", args)
	}
	if s.prometheus == nil {
		return "", errNoPrometheus
	}
	lines, err := s.prometheus.Panel(ctx, args[0], args[1])
	return strings.Join(lines, "\n") + "\n", err
}
