// SPDX-License-Identifier: Apache-2.0

package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestRelocation(t *testing.T) {
	t.Parallel()
	from := location{repository: "old/herald", registry: "ghcr.io/old"}
	to := location{repository: "New/lb", registry: "docker.io/team"}
	for text, want := range map[string]string{
		"github.com/old/herald/speaker":   "github.com/New/lb/speaker",
		"--repo old/herald":               "--repo New/lb",
		"ghcr.io/old/speaker:v1":          "docker.io/team/speaker:v1",
		"oci://ghcr.io/old/charts/herald": "oci://docker.io/team/herald",
		"repoURL: ghcr.io/old/charts":     "repoURL: docker.io/team",
		"mirror.example/old/controller":   "mirror.example/team/controller",
		"l2.old.io/speaker":               "l2.old.io/speaker",
	} {
		if got := relocation(from, to).Replace(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestRequestedLocation(t *testing.T) {
	t.Parallel()
	for requested, valid := range map[location]bool{
		{repository: "New/lb"}:                                 true,
		{repository: "New/lb", registry: "quay.io/team/lb"}:    true,
		{repository: "New/lb", registry: "registry:5000/team"}: true,
		{repository: "New/lb", registry: "localhost/team"}:     true,
		{repository: "New/lb", registry: "team/lb"}:            false,
		{repository: "New/lb", registry: "quay.io"}:            false,
		{repository: "New/lb.git"}:                             false,
		{repository: "https://github.com/New/lb"}:              false,
	} {
		_, err := requestedLocation(options{repository: requested.repository, registry: requested.registry})
		if (err == nil) != valid {
			t.Errorf("%+v: error %v, want valid: %t", requested, err, valid)
		}
	}
}

// TestMove finds references to the owner in the committed files that a move would not update.
func TestMove(t *testing.T) {
	t.Parallel()
	o := options{source: t.TempDir(), repository: "Next-Owner/lb"}
	_, err := options{source: "../.."}.output(t.Context(), nil, "git", "clone", "--quiet", "--shared", ".", o.source)
	must(t, err)
	grep := func(args ...string) string {
		// git grep fails if it finds nothing.
		found, _ := o.output(t.Context(), nil, append([]string{"git", "grep", "-I"}, args...)...)
		return found
	}
	old, err := sourceLocation(o)
	must(t, err)
	names, err := o.read("api/names.go")
	must(t, err)
	domain := regexp.MustCompile(`GroupHerald = "(.+)"`).FindStringSubmatch(names)[1]
	domainUses := grep("-Fo", domain)

	must(t, move(t.Context(), o))

	got, err := sourceLocation(o)
	must(t, err)
	if want := (location{repository: "Next-Owner/lb", registry: "ghcr.io/next-owner"}); got != want {
		t.Errorf("moved to %+v, want %+v", got, want)
	}
	if grep("-Fo", domain) != domainUses {
		t.Errorf("the move changed the API domain, %s", domain)
	}
	// The owner may be a common word, so it counts only before one of the project's names, or a variable or pattern
	// that stands for one. The slash between them may be escaped.
	owner, name, _ := strings.Cut(old.repository, "/")
	published := `(` + regexp.QuoteMeta(name) + `|controller|speaker|charts|[$%{("*<[])`
	stale := `(^|[^[:alnum:].-])` + owner + `\\?/` + published + `|` + regexp.QuoteMeta(old.registry)
	if found := grep("-inE", stale); found != "" {
		t.Errorf("a move does not update these lines; reword them or extend relocation:\n%s", found)
	}
}
