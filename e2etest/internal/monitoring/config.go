// SPDX-License-Identifier: Apache-2.0

//go:build linux

package monitoring

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/markdown"
)

const (
	configFile = "prometheus.yaml"
	rulesFile  = "rules.yaml"
	namespace  = "metallb-system"
	// guide begins with the chart values that enable monitoring.
	guide = "docs/monitoring.md"
)

// object is a YAML mapping.
type object = map[string]any

// manifest combines the relevant fields of a PodMonitor, a PrometheusRule and a ConfigMap.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		Selector            struct{ MatchLabels labels.Set }
		PodMetricsEndpoints []endpoint
		Groups              []struct{ Rules []object }
	}
	Data map[string]string
}

type endpoint struct {
	Port          string
	Scheme        string
	TLSConfig     struct{ InsecureSkipVerify bool }
	Authorization struct{ Credentials secretKey }
	HonorLabels   bool
	Relabelings   []struct {
		SourceLabels []string
		TargetLabel  string
	}
}

// chart is the monitoring setup that the chart renders.
type chart struct {
	monitors []manifest
	rules    []object
	panels   []panel
	// access has the manifests of the monitors' ServiceAccount, its token and its ClusterRoleBinding.
	access []byte
}

func renderChart(ctx context.Context, lab harness.Testbed, o Options) (*chart, error) {
	guideValues := filepath.Join(o.Dir, "guide-values.yaml")
	if err := writeGuideValues(o.Root, guideValues); err != nil {
		return nil, err
	}
	out, err := lab.Exec(ctx, host, "helm", "template", "herald", filepath.Join(o.Root, "charts/herald"),
		"--namespace", namespace, "--values", strings.Join(append([]string{guideValues}, o.Values...), ","),
		"--api-versions", "monitoring.coreos.com/v1",
		"--show-only", "templates/podmonitors.yaml",
		"--show-only", "templates/metricsroles.yaml",
		"--show-only", "templates/prometheusrule.yaml",
		"--show-only", "templates/dashboard.yaml")
	if err != nil {
		return nil, fmt.Errorf("render the chart: %w", err)
	}
	var c chart
	for document := range bytes.SplitSeq(out, []byte("\n---\n")) {
		if err := c.add(document); err != nil {
			return nil, fmt.Errorf("parse the rendered chart: %w", err)
		}
	}
	return &c, nil
}

func writeGuideValues(root, file string) error {
	page, err := markdown.Read(root, guide)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(page.Blocks[0].Text), 0o600)
}

func (c *chart) add(document []byte) error {
	var m manifest
	if err := yaml.Unmarshal(document, &m); err != nil {
		return err
	}
	switch m.Kind {
	case "PodMonitor":
		c.monitors = append(c.monitors, m)
	case "ServiceAccount", "Secret", "ClusterRoleBinding":
		c.access = fmt.Appendf(c.access, "---\n%s\n", document)
	}
	for _, group := range m.Spec.Groups {
		for _, rule := range group.Rules {
			delete(rule, "for") // the chart tests cover the delays
			c.rules = append(c.rules, rule)
		}
	}
	for _, text := range m.Data {
		var dashboard struct{ Panels []panel }
		if err := json.Unmarshal([]byte(text), &dashboard); err != nil {
			return err
		}
		c.panels = dashboard.Panels
	}
	return nil
}

// writeConfig writes configFile and rulesFile.
func (c *chart) writeConfig(ctx context.Context, granted access, dir string) error {
	var jobs []object
	for _, monitor := range c.monitors {
		token, err := granted.read(ctx, monitor.Spec.PodMetricsEndpoints[0].Authorization.Credentials)
		if err != nil {
			return fmt.Errorf("read the token of PodMonitor %s: %w", monitor.Metadata.Name, err)
		}
		jobs = append(jobs, scrapeConfig(monitor, token))
	}
	config := object{
		"global":         object{"scrape_interval": "2s", "evaluation_interval": "1s"},
		"rule_files":     []string{rulesFile},
		"scrape_configs": jobs,
	}
	rules := object{"groups": []object{{"name": "herald", "rules": c.rules}}}
	return errors.Join(
		writeYAML(filepath.Join(dir, configFile), config),
		writeYAML(filepath.Join(dir, rulesFile), rules),
	)
}

// scrapeConfig translates a PodMonitor as the Prometheus Operator does.
func scrapeConfig(monitor manifest, token string) object {
	e := monitor.Spec.PodMetricsEndpoints[0]
	relabelings := []object{
		{"source_labels": []string{"__meta_kubernetes_pod_phase"}, "action": "drop", "regex": "Failed|Succeeded"},
		{"source_labels": []string{"__meta_kubernetes_pod_container_port_name"}, "action": "keep", "regex": e.Port},
		{"source_labels": []string{"__meta_kubernetes_namespace"}, "target_label": "namespace"},
		{"source_labels": []string{"__meta_kubernetes_pod_name"}, "target_label": "pod"},
		{"source_labels": []string{"__meta_kubernetes_pod_container_name"}, "target_label": "container"},
	}
	for _, r := range e.Relabelings {
		relabelings = append(relabelings, object{"source_labels": r.SourceLabels, "target_label": r.TargetLabel})
	}
	return object{
		"job_name":        monitor.Metadata.Name,
		"scheme":          e.Scheme,
		"tls_config":      object{"insecure_skip_verify": e.TLSConfig.InsecureSkipVerify},
		"authorization":   object{"credentials": token},
		"honor_labels":    e.HonorLabels,
		"relabel_configs": relabelings,
		"file_sd_configs": []object{{"files": []string{monitor.targetsFile()}}},
	}
}

// writeYAML replaces a file atomically, because Prometheus may be watching it.
func writeYAML(path string, content any) error {
	data, err := yaml.Marshal(content)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
