// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/e2etest/internal/markdown"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// TestAlerts runs testdata/alerts.yaml with promtool, on series that are labelled as each kind of monitor labels them.
func TestAlerts(t *testing.T) {
	t.Parallel()
	r := alerts(t)
	cases, err := os.ReadFile("testdata/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range r.Groups[0].Rules {
		if !strings.Contains(string(cases), "alertname: "+one.Alert+"\n") {
			t.Errorf("testdata/alerts.yaml does not test %s", one.Alert)
		}
		delete(one.Annotations, "runbook_url") // see TestRunbooks
	}
	for _, q := range dashboardQueries(t) {
		if q.panelType == "stat" {
			stat := rule{Record: "dashboard:stat", Expr: q.expr, Labels: map[string]string{"title": q.title}}
			r.Groups[0].Rules = append(r.Groups[0].Rules, stat)
		}
	}
	for _, monitor := range []string{"podMonitor", "serviceMonitor"} {
		t.Run(monitor, func(t *testing.T) {
			t.Parallel()
			targets := scrapeTargets(t, render(t, "--set", "prometheus."+monitor+".enabled=true"))
			dir := t.TempDir()
			write(t, filepath.Join(dir, "rules.yaml"), r)
			labelled := withTargetLabels(string(cases), targets)
			if err := os.WriteFile(filepath.Join(dir, "alerts.yaml"), []byte(labelled), 0o600); err != nil {
				t.Fatal(err)
			}
			promtool(t, dir, "test", "rules", "alerts.yaml")
		})
	}
}

// Disabling the speakers removes only the alert about their absence. TestAlerts shows that it fires otherwise.
func TestControllerOnly(t *testing.T) {
	t.Parallel()
	want := slices.DeleteFunc(alerts(t).Groups[0].Rules, func(r rule) bool { return r.Alert == "HeraldSpeakersAbsent" })
	if diff := cmp.Diff(want, alerts(t, "speaker.enabled=false").Groups[0].Rules); diff != "" {
		t.Errorf("alerts (-want +got):\n%s", diff)
	}
	objs := render(t, "--set", "speaker.enabled=false")
	if len(find[*appsv1.DaemonSet](objs)) > 0 {
		t.Error("the chart still has a DaemonSet")
	}
	args := one[*appsv1.Deployment](t, objs).Spec.Template.Spec.Containers[0].Args
	if !slices.Contains(args, "--no-speakers") {
		t.Errorf("the controller's arguments lack --no-speakers: %q", args)
	}
}

// scrapeTarget describes how Prometheus labels the samples of a component.
type scrapeTarget struct {
	labels      map[string]string
	honorLabels bool
}

// scrapeTargets returns, by component, what the Prometheus Operator configures for the rendered monitors.
func scrapeTargets(t *testing.T, objs objects) map[string]scrapeTarget {
	t.Helper()
	const componentLabel = "app.kubernetes.io/component"
	controller, speaker := pods(t, objs)
	containers := map[string]string{"controller": controller.Containers[0].Name, "speaker": speaker.Containers[0].Name}
	targets := map[string]scrapeTarget{}
	for kind, field := range map[string]string{"PodMonitor": "podMetricsEndpoints", "ServiceMonitor": "endpoints"} {
		for _, monitor := range customResources(objs, kind) {
			endpoints, _, err := unstructured.NestedSlice(monitor.Object, "spec", field)
			if err != nil || len(endpoints) != 1 {
				t.Fatalf("%s has the endpoints %v, error %v", monitor.GetName(), endpoints, err)
			}
			endpoint, _ := endpoints[0].(map[string]any)
			honorLabels, _ := endpoint["honorLabels"].(bool)
			component := monitor.GetLabels()[componentLabel]
			targets[component] = scrapeTarget{honorLabels: honorLabels, labels: map[string]string{
				"namespace": monitor.GetNamespace(),
				"container": containers[component],
				"endpoint":  fmt.Sprint(endpoint["port"]),
				"job":       "herald",
				"instance":  "192.0.2.11:9120",
			}}
		}
	}
	for _, s := range find[*corev1.Service](objs) {
		targets[s.Labels[componentLabel]].labels["service"] = s.Name
	}
	return targets
}

// withTargetLabels adds target labels to the input series and the expected alerts that have a pod label.
func withTargetLabels(cases string, targets map[string]scrapeTarget) string {
	labelSet := regexp.MustCompile(`\{.*\bpod(="|: )(controller|speaker)-.*\}`)
	return labelSet.ReplaceAllStringFunc(cases, func(set string) string {
		match := labelSet.FindStringSubmatch(set)
		separator := strings.TrimSuffix(match[1], `"`)
		target := targets[match[2]]
		for _, name := range slices.Sorted(maps.Keys(target.labels)) {
			label := name + separator
			if target.honorLabels && strings.Contains(set, label) {
				continue
			}
			set = strings.Replace(set, label, "exported_"+label, 1) // as Prometheus resolves a conflict
			set = fmt.Sprintf("{%s%q, %s", label, target.labels[name], set[1:])
		}
		return set
	})
}

// Each alert links to its own section of a page in this repository.
func TestRunbooks(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`^https://github.com/heraldlb/herald/blob/v[^/]+/(docs/.+\.md)#([a-z]+)$`)
	for _, one := range alerts(t).Groups[0].Rules {
		match := link.FindStringSubmatch(one.Annotations["runbook_url"])
		if match == nil || !strings.HasPrefix(strings.ToLower(one.Alert), match[2]) {
			t.Fatalf("%s has the runbook_url %q", one.Alert, one.Annotations["runbook_url"])
		}
		page, err := markdown.Read(repo.Path(), match[1])
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.ToLower(page.Text), "\n### "+match[2]+"\n") {
			t.Errorf("%s has no section for %s", page.Path, one.Alert)
		}
	}
}

// By default, kube-prometheus-stack ignores monitors and rules that lack the name of its release as a label.
func TestKubePrometheusStackExample(t *testing.T) {
	t.Parallel()
	page, err := markdown.Read(repo.Path(), "docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(page.Blocks[0].Text), 0o600); err != nil {
		t.Fatal(err)
	}
	objs := render(t, "--values", file)
	selected := 0
	for _, obj := range slices.Concat(customResources(objs, "PodMonitor"), customResources(objs, "PrometheusRule")) {
		if obj.GetLabels()["release"] == "kube-prometheus-stack" {
			selected++
		}
	}
	if selected != 3 {
		t.Errorf("%d objects are selected, want two PodMonitors and the PrometheusRule", selected)
	}
}
