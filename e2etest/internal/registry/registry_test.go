// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestName(t *testing.T) {
	t.Parallel()
	for image, want := range map[string]string{
		"nginx":                              "nginx",
		"nginx:alpine":                       "nginx",
		"docker.io/library/nginx:1.27":       "nginx",
		"example/speaker":                    "example/speaker",
		"ghcr.io/example/speaker:v0.1":       "example/speaker",
		"localhost/x@sha256:0123":            "x",
		"registry:5000/team/app:2@sha256:01": "team/app",
		"team/app/part:1":                    "team/app/part",
	} {
		if got := Name(image); got != want {
			t.Errorf("Name(%q) = %q, want %q", image, got, want)
		}
	}
}

// TestPull pulls like containerd: first a tag's manifest, then its blobs.
func TestPull(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program := filepath.Join(dir, "hello")
	if err := os.WriteFile(program, []byte("a program"), 0o755); err != nil {
		t.Fatal(err)
	}
	r, err := New(filepath.Join(dir, "registry"))
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{r.AddArchive(archive(t, dir)), r.AddProgram("", program, "world")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	get := func(path string) []byte {
		t.Helper()
		w := httptest.NewRecorder()
		r.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if w.Code != http.StatusOK {
			t.Fatalf("GET %s: %d %s", path, w.Code, w.Body)
		}
		return w.Body.Bytes()
	}
	for _, test := range []struct{ name, config, layer string }{
		{"team/app", "from the archive", "a layer"},
		{"library/nginx", `"Entrypoint":["/hello","world"]`, "a program"},
	} {
		var m manifest
		if err := json.Unmarshal(get("/v2/"+test.name+"/manifests/latest"), &m); err != nil {
			t.Fatal(err)
		}
		for digest, want := range map[string]string{m.Config.Digest: test.config, m.Layers[0].Digest: test.layer} {
			if got := get("/v2/" + test.name + "/blobs/" + digest); !bytes.Contains(got, []byte(want)) {
				t.Errorf("%s: got %q, want %q in it", test.name, got, want)
			}
		}
	}
}

func archive(t *testing.T, dir string) string {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range [][2]string{
		{"config", "from the archive"},
		{"layer.tar", "a layer"},
		{"manifest.json", `[{"Config":"config","RepoTags":["example.com/team/app:1"],"Layers":["layer.tar"]}]`},
	} {
		if err := w.WriteHeader(&tar.Header{Name: f[0], Size: int64(len(f[1]))}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(f[1])); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "images.tar")
	if err := os.WriteFile(file, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
