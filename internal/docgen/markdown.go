// SPDX-License-Identifier: Apache-2.0

package main

import (
	"regexp"
	"strings"
)

// oneLine makes plain text fit into a table.
func oneLine(s string) string {
	return strings.ReplaceAll(escape(strings.Join(strings.Fields(s), " ")), "|", `\|`)
}

// escape keeps plain text from being read as HTML.
func escape(s string) string { return strings.ReplaceAll(s, "<", "&lt;") }

// capitalize makes the first letter of an ASCII text upper case.
func capitalize(s string) string {
	if s == "" {
		return ""
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// code returns s as inline code for a table, or nothing if s is empty.
func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + strings.ReplaceAll(s, "|", `\|`) + "`"
}

// fenced returns a block of text that the help has indented.
func fenced(indented string) string {
	return "\n```text\n" + regexp.MustCompile(`(?m)^  `).ReplaceAllString(indented, "") + "\n```\n"
}

// linkDocs turns paths such as docs/l2.md into links. docs is the URL of that directory, such as "../".
func linkDocs(text, docs string) string {
	return regexp.MustCompile(`docs/([\w/-]+\.md(?:#[\w-]+)?)`).ReplaceAllString(text, "[$1]("+docs+"$1)")
}
