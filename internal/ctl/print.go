// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

// CheckOutput says whether the Print functions know a format, before anything
// is read.
func CheckOutput(format string) error {
	switch format {
	case "table", "wide", "json", "yaml":
		return nil
	}
	return fmt.Errorf("output %q is unknown: use -o table, wide, json or yaml", format)
}

// table is how a list is shown: titles of columns, the last of which are in
// wide tables only, and the cells of one item. Lists in a cell have at most that
// many items.
type table[T any] struct {
	titles []string
	wide   int
	cells  func(item *T, most int) []string
}

// print writes the table, or for json and yaml the data.
func (t table[T]) print(w io.Writer, format string, list []T, data map[string]any) error {
	most, columns := 3, len(t.titles)-t.wide
	switch format {
	case "table":
	case "wide":
		most, columns = 100, len(t.titles)
	default:
		return encode(w, format, data)
	}
	tabs := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(tabs, strings.Join(t.titles[:columns], "\t"))
	for i := range list {
		cells := t.cells(&list[i], most)[:columns]
		for j := range cells {
			cells[j] = orDash(visible(cells[j], ""))
		}
		fmt.Fprintln(tabs, strings.Join(cells, "\t"))
	}
	return tabs.Flush()
}

// encode writes data as json or yaml.
func encode(w io.Writer, format string, data any) error {
	switch format {
	case "json":
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(data)
	case "yaml":
		text, err := yaml.Marshal(data)
		if err == nil {
			_, err = w.Write(text)
		}
		return err
	}
	return CheckOutput(format)
}

// aligned indents lines and lines up what tabs separate.
func aligned(lines []string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 8, 3, ' ', tabwriter.DiscardEmptyColumns)
	for _, l := range lines {
		fmt.Fprintln(w, "  "+visible(l, "\t"))
	}
	_ = w.Flush() // a strings.Builder takes everything
	return b.String()
}

// EscapeControls returns a writer that lets no text command a terminal. Much of what heraldctl shows is written by users of the cluster.
func EscapeControls(w io.Writer) io.Writer { return harmless{w} }

type harmless struct{ to io.Writer }

// Write implements io.Writer.
func (h harmless) Write(text []byte) (int, error) {
	_, err := io.WriteString(h.to, visible(string(text), "\t\n"))
	return len(text), err
}

// visible writes control characters as \u001b, except for some. That is right within JSON, too.
func visible(text, except string) string {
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

// orDash keeps empty cells of a table visible.
func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// short lists items as "a,b,+3".
func short[T any](items []T, most int) string {
	texts := make([]string, 0, most+1)
	for _, x := range items[:min(len(items), most)] {
		texts = append(texts, fmt.Sprint(x))
	}
	if len(items) > most {
		texts = append(texts, fmt.Sprintf("+%d", len(items)-most))
	}
	return strings.Join(texts, ",")
}

// enumerate writes "a, b and c", or "a, b and 3 more".
func enumerate[T any](items []T, most int) string {
	texts := make([]string, 0, len(items))
	for _, x := range items {
		texts = append(texts, fmt.Sprint(x))
	}
	if len(texts) > most {
		texts = append(texts[:most-1:most-1], fmt.Sprintf("%d more", len(items)-most+1))
	}
	if len(texts) < 2 {
		return strings.Join(texts, "")
	}
	return strings.Join(texts[:len(texts)-1], ", ") + " and " + texts[len(texts)-1]
}

// plural is "1 thing" or "n things".
func plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
