// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/monitoring"
)

func monitoringCommands() map[string]command {
	return map[string]command{
		"metrics": {
			usage: "POD",
			help: "Print the metrics of one of Herald's Pods, scraped with a token. While the API server is " +
				"unreachable, use NODE curl http://localhost:9120/metrics, which needs none.",
			run: metrics,
		},
		"prometheus": {
			usage: "[VALUES-FILE...]",
			help: "Start Prometheus with the PodMonitors, alerts and dashboard that the chart renders for the values " +
				"in the monitoring guide, and those in the files. Alerts fire without their usual delay.",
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

func metrics(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 1 {
		return "", fmt.Errorf("want one Pod, got %q", args)
	}
	pod, err := s.cluster.Kube.CoreV1().Pods(s.cluster.Topology.Namespace).Get(ctx, args[0], metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	return s.cluster.Metrics(ctx, pod)
}

func startPrometheus(_ context.Context, s *session, args []string) (_ string, err error) {
	if s.prometheus != nil {
		return "", errors.New("a scenario can start only one Prometheus")
	}
	options := monitoring.Options{Root: s.opts.Root, Dir: s.dir}
	for _, file := range args {
		options.Values = append(options.Values, s.script.MkAbs(file))
	}
	s.prometheus, err = monitoring.Start(s.ctx, s.lab, options)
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
