// SPDX-License-Identifier: Apache-2.0

// Package report stores benchmark results, and renders the published tables and chart from them.
package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Setup is a load balancer with its configuration. Each has a column in the tables.
type Setup string

// The setups that are compared.
const (
	Default Setup = "default"
	Fast    Setup = "fast"
	// MetalLB runs in native mode, and FRRK8s is MetalLB in its default mode. They differ only in how they speak BGP.
	MetalLB Setup = "metallb"
	FRRK8s  Setup = "metallb-frr-k8s"
)

// Setups returns all setups in column order.
func Setups() []Setup { return []Setup{Default, Fast, MetalLB, FRRK8s} }

// L2Setups returns the setups that are measured in L2 mode.
func L2Setups() []Setup { return []Setup{Default, Fast, MetalLB} }

const metalLBTitle = "MetalLB 0.16"

// mode returns MetalLB's mode, or "" for Herald.
func (s Setup) mode() string { return map[Setup]string{MetalLB: "native", FRRK8s: "FRR-K8s"}[s] }

func (s Setup) title() string {
	if s.mode() != "" {
		return metalLBTitle + ", " + s.mode()
	}
	return map[Setup]string{Default: "Herald", Fast: "Herald, fast failover"}[s]
}

// Metric is a measured quantity. Its name ends with the unit.
type Metric string

// The published metrics. docs/benchmarks.md defines them.
const (
	NodeFailure        Metric = "node_failure_seconds"
	NodeHang           Metric = "node_hang_seconds"
	PodFailure         Metric = "pod_failure_seconds"
	L2Rollout          Metric = "l2_rollout_broken_connections"
	BGPNodeAdded       Metric = "bgp_node_added_broken_connections"
	BGPRollout         Metric = "bgp_rollout_broken_connections"
	BGPGracefulRollout Metric = "bgp_graceful_rollout_broken_connections"
	BGPNodeCPU         Metric = "bgp_node_cpu_millicores"
	BGPNodeMemory      Metric = "bgp_node_memory_megabytes"
	BGPNodeProcesses   Metric = "bgp_node_processes"
	BGPNodeFailure     Metric = "bgp_node_failure_seconds"
	BGPPodFailure      Metric = "bgp_pod_failure_seconds"
	BFDFailure         Metric = "bfd_failure_seconds"
	BFDRecovery        Metric = "bfd_recovery_seconds"
	SpeakerCPU         Metric = "speaker_cpu_millicores"
	SpeakerMemory      Metric = "speaker_memory_megabytes"
	ControllerCPU      Metric = "controller_cpu_millicores"
	ControllerMemory   Metric = "controller_memory_megabytes"
	ColdStart          Metric = "cold_start_seconds"
	ColdStartOwners    Metric = "cold_start_owner_nodes"
	speakerTime        Metric = "speaker_cpu_milliseconds"
	controllerTime     Metric = "controller_cpu_milliseconds"
)

// Run identifies an invocation of the benchmarks.
type Run struct {
	Commit string `json:"commit"`
	Date   string `json:"date"`
	Host   string `json:"host"`
}

// Result holds the samples of one metric for one setup.
type Result struct {
	Metric  Metric    `json:"metric"`
	Setup   Setup     `json:"setup"`
	Samples []float64 `json:"samples"`
	// TimedOut means that the sample is the time limit, and the real value is higher.
	TimedOut bool `json:"timedOut,omitempty"`
	Run
}

func (r Result) median() float64 {
	sorted := slices.Sorted(slices.Values(r.Samples))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// Results holds at most one Result for each metric and setup.
type Results []Result

func (rs Results) find(metric Metric, setup Setup) (Result, bool) {
	for _, r := range rs {
		if r.Metric == metric && r.Setup == setup {
			return r, true
		}
	}
	return Result{}, false
}

func load(root string) (Results, error) {
	data, err := os.ReadFile(filepath.Join(root, resultsFile))
	if err != nil {
		return nil, err
	}
	var results Results
	if err := json.Unmarshal(data, &results); err != nil {
		return nil, fmt.Errorf("parse %s: %w", resultsFile, err)
	}
	return results, nil
}

// Save adds results to the data file in the source tree at root. They replace stored results of the same metric and
// setup, and all others are kept.
func Save(root string, results Results) error {
	stored, err := load(root)
	if err != nil {
		return err
	}
	merged := slices.Clone(results)
	for _, r := range stored {
		if _, replaced := results.find(r.Metric, r.Setup); !replaced {
			merged = append(merged, r)
		}
	}
	slices.SortFunc(merged, func(a, b Result) int {
		return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Setup, b.Setup))
	})
	data, err := json.MarshalIndent(merged, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", resultsFile, err)
	}
	return os.WriteFile(filepath.Join(root, resultsFile), append(data, '\n'), 0o644)
}
