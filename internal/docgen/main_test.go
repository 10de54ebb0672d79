// SPDX-License-Identifier: Apache-2.0

package main

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"
)

func TestPagesAreCurrent(t *testing.T) {
	t.Parallel()
	for _, p := range sourcePages() {
		have, want, err := p.render()
		if err != nil {
			t.Fatal(p.path, err)
		}
		if diff := cmp.Diff(want, have); diff != "" {
			t.Errorf("%s is out of date, run go generate ./internal/docgen (-want +got):\n%s", p.path, diff)
		}
	}
}

// TestNamesAreDocumented: annotations.md has every annotation, label, condition and event of api/names.go.
func TestNamesAreDocumented(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(root + "docs/reference/annotations.md")
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, root+"api/names.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	api, err := new(types.Config).Check("api", files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	documented := regexp.MustCompile(`^(Annotation|Label|Condition|Event)`)
	for _, name := range api.Scope().Names() {
		c, ok := api.Scope().Lookup(name).(*types.Const)
		if !ok || !documented.MatchString(name) {
			continue
		}
		if want := code(constant.StringVal(c.Val())); !strings.Contains(string(text), want) {
			t.Errorf("docs/reference/annotations.md lacks %s (api.%s)", want, name)
		}
	}
}

// TestValueUsesFlagDefault: an unset value shows the default of its flag, and a comment with another default is an error.
func TestValueUsesFlagDefault(t *testing.T) {
	t.Parallel()
	values, err := parseValues("speaker:\n  # -- How long.\n  # Empty: 2m.\n  wait: \"\"\n")
	if err != nil {
		t.Fatal(err)
	}
	const template = "{{- with $s.wait }}\n- --l2-wait={{ . }}\n{{- end }}"
	row := func(flagDefault time.Duration) (string, error) {
		set := pflag.NewFlagSet("speaker", pflag.ContinueOnError)
		set.Duration("l2-wait", flagDefault, "how long")
		return values[0].row(flagsOfValues(template, flagsOf(set))["speaker.wait"])
	}
	const want = "| `speaker.wait` | `2m` | How long. Sets `--l2-wait`. |\n"
	if got, err := row(2 * time.Minute); got != want {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
	if _, err := row(3 * time.Minute); err == nil {
		t.Error("a comment with an outdated default is accepted")
	}
	if _, err := parseValues("speaker:\n  wait: 1s\n"); err == nil {
		t.Error("a value without a comment is accepted")
	}
}

// TestRepeatedFlags: a flag is described once, unless its default differs.
func TestRepeatedFlags(t *testing.T) {
	t.Parallel()
	w := commandWriter{described: map[flag]string{}}
	w.flags([]flag{{name: "--from"}, {name: "--port", value: "1"}}, "first")
	otherPort := flag{name: "--port", value: "2"}
	got := w.flags([]flag{{name: "--from"}, otherPort}, "second")
	want := flagTable([]flag{otherPort}) + "\nFlags shared with first: `--from`.\n"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
