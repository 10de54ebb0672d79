// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl"
)

func TestArgsValue(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]struct {
		value string
		found bool
	}{
		"--class=a":           {"a", true},
		"--class a":           {"a", true},
		"-class=a":            {"a", true},
		"--class=a --class=b": {"b", true},
		"--class= a":          {"", true},
		"--classes=a":         {"", false},
	} {
		value, found := ctl.Args(strings.Fields(line)).Value("class")
		if value != want.value || found != want.found {
			t.Errorf("%s: got %q, %t, want %+v", line, value, found, want)
		}
	}
}

func TestArgsBool(t *testing.T) {
	t.Parallel()
	for _, fallback := range []bool{false, true} {
		for line, want := range map[string]bool{
			"--on":            true,
			"--on=true":       true,
			"--on false":      true, // a boolean flag does not consume the next argument
			"--on=false":      false,
			"--on=0":          false,
			"--on --on=False": false,
			"--on=maybe":      fallback,
			"--only":          fallback,
		} {
			if got := ctl.Args(strings.Fields(line)).Bool("on", fallback); got != want {
				t.Errorf("%s with fallback %t: got %t, want %t", line, fallback, got, want)
			}
		}
	}
}

func TestShellQuote(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		"/etc/a.conf": "/etc/a.conf",
		"":            "''",
		"a b":         "'a b'",
		"it's":        `'it'\''s'`,
	} {
		if got := ctl.ShellQuote(word); got != want {
			t.Errorf("ShellQuote(%q) = %s, want %s", word, got, want)
		}
	}
}
