// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	resultsFile    = "e2etest/bench/results.json"
	chartFile      = "docs/benchmarks.svg"
	readmeFile     = "README.md"
	benchmarksFile = "docs/benchmarks.md"
)

// Files returns the paths that Save and Render write, relative to the source tree.
func Files() []string { return []string{resultsFile, chartFile, readmeFile, benchmarksFile} }

// Render updates the tables and the chart from the data file in the source tree at root.
func Render(root string) error {
	files, err := renderFiles(root)
	if err != nil {
		return err
	}
	for path, text := range files {
		if err := os.WriteFile(filepath.Join(root, path), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// renderFiles returns the up-to-date content of the pages and the chart, by path.
func renderFiles(root string) (map[string]string, error) {
	rs, err := load(root)
	if err != nil {
		return nil, err
	}
	pages := map[string]map[string]string{
		readmeFile: {
			"summary": rs.summary(NodeFailure, PodFailure, NodeHang, BGPNodeFailure, L2Rollout, BGPRollout,
				BGPGracefulRollout, BGPNodeMemory, SpeakerCPU, ControllerCPU, ControllerMemory, newServiceCost()),
		},
		benchmarksFile: {
			"hosts":       rs.hosts(),
			"failover":    rs.details(L2Setups(), NodeFailure, PodFailure, NodeHang),
			"connections": rs.details(Setups(), L2Rollout, BGPRollout, BGPGracefulRollout, BGPNodeAdded),
			"bgp": rs.details(Setups(), BGPNodeFailure, BGPPodFailure, BFDFailure, BFDRecovery,
				BGPNodeCPU, BGPNodeMemory, BGPNodeProcesses),
			"idle":       rs.details(L2Setups(), SpeakerCPU, SpeakerMemory, ControllerCPU, ControllerMemory),
			"cold-start": rs.details(L2Setups(), ColdStart, ColdStartOwners),

			"growth":         rs.growthTable(L2) + "\n" + rs.growthTable(BGP),
			"sizing":         rs.cpuTable(SizingScales(), IdleCPU(), BusyCPU()),
			"overload-early": rs.overloadTable(EarlyMoves, EarlyUnanswered),
			"overload-late":  rs.overloadTable(LateMoves, LateUnanswered),
			"heraldctl":      rs.commandTable(L2) + "\n" + rs.commandTable(BGP),
			"requests":       rs.requestTable(),
		},
	}
	files := map[string]string{chartFile: rs.chart()}
	for path, sections := range pages {
		page, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		if files[path], err = replaceSections(string(page), sections); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return files, nil
}

// replaceSections replaces the text between the markers of each named section.
func replaceSections(page string, sections map[string]string) (string, error) {
	for name, text := range sections {
		begin := "<!-- make bench: " + name + " -->"
		end := "<!-- /make bench: " + name + " -->"
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			return "", fmt.Errorf("the %s section is missing: add %s and %s", name, begin, end)
		}
		page = before + begin + "\n\n" + text + "\n" + end + after
	}
	return page, nil
}
