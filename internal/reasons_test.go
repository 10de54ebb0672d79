// SPDX-License-Identifier: Apache-2.0

package internal_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
)

// TestReasonsAreProduced checks that each reason is used by a package, and expected by a test or a test data file of
// such a package: a reason that no test expects may never be reported. (The cases of core/ipam check the same for the
// reasons that plans really return.) It opens the files itself, as TestArchitecture does.
func TestReasonsAreProduced(t *testing.T) {
	t.Parallel()
	root := os.DirFS("..")
	uses := reasonUses{
		codes:    reasonCodes(t, root),
		given:    map[string]map[string]bool{},
		expected: map[string]map[string]bool{},
	}
	err := fs.WalkDir(root, ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return uses.scan(root, file)
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range uses.codes {
		if len(uses.given[name]) == 0 {
			t.Errorf("reason %s is never produced: remove it from the list", name)
			continue
		}
		ok := false
		for pkg := range uses.given[name] {
			ok = ok || uses.expected[name][pkg]
		}
		if !ok {
			t.Errorf("no test of %v expects the reason %s", uses.given[name], name)
		}
	}
}

// reasonUses records which packages mention which reasons.
type reasonUses struct {
	// codes are the values of the reasons, by the names of their constants.
	codes map[string]string
	// given are the packages whose code mentions a constant, and expected those whose tests do.
	given, expected map[string]map[string]bool
}

// scan records the reasons that one file mentions.
func (u reasonUses) scan(root fs.FS, file string) error {
	dir := path.Dir(file)
	producers := []string{"internal/core", "internal/kube", "internal/ctl", "speaker"}
	if !within(dir, producers) || dir == "internal/core/reason" {
		return nil
	}
	pkg := strings.TrimSuffix(dir, "/testdata")
	test := strings.HasSuffix(file, "_test.go") || dir != pkg
	if dir == "internal/ctl/cli/testdata" {
		pkg = "internal/ctl" // the golden files test its reports
	}
	if !test && path.Ext(file) != ".go" {
		return nil
	}
	data, err := fs.ReadFile(root, file)
	if err != nil {
		return err
	}
	text := string(data)
	for name, value := range u.codes {
		named := strings.Contains(text, "reason."+name)
		switch {
		case test && (named || contains(text, value)):
			note(u.expected, name, pkg)
		case named:
			note(u.given, name, pkg)
		}
	}
	return nil
}

func note(where map[string]map[string]bool, name, pkg string) {
	if where[name] == nil {
		where[name] = map[string]bool{}
	}
	where[name][pkg] = true
}

// contains looks for a whole word.
func contains(text, word string) bool {
	apart := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.Contains(text, word) && slices.Contains(strings.FieldsFunc(text, apart), word)
}

// reasonCodes reads the constants of the list: names and values.
func reasonCodes(t *testing.T, root fs.FS) map[string]string {
	t.Helper()
	const list = "internal/core/reason/list.go"
	text, err := fs.ReadFile(root, list)
	if err != nil {
		t.Fatal(err)
	}
	f, err := parser.ParseFile(token.NewFileSet(), list, text, 0)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 {
			return true
		}
		if lit, ok := spec.Values[0].(*ast.BasicLit); ok {
			out[spec.Names[0].Name], err = strconv.Unquote(lit.Value)
		}
		return err == nil
	})
	if err != nil || len(out) < 40 {
		t.Fatalf("%d reasons found in %s: %v", len(out), list, err)
	}
	return out
}
