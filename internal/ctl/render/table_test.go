// SPDX-License-Identifier: Apache-2.0

package render_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/ctl/render"
)

func jsonFormat() render.Format {
	return render.Format{JSON: true, Encode: func(w io.Writer, data any) error {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(data)
	}}
}

func wordTable() render.Table[[]string] {
	return render.Table[[]string]{
		Titles: []string{"A", "B"},
		Cells:  func(row *[]string, _ int) []string { return slices.Clone(*row) },
	}
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// Output begins before the last row is known, and a failed write ends it.
func TestStreamWritesEarly(t *testing.T) {
	t.Parallel()
	for name, format := range map[string]render.Format{"table": {}, "JSON": jsonFormat()} {
		rows := func(yield func([]string) bool) {
			for range 50_000 {
				if !yield([]string{"a", "b"}) {
					return
				}
			}
			t.Errorf("%s: all rows were read", name)
		}
		if err := wordTable().Stream(closedPipe{}, format, rows, "rows", nil); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("%s: error = %v, want that of the writer", name, err)
		}
	}
}

func TestStreamEqualsPrint(t *testing.T) {
	t.Parallel()
	for _, count := range []int{0, 1, 10_001} {
		rows := slices.Repeat([][]string{{"a", "\u202e\u009b"}}, count)
		others := map[string]any{"first": map[string]any{"rows": []int{}}, "value": 1}
		data := map[string]any{"first": others["first"], "rows": rows, "value": 1}
		var want, got strings.Builder
		err := errors.Join(
			wordTable().Print(render.EscapeControls(&want), jsonFormat(), rows, data),
			wordTable().Stream(render.EscapeControls(&got), jsonFormat(), slices.Values(rows), "rows", others))
		if err != nil {
			t.Fatal(err)
		}
		if want.String() != got.String() {
			t.Errorf("%d rows: got\n%.300s\nwant\n%.300s", count, &got, &want)
		}
	}
}

func TestColumnsNeverShrink(t *testing.T) {
	t.Parallel()
	rows := slices.Repeat([][]string{{"a", "b"}}, 10_001)
	rows[0] = []string{"longer", "b"}
	var out strings.Builder
	if err := wordTable().Print(&out, render.Format{}, rows, nil); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(out.String(), "\na        b"); got != 10_000 {
		t.Errorf("%d of 10000 rows are aligned with the first", got)
	}
}

func TestSummarize(t *testing.T) {
	t.Parallel()
	repeat := func(finding string, n int) []string { return slices.Repeat([]string{finding}, n) }
	var distinct, firstTen []string
	for i := range 30 {
		distinct = append(distinct, fmt.Sprint("a:", i))
	}
	for i := range 10 {
		firstTen = append(firstTen, fmt.Sprint("1 x ", i))
	}
	for name, tc := range map[string]struct {
		findings, want []string
		wide           bool
	}{
		"a few":      {findings: repeat("a:full", 10), want: repeat("1 x full", 10)},
		"many":       {findings: append(repeat("a:full", 11), "b:full", "a:rare"), want: []string{"11 x full", "1 x full", "1 x rare"}},
		"many, wide": {findings: repeat("a:full", 11), wide: true, want: repeat("1 x full", 11)},
		"all differ": {findings: distinct, want: append(firstTen, "20 x (details not shown)")},
	} {
		describe := func(finding string) (topic, text string) {
			topic, text, _ = strings.Cut(finding, ":")
			return topic, text
		}
		var got []string
		for _, line := range render.Summarize(tc.findings, render.Format{Wide: tc.wide}, describe) {
			got = append(got, fmt.Sprintf("%d x %s", len(line.Findings), line.Text))
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
