// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"testing"

	"github.com/heraldlb/herald/internal/ctl"
)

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
