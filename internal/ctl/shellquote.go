// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"strings"
)

// ShellQuote quotes a word for a POSIX shell, if it needs that.
func ShellQuote(s string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=./:,@+"
	if s != "" && strings.Trim(s, safe) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
