// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRegistry(referrers bool) http.Handler {
	quiet := registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0))
	return registry.New(quiet, registry.WithReferrersSupport(referrers))
}

// onlyOCIImages rejects manifests with any other media type in them, as strict registries do.
func onlyOCIImages(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		foreign := bytes.Contains(body, []byte(spdxType)) || bytes.Contains(body, []byte(types.DockerVendorPrefix))
		if foreign && strings.Contains(r.URL.Path, "/manifests/") {
			w.WriteHeader(http.StatusUnsupportedMediaType)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, r)
	})
}

func TestPush(t *testing.T) {
	t.Parallel()
	for title, tc := range map[string]struct {
		registry http.Handler
		sboms    int
	}{
		"referrers API":    {newRegistry(true), 1},
		"no referrers API": {newRegistry(false), 1},
		"only OCI images":  {onlyOCIImages(newRegistry(false)), 0},
	} {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(tc.registry)
			t.Cleanup(server.Close)
			o := options{version: "v1.2.3", registry: server.Listener.Addr().String() + "/lb"}
			img, err := newImage(o, binary{program: "speaker", platform: platform{"linux", "arm", "v7"}}, commit{})
			must(t, err)
			pinned, err := push(t.Context(), o, component{"speaker", []image{{Image: img}}, []byte("{}")})
			must(t, err)
			ref, err := name.NewDigest(pinned)
			must(t, err)
			_, err = remote.Image(ref, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: "arm", Variant: "v7"}))
			must(t, err)
			referrers, err := remote.Referrers(ref)
			must(t, err)
			index, err := referrers.IndexManifest()
			must(t, err)
			if len(index.Manifests) != tc.sboms {
				t.Errorf("%d SBOMs are attached, want %d", len(index.Manifests), tc.sboms)
			}
		})
	}
}

func TestStamp(t *testing.T) {
	t.Parallel()
	s := stamp{target{"0.1.0", "ghcr.io/a"}, target{"0.2.0", "docker.io/b"}, "https://github.com/b/lb"}
	for _, tc := range []struct{ text, want string }{
		{"oci://ghcr.io/a/charts/herald --version 0.1.0", "oci://docker.io/b/herald --version 0.2.0"},
		{"ghcr.io/a/speaker:v0.1.0 herald-0.1.0.tgz", "docker.io/b/speaker:v0.2.0 herald-0.2.0.tgz"},
		{`appVersion: "v0.1.0"`, `appVersion: "v0.2.0"`},
		{"https://github.com/a/herald/releases/download/v0.1.0/x", "https://github.com/b/lb/releases/download/v0.2.0/x"},
		{"a\n\n<!-- unreleased -->\nb\n<!-- /unreleased -->\n\nc", "a\n\nc"},
		{"since v0.1.0, 10.0.1.0/24, other:v0.1.0", "since v0.1.0, 10.0.1.0/24, other:v0.1.0"},
	} {
		if got := s.apply(tc.text); got != tc.want {
			t.Errorf("%q became %q, want %q", tc.text, got, tc.want)
		}
	}
	got := s.closeChangelog(s.closeChangelog("#\n## Unreleased\n\nnew\n\n## v0.1.0\n\nold\n"))
	if section(got, "v0.2.0") != "new" || section(got, "Unreleased") != "" {
		t.Errorf("the changelog became %q", got)
	}
}

// TestUpdateDocs finds commands in the committed documentation whose version a release would not update.
func TestUpdateDocs(t *testing.T) {
	t.Parallel()
	o := options{source: t.TempDir(), version: "v99.0.0", repository: "heraldlb/herald"}
	_, err := options{source: "../.."}.output(t.Context(), nil, "git", "clone", "--quiet", "--shared", ".", o.source)
	must(t, err)
	old, err := sourceTarget(o)
	must(t, err)
	must(t, updateDocs(t.Context(), o))
	stale := `<!-- /?unreleased|([:=/-]"?|: "?|--[a-z]+ )v?` + strings.ReplaceAll(old.version, ".", `\.`)
	// git grep fails if it finds nothing.
	found, _ := o.output(t.Context(), nil, "git", "grep", "-InE", stale, "--",
		"README.md", "SECURITY.md", "docs", ":!docs/development/decisions", "examples", "config", "charts/herald")
	if found != "" {
		t.Errorf("a release does not update these lines; reword them or extend versionPrefix:\n%s", found)
	}
}

func TestRemovePreviousRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "mine.yaml"), nil, 0o600))
	r := release{options: options{out: dir}, files: map[string][]byte{"herald.yaml": nil}}
	must(t, r.write())
	must(t, removePreviousRelease(dir))
	if left, _ := filepath.Glob(dir + "/*.yaml"); len(left) != 1 || filepath.Base(left[0]) != "mine.yaml" {
		t.Errorf("%v are left, want only mine.yaml", left)
	}
}
