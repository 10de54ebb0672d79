// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestTable(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	missed, err := Table(&out, []Result{
		{"alloc_burst_ratio_1000", 1.0449, "ratio"},
		{"controller_rss_mb_1000", 61.25, "MB"},
		{"l2_cable_cut_client_p50_ms", 843.4, "ms"},
		{"idle_writes_per_minute", 0, "writes/min"},
	}, Targets())
	if err != nil || missed != 1 {
		t.Errorf("%d missed, error %v; want 1", missed, err)
	}
	want := `NAME                        VALUE  UNIT        TARGET       
alloc_burst_ratio_1000      1.045  ratio       at most 1.1  ok
controller_rss_mb_1000      61.25  MB          at most 60   MISSED
l2_cable_cut_client_p50_ms  843    ms                       
idle_writes_per_minute      0      writes/min  at most 0    ok
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("table (-want +got):\n%s", diff)
	}
}

func TestWriteJSON(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	if err := WriteJSON(&out, []Result{{"a", 1.5, "ms"}, {"b", 0, "ratio"}}); err != nil {
		t.Fatal(err)
	}
	want := `{"name":"a","value":1.5,"unit":"ms"}` + "\n" + `{"name":"b","value":0,"unit":"ratio"}` + "\n"
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("JSON lines (-want +got):\n%s", diff)
	}
}

// Every target belongs to something that is measured.
func TestTargets(t *testing.T) {
	t.Parallel()
	var names []string
	for _, g := range groups() {
		names = append(names, g.names...)
	}
	for _, target := range Targets() {
		if !slices.Contains(names, target.Name) {
			t.Errorf("nothing measures %s", target.Name)
		}
	}
}

func TestWants(t *testing.T) {
	t.Parallel()
	count := func(o Options) (n int) {
		for _, g := range groups() {
			if o.wants(g) {
				n++
			}
		}
		return n
	}
	for name, tc := range map[string]struct {
		o    Options
		want int
	}{
		"all":                      {Options{}, 32},
		"by name":                  {Options{Run: regexp.MustCompile("arp_reply")}, 1},
		"by several names":         {Options{Run: regexp.MustCompile("arp_reply|^l2_cable_cut")}, 2},
		"both setups":              {Options{Run: regexp.MustCompile("l2_dead_node")}, 2},
		"only the comparison":      {Options{Run: regexp.MustCompile("events_worse"), NoLabs: true}, 1},
		"another's plans are ours": {Options{Manifests: []string{"x.yaml"}}, 18},
	} {
		if got := count(tc.o); got != tc.want {
			t.Errorf("%s: %d groups, want %d", name, got, tc.want)
		}
	}
}

func TestNsPerOp(t *testing.T) {
	t.Parallel()
	got := nsPerOp(`goos: linux
BenchmarkPlan10k-2   	      20	   5234567 ns/op	 1024 B/op
BenchmarkPlan10k/nodes=10-2   	      20	   6000000.5 ns/op
BenchmarkFill65k-2   	       1	 100000000 ns/op
PASS
`, "Plan10k")
	if diff := cmp.Diff([]float64{5234567, 6000000.5}, got); diff != "" {
		t.Errorf("ns/op (-want +got):\n%s", diff)
	}
}

func TestRSS(t *testing.T) {
	t.Parallel()
	got, err := rss("Name:\tspeaker\nVmHWM:\t   60000 kB\nVmRSS:\t   50000 kB\nThreads:\t9\n")
	if err != nil || got != 51.2 {
		t.Errorf("got %v MB, error %v; want 51.2", got, err)
	}
	if _, err := rss("Name:\tkthreadd\n"); err == nil {
		t.Error("a process without memory must be an error")
	}
}

func TestProgram(t *testing.T) {
	t.Parallel()
	o := Options{
		Images: map[string]string{"quay.io/metallb/controller": "bin/mc", "heraldlb/speaker": "bin/images.tar"},
	}
	for part, want := range map[string]string{"controller": "mc", "speaker": "speaker", "kube-proxy": "kube-proxy"} {
		if got := o.program(part); got != want {
			t.Errorf("the %s is %q, want %q", part, got, want)
		}
	}
}

func TestProcess(t *testing.T) {
	t.Parallel()
	got, err := cpuTime("42 (a (b) c) S 1 42 42 0 -1 4194560 100 0 0 0 150 50 0 0 20 0 1 0 1")
	if err != nil || got != 2*time.Second {
		t.Errorf("got %v, error %v; want 2s", got, err)
	}
	if _, err := cpuTime("42 (x) S 1"); err == nil {
		t.Error("want an error when the times are missing")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "environ"), []byte("A=1\x00HOSTNAME=node1\x00B=2"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := process(dir).host(); got != "node1" {
		t.Errorf("host %q, want node1", got)
	}
}

// The changes of the ECMP group are as the README says.
func TestECMPChanges(t *testing.T) {
	t.Parallel()
	changes := (&routed{}).ecmpChanges()
	if len(changes) != 20 {
		t.Errorf("%d changes, want 20", len(changes))
	}
	group := []string{"node1", "node2", "node3"}
	for i, change := range changes {
		group = toggled(group, change.node)
		if len(group) < 2 {
			t.Errorf("after change %d, the group is %s: want ECMP", i+1, group)
		}
	}
	slices.Sort(group)
	if diff := cmp.Diff([]string{"node3", "node4", "node5"}, group); diff != "" {
		t.Errorf("the last group (-want +got):\n%s", diff)
	}
}

func TestMedianError(t *testing.T) {
	t.Parallel()
	var values []float64
	for i := range 100 {
		values = append(values, float64(i+1))
	}
	if got := medianError(values); got != 9.5 { // from the 41st to the 60th
		t.Errorf("got %v, want 9.5", got)
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	for run, ok := range map[string]bool{".": true, "rss|none": true, "zzz": false} {
		if err := (Options{Run: regexp.MustCompile(run)}).Validate(); (err == nil) != ok {
			t.Errorf("--run %s: %v", run, err)
		}
	}
	err := Options{Run: regexp.MustCompile("plan"), Manifests: []string{"other.yaml"}}.Validate()
	if want := `"plan" matches no value; there are: alloc_burst_ratio_1000, `; err == nil ||
		!strings.HasPrefix(err.Error(), want) {
		t.Errorf("another implementation's plans: %v\nwant: %s...", err, want)
	}
}
