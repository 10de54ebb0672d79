// SPDX-License-Identifier: Apache-2.0

// Package stored holds the data that earlier builds of Herald have stored, which every later release must open whole.
//
// Each directory in testdata is named after a commit. Its files were taken from one cluster in the lab, at rest:
//
//	plan.gz               the saved plan of the speaker on node1
//	journal.json          the ConfigMap with the allocation journal
//	objects.json          a List of the Services, EndpointSlices and custom resources, with their statuses
//	dump.yaml, dump.json  the output of heraldctl dump
//
// Never edit or regenerate these files. When a release changes a format, add a directory.
package stored

import (
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"
)

//go:embed testdata
var testdata embed.FS

// Build is the data of one build.
type Build struct{ dir string }

// ForEachBuild runs a test for each build, in parallel subtests.
func ForEachBuild(t *testing.T, test func(*testing.T, Build)) {
	t.Helper()
	dirs, err := fs.ReadDir(testdata, "testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		t.Run(dir.Name(), func(t *testing.T) {
			t.Parallel()
			test(t, Build{dir: "testdata/" + dir.Name()})
		})
	}
}

// File returns the content of one of the build's files.
func (b Build) File(t *testing.T, name string) []byte {
	t.Helper()
	data, err := testdata.ReadFile(b.dir + "/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// WantWhole checks that decoding some JSON or YAML has lost nothing: when decoded is encoded again, it must have every
// stored value in the same place. It may have further fields, and may omit zero values.
func WantWhole(t *testing.T, stored []byte, decoded any) {
	t.Helper()
	encoded, err := yaml.Marshal(decoded)
	if err != nil {
		t.Fatal(err)
	}
	want, got := leaves(t, stored), leaves(t, encoded)
	for _, path := range slices.Sorted(maps.Keys(want)) {
		if got[path] != want[path] {
			t.Errorf("%s was stored as %v, but is read as %v", path, want[path], got[path])
		}
	}
}

// leaves returns the scalars of a document by their paths, such as ".spec.ports[0].port". It omits zero values.
func leaves(t *testing.T, document []byte) map[string]any {
	t.Helper()
	var root any
	if err := yaml.Unmarshal(document, &root); err != nil {
		t.Fatal(err)
	}
	found := map[string]any{}
	addLeaves(found, "", root)
	return found
}

func addLeaves(found map[string]any, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, child := range value {
			addLeaves(found, path+"."+key, child)
		}
	case []any:
		for i, child := range value {
			addLeaves(found, fmt.Sprintf("%s[%d]", path, i), child)
		}
	default:
		if !slices.Contains([]any{nil, false, "", 0.0}, value) {
			found[path] = value
		}
	}
}
