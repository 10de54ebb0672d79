// SPDX-License-Identifier: Apache-2.0

package manifest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/text/encoding/unicode"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/ctl/manifest"
)

func asYAML(name string) string {
	return "apiVersion: v1\nkind: Node\nmetadata: {name: " + name + "}\n"
}

func asJSON(name string) string {
	return `{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "` + name + `"}}`
}

func names(objects []*unstructured.Unstructured) (all string) {
	for _, obj := range objects {
		all += obj.GetName()
	}
	return all
}

func TestRead(t *testing.T) {
	t.Parallel()
	documents := asYAML("a") + "---\n" + asYAML("b")
	windows, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().
		String(strings.ReplaceAll(documents, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	list := func(items string) string { return `{"apiVersion": "v1", "kind": "List", "items": [` + items + `]}` }
	for name, text := range map[string]string{
		"documents":       documents,
		"empty documents": "---\n# Source: chart\n---\n" + documents + "---\n\n---\n",
		"JSON stream":     asJSON("a") + "\n" + asJSON("b"),
		"nested Lists":    list(asJSON("a") + "," + list("") + "," + list(asJSON("b"))),
		"typed List":      "{apiVersion: v1, kind: NodeList, items: [{metadata: {name: a}}, {metadata: {name: b}}]}",
		"flow style":      "{apiVersion: v1, kind: Node, metadata: {name: a}}\n---\n" + asYAML("b"),
		"BOM":             "\ufeff" + documents,
		"UTF-16 and CRLF": windows,
	} {
		if objects, err := manifest.Read(strings.NewReader(text), "file"); err != nil || names(objects) != "ab" {
			t.Errorf("%s: got %q and error %v, want a and b", name, names(objects), err)
		}
	}
}

func TestReadErrors(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		asYAML("a") + "---\nspec: {password: sesame}":       "file, document 2: not a Kubernetes object",
		asYAML("a") + "---\nspec: [":                        "file, document 2: error converting YAML to JSON",
		"apiVersion: v1\nkind: List\nitems: [{kind: Node}]": "items[0]: not a Kubernetes object",
		"just text": "not a Kubernetes object",
	} {
		_, err := manifest.Read(strings.NewReader(text), "file")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: got error %v, want %q", text, err, want)
		}
	}
}

func TestReadPath(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"a.yaml":     {Data: []byte(asYAML("a"))},
		"b.json":     {Data: []byte(asJSON("b"))},
		"c.yml":      {Data: []byte(asYAML("c"))},
		"d.txt":      {Data: []byte(asYAML("d"))},
		"sub/e.yaml": {Data: []byte(asYAML("e"))},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		path      string
		recursive bool
		want      string
	}{{".", false, "abc"}, {".", true, "abce"}, {"d.txt", false, "d"}} {
		objects, err := manifest.ReadPath(filepath.Join(dir, tc.path), tc.recursive)
		if err != nil || names(objects) != tc.want {
			t.Errorf("%+v: got %q and error %v", tc, names(objects), err)
		}
	}
}
