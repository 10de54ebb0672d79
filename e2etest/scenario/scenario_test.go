// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/need"
)

var (
	breakFlag     = flag.Bool("break", false, "stop at the end of every scenario until the operator goes on")
	breakFailure  = flag.Bool("break-on-failure", false, "stop when a scenario fails until the operator goes on")
	all           = flag.Bool("all", false, "also run the scenarios of make test-all, such as the migrations")
	slots         = flag.Int("slots", 7, "how many labs run at the same time")
	printCommands = flag.Bool("commands", false, "print the commands of the scenarios, and run none (go test shows what is printed only with -v)")
)

func TestScenarios(t *testing.T) {
	if *printCommands {
		t.Skip("only the commands were asked for")
	}
	need.Lab(t)
	t.Setenv("GOMAXPROCS", "1") // for the hundred programs of the labs: threads that look for work cost a tenth of the time
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	artefacts := os.Getenv("HERALD_ARTEFACTS")
	if artefacts == "" {
		artefacts = filepath.Join(os.TempDir(), "herald-scenarios")
	}
	o := Options{Root: root, Artefacts: artefacts, All: *all, Break: *breakFlag, BreakOnFailure: *breakFailure}
	scenarios, err := Load(filepath.Join(root, "e2etest", "scenarios"))
	if err != nil {
		t.Fatal(err)
	}
	play := func(slot *Slot, sc Scenario) {
		t.Run(sc.Name, func(t *testing.T) {
			o := o
			o.Trace = t.Output()
			result := o.Play(t.Context(), slot, sc)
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
	var work []Chain
	for _, c := range scenarios {
		if len(c) == 1 && c[0].OnlyAll && !*all { // Each would plan labs for it
			play(&Slot{}, c[0])
		} else {
			work = append(work, c)
		}
	}
	Each(work, *slots, play)
}

func TestCommands(t *testing.T) {
	t.Parallel()
	for name, c := range commands() {
		if c.help == "" || c.run == nil {
			t.Errorf("command %s has no help or does nothing", name)
		}
	}
	if *printCommands {
		Commands(os.Stdout)
	}
}
