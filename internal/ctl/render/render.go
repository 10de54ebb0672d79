// SPDX-License-Identifier: Apache-2.0

// Package render formats heraldctl's output: tables, sections, and the phrases that several commands share. It escapes
// control characters, because much of that output comes from objects that any user of the cluster can write.
package render

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/liggitt/tabwriter"

	"github.com/heraldlb/herald/internal/core/prose"
)

// Format selects how a report is printed. The zero value is human-readable text.
type Format struct {
	// Encode, if set, writes the report's data instead of text. The data encodes as a JSON object.
	Encode func(w io.Writer, data any) error
	// JSON means that Encode writes indented JSON, which can be streamed.
	JSON bool
	// Wide adds columns to tables, shows more of the lists in their cells, and does not summarize.
	Wide bool
	// NoHeaders prints only the rows of a table.
	NoHeaders bool
}

// Aligned indents lines, and aligns their tab-separated columns.
func Aligned(lines []string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 8, 3, ' ', tabwriter.DiscardEmptyColumns)
	for _, l := range lines {
		fmt.Fprintln(w, "  "+escapeControls(l, "\t"))
	}
	_ = w.Flush() // writing to a strings.Builder cannot fail
	return b.String()
}

// Section returns an empty line, a title, and the aligned lines below it. It returns "" if there are no lines.
func Section(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return "\n" + title + "\n" + Aligned(lines)
}

// EscapeControls returns a writer that escapes control characters other than tab and newline. Much of what heraldctl
// prints is written by users of the cluster, who must not be able to send escape sequences to the terminal.
func EscapeControls(w io.Writer) io.Writer { return escapingWriter{to: w} }

type escapingWriter struct{ to io.Writer }

// Write implements io.Writer.
func (e escapingWriter) Write(text []byte) (int, error) {
	_, err := io.WriteString(e.to, escapeControls(string(text), "\t\n"))
	return len(text), err
}

// escapeControls writes control characters in the form \u001b, which is also valid in JSON. It keeps those in except.
func escapeControls(text, except string) string {
	if isPlainASCII(text, except) {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control) && !strings.ContainsRune(except, r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// isPlainASCII reports whether a text has only printable ASCII characters, and those in except.
func isPlainASCII(text, except string) bool {
	for i := range len(text) {
		if c := text[i]; (c < ' ' || c > '~') && strings.IndexByte(except, c) < 0 {
			return false
		}
	}
	return true
}

// OrDash returns s, or "-" if it is empty, so that an empty cell of a table is visible.
func OrDash(s string) string {
	return cmp.Or(s, "-")
}

// Abbreviate lists up to limit items and counts the rest, as in "a,b,+3".
func Abbreviate[T any](items []T, limit int) string {
	texts := prose.Strings(items[:min(len(items), limit)])
	if len(items) > limit {
		texts = append(texts, fmt.Sprintf("+%d", len(items)-limit))
	}
	return strings.Join(texts, ",")
}
