// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// TestDiff runs the command lines in testdata/diff/*.txtar against a dump. The files are like those of TestGolden, but
// a section whose title has no spaces is a manifest. The API suite tests diff on a live cluster.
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
		args := strings.Fields(strings.ReplaceAll(section.Name, "-f ", "-f "+dir) + " --from " + dir + "dump")
		got := strings.ReplaceAll(execute(t, nil, args...), dir, "")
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
	if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, exitDiffers) || !strings.Contains(out.String(), "192.0.2.16") {
		t.Errorf("got %v, and the output:\n%s", err, &out)
	}
}
