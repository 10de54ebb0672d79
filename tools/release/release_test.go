// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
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
		"README.md", "SECURITY.md", "docs", ":!docs/development", "examples", "config", "charts/herald")
	if found != "" {
		t.Errorf("a release does not update these lines; reword them or extend versionPrefix:\n%s", found)
	}
}

func TestInvalidArguments(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--platforms=linux/386 images":                               "unknown platform",
		"--platforms=darwin/arm64 images":                            "add a Linux platform",
		"--repository=acme move":                                     "set REPOSITORY",
		"--repository=acme/lb --registry=quay.io move":               "a host and path",
		"--version=1.2 publish":                                      "use a version such as",
		"--version=v1.2.3 publish":                                   "set REGISTRY",
		"--version=v1.2.3 --registry=127.0.0.1:1/lb --out=. publish": "is not empty",
	} {
		err := run(t.Context(), strings.Fields("--source=../.. "+args))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", args, err, want)
		}
	}
}
