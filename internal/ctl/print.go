// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"github.com/heraldlb/herald/internal/core/prose"
)

// Format selects how a report is printed. The zero value is human-readable text.
type Format struct {
	// Encode, if set, writes the report's data instead of text. The data encodes as a JSON object.
	Encode func(w io.Writer, data any) error
	// Wide adds columns to tables, and shows more of the lists in their cells.
	Wide bool
	// NoHeaders prints only the rows of a table.
	NoHeaders bool
}

// How many items of a list one cell of a table shows.
const (
	cellItems     = 3
	wideCellItems = 100
)

// table describes how a list of T is printed.
type table[T any] struct {
	// titles are those of the columns that are always shown. The columns of wideTitles follow them with -o wide.
	titles, wideTitles []string
	// cells returns the cells of all columns for one row. A list in a cell is cut off after limit items.
	cells func(row *T, limit int) []string
}

// print writes rows as a table or, if the format has an encoder, encodes data.
func (t table[T]) print(w io.Writer, format Format, rows []T, data map[string]any) error {
	if format.Encode != nil {
		return format.Encode(w, data)
	}
	titles := t.titles
	limit := cellItems
	if format.Wide {
		titles = slices.Concat(titles, t.wideTitles)
		limit = wideCellItems
	}
	tabs := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	if !format.NoHeaders {
		fmt.Fprintln(tabs, strings.Join(titles, "\t"))
	}
	for i := range rows {
		cells := t.cells(&rows[i], limit)[:len(titles)]
		for j := range cells {
			cells[j] = orDash(escapeControls(cells[j], ""))
		}
		fmt.Fprintln(tabs, strings.Join(cells, "\t"))
	}
	return tabs.Flush()
}

// aligned indents lines, and aligns their tab-separated columns.
func aligned(lines []string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 8, 3, ' ', tabwriter.DiscardEmptyColumns)
	for _, l := range lines {
		fmt.Fprintln(w, "  "+escapeControls(l, "\t"))
	}
	_ = w.Flush() // writing to a strings.Builder cannot fail
	return b.String()
}

// section returns an empty line, a title, and the aligned lines below it. It returns "" if there are no lines.
func section(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return "\n" + title + "\n" + aligned(lines)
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

// orDash returns s, or "-" if it is empty, so that an empty cell of a table is visible.
func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// abbreviate lists up to limit items and counts the rest, as in "a,b,+3".
func abbreviate[T any](items []T, limit int) string {
	texts := make([]string, 0, limit+1)
	for _, x := range items[:min(len(items), limit)] {
		texts = append(texts, fmt.Sprint(x))
	}
	if len(items) > limit {
		texts = append(texts, fmt.Sprintf("+%d", len(items)-limit))
	}
	return strings.Join(texts, ",")
}

// enumerate returns "a, b and c" or, if there are more than limit items, "a, b and 3 more".
func enumerate[T any](items []T, limit int) string {
	if len(items) > limit {
		return prose.List(items, limit-1)
	}
	if len(items) < 2 {
		return prose.List(items, limit)
	}
	last := len(items) - 1
	return fmt.Sprintf("%s and %v", prose.List(items[:last], limit), items[last])
}

// plural returns "1 thing" or "n things".
func plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
