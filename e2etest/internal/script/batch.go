// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/heraldlb/herald/e2etest/lab"
)

// maxBatchSize is how many scenarios may take turns in one lab. A new lab costs as much CPU time as three resets of
// an old one, so batches are large; the limit keeps one of them from running long after all others have ended.
const maxBatchSize = 8

// Scenario is a scenario file and the lab that it asks for.
type Scenario struct {
	// Name is the file name without its extension. It is also the name of the scenario's namespace.
	Name string
	// File is the path of the txtar archive.
	File string

	spec labSpec
}

// Load reads the scenarios of a directory: the files named *.txtar. It fails if there is none, or if the lab command
// of one is invalid.
func Load(dir string) ([]Scenario, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("no scenarios in %s", dir)
	}
	var all []Scenario
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		_, rest, _ := strings.Cut(string(text), "\nlab ")
		args, _, _ := strings.Cut(rest, "\n")
		spec, err := parseLab(strings.Fields(args))
		if err != nil {
			return nil, fmt.Errorf("%s: lab: %w", file, err)
		}
		all = append(all, Scenario{Name: strings.TrimSuffix(filepath.Base(file), ".txtar"), File: file, spec: spec})
	}
	return all, nil
}

// Each calls run once for each scenario. Up to maxLabs scenarios run at the same time, each in a lab of its own.
// Strict scenarios run last, and alone. All labs have ended when Each returns.
func Each(all []Scenario, maxLabs int, run func(*SharedLab, Scenario)) {
	var relaxed, strict []Scenario
	for _, sc := range all {
		if sc.spec.strict {
			strict = append(strict, sc)
		} else {
			relaxed = append(relaxed, sc)
		}
	}
	runBatches(batches(relaxed), maxLabs, run)
	runBatches(batches(strict), 1, run)
}

// runBatches runs the scenarios of each batch one after the other in one lab, and up to maxLabs batches at once.
func runBatches(all [][]Scenario, maxLabs int, run func(*SharedLab, Scenario)) {
	running := make(chan struct{}, maxLabs)
	var wg sync.WaitGroup
	for _, batch := range all {
		running <- struct{}{}
		wg.Go(func() {
			defer func() { <-running }()
			shared := &SharedLab{}
			defer shared.Close()
			for _, sc := range batch {
				run(shared, sc)
			}
		})
	}
	wg.Wait()
}

// batches groups the scenarios that can share a lab. The largest batch comes first.
func batches(all []Scenario) [][]Scenario {
	var result [][]Scenario
	open := map[lab.Cluster]int{} // for each kind of cluster, the index of its latest batch
	for _, sc := range all {
		if !sc.spec.shareable() {
			result = append(result, []Scenario{sc})
			continue
		}
		cluster := sc.spec.Cluster()
		i, found := open[cluster]
		if !found || len(result[i]) == maxBatchSize {
			i = len(result)
			open[cluster] = i
			result = append(result, nil)
		}
		result[i] = append(result[i], sc)
	}
	slices.SortStableFunc(result, func(a, b []Scenario) int { return len(b) - len(a) })
	return result
}
