// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/e2etest/internal/registry"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// copyChart copies the chart to a subdirectory of a new directory, writes files there, and returns the directory.
func copyChart(t *testing.T, subdirectory string, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, subdirectory), os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestSubchart(t *testing.T) {
	t.Parallel()
	digest := "sha256:" + strings.Repeat("ab", 32)
	parent := copyChart(t, "charts/herald", map[string]string{
		"Chart.yaml": `{apiVersion: v2, name: platform, version: 1.0.0,
  dependencies: [{name: herald, version: ">0.0.0-0", condition: herald.enabled}]}`,
		"templates/own.yaml": `{apiVersion: v1, kind: Namespace, metadata: {name: own}}`,
		"values.yaml": `
global: {imageRegistry: "mirror.example.com:5000/ghcr", domain: example.com}
herald:
  enabled: true
  l2Advertisements: [{name: all}]
  controller: {image: {tag: v1, digest: "` + digest + `"}}
  speaker: {image: {repository: team/speaker, tag: v2, pullPolicy: null}}`,
	})
	for _, program := range []string{"helm3", "helm"} {
		objs := template(t, program, "rel", parent)
		controller, speaker := pods(t, objs)
		pinned := "mirror.example.com:5000/ghcr/" + registry.Name(repo.Image("controller")) + ":v1@" + digest
		want := []string{pinned, "mirror.example.com:5000/ghcr/team/speaker:v2"}
		got := []string{controller.Containers[0].Image, speaker.Containers[0].Image}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: images (-want +got):\n%s", program, diff)
		}
		if disabled := template(t, program, "rel", parent, "--set=herald.enabled=false"); len(disabled) != 1 {
			t.Errorf("%s: enabled=false renders %v", program, names(t, disabled))
		}
	}
}

// A chart from Git may be loaded without .helmignore, and have revisions in its versions.
func TestGitSource(t *testing.T) {
	t.Parallel()
	want := names(t, render(t))
	for _, appVersion := range []string{"12345e67", "b4f748e4-dirty"} {
		dir := copyChart(t, ".", map[string]string{
			".helmignore": "",
			"Chart.yaml": fmt.Sprintf("{apiVersion: v2, name: herald, version: 0.1.0+%s, appVersion: %q}",
				strings.Repeat("a", 64), appVersion),
		})
		objs := template(t, "helm", "rel", dir)
		if diff := cmp.Diff(want, names(t, objs)); diff != "" {
			t.Errorf("objects (-want +got):\n%s", diff)
		}
		speaker := one[*appsv1.DaemonSet](t, objs)
		if _, err := labels.ValidatedSelectorFromSet(speaker.Labels); err != nil {
			t.Error(err)
		}
		image := speaker.Spec.Template.Spec.Containers[0].Image
		if !strings.HasSuffix(image, ":"+appVersion) || speaker.Labels["app.kubernetes.io/version"] != appVersion {
			t.Errorf("appVersion %s: image %s, labels %v", appVersion, image, speaker.Labels)
		}
	}
}

// Common labels reach all objects and Pods, but neither change selectors, which are immutable, nor repeat a key.
func TestCommonLabels(t *testing.T) {
	t.Parallel()
	objs := render(t, `--set-json=commonLabels={"team": "net", "app.kubernetes.io/name": "other"}`,
		"--set=crds.enabled=false,networkpolicies.enabled=true,speaker.labels.team=net",
		`--set-json=prometheus={"podMonitor": {"enabled": true, "additionalLabels": {"team": "net"}},
"serviceMonitor": {"enabled": true, "speaker": {"additionalLabels": {"team": "net"}}},
"prometheusRule": {"enabled": true, "additionalLabels": {"team": "net"}},
"grafanaDashboard": {"enabled": true, "labels": {"team": "net"}}}`)
	speaker := one[*appsv1.DaemonSet](t, objs).Spec
	all := []metav1.Object{&speaker.Template, &one[*appsv1.Deployment](t, objs).Spec.Template}
	for _, o := range objs {
		all = append(all, o.(metav1.Object))
	}
	for _, o := range all {
		if got := o.GetLabels(); got["team"] != "net" || got["app.kubernetes.io/name"] != "herald" {
			t.Errorf("%T %s has the labels %v", o, o.GetName(), got)
		}
	}
	if speaker.Selector.MatchLabels["team"] != "" {
		t.Errorf("the selector has a common label: %v", speaker.Selector)
	}
}

// Only strings are templates, so an object may contain braces, as alerting rules do.
func TestExtraObjects(t *testing.T) {
	t.Parallel()
	objs := render(t, `--set-json=extraObjects=[
{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tor"}, "stringData": {"password": "{{ x"}},
"apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {{ .Release.Name }}"]`)
	if got := one[*corev1.Secret](t, objs).StringData["password"]; got != "{{ x" {
		t.Errorf("the password is %q", got)
	}
	if got := one[*corev1.Namespace](t, objs).Name; got != "rel" {
		t.Errorf("the template rendered the name %q", got)
	}
}
