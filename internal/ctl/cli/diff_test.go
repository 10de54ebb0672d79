// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// TestDiff runs the command lines in testdata/diff/*.txtar against a fake API server and a dump, which must give the
// same output. The files are like those of TestGolden, but a section whose title has no spaces is a manifest. A command
// line with --from runs only on the dump, and one with --as only on the server.
func TestDiff(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/diff/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			t.Parallel()
			runDiffFile(t, file)
		})
	}
}

var (
	// hiddenInDump matches the notes on the secrets that a dump lacks.
	hiddenInDump = regexp.MustCompile(`heraldctl: note: A dump hides .*\n`)
	// uncheckedInDump matches the error that replaces allClear if those secrets could matter.
	uncheckedInDump = regexp.MustCompile(`heraldctl: the dump cannot show .*\n\[exit code 2]\n`)
)

const allClear = "No Service would get, lose or change an IP, or be announced from other nodes.\n"

// compareWithDump returns the differences between two outputs, other than those that the hidden secrets explain.
func compareWithDump(live, fromDump string) string {
	if uncheckedInDump.MatchString(fromDump) {
		live = strings.TrimSuffix(live, allClear)
		fromDump = uncheckedInDump.ReplaceAllString(fromDump, "")
	}
	return cmp.Diff(live, hiddenInDump.ReplaceAllString(fromDump, ""))
}

func runDiffFile(t *testing.T, file string) {
	t.Helper()
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	objects, sections := splitGoldenFile(t, archive)
	dir := t.TempDir() + string(filepath.Separator)
	execute(t, ctltest.NewServer(t, objects), "dump", dir+"dump")
	for _, section := range sections {
		if !strings.Contains(section.Name, " ") {
			if err := os.WriteFile(dir+section.Name, section.Data, 0o600); err != nil {
				t.Fatal(err)
			}
			continue
		}
		args := strings.Fields(strings.NewReplacer("-f ", "-f "+dir, "--from ", "--from "+dir).Replace(section.Name))
		got := strings.ReplaceAll(execute(t, ctltest.NewServer(t, objects), args...), dir, "")
		if !slices.Contains(args, "--from") && !slices.Contains(args, "--as") {
			fromDump := strings.ReplaceAll(execute(t, nil, append(args, "--from", dir+"dump")...), dir, "")
			if diff := compareWithDump(got, fromDump); diff != "" {
				t.Errorf("%s (-live +dump):\n%s", section.Name, diff)
			}
		}
		if *update {
			section.Data = []byte(got)
		} else if diff := cmp.Diff(string(section.Data), got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", section.Name, diff)
		}
	}
	if *update {
		if err := os.WriteFile(file, txtar.Format(archive), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDiffReadsStandardInput(t *testing.T) {
	t.Parallel()
	dump := filepath.Join(t.TempDir(), "dump.yaml")
	if err := os.WriteFile(dump, []byte(sampleDump), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	cmd := command()
	cmd.SetArgs([]string{"diff", "-f", "-", "-n", "lb", "--from", dump})
	cmd.SetIn(strings.NewReader(`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main},
		spec: {addresses: [192.0.2.16/28]}}`))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, exitHarmful) || !strings.Contains(out.String(), "192.0.2.16") {
		t.Errorf("got %v, and the output:\n%s", err, &out)
	}
}

// A prediction without reservations or quotas could be wrong, so diff needs even what other commands can do without.
func TestDiffListsMissingPermissions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, dump := filepath.Join(dir, "node.yaml"), filepath.Join(dir, "dump.yaml")
	if err := os.WriteFile(file, []byte("{apiVersion: v1, kind: Node, metadata: {name: node1}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	denying := func(resources ...string) *ctltest.Server {
		server := ctltest.NewServer(t, threeNodes(t))
		for _, resource := range resources {
			server.Errors[resource] = apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", errors.New("no"))
		}
		return server
	}
	execute(t, denying("ipreservations", "leases"), "dump", dump)
	for want, got := range map[string]string{
		"read bgppeers, configmaps/herald-allocations, daemonsets, ipaddresspools, nodes: ask": execute(t,
			denying("ipaddresspools", "daemonsets", "nodes", "bgppeers", "configmaps"), "diff", "-f", file),
		"read ipreservations, resourcequotas: ask": execute(t, denying("resourcequotas", "ipreservations"), "diff", "-f", file),
		"read customresourcedefinitions, deployments: ask": execute(t,
			denying("deployments", "customresourcedefinitions"), "diff", "-f", file),
		"the dump lacks ipreservations, which": execute(t, nil, "diff", "-f", file, "--from", dump),
	} {
		if !strings.Contains(got, want) || !strings.HasSuffix(got, "[exit code 2]\n") {
			t.Errorf("got %q, want exit code 2 and %q", got, want)
		}
	}
}

// goldenCase writes the manifests of a file in testdata/diff to a new directory, and returns the cluster's objects.
func goldenCase(t *testing.T, name string) (objects, dir string) {
	t.Helper()
	archive, err := txtar.ParseFile("testdata/diff/" + name + ".txtar")
	if err != nil {
		t.Fatal(err)
	}
	objects, sections := splitGoldenFile(t, archive)
	dir = t.TempDir()
	for _, section := range sections {
		if strings.Contains(section.Name, " ") {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, section.Name), section.Data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return objects, dir
}

func wantUnchecked(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || strings.Contains(got, allClear) || !strings.HasSuffix(got, "[exit code 2]\n") {
		t.Errorf("got %q, want exit code 2, no all-clear, and %q", got, want)
	}
}

func TestDiffWithoutAccessToSecrets(t *testing.T) {
	t.Parallel()
	objects, dir := goldenCase(t, "secrets")
	server := ctltest.NewServer(t, objects)
	server.Errors["secrets"] = apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "", errors.New("no"))
	got := execute(t, server, "diff", "-f", filepath.Join(dir, "changed.yaml"))
	wantUnchecked(t, got, "whether Secret tor has a new password")
}

// The dumps of earlier versions lack the Installation and the Targets.
func TestDiffWithOlderDump(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ golden, manifest, flags, want string }{
		{golden: "restart", manifest: "image.yaml", want: "whether the speakers restart"},
		{golden: "node-labels", manifest: "loses.yaml", want: "start or stop a speaker"},
		{golden: "ports", manifest: "selector.yaml", want: "lacks the selector and targetPorts of shop/web"},
		{
			golden: "prune-herald", manifest: "no-crd.yaml", flags: "--prune -l app.kubernetes.io/name",
			want: "workloads or CRDs are pruned",
		},
	} {
		t.Run(tt.golden, func(t *testing.T) {
			t.Parallel()
			objects, dir := goldenCase(t, tt.golden)
			options := cluster.ReadOptions{ForEdits: true, Now: ctltest.Now()}
			state, err := cluster.Read(t.Context(), ctltest.NewServer(t, objects), options)
			if err != nil {
				t.Fatal(err)
			}
			state.Installation = nil
			state.Targets = nil
			var dump strings.Builder
			if err := cluster.Write(&dump, state, "yaml"); err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(dir, "dump")
			if err := os.WriteFile(file, []byte(dump.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			args := append(strings.Fields(tt.flags), "--from", file, "-f", filepath.Join(dir, tt.manifest))
			wantUnchecked(t, execute(t, nil, append([]string{"diff"}, args...)...), tt.want)
		})
	}
}
