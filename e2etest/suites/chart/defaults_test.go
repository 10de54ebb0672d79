// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

// optionalParts turns on the templates that the default values skip.
const optionalParts = `
networkpolicies: {enabled: true}
prometheus:
  scrapeAnnotations: true
  serviceAccount: prometheus
  podMonitor: {enabled: true}
  serviceMonitor: {enabled: true}
  prometheusRule: {enabled: true}
  grafanaDashboard: {enabled: true}
controller: {podDisruptionBudget: {enabled: true}, startupProbe: {enabled: true}}
speaker: {netAdmin: true, startupProbe: {enabled: true}}`

// passedOn are the maps from which null removes a default entry.
var passedOn = []string{"labels", "nodeSelector", "resources", "securityContext", "tlsConfig"}

type valueTree = map[string]any

// TestEmptyKeys checks that every key of values.yaml means its default if it is left empty. To save time, one run
// empties all keys at one depth.
func TestEmptyKeys(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(chart, "values.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	defaults := parseTree(t, string(text))
	for _, program := range []string{"helm3", "helm"} {
		for name, given := range map[string]string{"defaults": "{}", "optional parts": optionalParts} {
			t.Run(program+"/"+name, func(t *testing.T) {
				t.Parallel()
				want := template(t, program, "rel", chart, valuesFile(t, given))
				for depth := range depthOf(defaults) {
					values := formatTree(t, emptied(defaults, parseTree(t, given), depth))
					got := template(t, program, "rel", chart, valuesFile(t, values))
					if diff := cmp.Diff(want, got); diff != "" {
						t.Errorf("empty keys at depth %d (-want +got):\n%s", depth, diff)
					}
				}
			})
		}
	}
}

// Helm merges a parent chart's values by other rules than a user's.
func TestEmptyKeysInParentChart(t *testing.T) {
	t.Parallel()
	parent := copyChart(t, "charts/herald", map[string]string{
		"Chart.yaml":  `{apiVersion: v2, name: platform, version: 1.0.0}`,
		"values.yaml": `herald: {speaker: null, prometheus: {secure: null}, controller: {podAnnotations: null}}`,
	})
	for _, program := range []string{"helm3", "helm"} {
		if diff := cmp.Diff(template(t, program, "rel", chart), template(t, program, "rel", parent)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", program, diff)
		}
	}
}

// emptied returns the given values, and null for all other keys of defaults at a depth.
func emptied(defaults, given valueTree, depth int) valueTree {
	values := valueTree{}
	for key, value := range defaults {
		children, _ := value.(valueTree)
		givenChildren, _ := given[key].(valueTree)
		switch {
		case depth == 0 || (given[key] != nil && givenChildren == nil):
			values[key] = given[key]
		case len(children) > 0 && !slices.Contains(passedOn, key):
			values[key] = emptied(children, givenChildren, depth-1)
		}
	}
	return values
}

// depthOf returns the number of levels that have keys of the chart's own.
func depthOf(tree valueTree) (depth int) {
	for key, value := range tree {
		children, _ := value.(valueTree)
		if slices.Contains(passedOn, key) {
			children = nil
		}
		depth = max(depth, 1+depthOf(children))
	}
	return depth
}

func parseTree(t *testing.T, text string) (tree valueTree) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
		t.Fatal(err)
	}
	return tree
}

func formatTree(t *testing.T, tree valueTree) string {
	t.Helper()
	text, err := yaml.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestNullRemovesDefaultEntry(t *testing.T) {
	t.Parallel()
	controller, speaker := pods(t, render(t, valuesFile(t, `
controller: {securityContext: {runAsUser: null}}
speaker: {nodeSelector: {kubernetes.io/os: null, role: edge}}`)))
	if user := controller.SecurityContext.RunAsUser; user != nil {
		t.Errorf("the controller runs as user %d", *user)
	}
	if diff := cmp.Diff(map[string]string{"role": "edge"}, speaker.NodeSelector); diff != "" {
		t.Errorf("nodeSelector (-want +got):\n%s", diff)
	}
}

// The notes warn if the metrics are open, or if the scrape annotations cannot work.
func TestMetricsWarnings(t *testing.T) {
	t.Parallel()
	const open, annotated = "prometheus.secure is false", "prometheus.scrapeAnnotations"
	for values, want := range map[string][]string{
		"{}":                        nil,
		"{secure: false}":           {open},
		"{scrapeAnnotations: true}": {annotated},
		"{scrapeAnnotations: true, secure: false}": {open},
	} {
		notes, msg, err := command(t, binaryPath(t, "helm", "bin/helm"), "install", "rel", chart, "--dry-run=client",
			valuesFile(t, fmt.Sprint("prometheus: ", values)))
		if err != nil {
			t.Fatalf("%v\n%s", err, msg)
		}
		var got []string
		for _, warning := range strings.Split(notes, "\nWARNING: ")[1:] {
			subject, _, _ := strings.Cut(warning, ":")
			got = append(got, subject)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: warnings (-want +got):\n%s", values, diff)
		}
	}
}
