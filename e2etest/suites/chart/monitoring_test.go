// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// rules is the content of a PrometheusRule or a Prometheus rule file.
type rules struct {
	Groups []struct {
		Name  string `json:"name"`
		Rules []rule `json:"rules"`
	} `json:"groups"`
}

type rule struct {
	Alert  string            `json:"alert,omitempty"`
	Record string            `json:"record,omitempty"`
	Expr   string            `json:"expr"`
	For    string            `json:"for,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`

	Annotations map[string]string `json:"annotations,omitempty"`
}

// alerts renders the alerts of the chart.
func alerts(t *testing.T, set ...string) rules {
	t.Helper()
	objs := render(t, "--set", strings.Join(append([]string{"prometheus.prometheusRule.enabled=true"}, set...), ","))
	found := customResources(objs, "PrometheusRule")
	if len(found) != 1 {
		t.Fatalf("%d PrometheusRules, want 1", len(found))
	}
	var r rules
	data, err := json.Marshal(found[0].Object["spec"])
	if err == nil {
		err = yaml.UnmarshalStrict(data, &r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// promtool runs Prometheus' own tool on files in dir.
func promtool(t *testing.T, dir string, args ...string) {
	t.Helper()
	path := binaryPath(t, "prometheus/usr/bin/promtool", "bin/prometheus")
	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func write(t *testing.T, file string, r rules) {
	t.Helper()
	data, err := yaml.Marshal(r)
	if err == nil {
		err = os.WriteFile(file, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Each alert can be turned off, and a pool can be left out.
func TestAlertValues(t *testing.T) {
	t.Parallel()
	var off []string
	for _, name := range []string{
		"serviceUnreachable", "controlPlane", "multipleOwners", "speakerIsolated", "frequentFailovers", "objectInvalid",
		"staleConfig", "configNotLoaded", "addressPoolUsage", "bgpSessionDown", "nodeUnhealthy",
		"controllerDown", "speakersAbsent", "speakerDown", "clientsUnanswered", "planNotSaved", "bfdSessionDown",
	} {
		off = append(off, "prometheus.prometheusRule."+name+".enabled=false")
	}
	left := alerts(t,
		append(off, "prometheus.prometheusRule.addressPoolExhausted.excludePools=vip.*")...).Groups[0].Rules
	if len(left) != 1 || !strings.Contains(left[0].Expr, `{pool!~"vip.*"}`) {
		t.Errorf("want only MetalLBAddressPoolExhausted without the pools vip.*, got %v", left)
	}
}

// Alerts and dashboard panels use valid PromQL, and only metrics that exist.
func TestQueries(t *testing.T) {
	t.Parallel()
	var queries rules
	queries.Groups = alerts(t).Groups
	for _, q := range dashboardQueries(t) {
		expr := strings.ReplaceAll(q.expr, "$__rate_interval", "1m") // Grafana fills it in
		queries.Groups[0].Rules = append(queries.Groups[0].Rules, rule{Record: "dashboard:query", Expr: expr})
	}
	known := append(metricNames(t), "up", "leader_election_master_status")
	name := regexp.MustCompile(`\b(metallb|herald|leader)_[a-z0-9_]+|^up\b`)
	for i, q := range queries.Groups[0].Rules {
		found := name.FindAllString(q.Expr, -1)
		if len(found) == 0 {
			t.Errorf("%q uses no Herald metric", q.Expr)
		}
		for _, metric := range found {
			if !slices.Contains(known, strings.TrimSuffix(metric, "_bucket")) {
				t.Errorf("%q uses %s, which is not in docs/reference/metrics.md", q.Expr, metric)
			}
		}
		if q.Record != "" { // promtool refuses two rules with the same name and labels
			queries.Groups[0].Rules[i].Labels = map[string]string{"number": string(rune('A' + i))}
		}
	}
	dir := t.TempDir()
	write(t, filepath.Join(dir, "rules.yaml"), queries)
	promtool(t, dir, "check", "rules", "rules.yaml")
}

// panelQuery is a query of the dashboard.
type panelQuery struct{ panelType, title, expr string }

// dashboardQueries returns the queries of the dashboard, as its ConfigMap has it.
func dashboardQueries(t *testing.T) []panelQuery {
	t.Helper()
	objs := render(t, "--set", "prometheus.grafanaDashboard.enabled=true,prometheus.grafanaDashboard.namespace=grafana")
	i := slices.IndexFunc(find[*corev1.ConfigMap](objs), func(c *corev1.ConfigMap) bool {
		return c.Labels["grafana_dashboard"] == "1" && c.Namespace == "grafana"
	})
	if i < 0 {
		t.Fatal("there is no dashboard")
	}
	var dashboard struct {
		Panels []struct {
			Type    string
			Title   string
			Targets []struct{ Expr string }
		}
	}
	data := find[*corev1.ConfigMap](objs)[i].Data
	if err := json.Unmarshal([]byte(data[onlyKey(t, data)]), &dashboard); err != nil {
		t.Fatal(err)
	}
	var out []panelQuery
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			out = append(out, panelQuery{panelType: p.Type, title: p.Title, expr: target.Expr})
		}
	}
	if len(out) < 10 {
		t.Errorf("the dashboard has %d queries, want more", len(out))
	}
	return out
}

// metricNames reads the names from docs/reference/metrics.md, which is generated from the code.
func metricNames(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(repo.Path("docs/reference/metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z0-9_]+)`").FindAllStringSubmatch(string(text), -1) {
		out = append(out, m[1])
	}
	return out
}

// Prometheus discovers each component through a headless Service.
func TestServiceMonitors(t *testing.T) {
	t.Parallel()
	objs := render(
		t,
		"--set",
		"prometheus.serviceMonitor.enabled=true,prometheus.serviceAccount=prom,"+
			"prometheus.namespace=monitoring",
	)
	services := find[*corev1.Service](objs)
	monitors := customResources(objs, "ServiceMonitor")
	if len(services) != 2 || len(monitors) != 2 {
		t.Fatalf("%d Services and %d ServiceMonitors, want 2 of each", len(services), len(monitors))
	}
	for i, s := range services {
		if s.Spec.ClusterIP != corev1.ClusterIPNone {
			t.Errorf("Service %s is not headless", s.Name)
		}
		text, err := yaml.Marshal(monitors[i].Object["spec"])
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"scheme: https", "key: token", "insecureSkipVerify: true",
			"app.kubernetes.io/component: " + s.Labels["app.kubernetes.io/component"]} {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s has no %q:\n%s", monitors[i].GetName(), want, text)
			}
		}
	}
	if !slices.Contains(names(t, objs), "Secret/rel-herald-metrics-reader") {
		t.Error("there is no token for Prometheus")
	}
}

// The scheme annotation matches what the components serve.
func TestScrapeAnnotations(t *testing.T) {
	t.Parallel()
	for values, wantScheme := range map[string]string{
		"prometheus.scrapeAnnotations=true":                         "https",
		"prometheus.scrapeAnnotations=true,prometheus.secure=false": "",
	} {
		objs := render(t, "--set", values)
		controller := one[*appsv1.Deployment](t, objs).Spec.Template
		speaker := one[*appsv1.DaemonSet](t, objs).Spec.Template
		for _, pod := range []corev1.PodTemplateSpec{controller, speaker} {
			scheme := pod.Annotations["prometheus.io/scheme"]
			if plain := hasArg(pod.Spec, "--metrics-secure=false"); scheme != wantScheme || plain != (scheme == "") {
				t.Errorf("%s: scheme %q, want %q; arguments %v", values, scheme, wantScheme, pod.Spec.Containers[0].Args)
			}
		}
	}
}
