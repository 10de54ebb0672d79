// SPDX-License-Identifier: Apache-2.0

package render

import (
	"bytes"
	"encoding/json"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/liggitt/tabwriter"
)

// How many items of a list one cell of a table shows.
const (
	cellItems     = 3
	wideCellItems = 100
)

// Long output is written in chunks. A chunk ends between two rows, because the writer of EscapeControls must see whole
// characters.
const (
	// chunkRows is how many rows of a table are aligned together. Columns can become wider in the next chunk.
	chunkRows = 10_000
	// chunkBytes is the size of a chunk of JSON.
	chunkBytes = 64 << 10
)

// Table describes how a list of T is printed.
type Table[T any] struct {
	// Titles are those of the columns that are always shown. The columns of WideTitles follow them with -o wide.
	Titles, WideTitles []string
	// Cells returns the cells of all columns for one row. A list in a cell is cut off after limit items.
	Cells func(row *T, limit int) []string
}

// Print writes rows as a table or, if the format has an encoder, encodes data.
func (t Table[T]) Print(w io.Writer, format Format, rows []T, data map[string]any) error {
	if format.Encode != nil {
		return format.Encode(w, data)
	}
	return t.write(w, format, slices.Values(rows))
}

// Stream is like Print, for rows that may be too many to keep in memory. Only YAML and templates need all of them at
// once. The data to encode has the rows under key, and the fields of others.
func (t Table[T]) Stream(w io.Writer, format Format, rows iter.Seq[T], key string, others map[string]any) error {
	if format.Encode == nil {
		return t.write(w, format, rows)
	}
	data := map[string]any{key: []T{}}
	maps.Copy(data, others)
	if !format.JSON {
		data[key] = slices.AppendSeq([]T{}, rows)
		return format.Encode(w, data)
	}
	var outline strings.Builder
	if err := format.Encode(&outline, data); err != nil {
		return err
	}
	opening := "\n  \"" + key + "\": ["
	before, after, _ := strings.Cut(outline.String(), opening)
	return streamJSON(w, before+opening, rows, after)
}

func (t Table[T]) write(w io.Writer, format Format, rows iter.Seq[T]) error {
	titles := t.Titles
	limit := cellItems
	if format.Wide {
		titles = slices.Concat(titles, t.WideTitles)
		limit = wideCellItems
	}
	var chunk bytes.Buffer
	tabs := tabwriter.NewWriter(&chunk, 0, 8, 3, ' ', tabwriter.RememberWidths)
	// Writing to a bytes.Buffer cannot fail.
	addRow := func(cells []string) { _, _ = tabs.Write([]byte(strings.Join(cells, "\t") + "\n")) }
	flush := func() error {
		_ = tabs.Flush()
		_, err := chunk.WriteTo(w)
		return err
	}
	if !format.NoHeaders {
		addRow(titles)
	}
	written := 0
	for row := range rows {
		cells := t.Cells(&row, limit)[:len(titles)]
		for i := range cells {
			cells[i] = OrDash(escapeControls(cells[i], ""))
		}
		addRow(cells)
		written++
		if written%chunkRows != 0 {
			continue
		}
		if err := flush(); err != nil {
			return err
		}
	}
	return flush()
}

// streamJSON writes rows as the elements of a top-level field, between the text before and after them.
func streamJSON[T any](w io.Writer, before string, rows iter.Seq[T], after string) error {
	const indent = "    "
	chunk := bytes.NewBufferString(before)
	empty := true
	for row := range rows {
		text, err := json.MarshalIndent(row, indent, "  ")
		if err != nil {
			return err
		}
		if !empty {
			chunk.WriteString(",")
		}
		empty = false
		chunk.WriteString("\n" + indent)
		chunk.Write(text)
		if chunk.Len() < chunkBytes {
			continue
		}
		if _, err := chunk.WriteTo(w); err != nil {
			return err
		}
	}
	if !empty {
		chunk.WriteString("\n  ")
	}
	chunk.WriteString(after)
	_, err := chunk.WriteTo(w)
	return err
}
