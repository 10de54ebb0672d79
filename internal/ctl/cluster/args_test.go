// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl/cluster"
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
		value, found := cluster.Args(strings.Fields(line)).Value("class")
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
			if got := cluster.Args(strings.Fields(line)).Bool("on", fallback); got != want {
				t.Errorf("%s with fallback %t: got %t, want %t", line, fallback, got, want)
			}
		}
	}
}
