// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/tools/txtar"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// words splits a line as testscript does, without expanding variables.
func words(line string) []string {
	var out []string
	var word strings.Builder
	quoted := false
	begun := false
	for _, r := range line {
		switch {
		case r == '\'':
			quoted = !quoted
			begun = true
		case quoted:
			word.WriteRune(r)
		case r == '#' && !begun:
			return out
		case r == ' ' || r == '\t':
			if begun {
				out = append(out, word.String())
				word.Reset()
				begun = false
			}
		default:
			word.WriteRune(r)
			begun = true
		}
	}
	if begun {
		out = append(out, word.String())
	}
	return out
}

// TestScenarioFiles catches typos in scenarios without starting a lab.
func TestScenarioFiles(t *testing.T) {
	t.Parallel()
	inLab, _ := filepath.Glob(repo.Path("e2etest/suites/scenarios/*.txtar"))
	inRack, _ := filepath.Glob(repo.Path("e2etest/suites/kernels/scenarios/*.txtar"))
	if len(inLab) == 0 || len(inRack) == 0 {
		t.Fatal("no scenarios")
	}
	for _, file := range slices.Concat(inLab, inRack) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			a, err := txtar.ParseFile(file)
			if err != nil {
				t.Fatal(err)
			}
			text := string(a.Comment)
			if !strings.HasPrefix(text, "# ") {
				t.Error("the first line must be a comment that describes the scenario")
			}
			for i, line := range strings.Split(text, "\n") {
				if err := checkLine(words(line), a); err != "" {
					t.Errorf("%s:%d: %s: %s", file, i+1, line, err)
				}
			}
		})
	}
}

func checkLine(argv []string, a *txtar.Archive) string {
	if len(argv) > 0 && strings.HasPrefix(argv[0], "[") { // a condition of testscript
		argv = argv[1:]
	}
	if len(argv) > 0 && argv[0] == "!" {
		argv = argv[1:]
	}
	if len(argv) == 0 {
		return ""
	}
	name := argv[0]
	args := argv[1:]
	builtIn := []string{"stdout", "stderr", "env", "cmp", "grep", "exec", "cp", "rm", "skip", "symlink", "exists"}
	if slices.Contains(builtIn, name) || name == "!" {
		return ""
	}
	if _, ok := commands()[name]; !ok {
		return "no such command"
	}
	switch name {
	case "retry", "always":
		expected, err := parseExpectation(args, time.Second)
		if err != nil {
			return err.Error()
		}
		return checkLine(expected.argv, a)
	case "lab":
		if _, err := parseLab(args); err != nil {
			return err.Error()
		}
	case "rack":
		if _, err := parseRack(args); err != nil {
			return err.Error()
		}
	case "apply":
		return checkFiles(args, a)
	}
	return ""
}

func checkFiles(names []string, a *txtar.Archive) string {
	for _, name := range names {
		inArchive := slices.ContainsFunc(a.Files, func(f txtar.File) bool { return f.Name == name })
		found, _ := filepath.Glob(repo.Path("config", "*", name)) // samples or crd
		if filepath.Ext(name) == ".yaml" && !inArchive && len(found) == 0 {
			return name + " is neither in the archive nor in config/samples or config/crd"
		}
	}
	return ""
}

// Only make test-all runs the other-version command. This notices sooner if the source that it patches has changed.
func TestOtherVersionApplies(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(repo.Path(wireSchema))
	if err != nil {
		t.Fatal(err)
	}
	if !replicationType.Match(text) {
		t.Errorf("no line of %s matches %s", wireSchema, replicationType)
	}
}
