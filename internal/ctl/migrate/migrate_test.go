// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/ctl/helm"
)

var updateGolden = flag.Bool("update", false, "update the golden files in testdata")

// bytesAsText makes diffs of files readable.
var bytesAsText = cmp.Transformer("text", func(b []byte) string { return string(b) })

// Each golden file contains a cluster, and the dry runs of migrate, migrate --finish and migrate --back.
func TestSteps(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			file, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			found, err := findIn(t, string(file.Files[0].Data))
			if err != nil {
				t.Fatal(err)
			}
			o := Options{
				Chart:       "herald.tgz",
				KubeVersion: "v1.34.3",
				Saved:       "saved.yaml",
				HelmArgs:    []string{"-f", "my values.yaml"},

				RollbackOnFailure: true,
			}
			forwards := remaining(allSteps(found, o, false))
			back := rollback(allSteps(found, o, false))
			o.Goal = Finish
			finish := remaining(allSteps(found, o, false))[len(forwards):]
			got := []txtar.File{
				file.Files[0], {Name: "found", Data: []byte(found.String() + "\n")},
				{
					Name: "forwards",
					Data: text(forwards),
				}, {Name: "finish", Data: text(finish)}, {Name: "back", Data: text(back)},
			}
			if *updateGolden {
				file.Files = got
				if err := os.WriteFile(path, txtar.Format(file), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(file.Files, got, bytesAsText); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func text(steps []Step) []byte {
	var b strings.Builder
	Describe(&b, steps)
	return []byte(strings.TrimPrefix(b.String(), "\n"))
}

func findIn(t *testing.T, manifest string) (Found, error) {
	t.Helper()
	return find(t.Context(), newFakeCluster(t, manifest).cluster())
}

func TestHelmValuePrecedence(t *testing.T) {
	t.Parallel()
	r := newRelease(Found{LBClass: "example.com/lb"}, Options{HelmArgs: []string{"-f", "my values.yaml"}})
	want := []string{
		"--take-ownership", "--reset-values", "--set=loadBalancerClass=example.com/lb", "-f", "my values.yaml",
		"--set=nameOverride=", "--set=fullnameOverride=", "--set=speaker.noBFD=true",
	}
	if diff := cmp.Diff(want, r.upgradeFlags(resetValues, []string{"speaker.noBFD=true"})); diff != "" {
		t.Errorf("flags (-want +got):\n%s", diff)
	}
}

func TestPlanRejectsHelmConnectionFlags(t *testing.T) {
	t.Parallel()
	m := MetalLB{Options: Options{HelmArgs: []string{"--kube-token=secret"}}}
	_, err := m.Plan(t.Context(), io.Discard)
	if err == nil || !strings.Contains(err.Error(), "cannot pass --kube-token to Helm") {
		t.Errorf("error = %v, want one that names the flag but not its value", err)
	}
}

func TestFinishWithoutSpeakers(t *testing.T) {
	t.Parallel()
	found := Found{Controller: Workload{ref: ref{kindDeployment, "lb", "controller"}}}
	if got := string(text([]Step{deleteMetalLB(found)})); strings.Contains(got, "DaemonSet") {
		t.Errorf("the step refers to a DaemonSet:\n%s", got)
	}
}

// A GitOps tool may prune MetalLB's speakers during a migration. Herald's speakers must stay.
func TestDeletedMetalLBSpeakersDoNotDisableHeralds(t *testing.T) {
	t.Parallel()
	found, err := findIn(t, controllerOnlyMetalLB+"\n- "+strings.Join(heraldWorkloads(nil), "\n- "))
	if err != nil || found.controllerOnly() {
		t.Errorf("found %+v, error %v", found, err)
	}
}

func TestSpeakersCannotBeToggledDuringMigration(t *testing.T) {
	t.Parallel()
	for arg, metallb := range map[string]string{
		"--set=speaker.enabled=false": nativeMetalLB,
		"--set=speaker.enabled=true":  controllerOnlyMetalLB,
	} {
		found, err := findIn(t, metallb)
		if err != nil {
			t.Fatal(err)
		}
		rendered, err := helm.ParseManifest([]byte(strings.Join(heraldWorkloads([]string{arg}), "\n---\n")))
		if err != nil {
			t.Fatal(err)
		}
		if err := checkValues(found, rendered); err == nil || !strings.Contains(err.Error(), "speaker.enabled") {
			t.Errorf("%s: error = %v, want one about speaker.enabled", arg, err)
		}
	}
}

// A workload of a tenant does not decide where Herald is installed, or whether it runs.
func TestFindIgnoresTenantWorkloads(t *testing.T) {
	t.Parallel()
	const metallb = `
- {kind: ClusterRoleBinding, metadata: {name: "metallb-system:speaker"}, subjects: [{namespace: metallb-system}]}
- {kind: DaemonSet, metadata: {name: speaker, namespace: metallb-system, labels: {app: metallb, component: speaker}}}`
	const tenant = `
- {kind: ClusterRoleBinding, metadata: {name: metallb-viewer}, subjects: [{namespace: tenant}]}
- {kind: Deployment, metadata: {name: x, namespace: tenant, labels: {app: metallb, component: controller}}}`
	if _, err := findIn(t, tenant); !errors.Is(err, errNone) {
		t.Errorf("only a tenant has the labels of MetalLB: error %v", err)
	}
	second := strings.Replace(tenant, "metallb-viewer", "other-metallb-controller", 1)
	if _, err := findIn(t, metallb+second); !errors.Is(err, errSeveral) {
		t.Errorf("two namespaces have MetalLB: error %v", err)
	}
	found, err := findIn(t, metallb+tenant+`
- {kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io}}
- {kind: DaemonSet, metadata: {name: x, namespace: tenant,
   labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker}}}
- {kind: DaemonSet, metadata: {name: frr, namespace: tenant, labels: {app.kubernetes.io/component: frr-k8s}}}`)
	trustsTenant := found.Herald.exists() || found.FRR.exists() || found.Controller.exists()
	if err != nil || trustsTenant {
		t.Errorf("found %+v, error %v", found, err)
	}
}

func TestFindRejectsMetalLBWithoutCRDs(t *testing.T) {
	t.Parallel()
	_, err := findIn(t, `
- {kind: ClusterRoleBinding, metadata: {name: "metallb-system:speaker"}, subjects: [{namespace: lb}]}
- {kind: DaemonSet, metadata: {name: speaker, namespace: lb, labels: {app: metallb, component: speaker}}}`)
	if !errors.Is(err, errTooOld) {
		t.Errorf("error: %v", err)
	}
}

func TestFindWithoutMetalLB(t *testing.T) {
	t.Parallel()
	if _, err := findIn(t, "[]"); !errors.Is(err, errNone) {
		t.Errorf("error: %v", err)
	}
}
