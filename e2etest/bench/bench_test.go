// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/frames"
)

func TestSelection(t *testing.T) {
	t.Parallel()
	o := Options{
		Benchmarks: []string{"everyday", "large-cluster", "node-hang"},
		Setups:     []report.Setup{report.MetalLB, report.Fast},
	}
	var got []string
	for _, g := range o.selectedGroups() {
		for _, b := range g.benchmarks {
			got = append(got, fmt.Sprint(b.name, g.setups))
		}
	}
	if diff := cmp.Diff([]string{"node-hang[fast metallb]", "everyday[metallb]"}, got); diff != "" {
		t.Errorf("selected benchmarks (-want +got):\n%s", diff)
	}
	for _, g := range (Options{}).selectedGroups() {
		if g.optional {
			t.Errorf("%s is optional, but runs by default", g.benchmarks[0].name)
		}
	}
}

func TestFleetOnlyGrows(t *testing.T) {
	t.Parallel()
	o := Options{Benchmarks: []string{"overload", "growth"}, Services: []int{10000, 4000}}
	var got []string
	for _, b := range o.selectedGroups()[0].benchmarks {
		got = append(got, fmt.Sprintf("%s %s %d", b.name, b.scale.Mode, b.scale.Services))
	}
	want := []string{
		"growth BGP 4000", "growth L2 4000", "overload L2 4000",
		"growth BGP 10000", "growth L2 10000", "overload L2 10000",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("steps (-want +got):\n%s", diff)
	}
}

func TestSelectionByMode(t *testing.T) {
	t.Parallel()
	o := Options{Benchmarks: []string{"growth"}, Services: []int{100, 10000}, Mode: report.L2}
	var got []report.Scale
	for _, b := range o.selectedGroups()[0].benchmarks {
		got = append(got, b.scale)
	}
	want := []report.Scale{{Mode: report.L2, Services: 100}, {Mode: report.L2, Services: 10000}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("steps (-want +got):\n%s", diff)
	}
}

func TestEventCostExcludesIdleUsage(t *testing.T) {
	t.Parallel()
	idle := cpuUsage{speaker: 10, controller: 4, window: time.Minute}
	busy := cpuUsage{speaker: 25, controller: 3, window: 20 * time.Second}
	if speaker, controller := busy.millisecondsPerEvent(idle, 10); speaker != 30 || controller != -2 {
		t.Errorf("got %v ms for a speaker and %v ms for the controller, want 30 and -2", speaker, controller)
	}
}

func TestLowerQuartileIgnoresDisturbedWindows(t *testing.T) {
	t.Parallel()
	if got := lowerQuartile([]float64{150, 12, 90, 11, 140}); got != 12 {
		t.Errorf("got %v, want 12", got)
	}
}

func TestDisruption(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.1")
	first := frames.MAC{1}
	second := frames.MAC{2}
	known := owners{vip: first}
	var got disruption
	// Neither a gap nor a second answer is a move, and a move counts only once.
	for _, macs := range [][]frames.MAC{{first}, nil, {first}, {second, first}, nil, {second}, {second}, {first}} {
		got.add(known, map[netip.Addr][]frames.MAC{vip: macs})
	}
	if want := (disruption{requests: 8, unanswered: 2, moves: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestInvalidSelection(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]Options{
		`unknown benchmark "idel"`: {Benchmarks: []string{"idle", "idel"}},
		`unknown setup "slow"`:     {Setups: []report.Setup{"slow"}},
		"step with 100 Services":   {Benchmarks: []string{"overload"}, Services: []int{100, 4000}},
		`step in mode "BGP"`:       {Benchmarks: []string{"overload"}, Mode: report.BGP},
		"do not support":           {Benchmarks: []string{"large-cluster"}, Setups: []report.Setup{report.Fast}},
	} {
		if err := o.validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %s", err, want)
		}
	}
}

func TestGroupContinuesAfterFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := group{benchmarks: []benchmark{{name: "first"}, {name: "second"}}}
		g.lab.Nodes = -1 // The lab refuses to start.
		r := &runner{opts: Options{Log: io.Discard}}
		r.runGroup(t.Context(), g, report.Default)
		if len(r.failures) != 2 {
			t.Errorf("got failures %v, want one for each benchmark", r.failures)
		}
	})
}

func TestProcessUsage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"status":           {Data: []byte("VmHWM:\t   60000 kB\nVmRSS:\t   50000 kB\nThreads:\t2\n")},
		"task/7/schedstat": {Data: []byte("1500000000 99 3\n")},
		"task/8/schedstat": {Data: []byte("500000000 99 3\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := process(dir).residentMB(); err != nil || got != 51.2 {
		t.Errorf("got %v MB and error %v, want 51.2 MB", got, err)
	}
	if got := process(dir).cpuTime(); got != 2*time.Second {
		t.Errorf("got a CPU time of %v, want 2s", got)
	}
	if _, err := process(t.TempDir()).residentMB(); err == nil {
		t.Error("got no error for a process that has exited")
	}
}
