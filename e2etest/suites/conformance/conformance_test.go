// SPDX-License-Identifier: Apache-2.0

//go:build linux

package conformance

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

var (
	inLab          = flag.Bool("lab", false, "run the specs against Herald, in a lab")
	rollingUpdates = flag.Bool("rolling-updates", false, "also run the two rolling update specs")
)

var kubetests = repo.Path("bin/kubetests")

const (
	onlyLoadBalancers = "-ginkgo.label-filter=Feature:LoadBalancer"

	specTimeout          = 10 * time.Minute
	rollingUpdateTimeout = 25 * time.Minute
)

// unsupported maps the specs that cannot pass to the reason.
var unsupported = map[string]string{
	"should handle load balancer cleanup finalizer for service": "Herald adds no finalizer to Services, " +
		"because it would block their deletion after Herald is uninstalled",
	"should be able to switch session affinity for LoadBalancer service with Local traffic policy": "the spec " +
		"expects one client to reach Pods on several nodes, but all of a client's traffic arrives at one node",
}

func TestLoadBalancers(t *testing.T) {
	if !*inLab {
		t.Skip("make test-conformance runs this")
	}
	specs := listSpecs(t)
	for name := range unsupported {
		if !slices.Contains(specs, name) {
			t.Fatalf("Kubernetes has no spec %q: update the list of unsupported specs", name)
		}
	}
	selected := 0
	for _, mode := range []string{"l2", "bgp"} {
		t.Run(mode, func(t *testing.T) {
			logDir := repo.Path("bin/test/conformance", mode)
			l := startLab(t, mode, logDir)
			for _, name := range specs {
				t.Run(name, func(t *testing.T) {
					selected++
					t.Parallel()
					runSpec(t, l, name, logDir)
				})
			}
		})
	}
	if selected == 0 && !t.Failed() {
		t.Error("the -run pattern matches no spec")
	}
}

// listSpecs returns the names of all load balancer specs. A dry run reports them as passed.
func listSpecs(t *testing.T) []string {
	t.Helper()
	report := filepath.Join(t.TempDir(), "report.json")
	cmd := exec.CommandContext(t.Context(), kubetests, onlyLoadBalancers, "-ginkgo.dry-run", "-ginkgo.json-report="+report)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("list the specs: %v\n%s", err, out)
	}
	return passedSpecs(t, report)
}

// runSpec runs one spec on the lab's client, and saves its output in logDir.
func runSpec(t *testing.T, l *lab.Lab, name, logDir string) {
	if reason, ok := unsupported[name]; ok {
		t.Skip(reason)
	}
	timeout := specTimeout
	if strings.HasPrefix(name, "should not have connectivity disruption during rolling update") {
		if !*rollingUpdates {
			t.Skip("takes 16 minutes: make test-conformance ROLLING_UPDATES=1 runs it")
		}
		timeout = rollingUpdateTimeout
	}

	file := filepath.Base(t.Name())
	report := filepath.Join(l.Dir(), file+".json")
	out, err := l.Exec(t.Context(), "client1", kubetests, "-num-nodes="+strconv.Itoa(nodes),
		onlyLoadBalancers, "-ginkgo.focus="+regexp.QuoteMeta(name), "-ginkgo.timeout="+timeout.String(),
		"-ginkgo.json-report="+report, "-ginkgo.v", "-ginkgo.no-color", "-ginkgo.silence-skips")
	if err := os.WriteFile(filepath.Join(logDir, file+".log"), out, 0o644); err != nil {
		t.Error(err)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// Ginkgo also exits with status 0 if a spec skips itself.
	if !slices.Contains(passedSpecs(t, report), name) {
		t.Fatalf("the spec was skipped unexpectedly:\n%s", out)
	}
}

// passedSpecs returns the sorted names of the passed specs in a Ginkgo JSON report, without tags such as [Slow].
func passedSpecs(t *testing.T, report string) []string {
	t.Helper()
	data, err := os.ReadFile(report)
	if err != nil {
		t.Fatal(err)
	}
	var suites []struct {
		SpecReports []struct{ LeafNodeType, LeafNodeText, State string }
	}
	if err := json.Unmarshal(data, &suites); err != nil {
		t.Fatalf("%s: %v", report, err)
	}
	var names []string
	for _, suite := range suites {
		for _, spec := range suite.SpecReports {
			if spec.LeafNodeType == "It" && spec.State == "passed" {
				name, _, _ := strings.Cut(spec.LeafNodeText, " [")
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}
