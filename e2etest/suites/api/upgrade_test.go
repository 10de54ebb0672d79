// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// TestHeraldctlUpgrade runs heraldctl upgrade with each major version of Helm. No Pods run, so it skips the checks that
// need them, and the command times out after it has applied the release.
func TestHeraldctlUpgrade(t *testing.T) {
	t.Parallel()
	helm3 := binaryPath(t, "helm3", "bin/helm3")
	helm4 := binaryPath(t, "helm", "bin/helm")
	r := newRelease(t, helm3)
	for _, r.helm = range []string{helm3, helm4} {
		r.refusesWrapperChart(t)
	}
	for _, step := range []struct{ installer, upgrader string }{{helm3, helm3}, {helm3, helm4}, {helm4, helm4}} {
		r.helm = step.installer
		r.runHelm(t, "install", chartDir, "--set=speaker.enabled=false,crds.enabled=false")
		r.helm = step.upgrader
		r.overwritesManualEdit(t)
		r.runHelm(t, "uninstall")
	}
}

// refusesWrapperChart installs a chart that is also named herald, and does not declare its subchart. Helm then reports
// no dependencies, as versions before 3.17 never do.
func (r *release) refusesWrapperChart(t *testing.T) {
	t.Helper()
	wrapper := t.TempDir()
	writeFile(t, wrapper, "Chart.yaml", "{apiVersion: v2, name: herald, version: 1.0.0, appVersion: v1}")
	r.must(t, os.CopyFS(filepath.Join(wrapper, "charts", "herald"), os.DirFS(chartDir)))
	r.runHelm(t, "install", wrapper)
	_, err := r.heraldctl(t, "upgrade", "--dry-run")
	r.must(t, matches(fmt.Sprint(err), "release herald is not from Herald's own chart"))
	r.runHelm(t, "uninstall")
}

func (r *release) overwritesManualEdit(t *testing.T) {
	t.Helper()
	const (
		edit  = `{"spec": {"template": {"spec": {"containers": [{"name": "controller", "image": "edited"}]}}}}`
		flags = "upgrade --yes --timeout=1ms --ignore-checks=images --set=controller.image.tag=next"
	)
	deployments := r.kube.AppsV1().Deployments(heraldNamespace)
	_, err := deployments.Patch(t.Context(), "herald-controller", types.StrategicMergePatchType, []byte(edit),
		metav1.PatchOptions{FieldManager: "kubectl-edit"})
	r.must(t, err)

	_, err = r.heraldctl(t, strings.Fields(flags)...)
	r.must(t, matches(fmt.Sprint(err), "waiting for the rollout"))
	deployment, err := deployments.Get(t.Context(), "herald-controller", metav1.GetOptions{})
	r.must(t, err)
	r.must(t, matches(deployment.Spec.Template.Spec.Containers[0].Image, ":next$"))
}
