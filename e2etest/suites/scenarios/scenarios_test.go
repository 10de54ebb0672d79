// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package scenarios_test runs the scripts in this directory, each against a lab.
package scenarios_test

import (
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/internal/script"
)

// labsPerCPU keeps the CPUs busy. With more, the API servers answer so slowly that requests time out.
const labsPerCPU = 2

var (
	breakFlag     = flag.Bool("break", false, "stop at the end of every scenario until you press Enter")
	breakFailure  = flag.Bool("break-on-failure", false, "stop when a scenario fails until you press Enter")
	all           = flag.Bool("all", false, "also run the scenarios of make test-all, such as the migrations")
	k3s           = flag.Bool("k3s", false, "configure every lab like k3s, as make test-k3s does")
	maxLabs       = flag.Int("labs", min(labsPerCPU*runtime.NumCPU(), 6), "how many labs run at the same time")
	printCommands = flag.Bool("commands", false,
		"print the commands of the scenarios, and run none (go test shows what is printed only with -v)")
)

func TestScenarios(t *testing.T) {
	if *printCommands {
		script.Commands(os.Stdout)
		t.Skip("-commands only lists the commands")
	}
	labtest.Require(t)
	// The labs' hundred processes inherit this. Their spinning threads would waste a tenth of the CPU time.
	t.Setenv("GOMAXPROCS", "1")
	root := repo.Path()
	artifacts := os.Getenv("HERALD_ARTIFACTS")
	if artifacts == "" {
		artifacts = filepath.Join(os.TempDir(), "herald-scenarios")
	}
	o := script.Options{Root: root, Artifacts: artifacts, All: *all, K3s: *k3s, Break: *breakFlag, BreakOnFailure: *breakFailure}
	scenarios, err := script.Load(filepath.Join(root, "e2etest", "suites", "scenarios"))
	if err != nil {
		t.Fatal(err)
	}
	run := func(shared *script.SharedLab, sc script.Scenario) {
		t.Run(sc.Name, func(t *testing.T) {
			o := o
			o.Trace = t.Output()
			result := o.Run(t.Context(), shared, sc)
			for _, note := range result.Notes {
				t.Log(note)
			}
			switch {
			case result.Failed:
				t.Error(result.Log)
			case result.Skipped:
				why, _, _ := strings.Cut(result.Log, "\n")
				t.Skip(why)
			}
		})
	}
	script.Each(scenarios, *maxLabs, run)
}
