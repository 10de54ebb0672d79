// SPDX-License-Identifier: Apache-2.0

package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestPagesMatchResults(t *testing.T) {
	t.Parallel()
	const root = "../../.."
	files, err := renderFiles(root)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		got, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, string(got)); diff != "" {
			t.Errorf("%s is out of date; run make bin/bench && bin/bench --render (-want +got):\n%s", path, diff)
		}
	}
}

func TestSaveKeepsOtherResults(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	path := filepath.Join(root, resultsFile)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("[]"), 0o644); err != nil {
		t.Fatal(err)
	}
	stale := Result{Metric: NodeFailure, Setup: Default, Samples: []float64{1}, Run: Run{Commit: "old"}}
	otherSetup := Result{Metric: NodeFailure, Setup: Fast, Samples: []float64{2}, Run: Run{Commit: "old"}}
	otherMetric := Result{Metric: NodeHang, Setup: Default, Samples: []float64{3}, Run: Run{Commit: "old"}}
	fresh := Result{Metric: NodeFailure, Setup: Default, Samples: []float64{4}, Run: Run{Commit: "new"}}
	for _, results := range []Results{{otherMetric, otherSetup, stale}, {fresh}} {
		if err := Save(root, results); err != nil {
			t.Fatal(err)
		}
	}
	got, err := load(root)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(Results{fresh, otherSetup, otherMetric}, got); diff != "" {
		t.Errorf("stored results (-want +got):\n%s", diff)
	}
}

func TestFigureWithRange(t *testing.T) {
	t.Parallel()
	for want, r := range map[string]Result{
		"not measured":            {},
		"0 of 12":                 {Metric: L2Rollout, Samples: []float64{0}},
		"2.2 s (2.0 to 9.0, n=3)": {Metric: NodeFailure, Samples: []float64{9, 2, 2.24}},
		"51 MB (50 to 52, n=2)":   {Metric: SpeakerMemory, Samples: []float64{50, 52}},
		"0.3 s (n=2)":             {Metric: NodeFailure, Samples: []float64{0.29, 0.31}},
		"over 90 s":               {Metric: ColdStart, Samples: []float64{90}, TimedOut: true},
	} {
		if got := r.figureWithRange(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestScaleTables(t *testing.T) {
	t.Parallel()
	sizing := SizingScales()[1]
	overload := OverloadScales()[0]
	rs := Results{
		{Metric: BusyCPU().Speaker.At(sizing), Setup: Default, Samples: []float64{12}},
		{Metric: BusyCPU().Controller.At(sizing), Setup: Default, Samples: []float64{51}},
		{Metric: LateMoves.After(Stall).At(overload), Setup: MetalLB, Samples: []float64{3}},
		{Metric: LateUnanswered.After(Stall).At(overload), Setup: MetalLB, Samples: []float64{12.34}},
	}
	tables := rs.cpuTable(SizingScales(), BusyCPU()) + rs.requestTable() + rs.overloadTable(LateMoves, LateUnanswered)
	for _, want := range []string{
		"| L2, 10,000 Services: busy, in millicores | 12.0 / 51.0 | not measured |",
		"| 1,000 | not measured | not measured |",
		"| 10,000 | `100m` | `150m` |",
		"| 4,000 VIPs, 50 millicores: a speaker stalls | not measured | 3 moves / 12.3% |",
	} {
		if !strings.Contains(tables, want) {
			t.Errorf("the row %s is missing from:\n%s", want, tables)
		}
	}
}

func TestGrowthTable(t *testing.T) {
	t.Parallel()
	s := Scale{Mode: BGP, Services: 4000}
	rs := Results{
		{Metric: PodMoved().Speaker.At(s), Setup: Default, Samples: []float64{4, 120, 5}},
		{Metric: PodMoved().Controller.At(s), Setup: Default, Samples: []float64{-0.4, 0.3, -0.2}},
		{Metric: PodMoved().Speaker.At(s), Setup: MetalLB, Samples: []float64{14}},
		{Metric: PodMoved().Controller.At(s), Setup: MetalLB, Samples: []float64{3}},
	}
	const want = `| **Herald**: a Pod is replaced | not measured | not measured | not measured |
| **Herald**: a Pod moves | not measured | 5.0 ms / 0.0 ms | not measured |
| MetalLB 0.16, native | not measured | 14.0 ms / 3.0 ms | not measured |`
	if table := rs.growthTable(BGP); !strings.Contains(table, want) {
		t.Errorf("the rows\n%s\nare missing from:\n%s", want, table)
	}
}

func TestCommandTable(t *testing.T) {
	t.Parallel()
	cpu, memory := Command{Line: "dump"}.Metrics(BGP, ClusterSizes()[1], Live)
	rs := Results{
		{Metric: cpu, Setup: Default, Samples: []float64{1.234}},
		{Metric: memory, Setup: Default, Samples: []float64{170.2}},
	}
	const want = "| `dump` | not measured | - | 1.23 s / 170 MB | - |"
	if table := rs.commandTable(BGP); !strings.Contains(table, want) {
		t.Errorf("the row %s is missing from:\n%s", want, table)
	}
}

func TestMissingMarker(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"", "<!-- make bench: idle -->", "<!-- /make bench: idle -->"} {
		if _, err := replaceSections(page, map[string]string{"idle": "table"}); err == nil {
			t.Errorf("page %q was accepted", page)
		}
	}
}
