// SPDX-License-Identifier: Apache-2.0

package render_test

import (
	"testing"

	"github.com/heraldlb/herald/internal/ctl/render"
)

func TestShellQuote(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		"/etc/a.conf": "/etc/a.conf",
		"":            "''",
		"a b":         "'a b'",
		"it's":        `'it'\''s'`,
	} {
		if got := render.ShellQuote(word); got != want {
			t.Errorf("ShellQuote(%q) = %s, want %s", word, got, want)
		}
	}
}
