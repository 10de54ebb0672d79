// SPDX-License-Identifier: Apache-2.0

package migrate_test

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

var update = flag.Bool("update", false, "write what the files in testdata expect")

// bytesAsText makes diffs of files readable.
var bytesAsText = cmp.Transformer("text", func(b []byte) string { return string(b) })

// TestSteps: testdata has clusters, and what there is to do in each: forwards, to the end, and back.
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
			found, err := migrate.Find(kubectl(t, file.Files[0].Data))
			if err != nil {
				t.Fatal(err)
			}
			o := migrate.Options{
				Chart:       "herald.tgz",
				KubeVersion: "v1.34.3",
				Saved:       "saved.yaml",
				HelmArgs:    []string{"-f", "my values.yaml"},
			}
			forwards := migrate.Remaining(migrate.Steps(found, o), false)
			back := migrate.Remaining(migrate.Steps(found, o), true)
			o.Finish = true
			finish := migrate.Remaining(migrate.Steps(found, o), false)[len(forwards):]
			got := []txtar.File{
				file.Files[0], {Name: "found", Data: []byte(found.String() + "\n")},
				{
					Name: "forwards",
					Data: text(forwards),
				}, {Name: "finish", Data: text(finish)}, {Name: "back", Data: text(back)},
			}
			if *update {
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

func text(steps []migrate.Step) []byte {
	var b strings.Builder
	for _, s := range steps {
		b.WriteString("# " + s.Title + "\n" + strings.Join(s.Do, "\n") + "\n")
	}
	return []byte(b.String())
}

// kubectl answers from a list of objects.
func kubectl(t *testing.T, cluster []byte) migrate.Kubectl {
	t.Helper()
	var objects []map[string]any
	if err := yaml.Unmarshal(cluster, &objects); err != nil {
		t.Fatal(err)
	}
	return func(args ...string) ([]byte, error) {
		kinds := strings.Split(args[1], ",")
		var items []map[string]any
		for _, o := range objects {
			meta := o["metadata"].(map[string]any)
			kind := strings.ToLower(o["kind"].(string))
			if args[1] == "customresourcedefinition" && meta["name"] == args[2] {
				return json.Marshal(o)
			}
			i := slices.Index(args, "-n")
			inNamespace := i < 0 || meta["namespace"] == args[i+1]
			isKind := func(k string) bool { return strings.TrimSuffix(strings.Split(k, ".")[0], "s") == kind }
			if slices.ContainsFunc(kinds, isKind) && inNamespace {
				items = append(items, o)
			}
		}
		return json.Marshal(map[string]any{"items": items})
	}
}

// TestForeignLabels: a workload of a tenant does not decide where Herald is installed, or whether it runs.
func TestForeignLabels(t *testing.T) {
	t.Parallel()
	const metallb = `
- {kind: ClusterRoleBinding, metadata: {name: "metallb-system:speaker"}, subjects: [{namespace: metallb-system}]}
- {kind: DaemonSet, metadata: {name: speaker, namespace: metallb-system, labels: {app: metallb, component: speaker}}}`
	const tenant = `
- {kind: ClusterRoleBinding, metadata: {name: metallb-viewer}, subjects: [{namespace: tenant}]}
- {kind: Deployment, metadata: {name: x, namespace: tenant, labels: {app: metallb, component: controller}}}`
	if _, err := migrate.Find(kubectl(t, []byte(tenant))); !errors.Is(err, migrate.ErrNone) {
		t.Errorf("only a tenant has the labels of MetalLB: error %v", err)
	}
	second := strings.Replace(tenant, "metallb-viewer", "other-metallb-controller", 1)
	if _, err := migrate.Find(kubectl(t, []byte(metallb+second))); !errors.Is(err, migrate.ErrSeveral) {
		t.Errorf("two namespaces have MetalLB: error %v", err)
	}
	found, err := migrate.Find(kubectl(t, []byte(metallb+tenant+`
- {kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io}}
- {kind: DaemonSet, metadata: {name: x, namespace: tenant,
   labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker}}}
- {kind: DaemonSet, metadata: {name: frr, namespace: tenant, labels: {app.kubernetes.io/component: frr-k8s}}}`)))
	trustsTenant := found.Herald.Name != "" || found.FRR.Name != "" || found.Controller.Name != ""
	if err != nil || trustsTenant {
		t.Errorf("found %+v, error %v", found, err)
	}
}

func TestTooOld(t *testing.T) {
	t.Parallel()
	_, err := migrate.Find(kubectl(t, []byte(`
- {kind: ClusterRoleBinding, metadata: {name: "metallb-system:speaker"}, subjects: [{namespace: lb}]}
- {kind: DaemonSet, metadata: {name: speaker, namespace: lb, labels: {app: metallb, component: speaker}}}`)))
	if !errors.Is(err, migrate.ErrTooOld) {
		t.Errorf("error: %v", err)
	}
}

func TestNone(t *testing.T) {
	t.Parallel()
	if _, err := migrate.Find(kubectl(t, []byte("[]"))); !errors.Is(err, migrate.ErrNone) {
		t.Errorf("error: %v", err)
	}
}
