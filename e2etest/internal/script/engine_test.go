// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/e2etest/internal/checker"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

func TestParseLab(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args string
		want labSpec
		err  string
	}{
		"defaults": {"", labSpec{}, ""},
		"everything": {
			"strict nodes=2 clients=3 proxy=iptables families=dual subnets=2 namespace=lb grace=10s set=x=y",
			labSpec{Options: lab.Options{Nodes: 2, Clients: 3, ProxyMode: "iptables", Families: "dual",
				SecondSubnet: true, Namespace: "lb",
				MonitorGrace: "10s", ChartValues: []string{"x=y"}}, strict: true}, ""},
		"cables": {"behind=client1=tor behind=far=tor link=node1=tor",
			labSpec{Options: lab.Options{Behind: map[string]string{"client1": "tor", "far": "tor"},
				Links: []lab.Link{{Node: "node1", Router: "tor"}}}}, ""},
		"previous release": {"install=previous", labSpec{Options: lab.Options{Chart: previousRelease}}, ""},
		"half a cable":     {"link=node1", labSpec{}, `want NODE=ROUTER`},
		"behind nothing":   {"behind=client1=", labSpec{}, `want HOST=ROUTER`},
		"not a number":     {"nodes=many", labSpec{}, `"nodes=many"`},
		"unknown option":   {"color=red", labSpec{}, "no such option"},
		"no value":         {"nodes", labSpec{}, "want KEY=VALUE"},
		"not a time":       {"grace=10", labSpec{}, "missing unit"},
		"another release":  {"install=maybe", labSpec{}, "want previous"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := parseLab(strings.Fields(tc.args))
			if tc.err != "" {
				if err == nil || !strings.Contains(err.Error(), tc.err) {
					t.Fatalf("error %v, want one with %q", err, tc.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			samePrefix := cmp.Comparer(func(a, b netip.Prefix) bool { return a == b })
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(labSpec{}), samePrefix); diff != "" {
				t.Errorf("options (-want +got):\n%s", diff)
			}
		})
	}
}

func TestExpectation(t *testing.T) {
	t.Parallel()
	boom := errors.New("boom")
	for name, tc := range map[string]struct {
		args []string
		out  string
		err  error
		ok   bool
	}{
		"success":                         {[]string{"kubectl"}, "", nil, true},
		"failure":                         {[]string{"kubectl"}, "", boom, false},
		"match":                           {[]string{"-match", "^b$", "kubectl"}, "a\nb\n", nil, true},
		"no match":                        {[]string{"-match", "^c$", "kubectl"}, "a\nb\n", nil, false},
		"match, but not this":             {[]string{"-match", "a", "-not", "b", "kubectl"}, "a\nb\n", nil, false},
		"must fail and does":              {[]string{"!", "kubectl"}, "", boom, true},
		"must fail and does not":          {[]string{"!", "kubectl"}, "", nil, false},
		"must fail saying":                {[]string{"-match", "boom", "!", "kubectl"}, "", boom, true},
		"must fail saying something else": {[]string{"-match", "bang", "!", "kubectl"}, "", boom, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tr, err := parseExpectation(tc.args, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if err := tr.check(tc.out, tc.err); (err == nil) != tc.ok {
				t.Errorf("check says %v, want success %v", err, tc.ok)
			}
		})
	}
	for _, bad := range [][]string{{}, {"!"}, {"-for", "soon", "kubectl"}, {"-match", "(", "kubectl"},
		{"-maybe", "x", "kubectl"}, {"-for"}} {
		if _, err := parseExpectation(bad, time.Second); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestPoll(t *testing.T) {
	t.Parallel()
	tries := 0
	if err := poll(t.Context(), time.Minute, func() error {
		tries++
		if tries < 3 {
			return errors.New("not yet")
		}
		return nil
	}); err != nil || tries != 3 {
		t.Errorf("error %v after %d tries, want success after 3", err, tries)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := poll(ctx, time.Minute, func() error { return errors.New("the reason") }); err == nil ||
		!strings.Contains(err.Error(), "the reason") {
		t.Errorf("error %v does not show the last try", err)
	}
}

type fakeOverlaps struct {
	d        time.Duration
	received int
}

func (f fakeOverlaps) Overlaps() ([]checker.Overlap, error) {
	return []checker.Overlap{{From: time.Unix(0, 0), To: time.Unix(0, 0).Add(f.d)}}, nil
}
func (f fakeOverlaps) Explain(o checker.Overlap) string { return fmt.Sprint(o.Duration()) }
func (f fakeOverlaps) Received() int                    { return f.received }

func TestSplitBrain(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		saw, limit time.Duration
		expected   bool
		ok         bool
	}{
		{0, checker.Limit, false, true},
		{100 * time.Millisecond, checker.Limit, false, true},
		{101 * time.Millisecond, checker.Limit, false, false},
		{101 * time.Millisecond, time.Second, false, true},
		{5 * time.Second, checker.Limit, true, true},
		{time.Second, relaxedOverlap, true, true},
		{50 * time.Millisecond, checker.Limit, true, false},
	} {
		policy := splitBrainPolicy{limit: tc.limit, expected: tc.expected}
		s := &session{opts: Options{Trace: io.Discard}, splitBrain: policy, announced: true}
		if err := s.checkSplitBrain(fakeOverlaps{tc.saw, 1}); (err == nil) != tc.ok {
			t.Errorf("overlap %v, limit %v, expected %v: %v, want success %v", tc.saw, tc.limit, tc.expected, err,
				tc.ok)
		}
	}
	s := &session{opts: Options{Trace: io.Discard}, splitBrain: splitBrainPolicy{limit: checker.Limit}, announced: true}
	if err := s.checkSplitBrain(fakeOverlaps{0, 0}); err == nil {
		t.Error("a checker that received nothing proves nothing")
	}
}

// TestSplitBrainAfterCut checks that an isolated owner's overlap is measured from when it reconnects.
func TestSplitBrainAfterCut(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		back reconnect
		ok   bool
	}{
		{reconnect{node: "previous", at: time.Unix(29, 0)}, true},
		{reconnect{node: "previous", at: time.Unix(20, 0)}, false},
		{reconnect{node: "another", at: time.Unix(29, 0)}, false},
	} {
		policy := splitBrainPolicy{limit: relaxedOverlap}
		s := &session{opts: Options{Trace: io.Discard}, splitBrain: policy, reconnects: []reconnect{tc.back}}
		s.hosts.names = map[string]string{checker.Overlap{}.Older.String(): "previous"}
		if err := s.checkSplitBrain(fakeOverlaps{30 * time.Second, 1}); (err == nil) != tc.ok {
			t.Errorf("an overlap from 0 to 30 s, and %v: %v, want success %v", tc.back, err, tc.ok)
		}
	}
}

// TestRepeatIfVoid checks that only runs that fail during a CPU stall are retried, and at most maxVoid times.
func TestRepeatIfVoid(t *testing.T) {
	t.Parallel()
	type run struct {
		failed  bool
		stalled time.Duration
	}
	const long, short = 600 * time.Millisecond, 99 * time.Millisecond
	for name, tc := range map[string]struct {
		runs   []run
		failed bool
	}{
		"passed":                       {[]run{{false, 0}}, false},
		"passed in spite of a stall":   {[]run{{false, long}}, false},
		"failed on a running machine":  {[]run{{true, short}}, true},
		"void, then passed":            {[]run{{true, long}, {false, 0}}, false},
		"void, then failed":            {[]run{{true, long}, {true, 0}}, true},
		"a machine that always stalls": {[]run{{true, long}, {true, long}, {true, long}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := 0
			got := repeatIfVoid("cut", func(int) (Result, time.Duration) {
				n++
				return Result{Failed: tc.runs[n-1].failed}, tc.runs[n-1].stalled
			})
			if n != len(tc.runs) || got.Failed != tc.failed || len(got.Notes) != n-1 {
				t.Errorf("%d runs with the result %+v; want %d, a note for each but the last, and failed %v", n, got,
					len(tc.runs), tc.failed)
			}
		})
	}
}

// TestEach: each scenario runs once, and a strict one has the host to itself.
func TestEach(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var all []Scenario
		for i := range 20 {
			spec := labSpec{Options: lab.Options{Nodes: 2 + i%4}, strict: i%7 == 0}
			all = append(all, Scenario{Name: fmt.Sprint(i), spec: spec})
		}
		var mu sync.Mutex
		ran := map[string]int{}
		running := 0
		most := 0
		Each(all, 3, func(_ *SharedLab, sc Scenario) {
			mu.Lock()
			ran[sc.Name]++
			running++
			mu.Unlock()
			time.Sleep(time.Second / 2)
			mu.Lock()
			most = max(most, running)
			if sc.spec.strict && running > 1 {
				t.Errorf("strict scenario %s runs beside %d others", sc.Name, running-1)
			}
			mu.Unlock()
			time.Sleep(time.Second / 2)
			mu.Lock()
			running--
			mu.Unlock()
		})
		if len(ran) != len(all) || slices.Max(slices.Collect(maps.Values(ran))) != 1 || most != 3 {
			t.Errorf("ran %v, at most %d at once; want each of %d once, 3 at once", ran, most, len(all))
		}
	})
}

// TestBatches: scenarios share a lab only if they ask for the same cluster, and only up to maxBatchSize of them.
func TestBatches(t *testing.T) {
	t.Parallel()
	var all []Scenario
	add := func(name string, o lab.Options) { all = append(all, Scenario{Name: name, spec: labSpec{Options: o}}) }
	add("x", lab.Options{Nodes: 2})
	add("previous", lab.Options{Nodes: 2, Chart: previousRelease})
	for i := range maxBatchSize + 1 {
		add(fmt.Sprint(i), lab.Options{Nodes: 3})
	}
	add("y", lab.Options{Nodes: 2, ChartValues: []string{"a=b"}})

	var got []string
	for _, batch := range batches(all) {
		var names []string
		for _, sc := range batch {
			names = append(names, sc.Name)
		}
		got = append(got, strings.Join(names, " "))
	}
	if diff := cmp.Diff([]string{"0 1 2 3 4 5 6 7", "x y", "previous", "8"}, got); diff != "" {
		t.Errorf("batches (-want +got):\n%s", diff)
	}
}

// TestFewLabs limits the number of cluster configurations, because each adds half a minute to make test-e2e.
func TestFewLabs(t *testing.T) {
	t.Parallel()
	all, err := Load(repo.Path("e2etest/suites/scenarios"))
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[lab.Cluster][]string{}
	for _, sc := range all {
		if sc.spec.shareable() {
			kinds[sc.spec.Cluster()] = append(kinds[sc.spec.Cluster()], sc.Name)
		}
	}
	if len(kinds) > 7 { // six with kube-proxy, and one with the eBPF imitation
		t.Errorf("the scenarios use %d cluster configurations; reuse one from CONTRIBUTING.md: %v", len(kinds),
			slices.Collect(maps.Values(kinds)))
	}
}

func TestCommandsHaveHelp(t *testing.T) {
	t.Parallel()
	for name, c := range commands() {
		if c.help == "" || c.run == nil {
			t.Errorf("command %s has no help or does nothing", name)
		}
	}
}
